# An address of carillon-0 that never changes. When all pods are replaced at once, they meet here while DNS still has
# their old addresses. It leads to one pod only, because a node does not ask again where it has reached itself.
apiVersion: v1
kind: Service
metadata:
  name: carillon-first
spec:
  selector:
    statefulset.kubernetes.io/pod-name: carillon-0
  publishNotReadyAddresses: true
  ports:
    - name: mesh-tcp
      port: 9094
      targetPort: mesh-tcp
    - name: mesh-udp
      port: 9094
      targetPort: mesh-udp
      protocol: UDP
