# carillonctl test config/routing.test.yml
config_file: routing.yml
tests:
  - name: teams get their own alerts
    alerts:
      - labels: {alertname: ReplicaLag, team: database}
        expected_receivers: [database]
      - labels: {alertname: Vacuum, team: database, severity: info}
        expected_receivers: [nobody]
      - labels: {alertname: PrimaryDown, team: database, severity: critical}
        expected_receivers: [on-call, database]

  - name: a warning waits while the same thing is critical
    alerts:
      - labels: {alertname: DiskFull, severity: critical}
      - labels: {alertname: DiskFull, severity: warning}
        expected_inhibited: true
      - labels: {alertname: HighLoad, severity: warning}
        expected_inhibited: false

  - name: on call is reminded after an hour
    duration: 90m
    alerts:
      - labels: {alertname: DiskFull, severity: critical}
    expected_notifications:
      - {at: 10s, receiver: on-call, firing: 1, contains: "[FIRING:1] DiskFull"}
      - {at: 1h10s, receiver: on-call, firing: 1}

  - name: warnings wait for the morning
    start: 2027-01-11T19:50:00+01:00
    duration: 12h
    alerts:
      - {labels: {alertname: Evening, severity: warning}, until: 5m}
      - {labels: {alertname: Night, severity: warning}, from: 15m}
    expected_notifications:
      - {at: 30s, receiver: operators, firing: [{alertname: Evening}]}
      - {at: 11h10m30s, receiver: operators, firing: [{alertname: Night}]}

  - name: warnings wait for Monday
    start: 2027-01-09T12:00:00+01:00
    alerts:
      - labels: {alertname: HighLoad, severity: warning}
    expected_notifications: []

  - name: the heartbeat goes out each minute
    duration: 2m
    alerts:
      - labels: {alertname: Watchdog}
    expected_notifications:
      - {at: 0s, receiver: heartbeat, firing: 1}
      - {at: 1m, receiver: heartbeat, firing: 1}
      - {at: 2m, receiver: heartbeat, firing: 1}
