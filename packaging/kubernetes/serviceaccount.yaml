# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
# lockd never calls the Kubernetes API, so this account needs no role and no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "lockd"
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
automountServiceAccountToken: false
