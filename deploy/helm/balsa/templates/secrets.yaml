{{- /*
An existing Secret is rendered as it is. Like the volumes, Secrets outlive `helm uninstall`. Random ones are
created immutable, because `helm template` cannot look them up, and applying its output would overwrite them.
*/}}
{{- range $name := include "balsa.renderedSecrets" . | splitList " " | compact }}
{{- $secret := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- $labels := include "balsa.labels" $ | fromYaml }}
{{- if $secret }}
{{- /* Changing a label can conflict with its manager, and adding helm.sh/chart makes the admission policy freeze the data. */}}
{{- $labels = merge (dig "metadata" "labels" dict $secret) (include "balsa.selector" $ | fromYaml) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- if $secret }}
{{ pick $secret "type" "immutable" "data" | toYaml }}
{{- else if hasSuffix "-tls" $name }}
type: kubernetes.io/tls
immutable: true
data:
  {{- $days := int $.Values.tls.days }}
  {{- $ca := genCA (printf "%s CA" (include "balsa.name" $)) $days }}
  {{- $hosts := include "balsa.serviceHosts" $ | splitList "," }}
  {{- $hosts = concat $hosts (list (printf "*.%s" (include "balsa.podDomain" $)) "localhost") }}
  {{- $addresses := printf "%s127.0.0.1 ::1" (include "balsa.extraAddresses" $) | splitList " " | compact }}
  {{- $certificate := genSignedCert (include "balsa.name" $) $addresses $hosts $days $ca }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
{{- else if hasSuffix "-auth" $name }}
immutable: true
data:
  admin-password: {{ randAlphaNum 32 | b64enc }}
  metrics-password: {{ randAlphaNum 32 | b64enc }}
{{- else }}
# A ServiceMonitor can read a user name only from a Secret.
data:
  username: {{ b64enc "metrics" }}
{{- end }}
{{- end }}
