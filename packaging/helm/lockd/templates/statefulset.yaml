{{- $name := include "lockd.name" . -}}
{{- $selector := dict "matchLabels" (include "lockd.nodeSelector" . | fromYaml) -}}
{{- $join := list -}}
{{- range until (min .Values.replicas 3 | int) -}}
{{- $join = append $join (printf "%s-%d.$(POD_NAMESPACE).svc:7600" $name .) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "lockd.metadata" (list . "") }}
  annotations:
    lockd.io/certificates: {{ include "lockd.certificateSource" . }}
    lockd.io/quorum-guard: {{ include "lockd.quorumGuard" . | default "false" | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  # A node is ready only with a quorum, so the first pods must start in parallel. Updates still
  # replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "lockd.nodeSelector" . | nindent 6 }}
  template:
    {{- include "lockd.podMetadata" (list . "node" .Values) | nindent 4 }}
    spec:
      # A stopping node transfers leadership within seconds; the rest allows for a slow disk.
      terminationGracePeriodSeconds: 30
      {{- include "lockd.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        {{- $affinity := .Values.affinity | default dict }}
        {{- with omit $affinity "podAntiAffinity" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
        podAntiAffinity:
          {{- if $affinity.podAntiAffinity }}
          {{- toYaml $affinity.podAntiAffinity | nindent 10 }}
          {{- else if eq .Values.podAntiAffinityPreset "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                {{- toYaml $term | nindent 16 }}
          {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        {{- $constraint := hasKey . "labelSelector" | ternary . (merge (dict "labelSelector" $selector) .) }}
        {{- list $constraint | toYaml | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: lockd
          {{- include "lockd.container" . | nindent 10 }}
          args:
            - serve
            - --node-id=$(POD_NAME)
            - --listen=:7600
            - --advertise=$(POD_NAME).$(POD_NAMESPACE).svc:7600
            - --join={{ join "," $join }}
            - --join=$(MORE_NODES)
            - --bootstrap-expect=$(REPLICAS)
            - --data-dir=/data/node # not /data itself, whose mode Kubernetes controls
            - --cluster-key-file=/secret/key
            - --tls-ca=/secret/ca.pem
            - --tls-cert={{ if .Values.tls.secretName }}/own/cert.pem{{ else }}/secret/$(POD_NAME).pem{{ end }}
            - --tls-key=/own/key.pem
            - --policy=/config/policy.yaml
            {{- if .Values.awaitBackup }}
            - --await-backup
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: REPLICAS
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: replicas}}
            - name: MORE_NODES
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: moreNodes}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: lockd, containerPort: 7600}
          # Probes need no certificate. A node without a quorum is live but not ready.
          startupProbe: # a large state takes a while to load
            httpGet: {path: /healthz, port: lockd, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /readyz, port: lockd, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: lockd, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: config, mountPath: /config, readOnly: true}
            # All pods share this template, so the container picks its own key by name. Such a mount
            # is never updated: a new key needs a new pod.
            - {name: nodes, mountPath: /own/key.pem, subPathExpr: $(POD_NAME)-key.pem, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: nodes, mountPath: /own/cert.pem, subPathExpr: $(POD_NAME).pem, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: secret
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items: [{key: ca.pem, path: ca.pem}, {key: key, path: key}]
        - name: nodes
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- else }}
        # All five possible nodes are listed, so that scaling restarts no pod.
        - name: secret
          projected:
            defaultMode: 0440
            sources:
              {{- include "lockd.caSource" (list . (print $name "-node-0")) | nindent 14 }}
              - secret: {name: {{ $name }}-cluster-key, items: [{key: tls.key, path: key}]}
              {{- range until 5 }}
              - secret: {name: {{ $name }}-node-{{ . }}, items: [{key: tls.crt, path: {{ $name }}-{{ . }}.pem}]}
              {{- end }}
        - name: nodes
          projected:
            defaultMode: 0440
            sources:
              {{- range until 5 }}
              - secret: {name: {{ $name }}-node-{{ . }}, items: [{key: tls.key, path: {{ $name }}-{{ . }}-key.pem}]}
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # This is immutable, so it has no labels. It spells out what the API server would add, which
  # Argo CD would report as drift.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        volumeMode: Filesystem
        {{- include "lockd.claim" .Values.storage | nindent 8 }}
