# A pod for listing and copying backups, since lockd's image has neither ls nor tar. Delete it after
# use: while it runs, a backup job on another host cannot attach the volume.
apiVersion: v1
kind: Pod
metadata:
  name: backup-shell
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1 # as process 1, sleep ignores SIGTERM
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532 # the volume can be closed to all but the backup jobs' fsGroup
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: shell
      image: busybox:1.37
      command: [sleep, "3600"]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backups, mountPath: /backups, readOnly: true}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: lockd-backups}
