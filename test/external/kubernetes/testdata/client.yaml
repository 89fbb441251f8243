apiVersion: v1
kind: Pod
metadata:
  name: client
spec:
  restartPolicy: Never
  securityContext:
    runAsNonRoot: true
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: client
      image: localhost/client:1
      env:
        - {name: LOCKD_ENDPOINTS, value: "lockd.lockd:7600"}
        - {name: LOCKD_CA, value: /secret/ca.crt}
        - {name: LOCKD_CERT, value: /secret/tls.crt}
        - {name: LOCKD_KEY, value: /secret/tls.key}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: secret, mountPath: /secret, readOnly: true}
  volumes:
    - name: secret
      secret: {secretName: lockd-client-app, defaultMode: 0440}
