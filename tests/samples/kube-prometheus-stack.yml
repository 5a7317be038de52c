# The grouping and the inhibition rules are those that kube-prometheus-stack installs. The receivers are what a team adds,
# and group_wait is short so that a test need not wait.
global:
  resolve_timeout: 5m
route:
  receiver: chat
  group_by: [namespace]
  group_wait: 1s
  group_interval: 5m
  repeat_interval: 12h
  routes:
    # The operator puts the route of each AlertmanagerConfig first, and lets it continue. It adds the matcher for the
    # namespace unless its matcher strategy is None.
    - matchers: ['namespace="billing"']
      receiver: billing/alerts/team
      continue: true
    - receiver: security/alerts/null
      continue: true
      routes:
        - matchers: ['team="security"']
          receiver: security/alerts/team
    # The routes of the base configuration follow. The fallback names a receiver of an AlertmanagerConfig in full.
    - matchers: ['alertname="NotificationUndelivered"', 'receiver=~"pager|billing/alerts/team"']
      receiver: fallback
      group_by: ['...']
      group_wait: 45s
    - matchers: ['alertname="CarillonDrill"']
      receiver: monitoring/global/drill
      group_by: [drill, number]
      group_interval: 5s
    - matchers: ['alertname = "Watchdog"']
      receiver: dead-mans-switch
    - matchers: ['alertname = "InfoInhibitor"']
      receiver: "null"
    - matchers: ['severity = "critical"']
      receiver: pager
      continue: true
    - matchers: ['namespace = "db"']
      receiver: db-team
    - receiver: chat
inhibit_rules:
  - source_matchers: ['severity = "critical"']
    target_matchers: ['severity =~ "warning|info"']
    equal: [namespace, alertname]
  - source_matchers: ['severity = "warning"']
    target_matchers: ['severity = "info"']
    equal: [namespace, alertname]
  - source_matchers: ['alertname = "InfoInhibitor"']
    target_matchers: ['severity = "info"']
    equal: [namespace]
  - target_matchers: ['alertname = "InfoInhibitor"']
receivers:
  - name: "null"
  - name: chat
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?chat"}]
  - name: pager
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?pager"}]
  - name: fallback
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?fallback", send_resolved: false}]
  - name: db-team
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?db-team"}]
  - name: dead-mans-switch
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?dead-mans-switch"}]
  - name: billing/alerts/team
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?billing"}]
  - name: security/alerts/null
  - name: security/alerts/team
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?security"}]
  - name: monitoring/global/drill
    webhook_configs: [{url: "http://127.0.0.1:9099/"}]
