{{/* Rejects what values.schema.json cannot. This file renders nothing. */}}
{{- $name := include "lockd.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $certManager := .Values.tls.certManager }}

{{- /* A CronJob's name is limited to 52 characters. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) }}
  {{- fail (print $name " cannot name the objects: set fullnameOverride to at most 45 lowercase letters, digits and "
    "hyphens, beginning with a letter") }}
{{- end }}

{{- if not $certManager.enabled }}
  {{- range list "issuerRef" "caConfigMap" "dnsNames" "ipAddresses" }}
    {{- if get $certManager . }}
      {{- fail (print "tls.certManager." . " has no effect: remove it, or set tls.certManager.enabled=true") }}
    {{- end }}
  {{- end }}
{{- else if .Values.tls.secretName }}
  {{- fail "tls.secretName and tls.certManager.enabled exclude each other: remove one of them" }}
{{- else if not (.Capabilities.APIVersions.Has "cert-manager.io/v1") }}
  {{- fail (print "cert-manager is not installed: install it, or set tls.certManager.enabled=false. "
    "With helm template, add --api-versions cert-manager.io/v1") }}
{{- end }}

{{- range list "podMonitor" "prometheusRule" }}
  {{- if and (get $.Values .).enabled (not ($.Capabilities.APIVersions.Has "monitoring.coreos.com/v1")) }}
    {{- fail (print "the Prometheus operator is not installed: install it, or set " . ".enabled=false. "
      "With helm template, add --api-versions monitoring.coreos.com/v1") }}
  {{- end }}
{{- end }}

{{- if and (include "lockd.quorumGuard" .) (semverCompare "<1.30-0" .Capabilities.KubeVersion.Version) }}
  {{- fail "quorumGuard needs Kubernetes 1.30 or later: upgrade Kubernetes, or set quorumGuard=false" }}
{{- end }}

{{- /* Running nodes ignore an invalid policy, and then fail at their next start, perhaps months later. */}}
{{- range $client, $application := .Values.applications }}
  {{- if and $application (has $client (list "admin" "backup" "prometheus")) }}
    {{- fail (print "applications." $client " is the name of a built-in identity: choose another") }}
  {{- end }}
{{- end }}
{{- $authTokens := list }}
{{- range $client, $identity := include "lockd.identities" . | fromYaml }}
  {{- $subject := print $client "@" (include "lockd.host" $) }}
  {{- if gt (len $subject) 64 }}
    {{- fail (print "the certificate name " $subject " exceeds 64 characters: shorten the application's name, "
      "fullnameOverride or the namespace") }}
  {{- end }}
  {{- if and $identity.secretAnnotations (or $identity.authTokens $.Values.tls.secretName) }}
    {{- fail (print "applications." $client " gets no Secret from this chart: remove its secretAnnotations") }}
  {{- end }}
  {{- range $identity.authTokens }}
    {{- if has . $authTokens }}
      {{- fail (print "applications." $client " repeats an auth token: create another with lockd auth-token") }}
    {{- end }}
    {{- $authTokens = append $authTokens . }}
  {{- end }}
  {{- range $identity.rules }}
    {{- if and .prefix (or (has "admin" .rights) (has "backup" .rights)) }}
      {{- fail (print "applications." $client `: admin and backup do not apply to names: use the prefix ""`) }}
    {{- end }}
    {{- if or (gt (len .prefix) 512) (regexMatch `\p{Cc}` .prefix) }}
      {{- fail (print "applications." $client ": use prefixes of at most 512 bytes, without control characters") }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if and .Values.scaleDownFrom (le (int .Values.scaleDownFrom) $replicas) }}
  {{- fail "scaleDownFrom is left over from an earlier change, and would confirm the next one: set it to 0" }}
{{- end }}

{{- /* lookup finds nothing under helm template. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $source := dig "metadata" "annotations" "lockd.io/certificates" "" . }}
  {{- if and $source (ne $source (include "lockd.certificateSource" $)) }}
    {{- fail (print "the running nodes would reject certificates from another source (now: " $source "): "
      "see https://github.com/lockd-io/lockd/blob/main/docs/operate/kubernetes.md#change-the-source-of-certificates") }}
  {{- end }}
  {{- $running := int .spec.replicas }}
  {{- if and (gt $running $replicas) (ne $running (int $.Values.scaleDownFrom)) }}
    {{- fail (print "stopped members still count toward the quorum: first run lockd members remove for " $name "-"
      $replicas " and all higher nodes, and then set scaleDownFrom=" $running) }}
  {{- end }}

  {{- /* Helm creates guard.yaml's policy only after it has changed the StatefulSet, which then stops its last pod. */}}
  {{- if ne (dig "metadata" "annotations" "lockd.io/quorum-guard" "" .) "true" }}
    {{- $last := print $name "-" (sub (min $running $replicas) 1) }}
    {{- $down := list }}
    {{- $confirmed := false }}
    {{- range until (min $running $replicas | int) }}
      {{- $node := print $name "-" . }}
      {{- $pod := lookup "v1" "Pod" $.Release.Namespace $node }}
      {{- $ready := false }}
      {{- range dig "status" "conditions" list $pod }}
        {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
      {{- end }}
      {{- if or (not $ready) (dig "metadata" "deletionTimestamp" "" $pod) }}
        {{- $down = append $down $node }}
      {{- else if eq $node $last }}
        {{- $confirmed = eq (dig "metadata" "annotations" "lockd.io/stop-anyway" "" $pod) "true" }}
      {{- end }}
    {{- end }}
    {{- if and $down (not (has $last $down)) (not $confirmed) }}
      {{- fail (print (first $down) " is not ready, so stopping " $last " could end the quorum. First repair that pod. "
        "To upgrade anyway, annotate the pod " $last " with lockd.io/stop-anyway=true") }}
    {{- end }}
  {{- end }}
{{- end }}
