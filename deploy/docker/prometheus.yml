# The same for both servers: each posts to all three nodes, and each alert is notified once.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["alertmanager-1:9093", "alertmanager-2:9093", "alertmanager-3:9093"]

rule_files:
  - /etc/prometheus/rules.yml
  - /etc/prometheus/carillon-alerts.yml

scrape_configs:
  - job_name: alertmanager
    static_configs:
      - targets: ["alertmanager-1:9093", "alertmanager-2:9093", "alertmanager-3:9093"]
  - job_name: prometheus
    static_configs:
      - targets: ["prometheus-a:9090", "prometheus-b:9090"]
