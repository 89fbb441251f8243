# The guide is docs/operate/kubernetes.md in lockd's repository.

# The prefix of all names. Default: the release's name, with "-lockd" unless it contains "lockd".
# Never change it: the nodes' IDs, addresses and volumes depend on it.
fullnameOverride: ""

image:
  repository: ghcr.io/lockd-io/lockd
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # for example [{name: registry}]

# 3 nodes tolerate one failure, and 5 tolerate two. 1 is for development. Changing this does not
# change the membership: see "Change the number of nodes" in the guide.
replicas: 3
# To lower replicas, remove the members first, and confirm that with the previous number here.
scaleDownFrom: 0
# Makes a new cluster grant nothing until you restore a backup. Suspends backups.
awaitBackup: false

# Each node's volume. Choose a class with low fsync latency. Neither value can change later.
storage:
  size: 2Gi
  className: "" # default: the cluster's default class

tls:
  # The Secret with your own node certificates and cluster key. If empty, cert-manager issues all.
  secretName: ""
  certManager:
    # An issuer of yours, such as {kind: ClusterIssuer, name: internal}. Every user of that issuer
    # can obtain an administrator's certificate. Default: a CA for this release alone.
    issuerRef: {}
    # A ConfigMap whose key ca.crt has the CAs to trust, such as a trust-manager bundle. You need it
    # to change the CA's key without downtime. Default: the ca.crt that the issuer provides.
    caConfigMap: ""
    # The lifetime of node and client certificates. They are renewed after half of it.
    days: 90
    # More names and addresses at which clients reach the nodes, such as a load balancer's.
    dnsNames: []
    ipAddresses: []

# The policy's identities, in addition to admin, backup and prometheus. Changes need no restart.
#   rules              prefixes and rights, as in docs/operate/access.md
#   tokens             hashes from `lockd token`. Without any, the identity uses a certificate
#   secretAnnotations  for the certificate's Secret, such as those that mirror it to a namespace
applications:
  app: # to remove this one, set it to null
    rules:
      - {prefix: app/, rights: [acquire]}

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: true
  # NetworkPolicy peers that may connect as clients. Default: the pods of this namespace.
  clients:
    - podSelector: {}

# Needs the Prometheus operator.
podMonitor:
  enabled: false
  labels: {} # what your Prometheus selects, such as {release: kube-prometheus-stack}
  interval: 15s
  prometheusNamespace: monitoring # the NetworkPolicy admits this namespace

backup:
  enabled: true
  schedule: "17 3 * * *" # in UTC
  keep: 14
  # A claim of yours, ideally on other storage than the nodes'. Default: one as in backup.storage.
  existingClaim: ""
  storage:
    size: 10Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi} # verifying a backup loads the whole state

# For the nodes.
extraArgs: [] # flags of `lockd serve`, such as --log-format=json
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi} # no CPU limit: a throttled leader loses leadership
onePerHost: true # false lets nodes share a host, whose failure can then cost the quorum
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# For the nodes and the backup jobs.
nodeSelector: {}
tolerations: []
podSecurityContext: # set the three IDs to null if the platform assigns them
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
