# Runs `carillonctl cluster drill` once against the pods of overlays/three-nodes. Their configuration needs the drill's route.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: monitoring
resources:
  - job.yaml
  - service.yaml
  - networkpolicy.yaml
images:
  - name: carillon
    newName: registry.example.org/carillon
    newTag: v0.35.1-carillon.0.11.0
