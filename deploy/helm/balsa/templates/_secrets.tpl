{{/*
Decides which Secrets belong in the release's manifest. Two rules of Helm constrain this:

- An upgrade deletes an object that leaves the manifest, unless the live object has the policy `keep`.
  A Secret that the operator has replaced lacks that policy, so it must stay until it has it again.
- Helm refuses to add an existing object that it has not marked as part of the release.
  A Secret that the operator created first must therefore stay out.

A template cannot read the previous manifest, so the StatefulSet lists its Secrets in `balsa/secrets`.
*/}}

{{/* The Secrets that the chart creates if they are missing, separated by spaces. */}}
{{- define "balsa.neededSecrets" -}}
{{- $name := include "balsa.name" . -}}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}{{ $name }}-tls {{ end -}}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}{{ $name }}-auth {{ end -}}
{{- if and .Values.auth.enabled .Values.monitoring.enabled }}{{ $name }}-metrics-user{{ end -}}
{{- end }}

{{/* The Secrets that a StatefulSet mounts, separated by spaces. */}}
{{- define "balsa.mountedSecrets" -}}
{{- range dig "spec" "template" "spec" "volumes" list . }}{{ with .secret }}{{ .secretName }} {{ end }}{{ end -}}
{{- end }}

{{/* Whether `secret` was last written before the revision that `release` is upgraded from. Empty if unknown. */}}
{{- define "balsa.predatesRevision" -}}
{{- $record := dict -}}
{{- range (lookup "v1" "Secret" .release.Namespace "").items -}}
  {{- $labels := .metadata.labels | default dict -}}
  {{- if and (eq .type "helm.sh/release.v1") (eq (get $labels "name") $.release.Name) -}}
    {{- $isLast := eq (add1 $labels.version) (int64 $.release.Revision) -}}
    {{- if or (eq $labels.status "deployed") (and $isLast (not $record)) }}{{ $record = .metadata }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if $record -}}
  {{- $format := "2006-01-02T15:04:05Z07:00" -}}
  {{- /* A record that was restored from a backup has its original time only in the label. */ -}}
  {{- $deployedAt := min (toDate $format $record.creationTimestamp | unixEpoch) $record.labels.modifiedAt -}}
  {{- $writtenAt := toDate $format .secret.metadata.creationTimestamp | unixEpoch | int64 -}}
  {{- range .secret.metadata.managedFields -}}
    {{- with .time }}{{ $writtenAt = max $writtenAt (toDate $format . | unixEpoch) }}{{ end -}}
  {{- end -}}
  {{- /* The resource versions order the writes within one second. */ -}}
  {{- if and (le $writtenAt $deployedAt) (lt (int64 .secret.metadata.resourceVersion) (int64 $record.resourceVersion)) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* The Secrets of this revision's manifest, separated by spaces. */}}
{{- define "balsa.renderedSecrets" -}}
{{- $needed := include "balsa.neededSecrets" . | splitList " " -}}
{{- $installedName := include "balsa.installedName" . -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $installedName -}}
{{- $recorded := dig "metadata" "annotations" "balsa/secrets" "" $installed -}}
{{- $mounted := include "balsa.mountedSecrets" $installed | splitList " " -}}
{{- $names := compact $needed -}}
{{- range list "tls" "auth" "metrics-user" }}{{ $names = append $names (printf "%s-%s" $installedName .) }}{{ end -}}
{{- $rendered := list -}}
{{- range $name := uniq $names -}}
  {{- $secret := lookup "v1" "Secret" $.Release.Namespace $name -}}
  {{- $labels := dig "metadata" "labels" dict $secret -}}
  {{- $annotations := dig "metadata" "annotations" dict $secret -}}
  {{- $isKept := eq (get $annotations "helm.sh/resource-policy") "keep" -}}
  {{- $owner := list (get $labels "app.kubernetes.io/managed-by") (get $annotations "meta.helm.sh/release-name") (get $annotations "meta.helm.sh/release-namespace") -}}
  {{- $isMarked := deepEqual $owner (list "Helm" $.Release.Name $.Release.Namespace) -}}

  {{- $wasRendered := false -}}
  {{- if and $secret $.Release.IsUpgrade -}}
    {{- if $recorded -}}
      {{- $wasRendered = has $name (splitList " " $recorded) -}}
    {{- else if $isMarked -}}
      {{- /* It can also belong to a parent chart. */ -}}
      {{- $wasRendered = regexMatch (include "balsa.chartPattern" $) (get $labels "helm.sh/chart") -}}
    {{- else if and (not $isKept) (or (not $installed) (has $name $mounted) (hasSuffix "-metrics-user" $name)) -}}
      {{- /*
      Charts up to 0.4.0 have no list. A revision marks its Secrets, so an older unmarked one is not
      among them. A newer one is rendered: at worst, Helm refuses the upgrade and changes nothing.
      */ -}}
      {{- $wasRendered = not (include "balsa.predatesRevision" (dict "secret" $secret "release" $.Release)) -}}
    {{- end -}}
  {{- end -}}

  {{- $isInUse := and (has $name $needed) (or (not $secret) $isMarked $wasRendered) -}}
  {{- if or $isInUse (and $wasRendered (not $isKept)) }}{{ $rendered = append $rendered $name }}{{ end -}}
{{- end -}}
{{- join " " $rendered -}}
{{- end }}
