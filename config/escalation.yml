# A second receiver gets the critical alerts that nobody has acknowledged or silenced within 15 minutes.
# That also covers a first receiver that is down. See docs/on-call.md.
route:
  receiver: team
  group_by: [alertname]
  routes:
    - matchers: [severity="critical"]
      receiver: on-call
      continue: true
    # The second matcher gives this route its own group keys, so that a pager service opens a second incident.
    - matchers: [severity="critical", alertname!=""]
      receiver: second-on-call
      # One group for each alert, so that each waits its own 15 minutes.
      group_by: ['...']
      group_wait: 15m

receivers:
  - name: team
    webhook_configs: [{url: "http://127.0.0.1:5001/team"}]
  - name: on-call
    webhook_configs: [{url: "http://127.0.0.1:5001/on-call"}]
  - name: second-on-call
    webhook_configs: [{url: "http://127.0.0.1:5001/second-on-call"}]
