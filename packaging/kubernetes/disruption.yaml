# Drain at most one lockd node at a time: a quorum is two of three.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: lockd}
