# First create the key, and put your image below:
#
#   kubectl create secret generic billing-lockd --from-literal=key="$(openssl rand -base64 32)"
apiVersion: v1
kind: Service
metadata:
  name: billing-lockd
spec:
  clusterIP: None
  # A replica becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector:
    app: billing
  ports:
    - name: lockd
      port: 7600
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
  replicas: 3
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
    spec:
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
          ports:
            - name: http
              containerPort: 8080
            - name: lockd
              containerPort: 7600
          readinessProbe:
            httpGet:
              path: /debug/lockd/readyz
              port: http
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
