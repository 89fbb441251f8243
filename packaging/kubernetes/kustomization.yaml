# Create the secret as in docs/operate/kubernetes.md, then run: kubectl apply -k packaging/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [services.yaml, statefulset.yaml, disruption.yaml]
images:
  - {name: ghcr.io/lockd-io/lockd, newTag: 1.0.0}
replicas:
  - {name: lockd, count: 3}
