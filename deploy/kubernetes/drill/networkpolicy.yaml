# The nodes may reach the webhook, also in a namespace that denies ingress by default. The pods of the operator and of
# the community chart have this label too.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: carillon-drill
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: carillon-drill
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: alertmanager
      ports:
        - port: 9099
          protocol: TCP
