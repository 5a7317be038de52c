# Somebody is woken when the pager fails, when Carillon has a fault, and when nothing is delivered at all.
# docs/operate.md explains this file. Keep the order of its routes, and put your own below them.
global:
  smtp_smarthost: smtp.example.org:587
  smtp_from: alerts@example.org
  smtp_auth_username: alerts@example.org
  smtp_auth_password_file: /etc/alertmanager/smtp-password

route:
  receiver: pager
  group_by: [alertname]
  routes:
    # The fallback. Carillon raises this alert for the alerts that it cannot deliver to `pager`.
    # To watch several pagers, write receiver=~"pager|db-pager|web-pager". Without that matcher, it watches all receivers.
    - matchers: [alertname="NotificationUndelivered", receiver="pager"]
      receiver: fallback
      # Without this, a further undelivered alert would wait for the group's next flush.
      group_by: ['...']
      # How long the pager may fail. A request that hangs has failed only after 60 s.
      group_wait: 45s

    # Carillon's own alerts. The critical ones page, and all go to a receiver that works without the pager.
    - matchers: [alertname=~"Carillon.+", severity="critical"]
      receiver: pager
      continue: true
    - matchers: [alertname=~"Carillon.+"]
      receiver: carillon-operators

    # The heartbeat. Watchdog always fires, and an outside service calls you when it stops arriving.
    - matchers: [alertname="Watchdog"]
      receiver: heartbeat
      group_wait: 0s
      group_interval: 1m
      repeat_interval: 1m

receivers:
  - name: pager
    pagerduty_configs:
      - routing_key_file: /etc/alertmanager/pagerduty-key

  # Choose a service that wakes somebody: a mail to an SMS gateway as here, Pushover, or SMS through Amazon SNS.
  - name: fallback
    email_configs:
      - to: on-call-phone@example.org
        # "Resolved" would mean neither that the alert is over, nor that the pager works.
        send_resolved: false
        headers:
          Subject: '{{ .CommonAnnotations.summary }}'
        html: ''
        text: |
          {{ .CommonAnnotations.summary }}
          {{ .CommonAnnotations.cause }}
          {{ .CommonAnnotations.description }}
          {{ (index .Alerts 0).GeneratorURL }}

  # It has two services, so that one is left when the other fails.
  - name: carillon-operators
    email_configs:
      - to: operators@example.org
    slack_configs:
      - api_url_file: /etc/alertmanager/slack-url

  - name: heartbeat
    webhook_configs:
      - url_file: /etc/alertmanager/heartbeat-url
        send_resolved: false
