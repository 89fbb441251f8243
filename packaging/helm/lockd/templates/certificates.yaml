{{- define "lockd.certificate" -}}
{{- $settings := .Values.tls.certManager -}}
duration: {{ mul $settings.days 24 }}h
renewBefore: {{ mul $settings.days 12 }}h # by default, renewal would begin just as lockd warns
issuerRef: {{ $settings.issuerRef | default (dict "name" (print (include "lockd.name" .) "-ca")) | toJson }}
{{- end }}

{{- if .Values.tls.certManager.enabled }}
{{- $name := include "lockd.name" . }}
{{- $host := include "lockd.host" . }}
{{- range $i := until 5 }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "lockd.metadata" (list $ (print "-node-" $i)) }}
spec:
  secretName: {{ $name }}-node-{{ $i }}
  commonName: {{ $name }}-{{ $i }}
  uris: ["lockd:node:{{ $name }}-{{ $i }}"]
  dnsNames:
    {{- include "lockd.nodeNames" (list $ (print $name "-" $i)) | nindent 4 }}
    {{- range $.Values.tls.certManager.dnsNames }}
    - {{ quote . }}
    {{- end }}
  ipAddresses:
    - 127.0.0.1 # for kubectl port-forward
    {{- range $.Values.tls.certManager.ipAddresses }}
    - {{ quote . }}
    {{- end }}
  usages: [digital signature, server auth, client auth]
  # A running pod sees a renewed certificate, but would not see a new key.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  {{- include "lockd.certificate" $ | nindent 2 }}
{{- end }}
{{- range $client, $identity := include "lockd.identities" . | fromYaml }}
{{- if not $identity.authTokens }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "lockd.metadata" (list $ (print "-client-" $client)) }}
spec:
  secretName: {{ $name }}-client-{{ $client }}
  {{- with $identity.secretAnnotations }}
  secretTemplate: {annotations: {{ toJson . }}}
  {{- end }}
  commonName: {{ $client }}@{{ $host }}
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  {{- include "lockd.certificate" $ | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
