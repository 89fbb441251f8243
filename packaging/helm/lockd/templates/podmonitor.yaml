{{- if .Values.podMonitor.enabled -}}
{{- $secret := print (include "lockd.name" .) "-client-prometheus" -}}
{{- $keys := include "lockd.clientKeys" . | fromYaml -}}
# The operator sets the label job to NAMESPACE/NAME, which differs for each cluster.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "lockd.metadata" (list . "") }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "lockd.nodeLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: lockd
      path: /metrics
      scheme: https
      interval: {{ .Values.podMonitor.interval }}
      tlsConfig:
        serverName: {{ include "lockd.host" . }} # the certificates have no pod IP
        ca:
          {{- with .Values.tls.certManager.caConfigMap }}
          configMap: {name: {{ quote . }}, key: ca.crt}
          {{- else }}
          secret: {name: {{ $secret }}, key: {{ $keys.ca }}}
          {{- end }}
        cert:
          secret: {name: {{ $secret }}, key: {{ $keys.cert }}}
        keySecret: {name: {{ $secret }}, key: {{ $keys.key }}}
      relabelings:
        # The default, the pod's IP, would start new series at every restart.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
