# Notifies when Prometheus stops sending Watchdog, or a job stops sending NightlyBackup. See docs/on-call.md.
route:
  receiver: on-call
  group_by: [alertname]
  routes:
    # This route makes the two alerts expected.
    - matchers: [alertname="ExpectedAlertMissing", expected=~"Watchdog|NightlyBackup"]
      receiver: on-call
      group_by: ['...']
    - matchers: [alertname=~"Watchdog|NightlyBackup"]
      receiver: nobody

receivers:
  - name: nobody
  - name: on-call
    webhook_configs: [{url: "http://127.0.0.1:5001/on-call"}]
