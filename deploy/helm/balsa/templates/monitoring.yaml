{{- if .Values.monitoring.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "balsa.name" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- merge (include "balsa.textMap" .Values.monitoring.labels | fromYaml) (include "balsa.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "balsa.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: api
      scheme: {{ include "balsa.scheme" . }}
      interval: {{ quote .Values.monitoring.interval }}
      # A pod's address changes with every restart, and its name does not.
      relabelings:
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
        {{- if not (contains "balsa" (include "balsa.name" .)) }}
        # The alerts select the jobs whose names contain balsa.
        - { action: replace, replacement: {{ include "balsa.name" . }}-balsa-peers, targetLabel: job }
        {{- end }}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include "balsa.host" . }}
        ca:
          secret: { name: {{ include "balsa.tlsSecret" . | quote }}, key: ca.crt }
      {{- end }}
      {{- if .Values.auth.enabled }}
      basicAuth:
        username: { name: {{ include "balsa.name" . }}-metrics-user, key: username }
        password: { name: {{ include "balsa.authSecret" . | quote }}, key: metrics-password }
      {{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "balsa.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- merge (include "balsa.textMap" $.Values.monitoring.labels | fromYaml) (include "balsa.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  groups: {{- required "monitoring.rules must be the contents of a rule file: use --set-file" (fromYaml .).groups | toYaml | nindent 4 }}
{{- end }}
