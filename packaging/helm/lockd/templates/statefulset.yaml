{{- $name := include "lockd.name" . -}}
{{- $seeds := min .Values.replicas 3 | int -}}
{{- $join := list -}}
{{- range until $seeds -}}
{{- $join = append $join (printf "%s-%d.%s-nodes:7600" $name . $name) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "lockd.metadata" (list . "") }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # A node is ready only with a quorum, so the first pods must start in parallel. Updates still
  # replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "lockd.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "lockd.nodeLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      # A stopping node transfers leadership within seconds; the rest allows for a slow disk.
      terminationGracePeriodSeconds: 30
      {{- include "lockd.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- if .Values.onePerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "lockd.nodeLabels" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "lockd.nodeLabels" . | nindent 14 }}
      containers:
        - name: lockd
          {{- include "lockd.container" . | nindent 10 }}
          args:
            - serve
            - --node-id=$(POD_NAME)
            - --listen=:7600
            - --advertise=$(POD_NAME).{{ $name }}-nodes.$(POD_NAMESPACE).svc:7600
            - --join={{ join "," $join }}
            - --bootstrap-expect=$(REPLICAS)
            - --data-dir=/data/node # not /data itself, whose mode Kubernetes controls
            - --cluster-key-file=/secret/key
            - --tls-ca=/secret/ca.pem
            - --tls-cert=/secret/$(POD_NAME).pem
            - --tls-key=/secret/$(POD_NAME)-key.pem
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
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: lockd, containerPort: 7600}
            - {name: gossip, containerPort: 7601}
            - {name: gossip-udp, containerPort: 7601, protocol: UDP}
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
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: secret
          {{- with .Values.tls.secretName }}
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
          {{- else }}
          projected:
            defaultMode: 0440
            sources:
              {{- include "lockd.caSource" (list . (print $name "-node-0")) | nindent 14 }}
              - secret:
                  name: {{ $name }}-cluster-key
                  items: [{key: tls.key, path: key}]
              # All possible nodes are listed, so that scaling restarts no pod.
              {{- range until 5 }}
              - secret:
                  name: {{ $name }}-node-{{ . }}
                  optional: {{ ge . $seeds }}
                  items:
                    - {key: tls.crt, path: {{ $name }}-{{ . }}.pem}
                    - {key: tls.key, path: {{ $name }}-{{ . }}-key.pem}
              {{- end }}
          {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "lockd.claim" .Values.storage | nindent 8 }}
