{{/* `helm upgrade --reuse-values` omits the defaults of new values, so those can be missing. */}}

{{- define "balsa.appName" -}}
{{ .Values.nameOverride | default "balsa" | trunc 63 | trimAll "-" }}
{{- end }}

{{/* Short enough for the suffixes that a StatefulSet adds to labels. The hash keeps two long names from sharing volumes. */}}
{{- define "balsa.name" -}}
{{- $app := include "balsa.appName" . -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if contains "." $name }}{{ fail "the name of a Service cannot contain a dot: use another release name, or set fullnameOverride" }}{{ end -}}
{{- if gt (len $name) 52 }}{{ $name = printf "%s-%s" (trunc 43 $name | trimAll "-") (sha256sum $name | trunc 8) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* Matches the label helm.sh/chart of every version of this chart. */}}
{{- define "balsa.chartPattern" -}}
^{{ .Chart.Name }}-v?[0-9]
{{- end }}

{{/* The name of the release's StatefulSet. It differs from balsa.name only in an upgrade that renames it. */}}
{{- define "balsa.installedName" -}}
{{- $name := include "balsa.name" . -}}
{{- if and .Release.IsUpgrade (not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (regexMatch (include "balsa.chartPattern" $) (get $labels "helm.sh/chart")) -}}
{{- $name = .metadata.name -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The number of peers in a pod or a pod template. Empty if it does not exist. */}}
{{- define "balsa.peerCount" -}}
{{- range dig "spec" "containers" list . -}}
{{- if eq .name "balsa" -}}
{{- $count := 0 -}}
{{- range .args }}{{ if hasPrefix "--peers=" . }}{{ $count = len (splitList "," .) }}{{ end }}{{ end -}}
{{- $count -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "balsa.isReady" -}}
{{- range dig "status" "conditions" list . -}}
{{- if and (eq .type "Ready") (eq .status "True") (not $.metadata.deletionTimestamp) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* A version as the value of a label. Tools such as Flux append build metadata after a plus sign. */}}
{{- define "balsa.versionLabel" -}}
{{ replace "+" "_" . | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{- define "balsa.selector" -}}
app.kubernetes.io/name: {{ include "balsa.appName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "balsa.labels" -}}
{{ include "balsa.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ include "balsa.versionLabel" .Chart.AppVersion }}
helm.sh/chart: {{ include "balsa.versionLabel" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{/* The host name of the clients' Service. */}}
{{- define "balsa.host" -}}
{{ include "balsa.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain in which each pod has a stable name. */}}
{{- define "balsa.podDomain" -}}
{{ include "balsa.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The IP addresses in extraHosts, separated by spaces. */}}
{{- define "balsa.extraAddresses" -}}
{{- range .Values.extraHosts -}}
{{- if regexMatch `^([0-9]+(\.[0-9]+){3}|\[?[0-9a-fA-F]*(:[0-9a-fA-F.]*){2,}\]?)$` . }}{{ trimAll "[]" . }} {{ end -}}
{{- end -}}
{{- end }}

{{/* All host names by which clients reach the Service, separated by commas. Nodes accept any IP address. */}}
{{- define "balsa.serviceHosts" -}}
{{- $name := include "balsa.name" . -}}
{{- $host := include "balsa.host" . -}}
{{- $hosts := list $name (printf "%s.%s" $name .Release.Namespace) $host (printf "%s.%s" $host .Values.clusterDomain) -}}
{{- $addresses := include "balsa.extraAddresses" . | splitList " " -}}
{{- range .Values.extraHosts -}}
{{- if not (has (trimAll "[]" .) $addresses) }}{{ $hosts = append $hosts . }}{{ end -}}
{{- end -}}
{{- join "," $hosts -}}
{{- end }}

{{- define "balsa.peers" -}}
{{- $peers := list -}}
{{- range until (int .Values.replicas) -}}
{{- $pod := printf "%s-%d" (include "balsa.name" $) . -}}
{{- $peers = append $peers (printf "%s=%s.%s:9080" $pod $pod (include "balsa.podDomain" $)) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}

{{/* The value of --leader-priority, or nothing. A null entry is one that an upgrade has removed. */}}
{{- define "balsa.leaderPriority" -}}
{{- if kindIs "map" .Values.leaderPriority -}}
{{- $entries := list -}}
{{- range $pod, $priority := .Values.leaderPriority -}}
{{- if $priority }}{{ $entries = append $entries (printf "%s=%d" $pod (int $priority)) }}{{ end -}}
{{- end -}}
{{- join "," $entries -}}
{{- else if .Values.leaderPriority -}}
{{- int .Values.leaderPriority -}}
{{- end -}}
{{- end }}

{{- define "balsa.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{- define "balsa.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "balsa.name" .)) }}
{{- end }}

{{- define "balsa.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "balsa.name" .)) }}
{{- end }}

{{/* A scalar as text. Helm reads every number of a file as a float, and would print 2.0260101e+07. */}}
{{- define "balsa.text" -}}
{{- if kindIs "string" . }}{{ . }}
{{- else if not (kindIs "invalid" .) }}{{ toJson . }}
{{- end -}}
{{- end }}

{{/* A map whose values Kubernetes accepts only as strings, such as labels. It omits null values. */}}
{{- define "balsa.textMap" -}}
{{- $texts := dict -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $texts $key (include "balsa.text" $value) }}{{ end -}}
{{- end -}}
{{- toYaml $texts -}}
{{- end }}

{{/* A list of objects whose field `value` must be a string, such as environment variables. */}}
{{- define "balsa.textValues" -}}
{{- $items := deepCopy . -}}
{{- range $items -}}
{{- if hasKey . "value" }}{{ $_ := set . "value" (include "balsa.text" .value) }}{{ end -}}
{{- end -}}
{{- toYaml $items -}}
{{- end }}

{{- define "balsa.serviceAccount" -}}
{{- with .Values.serviceAccount -}}
{{ .name | default (ternary (include "balsa.name" $) "" (not (not .create))) }}
{{- end -}}
{{- end }}

{{/* The fields that the nodes' pods share with the recovery pod. */}}
{{- define "balsa.podSettings" -}}
automountServiceAccountToken: false
# A Service named balsa would add variables such as BALSA_PORT.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with include "balsa.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- include "balsa.textMap" . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- include "balsa.textValues" . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that the nodes' containers share with the recovery container. */}}
{{- define "balsa.containerSettings" -}}
{{- $repository := required "set image.repository to where you pushed the image" .Values.image.repository -}}
{{- $tag := include "balsa.text" .Values.image.tag | default .Chart.AppVersion -}}
image: {{ printf "%s:%s" $repository $tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
{{- end }}
