# A shadow beside the Prometheus operator's Alertmanager `main`. It only reads and sends nothing. See docs/shadow.md.
# The operator compresses the configuration, so the pod unpacks it every 10 s.
apiVersion: v1
kind: Pod
metadata: {name: carillon-shadow, namespace: monitoring}
spec:
  automountServiceAccountToken: false
  containers:
    - name: shadow
      image: registry.example.org/carillon:v0.35.1-carillon.0.11.0
      command: [sh, -ec]
      args:
        - |
          unpack() { gunzip -c /etc/alertmanager/config/alertmanager.yaml.gz > /data/new && mv /data/new /data/alertmanager.yaml; }
          unpack
          while sleep 10; do unpack || true; done &
          exec /bin/alertmanager --config.file=/data/alertmanager.yaml --config.auto-reload --storage.path=/data \
            --shadow.of=http://alertmanager-main-0.alertmanager-operated:9093 --cluster.label=monitoring/main \
            --web.listen-address=127.0.0.1:9095
      resources: {requests: {memory: 256Mi}, limits: {memory: 512Mi}}
      volumeMounts:
        - {name: config, mountPath: /etc/alertmanager/config, readOnly: true}
        - {name: data, mountPath: /data}
  volumes:
    - {name: config, secret: {secretName: alertmanager-main-generated}}
    - {name: data, emptyDir: {}}
