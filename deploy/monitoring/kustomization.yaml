# The dashboard as a ConfigMap, for deploy/kubernetes/components/dashboard. kustomize reads no file outside its directory.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: carillon-dashboard
    files:
      # The sidecar puts all dashboards into one directory, by this name.
      - carillon.json=dashboard.json
    options:
      disableNameSuffixHash: true
      labels:
        grafana_dashboard: "1"
