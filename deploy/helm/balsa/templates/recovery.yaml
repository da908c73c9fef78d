{{- /* Runs `balsa recover` once, on the volume of a stopped pod. */}}
{{- with (.Values.recover).pod }}
{{- if not $.Values.stopped }}
{{- fail "recover.pod needs stopped=true. To start the cluster after a recovery, set stopped=false,recover.pod=,recover.mode=preview" }}
{{- end }}
{{- $mode := $.Values.recover.mode | default "preview" }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ printf "%s-%s" . $mode | quote }}
  namespace: {{ quote $.Release.Namespace }}
  # Without the name label, the Services and the disruption budget do not select this pod.
  labels: {{- omit (include "balsa.labels" $ | fromYaml) "app.kubernetes.io/name" | toYaml | nindent 4 }}
spec:
  {{- include "balsa.podSettings" $ | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: recover
      {{- include "balsa.containerSettings" $ | nindent 6 }}
      args:
        - recover
        - --data=/data/balsa
        {{- if ne $mode "preview" }}
        - --yes
        {{- end }}
        {{- if eq $mode "force" }}
        - --force
        {{- end }}
      volumeMounts:
        - { name: data, mountPath: /data }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: {{ printf "data-%s" . | quote }} }
{{- end }}
