# Generated from packaging/helm/lockd by:
# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lockd-backups
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: lockd-backup
  namespace: "lockd"
  labels:
    app.kubernetes.io/instance: lockd
    app.kubernetes.io/name: lockd
spec:
  schedule: "17 3 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3600 # otherwise a pod that cannot start would block all later backups
      backoffLimit: 15 # keeps retrying for that hour, as while a new cluster starts
      template:
        metadata:
          labels:
            app.kubernetes.io/component: backup
            app.kubernetes.io/instance: lockd
            app.kubernetes.io/name: lockd
        spec:
          restartPolicy: Never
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
          containers:
            - name: backup
              image: ghcr.io/lockd-io/lockd:0.3.0
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              args:
                - snapshot
                - save
                - /backups
                - --keep=14
                - --endpoints=lockd.lockd:7600
                - --ca=/secret/ca.pem
                - --cert=/secret/cert.pem
                - --key=/secret/key.pem
              resources:
                limits:
                  memory: 2Gi
                requests:
                  cpu: 100m
                  memory: 128Mi
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secret, mountPath: /secret, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: "lockd-backups"
            - name: secret
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: lockd-client-backup
                      items: [{key: ca.crt, path: ca.pem}]
                  - secret:
                      name: lockd-client-backup
                      items: [{key: tls.crt, path: cert.pem}, {key: tls.key, path: key.pem}]
