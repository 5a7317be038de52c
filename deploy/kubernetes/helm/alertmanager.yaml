# Values for a new release of the community chart `alertmanager`. For a running one, see docs/kubernetes.md.
image:
  repository: registry.example.org/carillon
  tag: v0.35.1-carillon.0.11.0

replicaCount: 3
podAntiAffinity: soft
podDisruptionBudget:
  maxUnavailable: 1
# An update leaves time between two pods for Prometheus to post its alerts again. A move from Alertmanager needs 120.
minReadySeconds: 60

extraArgs:
  # Without a label, two releases become one cluster when a pod gets the address that one of the other had.
  cluster.label: $(POD_NAMESPACE)/$(RELEASE)
  cluster.peer-name: $(POD_NAME)
extraEnv:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  - name: RELEASE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['app.kubernetes.io/instance']"}}

# The chart's 50Mi are less than the decision log alone may take.
persistence:
  size: 1Gi

resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 512Mi}

# Before its version 2.0, the chart asks for `/`, which renders the alerts.
livenessProbe:
  httpGet: {path: /-/healthy, port: http}
  timeoutSeconds: 3
  failureThreshold: 10
readinessProbe:
  httpGet: {path: /-/ready, port: http}
  timeoutSeconds: 3
