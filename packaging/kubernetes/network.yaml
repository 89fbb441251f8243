# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lockd
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: lockd
      app.kubernetes.io/instance: "lockd"
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7600}]
      from:
        - podSelector: # nodes and backup jobs
            matchLabels:
              app.kubernetes.io/name: lockd
              app.kubernetes.io/instance: "lockd"
        # Clients:
        - podSelector: {}
