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
kind: Deployment
metadata:
  name: billing
spec:
  replicas: 3
  # An old pod stays until a DNS cache of 30 s lists its successor, and a release that crashes
  # sooner than this replaces no pod.
  minReadySeconds: 35
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 0 # so that a leaving voter has a successor
  selector:
    matchLabels:
      app: billing
  template:
    metadata:
      labels:
        app: billing
        lockd-fleet: billing
    spec:
      terminationGracePeriodSeconds: 90 # 10 s for preStop, 10 s for requests, and up to 65 s for Close
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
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
        # earlier lookup, "no such name", and a first rollout would grant nothing for 30 s.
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
            # Keep serving until the Service has stopped sending requests, and a successor is past
            # await-dns. Without one, deleting all pods at once would end the cluster.
            preStop:
              sleep:
                seconds: 10
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tmp # holds the log, and outlives a crash of the container
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: {}
