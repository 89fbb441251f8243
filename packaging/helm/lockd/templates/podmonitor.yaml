{{- if .Values.podMonitor.enabled -}}
{{- $secret := print (include "lockd.name" .) "-client-prometheus" -}}
# The operator sets the label job to NAMESPACE/NAME, which differs for each cluster.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "lockd.metadata" (list . "" .Values.podMonitor.labels) }}
spec:
  selector:
    matchLabels:
      {{- include "lockd.nodeSelector" . | nindent 6 }}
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
          secret: {name: {{ $secret }}, key: ca.crt}
          {{- end }}
        cert:
          secret: {name: {{ $secret }}, key: tls.crt}
        keySecret: {name: {{ $secret }}, key: tls.key}
      relabelings:
        # The default, the pod's IP, would start new series at every restart.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
