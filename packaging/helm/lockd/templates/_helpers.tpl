{{/* The prefix of all names. */}}
{{- define "lockd.name" -}}
{{- $release := .Release.Name -}}
{{ .Values.fullnameOverride | default (contains "lockd" $release | ternary $release (print $release "-lockd")) }}
{{- end }}

{{/* The client Service's DNS name, which every node's certificate has. */}}
{{- define "lockd.host" -}}
{{ include "lockd.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{- define "lockd.labels" -}}
app.kubernetes.io/name: lockd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects this release's nodes, but not its backup jobs. */}}
{{- define "lockd.nodeLabels" -}}
{{ include "lockd.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* An object's metadata, ending with its labels. Takes (list $ SUFFIX). */}}
{{- define "lockd.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "lockd.name" $ }}{{ last . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "lockd.labels" $ | nindent 4 }}
{{- end }}

{{/* All identities, in the form of .Values.applications. Prometheus reads names to alert on jobs. */}}
{{- define "lockd.identities" -}}
admin: {rules: [{prefix: "", rights: [acquire, release, admin]}]}
prometheus: {rules: [{prefix: "", rights: [read]}]}
{{- if .Values.backup.enabled }}
backup: {rules: [{prefix: "", rights: [backup]}]}
{{- end }}
{{- range $name, $application := .Values.applications }}
{{- if $application }}
{{ quote $name }}: {{ toJson $application }}
{{- end }}
{{- end }}
{{- end }}

{{/* The keys in a client's Secret, as `lockd cert client` or cert-manager names them. */}}
{{- define "lockd.clientKeys" -}}
{{- if .Values.tls.secretName -}}
{ca: ca.pem, cert: cert.pem, key: key.pem}
{{- else -}}
{ca: ca.crt, cert: tls.crt, key: tls.key}
{{- end }}
{{- end }}

{{/* The source of ca.pem in a projected volume. Takes (list $ SECRET). */}}
{{- define "lockd.caSource" -}}
{{- $ := first . -}}
{{- if $.Values.tls.certManager.caConfigMap -}}
- configMap:
    name: {{ $.Values.tls.certManager.caConfigMap | quote }}
{{- else -}}
- secret:
    name: {{ last . }}
{{- end }}
    items: [{key: {{ (include "lockd.clientKeys" $ | fromYaml).ca }}, path: ca.pem}]
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "lockd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "lockd.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A claim's spec. Takes a storage value. */}}
{{- define "lockd.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}
