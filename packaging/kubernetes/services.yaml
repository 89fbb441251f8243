# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
# Routes clients to any ready node, from which they discover the other nodes. One port serves several
# protocols, so a mesh must pass its TLS connections on unparsed.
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
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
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
    - {name: peer, port: 7600, targetPort: lockd, appProtocol: tls}
    - {name: gossip, port: 7601, targetPort: gossip, appProtocol: tcp}
    - {name: gossip-udp, port: 7601, targetPort: gossip-udp, protocol: UDP, appProtocol: udp}
