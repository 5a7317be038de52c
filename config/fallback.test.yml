# carillonctl test config/fallback.test.yml
config_file: fallback.yml
tests:
  - name: the fallback hears nothing while the pager works
    alerts:
      - labels: {alertname: DiskFull}
    expected_notifications:
      - {at: 30s, receiver: pager, firing: [{alertname: DiskFull}]}

  # No receiver fails in a test, so this one posts the alerts that Carillon would raise.
  - name: the fallback hears of each undelivered alert after 45 s
    alerts:
      - labels: {alertname: NotificationUndelivered, receiver: pager, alert: DiskFull, undelivered_id: a}
      - {labels: {alertname: NotificationUndelivered, receiver: pager, alert: NodeDown, undelivered_id: b}, from: 2m}
    expected_notifications:
      - {at: 45s, receiver: fallback, firing: [{alert: DiskFull}]}
      - {at: 2m45s, receiver: fallback, firing: [{alert: NodeDown}]}

  - name: the critical ones of Carillon's own alerts page
    alerts:
      - labels: {alertname: CarillonClusterDown, severity: critical}
        expected_receivers: [pager, carillon-operators]
      - labels: {alertname: CarillonPeerLags, severity: warning}
        expected_receivers: [carillon-operators]

  - name: the heartbeat is repeated, and calls nobody
    duration: 2m
    alerts:
      - labels: {alertname: Watchdog, severity: none}
    expected_notifications:
      - {at: 0s, receiver: heartbeat, firing: 1}
      - {at: 1m, receiver: heartbeat, firing: 1}
      - {at: 2m, receiver: heartbeat, firing: 1}
