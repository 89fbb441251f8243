# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
# Routes clients to any ready node, from which they discover the other nodes.
apiVersion: v1
kind: Service
metadata:
  name: lockd
  namespace: "lockd"
  labels:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
  ports:
    - {name: lockd, port: 7600, targetPort: lockd}
---
# Gives each pod a stable DNS name. Nodes use these names to find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: lockd-nodes
  namespace: "lockd"
  labels:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
  ports:
    - {name: peer, port: 7600, targetPort: lockd}
    - {name: gossip, port: 7601, targetPort: gossip}
    - {name: gossip-udp, port: 7601, targetPort: gossip-udp, protocol: UDP}
