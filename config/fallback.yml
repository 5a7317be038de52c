# If the pager cannot deliver an alert for a minute, a mail says which alert it is, and why. See docs/operate.md.
global:
  smtp_smarthost: smtp.example.org:587
  smtp_from: alerts@example.org
  smtp_auth_username: alerts@example.org
  smtp_auth_password_file: /etc/alertmanager/smtp-password

route:
  receiver: pager
  group_by: [alertname]
  routes:
    # Keep this route first. It also turns the watch on, for the receiver that it matches.
    - matchers: [alertname="NotificationUndelivered", receiver="pager"]
      receiver: fallback
      # Without this, a further undelivered alert would wait for the group's next flush.
      group_by: ['...']
      # How long the pager may fail.
      group_wait: 1m

receivers:
  - name: pager
    pagerduty_configs:
      - routing_key_file: /etc/alertmanager/pagerduty-key
  # Choose an address that wakes somebody, such as that of an SMS gateway.
  - name: fallback
    email_configs:
      - to: on-call-phone@example.org
        send_resolved: true
