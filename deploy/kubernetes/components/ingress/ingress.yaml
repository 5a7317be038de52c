# Whoever reaches it can silence alerts: add your controller's login, and `tls`.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: carillon
  labels:
    app.kubernetes.io/name: alertmanager
    app.kubernetes.io/instance: carillon
spec:
  rules:
    - host: monitoring.example.org
      http:
        paths:
          - path: /alertmanager
            pathType: Prefix
            backend:
              service:
                name: carillon
                port:
                  name: web
