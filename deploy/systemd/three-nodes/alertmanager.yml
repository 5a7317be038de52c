# /etc/alertmanager/alertmanager.yml, the same on all three machines.
global:
  smtp_smarthost: smtp.example.org:587
  smtp_from: alerts@example.org
  smtp_auth_username: alerts@example.org
  smtp_auth_password_file: /etc/alertmanager/smtp-password

route:
  receiver: operators
  group_by: [alertname, cluster]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 4h
  routes:
    # Carillon raises it for the alerts that it cannot mail.
    - matchers: [alertname="NotificationUndelivered", receiver="operators"]
      receiver: fallback
      group_by: ['...']
      group_wait: 1m
    # It always fires, to show that alerts get through.
    - matchers: [alertname="Watchdog"]
      receiver: heartbeat
      repeat_interval: 5m

receivers:
  - name: operators
    email_configs:
      - to: operators@example.org
        send_resolved: true
  # Add a service that works without your mail server. Until then, nobody is told if mail fails.
  - name: fallback
    # webhook_configs:
    #   - url: https://sms.example.org/alerts
  # Add the webhook of a service that raises an alarm when it is no longer called.
  - name: heartbeat
