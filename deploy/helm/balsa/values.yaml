# See docs/operations/kubernetes.md.

image:
  # Required: where you pushed the image built from deploy/Containerfile.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Replace `balsa` in the names of the objects, or the whole name. Decide before you install.
# Set one for each alias of this chart in a parent chart. Names above 52 characters are shortened.
nameOverride: ""
fullnameOverride: ""

# Three nodes tolerate one failure, and five tolerate two. Change it with `helm upgrade`.
replicas: 3

# Which pods should lead: 1 to 100 by pod name, such as { balsa-0: 80 }. The others have 50.
# One number applies to all pods.
leaderPriority: null

# `cluster_id` from `balsa status --json`. With it, pods with empty volumes never found a new cluster.
clusterId: ""
# Founds a cluster although backup.to has backups of the cluster with this ID, which the pods log.
newClusterAfter: ""

# Stops all pods and keeps their volumes.
stopped: false

# Runs `balsa recover` on the volume of one pod, while the cluster is stopped.
recover:
  # The name of the surviving pod.
  pod: ""
  # `preview` changes nothing, `confirm` adds --yes, and `force` adds --yes --force.
  mode: preview

# The chart refuses upgrades that can lose the quorum. This skips the checks in one Helm revision.
skipChecksInRevision: 0

# Lets Kubernetes itself refuse such changes, also from `helm rollback`, Argo CD and kubectl.
# It needs Kubernetes 1.30, and the right to create ValidatingAdmissionPolicies and their bindings.
# Both kinds of check run once, before a change, so a pod that fails later may not stop a rollout.
admissionPolicy:
  enabled: false

# A node derives its memory quota from the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

persistence:
  size: 8Gi
  # Empty for the cluster's default class.
  storageClass: ""

# TLS for clients and mutual TLS between the nodes. Decide before you install.
tls:
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. Without it, the chart creates a CA and a certificate.
  existingSecret: ""
  # How long the created certificate is valid.
  days: 3650

# Turns authentication on, with the accounts admin and metrics.
auth:
  enabled: true
  # A Secret with admin-password and metrics-password. Without it, the chart creates random ones.
  existingSecret: ""

# Serves the etcd API on port 2379.
etcd:
  enabled: false

# Listens on IPv6 as well as IPv4. Required if the primary addresses of pods or Services are IPv6.
ipv6:
  enabled: false

service:
  type: ClusterIP
  annotations: {}

# Host names and IP addresses that clients use besides those of the Service, such as that of a load balancer.
extraHosts: []
clusterDomain: cluster.local

backup:
  # s3://bucket/prefix, or /backups together with existingClaim. Empty for no backups.
  to: ""
  every: 1h
  # How many backups are kept. By default, the last 24, and one from each of 14 days.
  keep: null
  # A Secret with S3_ACCESS_KEY_ID and S3_SECRET_ACCESS_KEY, and S3_ENDPOINT or S3_REGION.
  existingSecret: ""
  # A Secret with ca.crt, if a private CA has issued the certificate of the S3 server.
  caSecret: ""
  # A ReadWriteMany claim, which every pod mounts at /backups.
  existingClaim: ""
  # The backup that a new cluster starts from, or a location for its latest. A cluster that exists ignores it.
  restore: ""

# Both need the Prometheus Operator.
monitoring:
  # Creates a ServiceMonitor.
  enabled: false
  interval: 15s
  # Creates a PrometheusRule: --set-file monitoring.rules=deploy/monitoring/alerts.yaml
  rules: ""
  # The labels by which your Prometheus selects both.
  labels: {}

# `required` puts each pod on another node. `preferred` also runs on a cluster with fewer nodes.
antiAffinity: required
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

serviceAccount:
  create: false
  # The default is the name of the StatefulSet if `create` is set, and otherwise the namespace's default.
  name: ""
  annotations: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# Other flags of `balsa serve`, such as ["--log-format=json", "--upgrade=manual"].
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
