# carillonctl test config/expected-alerts.test.yml
config_file: expected-alerts.yml
tests:
  - name: nobody hears of an expected alert
    alerts:
      - labels: {alertname: Watchdog}
      - labels: {alertname: NightlyBackup}
    expected_notifications: []

  - name: on call hears when it stops
    alerts:
      - {labels: {alertname: Watchdog}, until: 10m}
    expected_notifications:
      - {at: 10m..15m, receiver: on-call, firing: [{alertname: ExpectedAlertMissing, expected: Watchdog}]}
