# The part of Prometheus' configuration that concerns Carillon: alerts go to all three nodes, never to a name that
# stands for one of them.
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["192.168.10.11:9093", "192.168.10.12:9093", "192.168.10.13:9093"]
      scheme: https
      tls_config:
        ca_file: /etc/prometheus/carillon-ca.crt
      basic_auth:
        username: prometheus
        password_file: /etc/prometheus/carillon-password

rule_files:
  - /etc/prometheus/carillon-alerts.yml # deploy/monitoring/alerts.yml

scrape_configs:
  - job_name: alertmanager
    static_configs:
      - targets: ["192.168.10.11:9093", "192.168.10.12:9093", "192.168.10.13:9093"]
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/carillon-ca.crt
    basic_auth:
      username: prometheus
      password_file: /etc/prometheus/carillon-password
