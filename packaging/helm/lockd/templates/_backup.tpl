{{/* The spec of a Job that saves a backup. */}}
{{- define "lockd.backupJob" -}}
{{- $name := include "lockd.name" . -}}
activeDeadlineSeconds: 3600 # otherwise a pod that cannot start would block all later backups
backoffLimit: 15 # keeps retrying for that hour, as while a new cluster starts
template:
  {{- include "lockd.podMetadata" (list . "backup" .Values.backup) | nindent 2 }}
  spec:
    restartPolicy: Never
    {{- include "lockd.pod" . | nindent 4 }}
    containers:
      - name: backup
        {{- include "lockd.container" . | nindent 8 }}
        args:
          - snapshot
          - save
          - /backups
          - --keep={{ int .Values.backup.keep }}
          - --endpoints={{ include "lockd.host" . }}:7600
          - --ca=/secret/ca.pem
          - --cert=/secret/cert.pem
          - --key=/secret/key.pem
        resources:
          {{- toYaml .Values.backup.resources | nindent 10 }}
        volumeMounts:
          - {name: backups, mountPath: /backups}
          - {name: secret, mountPath: /secret, readOnly: true}
    volumes:
      - name: backups
        persistentVolumeClaim:
          claimName: {{ .Values.backup.existingClaim | default (print $name "-backups") | quote }}
      - name: secret
        projected:
          defaultMode: 0440
          sources:
            {{- include "lockd.caSource" (list . (print $name "-client-backup")) | nindent 12 }}
            - secret:
                name: {{ $name }}-client-backup
                items: [{key: tls.crt, path: cert.pem}, {key: tls.key, path: key.pem}]
{{- end }}
