# Three nodes that are one cluster: peers by DNS, sealed with a secret, on different machines.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: monitoring
resources:
  - ../../base
  - service-first.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
components:
# - ../../components/ingress
# - ../../components/servicemonitor
# - ../../components/prometheusrule
# - ../../components/dashboard
patches:
  - path: statefulset.yaml
