{{- if .Values.serviceAccount.create -}}
# lockd never calls the Kubernetes API, so this account needs no role and no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lockd.serviceAccountName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "lockd.labels" (list .) | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
