# Drain at most one lockd node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "lockd.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "lockd.nodeSelector" . | nindent 6 }}
