# One node, without a cluster: the base of overlays/three-nodes, and enough to try it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - includeSelectors: true
    pairs:
      app.kubernetes.io/name: alertmanager
      app.kubernetes.io/instance: carillon
resources:
  - serviceaccount.yaml
  - service.yaml
  - service-headless.yaml
  - statefulset.yaml
images:
  # Yours: deploy/docker/Dockerfile builds it. Each release has its own tag, so that applying it replaces the pods.
  - name: carillon
    newName: registry.example.org/carillon
    newTag: v0.35.1-carillon.0.11.0
configMapGenerator:
  - name: carillon-config
    files:
      - alertmanager.yml
    # The name stays, so that a change restarts nothing: the nodes reload it.
    options:
      disableNameSuffixHash: true
