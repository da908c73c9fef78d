{{/* Short enough for the suffixes that a StatefulSet adds to labels. */}}
{{- define "balsa.name" -}}
{{- $name := ternary .Release.Name (printf "%s-balsa" .Release.Name) (contains "balsa" .Release.Name) -}}
{{- if gt (len $name) 52 }}{{ fail "the release name is too long: use at most 46 characters" }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "balsa.selector" -}}
app.kubernetes.io/name: balsa
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "balsa.labels" -}}
{{ include "balsa.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The host name of the clients' Service. */}}
{{- define "balsa.host" -}}
{{ include "balsa.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain in which each pod has a stable name. */}}
{{- define "balsa.podDomain" -}}
{{ include "balsa.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* All names by which clients reach the Service, separated by commas. */}}
{{- define "balsa.serviceHosts" -}}
{{- $name := include "balsa.name" . -}}
{{- $host := include "balsa.host" . -}}
{{- $hosts := list $name (printf "%s.%s" $name .Release.Namespace) $host (printf "%s.%s" $host .Values.clusterDomain) -}}
{{- concat $hosts .Values.extraHosts | join "," -}}
{{- end }}

{{- define "balsa.peers" -}}
{{- $peers := list -}}
{{- range until (int .Values.replicas) -}}
{{- $pod := printf "%s-%d" (include "balsa.name" $) . -}}
{{- $peers = append $peers (printf "%s=%s.%s:9080" $pod $pod (include "balsa.podDomain" $)) -}}
{{- end -}}
{{- join "," $peers -}}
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
