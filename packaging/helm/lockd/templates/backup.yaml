{{- if .Values.backup.enabled -}}
apiVersion: batch/v1
kind: CronJob
{{ include "lockd.metadata" (list . "-backup") }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  {{- if .Values.awaitBackup }}
  suspend: true
  {{- end }}
  jobTemplate:
    spec:
      {{- include "lockd.backupJob" . | nindent 6 }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "lockd.metadata" (list . "-backups") }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "lockd.claim" .Values.backup.storage | nindent 2 }}
{{- end }}
{{- end }}
