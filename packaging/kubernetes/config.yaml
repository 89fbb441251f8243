# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: lockd
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
data:
  # How many nodes form a new cluster. It is not in the pod template, so that scaling restarts no pod.
  replicas: "3"
  # The nodes after the first three, for --join.
  moreNodes: ""
  # The nodes reload the policy. A certificate's name includes the cluster, since a CA can be shared.
  policy.yaml: |
    identities:
      - name: "admin"
        certificates: [admin@lockd.lockd]
        rules:
          - {prefix: "", rights: [acquire, release, admin]}
      - name: "app"
        certificates: [app@lockd.lockd]
        rules:
          - {prefix: "app/", rights: [acquire]}
      - name: "backup"
        certificates: [backup@lockd.lockd]
        rules:
          - {prefix: "", rights: [backup]}
      - name: "prometheus"
        certificates: [prometheus@lockd.lockd]
        rules:
          - {prefix: "", rights: [read]}
