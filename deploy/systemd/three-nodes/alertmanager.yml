# /etc/alertmanager/alertmanager.yml, the same on all three machines. Its routes are those of config/fallback.yml,
# with mail in place of the pager. Put your own routes below them.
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
    # The fallback. Carillon raises this alert for the alerts that it cannot mail.
    - matchers: [alertname="NotificationUndelivered", receiver="operators"]
      receiver: fallback
      group_by: ['...']
      group_wait: 45s

    # Carillon's own alerts go by mail, and to a receiver that works without mail.
    - matchers: [alertname=~"Carillon.+"]
      receiver: operators
      continue: true
    - matchers: [alertname=~"Carillon.+"]
      receiver: carillon-operators

    # The heartbeat. Watchdog always fires, to show that alerts get through.
    - matchers: [alertname="Watchdog"]
      receiver: heartbeat
      group_wait: 0s
      group_interval: 1m
      repeat_interval: 1m

receivers:
  - name: operators
    email_configs:
      - to: operators@example.org
        send_resolved: true

  # A service that wakes somebody without your mail server. Another integration, such as Pushover, does as well.
  - name: fallback
    webhook_configs:
      - url_file: /etc/alertmanager/fallback-url
        send_resolved: false

  # Add a chat.
  - name: carillon-operators

  # A service that calls you when the requests stop.
  - name: heartbeat
    webhook_configs:
      - url_file: /etc/alertmanager/heartbeat-url
        send_resolved: false
