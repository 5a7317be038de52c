# Values for a new release of kube-prometheus-stack. For a running one, see docs/kubernetes.md.
alertmanager:
  podDisruptionBudget:
    enabled: true
    minAvailable: 2
  alertmanagerSpec:
    # The operator reads the tag as Alertmanager's version, and chooses flags and fields by it.
    image:
      registry: registry.example.org
      repository: carillon
      tag: v0.35.1-carillon.0.11.0
    replicas: 3
    # Empty: the operator's own, NAMESPACE/NAME. Set one if clusters of two sites with the same names can reach each other.
    clusterLabel: ""
    # The operator also passes it as --dispatch.start-delay, so pods that start together notify that much later.
    minReadySeconds: 10
    # Without a claim, silences are lost when all pods go at once.
    storage:
      volumeClaimTemplate:
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests: {storage: 1Gi}
    resources:
      requests: {cpu: 100m, memory: 256Mi}
      limits: {memory: 512Mi}
