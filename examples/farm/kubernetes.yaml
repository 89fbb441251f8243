# The farm, for Kubernetes 1.30 or later. First create the key and the workers' certificate, and put
# your images below. If your namespace is not "default", change that word.
#
#   export LOCKD_FLEET_KEY="$(openssl rand -base64 32)" LOCKD_FLEET_NAME=farm.default
#   kubectl create secret generic farm-lockd --from-literal=key="$LOCKD_FLEET_KEY"
#   lockd cert client --name worker --out worker --endpoints farm-lockd:7600
#   kubectl create secret generic farm-worker --from-file=worker
apiVersion: v1
kind: Service
metadata:
  name: farm # for requests. An Ingress must not route /debug/ to it
spec:
  selector:
    app: farm
  ports:
    - name: http
      port: 80
      targetPort: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: farm-lockd # for the replicas to find each other
spec:
  clusterIP: None # DNS then lists each pod's address
  publishNotReadyAddresses: true
  selector:
    # Only replicas have this label. No cluster forms while DNS lists a pod without lockd, such as
    # one from the previous release.
    lockd-fleet: farm
  ports:
    - name: lockd
      port: 7600
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: farm
spec:
  maxUnavailable: 1 # draining nodes removes one voter at a time
  selector:
    matchLabels:
      app: farm
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: farm
spec:
  # Scale to three or more. To stop the fleet, scale to 0, and later back to the same number: any of
  # the pods can be a voter.
  replicas: 3
  serviceName: farm-lockd
  # One pod can neither form a cluster nor resume one, so all must start together. A rollout still
  # replaces one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Retain # with Delete, scaling to 0 would erase the state
    whenDeleted: Retain
  selector:
    matchLabels:
      app: farm
  template:
    metadata:
      labels:
        app: farm
        lockd-fleet: farm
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
              app: farm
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
        - name: farm
          image: example.com/farm:1
          args: ["-workers=http://farm-worker", ":8080"]
          env:
            - name: LOCKD_DATA_DIR
              value: /data/lockd # below the volume's root, which belongs to root and can have lost+found
            - name: LOCKD_PEERS
              value: farm-lockd:7600
            - name: LOCKD_FLEET_KEY
              valueFrom:
                secretKeyRef:
                  name: farm-lockd
                  key: key
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: LOCKD_FLEET_NAME
              value: farm.$(NAMESPACE)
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
---
apiVersion: v1
kind: Service
metadata:
  name: farm-worker # for the coordinators to send builds
spec:
  selector:
    app: farm-worker
  ports:
    - name: http
      port: 80
      targetPort: 8081
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: farm-worker
spec:
  replicas: 2
  selector:
    matchLabels:
      app: farm-worker
  template:
    metadata:
      labels:
        app: farm-worker # and not lockd-fleet: a worker is a client, and no replica
    spec:
      terminationGracePeriodSeconds: 60 # for preStop, and the builds that it has accepted
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532 # lets that user read the certificate's key
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: worker
          image: example.com/farm-worker:1 # runs "node worker.mjs"
          env:
            - name: LOCKD_CONFIG
              value: /lockd
          ports:
            - name: http
              containerPort: 8081
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
          readinessProbe:
            tcpSocket:
              port: http
            periodSeconds: 2
          lifecycle:
            preStop: # keep accepting builds until the Service has stopped sending them
              sleep:
                seconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: certificate
              mountPath: /lockd
              readOnly: true
      volumes:
        - name: certificate
          secret:
            secretName: farm-worker
            defaultMode: 0440
