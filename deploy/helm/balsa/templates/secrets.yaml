{{- /* Upgrades reuse both Secrets. Like the volumes, they outlive `helm uninstall`. */}}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "balsa.tlsSecret" . }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (include "balsa.tlsSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $days := int .Values.tls.days }}
  {{- $ca := genCA (printf "%s CA" (include "balsa.name" .)) $days }}
  {{- $hosts := include "balsa.serviceHosts" . | splitList "," }}
  {{- $hosts = concat $hosts (list (printf "*.%s" (include "balsa.podDomain" .)) "localhost") }}
  {{- $certificate := genSignedCert (include "balsa.name" .) (list "127.0.0.1") $hosts $days $ca }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
  {{- end }}
{{- end }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "balsa.authSecret" . }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (include "balsa.authSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  admin-password: {{ randAlphaNum 32 | b64enc }}
  metrics-password: {{ randAlphaNum 32 | b64enc }}
  {{- end }}
{{- end }}
