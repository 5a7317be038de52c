apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
spec:
  serviceName: carillon-headless
  replicas: 1
  # All at once: no node waits for another one.
  podManagementPolicy: Parallel
  # How long a pod must be ready before the next one is replaced: time for the nodes to exchange state.
  minReadySeconds: 10
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: alertmanager
        # The path below which everything is served. Prometheus reads it too.
        carillon/route-prefix: /
    spec:
      serviceAccountName: carillon
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A pod that ends finishes what is being sent (20 s at most), hands over and writes its state.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: alertmanager
          image: carillon
          args:
            - --config.file=/etc/alertmanager/config/alertmanager.yml
            - --config.auto-reload
            - --storage.path=/alertmanager
            - --web.listen-address=:9093
            - --web.external-url=$(EXTERNAL_URL)
            - --web.route-prefix=$(ROUTE_PREFIX)
            - --cluster.listen-address=
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Where people reach it; links in notifications start with it. Its path does not move the probes or the API.
            - name: EXTERNAL_URL
              value: ""
            - name: ROUTE_PREFIX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['carillon/route-prefix']
          ports:
            - name: web
              containerPort: 9093
            - name: mesh-tcp
              containerPort: 9094
            - name: mesh-udp
              containerPort: 9094
              protocol: UDP
          startupProbe:
            httpGet:
              path: /-/healthy
              port: web
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /-/healthy
              port: web
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 10
          readinessProbe:
            httpGet:
              path: /-/ready
              port: web
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
          # Between "this pod goes" and SIGTERM: time for Prometheus and the Service to drop the pod.
          lifecycle:
            preStop:
              exec:
                command: ["/bin/sleep", "5"]
          resources:
            requests:
              # Far more than it uses: the request is its share when the machine is busy.
              cpu: 100m
              # More than it uses outside an alert storm, so that it is among the last to be evicted.
              memory: 256Mi
            limits:
              # Alerts may take a sixth of it (--alerts.max-memory).
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/alertmanager/config
              readOnly: true
            - name: secrets
              mountPath: /etc/alertmanager/secrets
              readOnly: true
            - name: data
              mountPath: /alertmanager
          # The last line of the log says why it ended.
          terminationMessagePolicy: FallbackToLogsOnError
      volumes:
        - name: config
          configMap:
            name: carillon-config
        - name: secrets
          secret:
            secretName: carillon-secrets
            optional: true
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
