# Two sites watch each other: each forwards its Watchdog, and notifies when the other's stops. See docs/on-call.md.
# This is site a. On site b, change the URL and the label in the last receiver.
route:
  receiver: on-call
  group_by: [alertname]
  routes:
    - matchers: [alertname="ExpectedAlertMissing", expected="Watchdog"]
      receiver: on-call
      group_by: ['...']
    # Only this site's own Watchdog. Otherwise the sites would keep each other's alive for ever.
    - matchers: [alertname="Watchdog", from_site=""]
      receiver: other-site
      group_wait: 0s
      group_interval: 30s
      repeat_interval: 1m
    - matchers: [alertname="Watchdog"]
      receiver: nobody

receivers:
  - name: nobody
  - name: on-call
    webhook_configs: [{url: "http://127.0.0.1:5001/on-call"}]
  - name: other-site
    webhook_configs:
      - url: http://carillon.b.example.org:9093/api/v2/alerts
        payload:
          - labels: {alertname: Watchdog, from_site: a}
            # The Watchdog's end, once it has one. The zero time stands for the other site's resolve_timeout.
            endsAt: >-
              {{ if .Alerts.Firing }}0001-01-01T00:00:00Z
              {{- else }}{{ (index .Alerts 0).EndsAt.Format "2006-01-02T15:04:05Z07:00" }}{{ end }}
