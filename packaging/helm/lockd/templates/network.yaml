{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "lockd.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels:
      {{- include "lockd.nodeSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7600}]
      from:
        - podSelector: # nodes and backup jobs
            matchLabels:
              {{- include "lockd.releaseSelector" . | nindent 14 }}
        {{- if .Values.podMonitor.enabled }}
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: {{ quote .Values.podMonitor.prometheusNamespace }}}
        {{- end }}
        {{- with .Values.networkPolicy.clients }}
        # Clients:
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
