# For a Prometheus without the operator, in the same namespace. It finds the pods behind the Service, and scrapes and
# posts to each. Its service account must get, list and watch pods, services and endpoints.
alerting:
  alertmanagers:
    - kubernetes_sd_configs:
        - role: endpoints
          namespaces: {own_namespace: true}
      relabel_configs:
        - source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpoint_port_name]
          regex: carillon;web
          action: keep
        - source_labels: [__meta_kubernetes_pod_annotation_carillon_route_prefix]
          regex: (/.+)
          target_label: __alerts_path__
          replacement: $1/api/v2/alerts

scrape_configs:
  - job_name: alertmanager
    kubernetes_sd_configs:
      - role: endpoints
        namespaces: {own_namespace: true}
    relabel_configs:
      - source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpoint_port_name]
        regex: carillon;web
        action: keep
      - source_labels: [__meta_kubernetes_pod_annotation_carillon_route_prefix]
        regex: (/.+)
        target_label: __metrics_path__
        replacement: $1/metrics
