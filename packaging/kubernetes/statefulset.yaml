apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockd
  labels: {app: lockd}
spec:
  serviceName: lockd-nodes
  # A node is ready only with a quorum, so the first pods must start in parallel. Updates still
  # replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: lockd}
  template:
    metadata:
      labels: {app: lockd}
    spec:
      # A stopping node transfers leadership within seconds; the rest allows for a slow disk.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # At most one node per host, spread across all zones.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: lockd}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: lockd}
      containers:
        - name: lockd
          image: ghcr.io/lockd-io/lockd
          args:
            - serve
            - --node-id=$(POD_NAME)
            - --listen=:7600
            - --advertise=$(POD_NAME).lockd-nodes.$(POD_NAMESPACE).svc:7600
            - --join=lockd-0.lockd-nodes:7600,lockd-1.lockd-nodes:7600,lockd-2.lockd-nodes:7600
            - --bootstrap-expect=3 # applies to the first start only; keep it when scaling up
            - --data-dir=/data/node # not /data itself, whose mode Kubernetes controls
            - --gossip-key-file=/secret/key
            - --tls-ca=/secret/ca.pem
            - --tls-cert=/secret/$(POD_NAME).pem
            - --tls-key=/secret/$(POD_NAME)-key.pem
          env:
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
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi} # no CPU limit: a throttled leader loses leadership
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: lockd, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
