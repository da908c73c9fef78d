{{- $backup := .Values.backup }}
{{- if and $backup.to (not (hasPrefix "s3://" $backup.to)) (not (and $backup.existingClaim (hasPrefix "/backups" $backup.to))) }}
{{- fail "backup.to must be s3://bucket/prefix, or /backups together with backup.existingClaim" }}
{{- end }}
{{- $scheme := include "balsa.scheme" . }}
{{- $wildcard := "0.0.0.0" }}
{{- if (.Values.ipv6).enabled }}{{ $wildcard = "[::]" }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "balsa.name" . | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
  annotations:
    balsa/secrets: {{ include "balsa.renderedSecrets" . | default "none" | quote }}
spec:
  replicas: {{ if .Values.stopped }}0{{ else }}{{ int .Values.replicas }}{{ end }}
  serviceName: {{ include "balsa.name" . }}-peers
  # No pod is ready before a majority runs, so they must start together.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "balsa.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "balsa.selector" . | fromYaml) (include "balsa.textMap" .Values.podLabels | fromYaml) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- include "balsa.textMap" . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "balsa.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: 15
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "balsa.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: balsa
          {{- include "balsa.containerSettings" . | nindent 10 }}
          args:
            - serve
            - --name=$(POD_NAME)
            - --peers={{ include "balsa.peers" . }}
            - --peer={{ $wildcard }}:9080
            - --api={{ $wildcard }}:8080
            - --advertise-api=$(POD_NAME).{{ include "balsa.podDomain" . }}:8080
            - --allowed-hosts={{ include "balsa.serviceHosts" . }}
            - --data=/data/balsa
            {{- if .Values.etcd.enabled }}
            - --etcd={{ $wildcard }}:2379
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --tls-cert=/etc/balsa/tls/tls.crt
            - --tls-key=/etc/balsa/tls/tls.key
            - --peer-tls-ca=/etc/balsa/tls/ca.crt
            {{- end }}
            {{- if .Values.auth.enabled }}
            - --admin-password-file=/etc/balsa/auth/admin-password
            - --metrics-password-file=/etc/balsa/auth/metrics-password
            {{- end }}
            {{- with $backup.to }}
            - {{ printf "--backup-to=%s" . | quote }}
            - --backup-every={{ $backup.every }}
            {{- with $backup.keep }}
            - --backup-keep={{ int . }}
            {{- end }}
            {{- end }}
            {{- with $backup.restore }}
            - {{ printf "--restore=%s" . | quote }}
            {{- end }}
            {{- with .Values.clusterId }}
            - {{ printf "--cluster-id=%s" . | quote }}
            {{- end }}
            {{- with .Values.newClusterAfter }}
            - {{ printf "--new-cluster-after=%s" . | quote }}
            {{- end }}
            {{- with include "balsa.leaderPriority" . }}
            - {{ printf "--leader-priority=%s" . | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # The next variables let `kubectl exec` run balsa commands without flags.
            - name: BALSA_ENDPOINTS
              value: {{ $scheme }}://$(POD_NAME).{{ include "balsa.podDomain" . }}:8080
            {{- if .Values.tls.enabled }}
            - name: BALSA_CA
              value: /etc/balsa/tls/ca.crt
            {{- end }}
            {{- if .Values.auth.enabled }}
            - name: ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ include "balsa.authSecret" . | quote }}, key: admin-password }
            # A pod with an empty volume also joins the cluster with it.
            - name: BALSA_TOKEN
              value: admin:$(ADMIN_PASSWORD)
            {{- end }}
            {{- with compact (list (ternary "" "plain-clients,plain-peers" .Values.tls.enabled) (ternary "" "no-accounts" .Values.auth.enabled)) }}
            # A variable, because earlier images refuse an unknown flag.
            - name: BALSA_INSECURE
              value: {{ join "," . }}
            {{- end }}
            {{- if $backup.caSecret }}
            - name: NODE_EXTRA_CA_CERTS
              value: /etc/balsa/backup-ca/ca.crt
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- include "balsa.textValues" . | nindent 12 }}
            {{- end }}
          {{- with $backup.existingSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: api, containerPort: 8080 }
            - { name: peer, containerPort: 9080 }
            {{- if .Values.etcd.enabled }}
            - { name: etcd, containerPort: 2379 }
            {{- end }}
          # /livez also succeeds while the node loads its data or waits for its peers.
          livenessProbe:
            httpGet: { path: /livez, port: api, scheme: {{ upper $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: api, scheme: {{ upper $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if .Values.tls.enabled }}
            - { name: tls, mountPath: /etc/balsa/tls, readOnly: true }
            {{- end }}
            {{- if .Values.auth.enabled }}
            - { name: auth, mountPath: /etc/balsa/auth, readOnly: true }
            {{- end }}
            {{- if $backup.existingClaim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- if $backup.caSecret }}
            - { name: backup-ca, mountPath: /etc/balsa/backup-ca, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: { secretName: {{ include "balsa.tlsSecret" . | quote }}, defaultMode: 0440 }
        {{- end }}
        {{- if .Values.auth.enabled }}
        - name: auth
          secret: { secretName: {{ include "balsa.authSecret" . | quote }}, defaultMode: 0440 }
        {{- end }}
        {{- with $backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- with $backup.caSecret }}
        - name: backup-ca
          secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.persistence.size }}
