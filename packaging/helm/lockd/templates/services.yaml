# Routes clients to any ready node, from which they discover the other nodes. One port serves several
# protocols, so a mesh must pass its TLS connections on unparsed.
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
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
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
    - {name: peer, port: 7600, targetPort: lockd, appProtocol: tls}
    - {name: gossip, port: 7601, targetPort: gossip, appProtocol: tcp}
    - {name: gossip-udp, port: 7601, targetPort: gossip-udp, protocol: UDP, appProtocol: udp}
