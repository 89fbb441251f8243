apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /run/node/volumes
makeIPTablesUtilChains: false
failSwapOn: false
# The host's disk might be nearly full. That must not evict pods, or delete images.
evictionHard:
  memory.available: 100Mi
imageGCHighThresholdPercent: 100
# For kubectl logs. Only the node's own network reaches the port.
authentication:
  anonymous:
    enabled: true
  webhook:
    enabled: false
authorization:
  mode: AlwaysAllow
