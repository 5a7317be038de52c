apiVersion: batch/v1
kind: Job
metadata:
  name: carillon-drill
spec:
  # A failure is the drill's verdict, which a second run would hide.
  backoffLimit: 0
  template:
    metadata:
      # With the nodes' labels, their Services would take this pod for a node.
      labels:
        app.kubernetes.io/name: carillon-drill
    spec:
      restartPolicy: Never
      # A drill that is stopped waits for its last notifications, which the nodes would otherwise retry.
      terminationGracePeriodSeconds: 150
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: drill
          image: carillon
          command: [/bin/carillonctl, cluster, drill]
          args:
            - --listen=:9099
            - --duration=5m
            # With the component ingress, append /alertmanager. The operator's Service is alertmanager-operated.
            - dns+http://carillon-headless:9093
          ports:
            - name: webhook
              containerPort: 9099
          resources:
            requests:
              # A drill that waits for the CPU would report the nodes as late.
              cpu: 100m
              memory: 64Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
