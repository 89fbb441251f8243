{{- if .Values.tls.certManager.enabled -}}
{{- $name := include "lockd.name" . -}}
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "lockd.metadata" (list . "-self-signed") }}
spec:
  selfSigned: {}
---
# Only the private key is used, as the cluster key. A random value from Helm would change whenever
# the chart is rendered without access to the cluster, as by Argo CD, and split the nodes.
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "lockd.metadata" (list . "-cluster-key") }}
spec:
  secretName: {{ $name }}-cluster-key
  commonName: cluster-key
  duration: 876000h
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
{{- if not .Values.tls.certManager.issuerRef }}
---
# When cert-manager renews a CA, each Secret gets the new ca.crt only at its own next renewal. So the
# CA keeps its key, which makes old and new interchangeable, and the old one outlives those renewals.
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "lockd.metadata" (list . "-ca") }}
spec:
  secretName: {{ $name }}-ca
  isCA: true
  commonName: {{ include "lockd.host" . }} CA
  duration: 87600h # 10 years
  renewBefore: 17520h # 2 years
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "lockd.metadata" (list . "-ca") }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
{{- end }}
