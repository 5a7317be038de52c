apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: carillon
  labels:
    app.kubernetes.io/name: alertmanager
    app.kubernetes.io/instance: carillon
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: alertmanager
      app.kubernetes.io/instance: carillon
  endpoints:
    - port: web
      interval: 30s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_annotation_carillon_route_prefix]
          regex: (/.+)
          targetLabel: __metrics_path__
          replacement: $1/metrics
