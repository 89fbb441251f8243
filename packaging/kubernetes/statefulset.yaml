# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockd
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
  annotations:
    lockd.io/certificates: own
    lockd.io/quorum-guard: "true"
spec:
  replicas: 3
  serviceName: lockd
  # A node is ready only with a quorum, so the first pods must start in parallel. Updates still
  # replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: lockd
      app.kubernetes.io/instance: "lockd"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: lockd
        app.kubernetes.io/name: lockd
    spec:
      # A stopping node transfers leadership within seconds; the rest allows for a slow disk.
      terminationGracePeriodSeconds: 30
      serviceAccountName: "lockd"
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/component: node
                  app.kubernetes.io/instance: lockd
                  app.kubernetes.io/name: lockd
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: lockd
              app.kubernetes.io/name: lockd
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: lockd
          image: ghcr.io/lockd-io/lockd:0.3.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - serve
            - --node-id=$(POD_NAME)
            - --listen=:7600
            - --advertise=$(POD_NAME).$(POD_NAMESPACE).svc:7600
            - --join=lockd-0.$(POD_NAMESPACE).svc:7600,lockd-1.$(POD_NAMESPACE).svc:7600,lockd-2.$(POD_NAMESPACE).svc:7600
            - --join=$(MORE_NODES)
            - --bootstrap-expect=$(REPLICAS)
            - --data-dir=/data/node # not /data itself, whose mode Kubernetes controls
            - --cluster-key-file=/secret/key
            - --tls-ca=/secret/ca.pem
            - --tls-cert=/own/cert.pem
            - --tls-key=/own/key.pem
            - --policy=/config/policy.yaml
          env:
            - name: REPLICAS
              valueFrom: {configMapKeyRef: {name: lockd, key: replicas}}
            - name: MORE_NODES
              valueFrom: {configMapKeyRef: {name: lockd, key: moreNodes}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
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
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 256Mi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: config, mountPath: /config, readOnly: true}
            # All pods share this template, so the container picks its own key by name. Such a mount
            # is never updated: a new key needs a new pod.
            - {name: nodes, mountPath: /own/key.pem, subPathExpr: $(POD_NAME)-key.pem, readOnly: true}
            - {name: nodes, mountPath: /own/cert.pem, subPathExpr: $(POD_NAME).pem, readOnly: true}
      volumes:
        - name: config
          configMap: {name: lockd}
        - name: secret
          secret:
            secretName: "lockd"
            defaultMode: 0440
            items: [{key: ca.pem, path: ca.pem}, {key: key, path: key}]
        - name: nodes
          secret: {secretName: "lockd", defaultMode: 0440}
  # This is immutable, so it has no labels. It spells out what the API server would add, which
  # Argo CD would report as drift.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        volumeMode: Filesystem
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
