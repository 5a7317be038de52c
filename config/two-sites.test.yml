# carillonctl test config/two-sites.test.yml
config_file: two-sites.yml
tests:
  - name: only our own Watchdog is forwarded, until it ends
    duration: 90s
    alerts:
      - {labels: {alertname: Watchdog}, until: 70s}
      - labels: {alertname: Watchdog, from_site: b}
    expected_notifications:
      - {at: 0s, receiver: other-site, firing: 1, contains: "from_site: a"}
      - {at: 1m, receiver: other-site, firing: 1}
      - {at: 1m30s, receiver: other-site, resolved: 1}

  - name: on call hears when the other site stops
    alerts:
      - {labels: {alertname: Watchdog, from_site: b}, until: 10m}
    expected_notifications:
      - {at: 10m..15m, receiver: on-call, firing: [{alertname: ExpectedAlertMissing, from_site: b}]}
