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
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
---
# Gives a node an IP address that outlives its pod. A headless Service would return the pod's own,
# which DNS caches keep for 30 s after it has changed. Nodes connect before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: lockd-0
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
    statefulset.kubernetes.io/pod-name: lockd-0
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
---
# Gives a node an IP address that outlives its pod. A headless Service would return the pod's own,
# which DNS caches keep for 30 s after it has changed. Nodes connect before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: lockd-1
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
    statefulset.kubernetes.io/pod-name: lockd-1
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
---
# Gives a node an IP address that outlives its pod. A headless Service would return the pod's own,
# which DNS caches keep for 30 s after it has changed. Nodes connect before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: lockd-2
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockd
    app.kubernetes.io/instance: "lockd"
    app.kubernetes.io/component: node
    statefulset.kubernetes.io/pod-name: lockd-2
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
