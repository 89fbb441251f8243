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
    {{- include "lockd.nodeSelector" . | nindent 4 }}
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
{{- range until (int .Values.replicas) }}
---
# Gives a node an IP address that outlives its pod. A headless Service would return the pod's own,
# which DNS caches keep for 30 s after it has changed. Nodes connect before any of them is ready.
apiVersion: v1
kind: Service
{{ include "lockd.metadata" (list $ (print "-" .)) }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "lockd.nodeSelector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "lockd.name" $ }}-{{ . }}
  ports:
    - {name: lockd, port: 7600, targetPort: lockd, appProtocol: tls}
{{- end }}
