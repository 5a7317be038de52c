# Machines with node_exporter and blackbox probes, and a file that was written by hand. group_wait is short so that a
# test need not wait.
route:
  receiver: ops-chat
  group_by: [alertname]
  group_wait: 1s
  group_interval: 5m
  repeat_interval: 4h
  routes:
    - matchers: [alertname=NotificationUndelivered, receiver=pager]
      receiver: fallback
      group_by: ['...']
      group_wait: 45s
    - matchers: [alertname=CarillonDrill]
      receiver: drill
      group_by: [drill, number]
      group_interval: 5s
    - matchers: [alertname=Watchdog]
      receiver: heartbeat
    - match: {severity: critical}
      receiver: pager
    - match_re: {team: db|storage}
      receiver: dba
    - matchers: [severity=ticket]
      group_interval: 1h
      active_time_intervals: [office]
inhibit_rules:
  - source_matchers: [alertname=HostDown]
    target_matchers: [severity=warning]
    equal: [instance]
time_intervals:
  - name: office
    time_intervals:
      - weekdays: ["monday:friday"]
        times: [{start_time: "09:00", end_time: "17:00"}]
        location: Europe/Berlin
receivers:
  - name: ops-chat
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?ops-chat"}]
  - name: pager
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?pager"}]
  - name: fallback
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?fallback", send_resolved: false}]
  - name: dba
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?dba"}]
  - name: heartbeat
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?heartbeat"}]
  - name: drill
    webhook_configs: [{url: "http://127.0.0.1:9099/"}]
