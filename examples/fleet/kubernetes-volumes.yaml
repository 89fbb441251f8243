# A fleet that keeps its state on volumes. kubernetes.yaml runs the same program without them.
# For Kubernetes 1.30 or later. First create the key, and put your image below:
#
#   kubectl create secret generic billing-lockd --from-literal=key="$(openssl rand -base64 32)"
apiVersion: v1
kind: Service
metadata:
  name: billing # for requests. An Ingress must not route /debug/ to it
spec:
  selector:
    app: billing
  ports:
    - name: http
      port: 80
      targetPort: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: billing-lockd # for the replicas to find each other
spec:
  clusterIP: None # DNS then lists each pod's address
  publishNotReadyAddresses: true
  selector:
    # Only replicas have this label. No cluster forms while DNS lists a pod without lockd, such as
    # one from the previous release.
    lockd-fleet: billing
  ports:
    - name: lockd
      port: 7600
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: billing
spec:
  maxUnavailable: 1 # draining nodes removes one voter at a time
  selector:
    matchLabels:
      app: billing
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: billing
spec:
  # Scale to three or more. To stop the fleet, scale to 0, and later back to the same number: any of
  # the pods can be a voter.
  replicas: 3
  serviceName: billing-lockd
  # One pod can neither form a cluster nor resume one, so all must start together. A rollout still
  # replaces one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Retain # with Delete, scaling to 0 would erase the state
    whenDeleted: Retain
  selector:
    matchLabels:
      app: billing
  template:
    metadata:
      labels:
        app: billing
        lockd-fleet: billing
    spec:
      terminationGracePeriodSeconds: 90 # 5 s for preStop, 10 s for requests, and up to 65 s for Close
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532 # lets that user write to a new volume
        fsGroupChangePolicy: OnRootMismatch # keeps lockd's files private at later starts
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: billing
      initContainers:
        # Gives the kubelet time to report the pod's address. DNS would cache the result of an
        # earlier lookup, "no such name", and a first start would grant nothing for 30 s.
        - name: await-dns
          image: busybox:1.37 # or any image that has sleep
          command: [sleep, "3"]
          resources:
            requests:
              cpu: 100m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      containers:
        - name: billing
          image: example.com/billing:1
          args: [":8080"]
          env:
            - name: LOCKD_DATA_DIR
              value: /data/lockd # below the volume's root, which belongs to root and can have lost+found
            - name: LOCKD_PEERS
              value: billing-lockd:7600
            - name: LOCKD_FLEET_KEY
              valueFrom:
                secretKeyRef:
                  name: billing-lockd
                  key: key
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: LOCKD_FLEET_NAME
              value: billing.$(NAMESPACE)
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          ports:
            - name: http
              containerPort: 8080
            - name: lockd
              containerPort: 7600
          resources:
            requests: # without them, busy neighbors can starve a voter
              cpu: 100m
              memory: 128Mi
          readinessProbe: # paces rollouts; a replica that has been ready stays so, even without a quorum
            httpGet:
              path: /debug/lockd/readyz
              port: http
            periodSeconds: 2
            failureThreshold: 5
          lifecycle:
            preStop: # keep serving until the Service has stopped sending requests
              sleep:
                seconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 2Gi # 512 MiB, plus four times the size of your locks and stored values
