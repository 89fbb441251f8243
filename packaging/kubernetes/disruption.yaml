# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
# Drain at most one lockd node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockd
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lockd
      app.kubernetes.io/instance: "lockd"
      app.kubernetes.io/component: node
