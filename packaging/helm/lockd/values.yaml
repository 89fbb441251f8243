# README.md describes every value. The guide is
# https://github.com/lockd-io/lockd/blob/main/docs/operate/kubernetes.md

global:
  imageRegistry: ""

fullnameOverride: ""
commonLabels: {}

image:
  repository: ghcr.io/lockd-io/lockd
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

replicas: 3
scaleDownFrom: 0
awaitBackup: false
quorumGuard: true

storage:
  size: 2Gi
  className: ""

# By default, Helm generates the certificates. That does not work with Argo CD or helm template, where
# an application that you add later would get its certificate from another CA. Choose before you install.
tls:
  secretName: ""
  certManager:
    enabled: false
    issuerRef: {}
    caConfigMap: ""
    days: 90
    dnsNames: []
    ipAddresses: []

applications:
  app: # an example: to remove it, set it to null
    rules:
      - {prefix: app/, rights: [acquire]}

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: true
  clients:
    - podSelector: {}

podMonitor:
  enabled: false
  labels: {}
  interval: 15s
  prometheusNamespace: monitoring

prometheusRule:
  enabled: false
  labels: {}

backup:
  enabled: true
  schedule: "17 3 * * *"
  keep: 14
  existingClaim: ""
  storage:
    size: 10Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi} # verifying a backup loads the whole state
  podAnnotations: {}
  podLabels: {}

# For the nodes. The requests cover about 200 clients: see
# https://github.com/lockd-io/lockd/blob/main/docs/operate/install.md#sizing
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi} # no CPU limit: a throttled leader loses leadership
podAntiAffinityPreset: hard # with fewer hosts than replicas, as in kind or minikube: soft
affinity: {}
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
priorityClassName: ""
podAnnotations: {}
podLabels: {}
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# For the nodes and the backup jobs.
serviceAccount:
  create: true
  name: ""
  annotations: {}
nodeSelector: {}
tolerations: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
