{{- if and .Values.backup.enabled (not .Values.awaitBackup) -}}
{{- $spec := include "lockd.backupJob" . -}}
# Many storage classes bind a claim only when a pod uses it, so without this job `helm --wait` would
# wait for the first scheduled backup. A Job is immutable, so its name depends on its spec.
apiVersion: batch/v1
kind: Job
{{ include "lockd.metadata" (list . (print "-backup-" (sha256sum $spec | trunc 7))) }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
