# carillonctl test config/fallback.test.yml
config_file: fallback.yml
tests:
  - name: the fallback hears nothing while the pager works
    alerts:
      - labels: {alertname: DiskFull}
    expected_notifications:
      - {at: 30s, receiver: pager, firing: [{alertname: DiskFull}]}

  # No receiver fails in a test, so this one posts the alerts that Carillon would raise.
  - name: the fallback hears of each undelivered alert after a minute
    alerts:
      - labels: {alertname: NotificationUndelivered, receiver: pager, alert: DiskFull}
      - {labels: {alertname: NotificationUndelivered, receiver: pager, alert: NodeDown}, from: 2m}
    expected_notifications:
      - {at: 1m, receiver: fallback, firing: [{alert: DiskFull}]}
      - {at: 3m, receiver: fallback, firing: [{alert: NodeDown}]}
