{{- if include "lockd.quorumGuard" . }}
{{- $name := include "lockd.host" . -}}
# Refuses to delete a ready node's pod while another node's pod is not ready. A rollout ignores the
# PodDisruptionBudget, and stops the last pod even if an earlier one is down. With this policy, it
# retries until that pod is back. A pod that is not ready can always be replaced.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "lockd.labels" (list .) | nindent 4 }}
spec:
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}
    objectSelector:
      matchLabels:
        {{- include "lockd.nodeSelector" . | nindent 8 }}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE], scope: Namespaced}
  matchConditions:
    - name: serves
      expression: >-
        !has(oldObject.metadata.deletionTimestamp) &&
        oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
    - name: unconfirmed
      expression: oldObject.metadata.?annotations[?'lockd.io/stop-anyway'].orValue('') != 'true'
  validations:
    - expression: >-
        params.metadata.name == oldObject.metadata.name ||
        !has(params.metadata.deletionTimestamp) &&
        params.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
      reason: Forbidden
      messageExpression: >-
        params.metadata.name + ' is not ready, so stopping ' + oldObject.metadata.name +
        ' could end the quorum. First repair that pod, or delete it, which gives it the newest template.' +
        ' To stop this one anyway, annotate it with lockd.io/stop-anyway=true'
---
# Evaluates the policy once for each node's pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "lockd.labels" (list .) | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  paramRef:
    namespace: {{ .Release.Namespace | quote }}
    selector:
      matchLabels:
        {{- include "lockd.nodeSelector" . | nindent 8 }}
    parameterNotFoundAction: Allow
{{- end }}
