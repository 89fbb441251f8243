# Create the secrets as in https://github.com/lockd-io/lockd/blob/main/docs/operate/kubernetes.md
# Then run: kubectl apply -k packaging/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [guard.yaml, serviceaccount.yaml, config.yaml, services.yaml, statefulset.yaml, disruption.yaml, network.yaml,
  backup.yaml]
images:
  - {name: ghcr.io/lockd-io/lockd, newName: ghcr.io/lockd-io/lockd}
