# carillonctl test config/escalation.test.yml
config_file: escalation.yml
tests:
  - name: only critical alerts go on call
    alerts:
      - labels: {alertname: DiskFull, severity: critical}
        expected_receivers: [on-call, second-on-call]
      - labels: {alertname: DiskFull, severity: warning}
        expected_receivers: [team]

  - name: nobody reacts
    alerts:
      - {labels: {alertname: DiskFull, severity: critical}, until: 22m}
    expected_notifications:
      - {at: 30s, receiver: on-call, firing: 1}
      - {at: 15m, receiver: second-on-call, firing: 1}
      - {at: 25m, receiver: second-on-call, resolved: 1}
      - {at: 25m30s, receiver: on-call, resolved: 1}

  - name: somebody acknowledges in time
    alerts:
      - {labels: {alertname: DiskFull, severity: critical}, until: 42m}
    silences:
      - {matchers: [alertname="DiskFull"], from: 5m, comment: ACK! on it}
    expected_notifications:
      - {at: 30s, receiver: on-call, firing: 1}
      - {at: 45m30s, receiver: on-call, resolved: 1}
