{{- /*
Refuses changes that would lose the quorum or the data. The checks read the cluster, so they pass
in `helm template`; see admission-policy.yaml. The override names one revision, so that `--reuse-values` cannot carry it over.
*/}}
{{- if ne (int .Values.skipChecksInRevision) (int .Release.Revision) }}
{{- $override := printf "To proceed anyway, add --set skipChecksInRevision=%d" (int .Release.Revision) }}
{{- $name := include "balsa.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $replicas := int .Values.replicas }}
{{- $current := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $running := int (dig "spec" "replicas" 0 $current) }}

{{- /* A StatefulSet with another name would start on empty volumes. */}}
{{- $installedName := include "balsa.installedName" . }}
{{- if ne $installedName $name }}
{{- fail (printf "renaming %s to %s would replace the cluster with an empty one. Keep nameOverride and fullnameOverride as they were. %s" $installedName $name $override) }}
{{- end }}

{{- $needed := include "balsa.neededSecrets" . | splitList " " }}
{{- range include "balsa.mountedSecrets" $current | splitList " " | compact }}
{{- if and (has . $needed) (not (lookup "v1" "Secret" $namespace .)) }}
{{- fail (printf "the Secret %s is missing, and a random one would not match the cluster. Create it again with its earlier contents. %s" . $override) }}
{{- end }}
{{- end }}

{{- /* The list of peers gives the size of a stopped cluster too. An uninstalled one has only its volumes. */}}
{{- $size := dig "spec" "template" dict $current | include "balsa.peerCount" | int }}

{{- /* A scale-up has not started if the earlier pods still have the earlier list, and only they are ready. */}}
{{- $isUndo := gt $running $replicas }}
{{- range until $running }}
{{- $pod := lookup "v1" "Pod" $namespace (printf "%s-%d" $name .) }}
{{- if lt . $replicas }}
{{- $isUndo = and $isUndo (include "balsa.isReady" $pod) (eq (include "balsa.peerCount" $pod | int) $replicas) }}
{{- else if include "balsa.isReady" $pod }}
{{- $isUndo = false }}
{{- end }}
{{- end }}
{{- if $isUndo }}{{ $size = $replicas }}{{ end }}

{{- $hasMoreVolumes := and (not $current) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name $replicas)) }}
{{- if and (lt $replicas 3) (or (gt $size $replicas) $hasMoreVolumes) }}
{{- fail (printf "scaling down to %d can lose the quorum, because members are not removed automatically below three. Remove them with `balsa members remove` first. %s" $replicas $override) }}
{{- end }}
{{- if gt (sub $size $replicas) 2 }}
{{- fail (printf "scaling from %d to %d can lose the quorum. Scale down by at most two pods at a time. %s" $size $replicas $override) }}
{{- end }}
{{- if and (gt $size $replicas) (eq $running 0) }}
{{- fail (printf "scaling down a stopped cluster can lose the quorum, because it removes no members. Start it first. %s" $override) }}
{{- end }}

{{- /*
Kubernetes restarts the pods from the highest number down, and waits only for those that it has
restarted. An upgrade is therefore safe if no ready pod has a higher number than an unready one.
*/}}
{{- if not .Values.stopped }}
{{- $unready := "" }}
{{- range until $running }}
{{- $podName := printf "%s-%d" $name . }}
{{- $pod := lookup "v1" "Pod" $namespace $podName }}
{{- if not (include "balsa.isReady" $pod) }}
{{- $unready = $podName }}
{{- else if $unready }}
{{- fail (printf "%s is not ready, so restarting %s can lose the quorum. See `kubectl logs %s`, and upgrade when it is ready. %s" $unready $podName $unready $override) }}
{{- end }}
{{- end }}
{{- end }}

{{- with (.Values.recover).pod }}
{{- $survivor := . }}
{{- if and $current (not (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s" .))) }}
{{- fail (printf "recover.pod must name a pod that has a volume, but the claim data-%s does not exist" .) }}
{{- end }}
{{- range until $replicas }}
{{- $podName := printf "%s-%d" $name . }}
{{- if lookup "v1" "Pod" $namespace $podName }}
{{- fail (printf "%s has not stopped. Set stopped=true first, and wait until the pods are deleted" $podName) }}
{{- end }}
{{- $isConfirmed := ne ($.Values.recover.mode | default "preview") "preview" }}
{{- if and $isConfirmed (ne $podName $survivor) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s" $podName)) }}
{{- fail (printf "the volume of %s could form a second cluster after the recovery. Delete the claim data-%s first. %s" $podName $podName $override) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
