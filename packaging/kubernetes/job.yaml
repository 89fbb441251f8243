# An example client that runs a command while holding the lock "app/hello".
apiVersion: batch/v1
kind: Job
metadata:
  name: hello
spec:
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hello
          image: ghcr.io/lockd-io/lockd:0.3.0
          args: [run, app/hello, --, lockd, version]
          env:
            - {name: LOCKD_ENDPOINTS, value: "lockd.lockd:7600"} # service.namespace
            - {name: LOCKD_CA, value: /secret/ca.crt}
            - {name: LOCKD_CERT, value: /secret/tls.crt}
            - {name: LOCKD_KEY, value: /secret/tls.key}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: lockd-client-app, defaultMode: 0440}
