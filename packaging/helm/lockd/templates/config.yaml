apiVersion: v1
kind: ConfigMap
{{ include "lockd.metadata" (list . "") }}
data:
  # How many nodes form a new cluster. It is not in the pod template, so that scaling restarts no pod.
  replicas: {{ quote .Values.replicas }}
  # The nodes after the first three, for --join.
  {{- /* These must be the advertised addresses, or a new node would have to reach itself through its Service. */}}
  moreNodes: {{ if gt (int .Values.replicas) 3 }}{{ include "lockd.name" . }}-3.{{ .Release.Namespace }}.svc:7600,{{ include "lockd.name" . }}-4.{{ .Release.Namespace }}.svc:7600{{ else }}""{{ end }}
  # The nodes reload the policy. A certificate's name includes the cluster, since a CA can be shared.
  policy.yaml: |
    identities:
      {{- range $name, $identity := include "lockd.identities" . | fromYaml }}
      - name: {{ quote $name }}
        {{- with $identity.authTokens }}
        auth-tokens: {{ toJson . }}
        {{- else }}
        certificates: [{{ $name }}@{{ include "lockd.host" $ }}]
        {{- end }}
        rules:
          {{- range $identity.rules }}
          - {prefix: {{ quote .prefix }}, rights: [{{ join ", " .rights }}]}
          {{- end }}
      {{- end }}
