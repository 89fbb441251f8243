# A release that differs from the defaults wherever it can. It shares the CA of the release "lockd".
fullnameOverride: other
image: {repository: "registry.example.com:5000/lockd", tag: test, pullPolicy: Always, pullSecrets: [{name: registry}]}
replicas: 5
storage: {size: 5Gi, className: fast}
tls:
  certManager:
    issuerRef: {kind: Issuer, name: lockd-ca}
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
    tokens: [4cc320d1455733d150a084b29a485ad0c261e06e5df7439559a9175b095efb85]
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}}
networkPolicy: {clients: [{ipBlock: {cidr: 192.0.2.0/24}}]}
podMonitor: {enabled: true, labels: {release: prometheus}, interval: 1m, prometheusNamespace: metrics}
backup: {schedule: "@yearly", keep: 3, existingClaim: archive}
extraArgs: [--log-format=json]
onePerHost: false
priorityClassName: system-cluster-critical
podAnnotations: {example.com/a: b}
podLabels: {team: platform}
nodeSelector: {pool: system}
tolerations: [{key: dedicated, operator: Exists}]
podSecurityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
