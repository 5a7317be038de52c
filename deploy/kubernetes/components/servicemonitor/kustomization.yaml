# The Prometheus operator's Prometheus scrapes the pods. Needs the operator's CRDs.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - servicemonitor.yaml
