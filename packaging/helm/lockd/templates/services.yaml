# Routes clients to any ready node, from which they discover the other nodes.
apiVersion: v1
kind: Service
{{ include "lockd.metadata" (list . "") }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "lockd.nodeLabels" . | nindent 4 }}
  ports:
    - {name: lockd, port: 7600, targetPort: lockd}
---
# Gives each pod a stable DNS name. Nodes use these names to find each other before any is ready.
apiVersion: v1
kind: Service
{{ include "lockd.metadata" (list . "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "lockd.nodeLabels" . | nindent 4 }}
  ports:
    - {name: peer, port: 7600, targetPort: lockd}
    - {name: gossip, port: 7601, targetPort: gossip}
    - {name: gossip-udp, port: 7601, targetPort: gossip-udp, protocol: UDP}
