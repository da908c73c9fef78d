{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "balsa.serviceAccount" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- include "balsa.textMap" . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
