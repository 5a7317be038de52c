# One node to try out: every notification is posted as JSON to port 5001 of this machine.
# Nobody listens there yet? Then the log says so, once a minute at most, and the notification is kept
# until somebody does. docs/getting-started.md has a small receiver to try it with.
route:
  receiver: try-out
  group_by: [alertname]
  group_wait: 5s
  group_interval: 30s
  repeat_interval: 4h

receivers:
  - name: try-out
    webhook_configs:
      - url: http://127.0.0.1:5001/
