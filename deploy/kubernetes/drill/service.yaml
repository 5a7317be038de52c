# The receiver `drill` posts to http://carillon-drill:9099/. The pod is published before it is ready, because the drill
# begins with a probe.
apiVersion: v1
kind: Service
metadata:
  name: carillon-drill
spec:
  selector:
    app.kubernetes.io/name: carillon-drill
  publishNotReadyAddresses: true
  ports:
    - name: webhook
      port: 9099
      targetPort: webhook
