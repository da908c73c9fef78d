{{- /*
Upgrades reuse both Secrets. Like the volumes, they outlive `helm uninstall`. They are created
immutable, because `helm template` cannot look them up, and applying its output would overwrite them.
A Secret that the operator has created under the same name is used as it is.
*/}}
{{- define "balsa.ownsSecret" -}}
{{- $isManaged := eq (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" .secret) "Helm" -}}
{{- $annotations := dig "metadata" "annotations" dict .secret -}}
{{- $hasName := eq (get $annotations "meta.helm.sh/release-name") .release.Name -}}
{{- $hasNamespace := eq (get $annotations "meta.helm.sh/release-namespace") .release.Namespace -}}
{{- if or (not .secret) (and $isManaged $hasName $hasNamespace) }}true{{ end -}}
{{- end }}

{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "balsa.tlsSecret" .) }}
{{- if include "balsa.ownsSecret" (dict "secret" $secret "release" .Release) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "balsa.tlsSecret" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- if or (not $secret) $secret.immutable }}
immutable: true
{{- end }}
data:
  {{- with $secret.data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $days := int .Values.tls.days }}
  {{- $ca := genCA (printf "%s CA" (include "balsa.name" .)) $days }}
  {{- $hosts := include "balsa.serviceHosts" . | splitList "," }}
  {{- $hosts = concat $hosts (list (printf "*.%s" (include "balsa.podDomain" .)) "localhost") }}
  {{- $addresses := printf "%s127.0.0.1" (include "balsa.extraAddresses" .) | splitList " " | compact }}
  {{- $certificate := genSignedCert (include "balsa.name" .) $addresses $hosts $days $ca }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "balsa.authSecret" .) }}
{{- if include "balsa.ownsSecret" (dict "secret" $secret "release" .Release) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "balsa.authSecret" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- if or (not $secret) $secret.immutable }}
immutable: true
{{- end }}
data:
  {{- with $secret.data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  admin-password: {{ randAlphaNum 32 | b64enc }}
  metrics-password: {{ randAlphaNum 32 | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
