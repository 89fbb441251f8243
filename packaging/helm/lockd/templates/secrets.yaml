{{/*
Without cert-manager or tls.secretName, Helm generates the certificates once, and then reads them
back. Under helm template, as in Argo CD, lookup finds nothing, so every rendering has a new CA.
The Secrets are immutable, so that the API server rejects it, and the nodes keep trusting each other.
*/}}

{{/* Takes (list $ SUFFIX ANNOTATIONS DATA). */}}
{{- define "lockd.secret" }}
---
apiVersion: v1
kind: Secret
{{ include "lockd.metadata" (list (first .) (index . 1)) }}
  {{- with index . 2 }}
  annotations: {{ toJson . }}
  {{- end }}
immutable: true
data:
  {{- last . | toYaml | nindent 2 }}
{{- end }}

{{/* Takes (list $ SUFFIX ANNOTATIONS CA COMMON-NAME IP-ADDRESSES DNS-NAMES). */}}
{{- define "lockd.certificateSecret" }}
  {{- $ := first . }}
  {{- $ca := index . 3 }}
  {{- $name := print (include "lockd.name" $) (index . 1) }}
  {{- $data := (lookup "v1" "Secret" $.Release.Namespace $name).data }}
  {{- if not $data }}
    {{- $new := genSignedCertWithKey (index . 4) (index . 5) (index . 6) 3650 $ca (genPrivateKey "ecdsa") }}
    {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
  {{- else if ne (get $data "ca.crt") (b64enc $ca.Cert) }}
    {{- fail (print "the Secret " $name " is not from the CA in " (include "lockd.name" $) "-helm-ca: restore that "
      "Secret, or see https://github.com/lockd-io/lockd/blob/main/docs/operate/kubernetes.md#change-the-source-of-certificates") }}
  {{- end }}
  {{- include "lockd.secret" (list $ (index . 1) (index . 2) $data) }}
{{- end }}

{{- if not (or .Values.tls.secretName .Values.tls.certManager.enabled) }}
  {{- $name := include "lockd.name" . }}
  {{- $host := include "lockd.host" . }}
  {{- $data := (lookup "v1" "Secret" .Release.Namespace (print $name "-helm-ca")).data }}
  {{- if not $data }}
    {{- $new := genCAWithKey (print $name " CA") 3650 (genPrivateKey "ecdsa") }}
    {{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
  {{- end }}
  {{- $ca := buildCustomCert (get $data "tls.crt") (get $data "tls.key") }}
  {{- $keep := dict "helm.sh/resource-policy" "keep" }}
  {{- include "lockd.secret" (list . "-helm-ca" $keep $data) }}

  {{- $key := (lookup "v1" "Secret" .Release.Namespace (print $name "-cluster-key")).data }}
  {{- if and (not $key) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
    {{- fail (print "the Secret " $name "-cluster-key is missing, and a new key would split the nodes: restore it, or "
      "see https://github.com/lockd-io/lockd/blob/main/docs/operate/kubernetes.md#change-the-source-of-certificates") }}
  {{- end }}
  {{- $key = $key | default (dict "tls.key" (randBytes 32 | b64enc)) }}
  {{- include "lockd.secret" (list . "-cluster-key" $keep $key) }}

  {{- range until 5 }}
    {{- $node := print $name "-" . }}
    {{- $names := append (include "lockd.nodeNames" (list $ $node) | fromYamlArray) (print $node ".node.lockd.invalid") }}
    {{- include "lockd.certificateSecret" (list $ (print "-node-" .) dict $ca $node (list "127.0.0.1") $names) }}
  {{- end }}

  {{- range $client, $identity := include "lockd.identities" . | fromYaml }}
    {{- if not $identity.authTokens }}
      {{- include "lockd.certificateSecret" (list $ (print "-client-" $client) $identity.secretAnnotations $ca
        (print $client "@" $host) list list) }}
    {{- end }}
  {{- end }}
{{- end }}
