# A release that differs from the defaults wherever it can.
global: {imageRegistry: mirror.example.com}
fullnameOverride: other
commonLabels: {owner: locks, app.kubernetes.io/name: ignored}
image: {repository: "registry.example.com:5000/lockd", tag: test, pullPolicy: Always, pullSecrets: [{name: registry}]}
replicas: 5
storage: {size: 5Gi, className: fast}
tls:
  certManager:
    enabled: true
    issuerRef: {kind: ClusterIssuer, name: internal}
    caConfigMap: bundle
    days: 7
    dnsNames: [locks.example.com]
    ipAddresses: [192.0.2.7]
applications:
  app: null
  billing:
    rules: [{prefix: "a: b #", rights: [acquire, no-script]}]
    secretAnnotations: {example.com/mirror: billing}
  reports:
    rules: [{prefix: "", rights: [read]}]
    authTokens: [4cc320d1455733d150a084b29a485ad0c261e06e5df7439559a9175b095efb85]
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}}
networkPolicy: {clients: [{ipBlock: {cidr: 192.0.2.0/24}}]}
podMonitor: {enabled: true, labels: {release: prometheus}, interval: 1m, prometheusNamespace: metrics}
prometheusRule: {enabled: true, labels: {release: prometheus}}
backup:
  schedule: "@yearly"
  keep: 3
  existingClaim: archive
  podLabels: {mesh: none}
  podAnnotations: {example.com/inject: "false"}
serviceAccount: {name: locks, annotations: {example.com/role: locks}}
extraArgs: [--log-format=json]
extraEnv: [{name: GOMEMLIMIT, value: 1GiB}]
extraVolumes: [{name: audit, emptyDir: {}}]
extraVolumeMounts: [{name: audit, mountPath: /audit}]
podAntiAffinityPreset: soft
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}]
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]
priorityClassName: system-cluster-critical
podAnnotations: {example.com/a: b}
podLabels: {team: platform}
nodeSelector: {pool: system}
tolerations: [{key: dedicated, operator: Exists}]
podSecurityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
