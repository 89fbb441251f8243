# An example client that runs a command while holding the lock "app/hello". The secret contains the
# files from `lockd cert client`. cert-manager names them ca.crt, tls.crt and tls.key instead.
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
          image: ghcr.io/lockd-io/lockd:0.1.0
          args: [run, app/hello, --, lockd, version]
          env:
            - {name: LOCKD_ENDPOINTS, value: "lockd.lockd:7600"} # service.namespace
            - {name: LOCKD_CA, value: /secret/ca.pem}
            - {name: LOCKD_CERT, value: /secret/cert.pem}
            - {name: LOCKD_KEY, value: /secret/key.pem}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: lockd-client-app, defaultMode: 0440}
