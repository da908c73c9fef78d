# Clients connect here, and reach only pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "balsa.name" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- include "balsa.textMap" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "balsa.selector" . | nindent 4 }}
  ports:
    - { name: api, port: 8080, targetPort: api }
    {{- if .Values.etcd.enabled }}
    - { name: etcd, port: 2379, targetPort: etcd }
    {{- end }}
---
# Gives each pod a stable name. Pods must find each other before any of them can be ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "balsa.name" . }}-peers
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "balsa.selector" . | nindent 4 }}
  ports:
    - { name: api, port: 8080, targetPort: api }
    - { name: peer, port: 9080, targetPort: peer }
    {{- if .Values.etcd.enabled }}
    - { name: etcd, port: 2379, targetPort: etcd }
    {{- end }}
