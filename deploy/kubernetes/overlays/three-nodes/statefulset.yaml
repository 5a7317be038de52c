apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
spec:
  replicas: 3
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: alertmanager
                  app.kubernetes.io/instance: carillon
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: alertmanager
              app.kubernetes.io/instance: carillon
      containers:
        - name: alertmanager
          args:
            - --config.file=/etc/alertmanager/config/alertmanager.yml
            - --config.auto-reload
            - --storage.path=/alertmanager
            - --web.listen-address=:9093
            - --web.external-url=$(EXTERNAL_URL)
            - --web.route-prefix=$(ROUTE_PREFIX)
            - --cluster.listen-address=[$(POD_IP)]:9094
            - --cluster.peer-name=$(POD_NAME)
            # One name for all pods: whatever it resolves to is a peer, and it is looked up again and again.
            - --cluster.peer=carillon-headless:9094
            - --cluster.peer=carillon-first:9094
            - --cluster.label=$(POD_NAMESPACE)/carillon
            - --cluster.secret-file=/etc/alertmanager/cluster-secret/secret
            - --cluster.reconnect-timeout=5m
          volumeMounts:
            - name: cluster-secret
              mountPath: /etc/alertmanager/cluster-secret
              readOnly: true
      volumes:
        # kubectl -n monitoring create secret generic carillon-cluster --from-literal=secret="$(openssl rand -base64 32)"
        - name: cluster-secret
          secret:
            secretName: carillon-cluster
            defaultMode: 0440
