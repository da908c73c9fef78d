apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "balsa.name" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "balsa.selector" . | nindent 6 }}
