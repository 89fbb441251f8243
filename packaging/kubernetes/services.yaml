# lockd routes clients to any ready node, from which they discover the other nodes.
apiVersion: v1
kind: Service
metadata:
  name: lockd
  labels: {app: lockd}
spec:
  selector: {app: lockd}
  ports:
    - {name: lockd, port: 7600, targetPort: lockd}
---
# lockd-nodes gives each pod a stable DNS name. Nodes use these names to find each other before any
# of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: lockd-nodes
  labels: {app: lockd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: lockd}
  ports:
    - {name: lockd, port: 7600, targetPort: lockd}
    - {name: gossip, port: 7601, targetPort: gossip}
    - {name: gossip-udp, port: 7601, targetPort: gossip-udp, protocol: UDP}
