{{/* The prefix of all names. */}}
{{- define "lockd.name" -}}
{{- $release := .Release.Name -}}
{{ .Values.fullnameOverride | default (contains "lockd" $release | ternary $release (print $release "-lockd")) }}
{{- end }}

{{/* The client Service's DNS name, which every node's certificate has. */}}
{{- define "lockd.host" -}}
{{ include "lockd.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{/* A node's DNS name, which is its own Service's. Takes (list $ NODE). */}}
{{- define "lockd.nodeHost" -}}
{{ last . }}.{{ (first .).Release.Namespace }}.svc
{{- end }}

{{/* The names at which clients reach a node, as a list. Takes (list $ NODE). */}}
{{- define "lockd.nodeNames" -}}
{{- $host := include "lockd.host" (first .) -}}
- {{ include "lockd.nodeHost" . }}
- {{ include "lockd.name" (first .) }}
- {{ $host }}
- {{ $host }}.svc
- {{ $host }}.svc.cluster.local
{{- end }}

{{/* Selects all pods of this release. Selectors are immutable, so they have no other labels. */}}
{{- define "lockd.releaseSelector" -}}
app.kubernetes.io/name: lockd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects this release's nodes, but not its backup jobs. */}}
{{- define "lockd.nodeSelector" -}}
{{ include "lockd.releaseSelector" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "lockd.standardLabels" -}}
{{- $version := .Values.image.tag | default .Chart.AppVersion | splitList "@" | first -}}
{{ include "lockd.releaseSelector" . }}
app.kubernetes.io/version: {{ $version | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end }}

{{/* An object's labels. Takes (list $ LABELS...), which cannot replace those that selectors use. */}}
{{- define "lockd.labels" -}}
{{- $ := first . -}}
{{- $labels := include "lockd.standardLabels" $ | fromYaml -}}
{{- range concat (list $.Values.commonLabels) (rest .) (list (include "lockd.releaseSelector" $ | fromYaml)) -}}
{{- $labels = mergeOverwrite $labels (default dict .) -}}
{{- end -}}
{{ toYaml $labels }}
{{- end }}

{{/* An object's metadata. Takes (list $ SUFFIX LABELS...). */}}
{{- define "lockd.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "lockd.name" $ }}{{ index . 1 }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "lockd.labels" (prepend (rest (rest .)) $) | nindent 4 }}
{{- end }}

{{/* A pod template's metadata. Takes (list $ COMPONENT VALUES), with podLabels and podAnnotations. */}}
{{- define "lockd.podMetadata" -}}
{{- $component := dict "app.kubernetes.io/component" (index . 1) -}}
metadata:
  labels:
    {{- include "lockd.labels" (list (first .) (last .).podLabels $component) | nindent 4 }}
  {{- with (last .).podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "lockd.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "lockd.name" .) "default") }}
{{- end }}

{{/* As in Docker, a repository's first part is a registry only if it looks like a host. */}}
{{- define "lockd.image" -}}
{{- $repository := .Values.image.repository -}}
{{- with (.Values.global | default dict).imageRegistry -}}
{{- $repository = print (trimSuffix "/" .) "/" (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "") -}}
{{- end -}}
{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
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

{{- define "lockd.certificateSource" -}}
{{ if .Values.tls.secretName }}own{{ else if .Values.tls.certManager.enabled }}cert-manager{{ else }}helm{{ end }}
{{- end }}

{{/* Is "true" or empty. Under --reuse-values, a release that predates the value lacks it. */}}
{{- define "lockd.quorumGuard" -}}
{{ if ne (toString .Values.quorumGuard) "false" }}true{{ end }}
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
    items: [{key: ca.crt, path: ca.pem}]
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "lockd.pod" -}}
serviceAccountName: {{ include "lockd.serviceAccountName" . | quote }}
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
image: {{ include "lockd.image" . }}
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
