# A few exporters that each watch many things: topics, tables and ports. group_wait is short so that a test need not wait.
route:
  receiver: chat
  group_by: [alertname]
  group_wait: 1s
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
    - matchers: [severity=critical]
      receiver: pager
    - matchers: [team=db]
      receiver: dba
receivers:
  - name: chat
    webhook_configs: [{url: "http://127.0.0.1:5001/hook?chat"}]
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
