# Serves everything below /alertmanager, so that any Ingress controller works without rewriting paths.
# The host is in ingress.yaml and statefulset.yaml; the path is in all three files.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ingress.yaml
patches:
  - path: statefulset.yaml
configMapGenerator:
  - name: carillon-amtool
    literals:
      - "config.yml=alertmanager.url: http://localhost:9093/alertmanager"
