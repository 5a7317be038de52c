apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
spec:
  template:
    metadata:
      annotations:
        carillon/route-prefix: /alertmanager
    spec:
      containers:
        - name: alertmanager
          env:
            - name: EXTERNAL_URL
              value: http://monitoring.example.org/alertmanager
          startupProbe:
            httpGet:
              path: /alertmanager/-/healthy
          livenessProbe:
            httpGet:
              path: /alertmanager/-/healthy
          readinessProbe:
            httpGet:
              path: /alertmanager/-/ready
          volumeMounts:
            - name: amtool
              mountPath: /etc/amtool
              readOnly: true
      volumes:
        - name: amtool
          configMap:
            name: carillon-amtool
