{{- /*
Lets the API server refuse what checks.yaml cannot see: rollbacks, rendered manifests and kubectl.
The override names one generation of the StatefulSet, so it expires with the change that it permits.
*/}}
{{- if (.Values.admissionPolicy).enabled }}
{{- $name := include "balsa.name" . }}
{{- $policy := printf "%s.%s" $name .Release.Namespace }}
{{- $override := printf `" To proceed anyway, run: kubectl -n %s annotate --overwrite statefulset %s balsa/skip-checks-in-generation=" + string(oldObject.metadata.generation)` .Release.Namespace $name }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ quote $policy }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $name }}]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [secrets]
        resourceNames: [{{ $name }}-tls, {{ $name }}-auth]
  variables:
    - name: isChecked
      expression: >-
        request.kind.kind == "StatefulSet" &&
        object.metadata.?annotations[?"balsa/skip-checks-in-generation"].orValue("") != string(oldObject.metadata.generation)
    # The list of peers gives the size of a stopped cluster too.
    {{- range $variable, $object := dict "oldSize" "oldObject" "newSize" "object" }}
    - name: {{ $variable }}
      expression: >-
        {{ $object }}.spec.template.spec.containers.filter(container, container.name == "balsa")[0]
        .args.filter(arg, arg.startsWith("--peers="))[0].split(",").size()
    {{- end }}
    - name: running
      expression: oldObject.spec.?replicas.orValue(0)
    - name: wanted
      expression: object.spec.?replicas.orValue(0)
    - name: ready
      expression: oldObject.status.?readyReplicas.orValue(0)
    # The number of pods that an unfinished rollout has not replaced.
    - name: untouched
      expression: >-
        oldObject.status.?currentRevision.orValue("") != oldObject.status.?updateRevision.orValue("") ?
        oldObject.status.?currentReplicas.orValue(0) : 0
    # A rollout that has failed on its first pod restarts that pod first again.
    - name: isRepair
      expression: variables.untouched == variables.running - 1 && variables.ready == variables.untouched
    # A scale-up whose pods never became ready has replaced none of the earlier pods.
    - name: isUndo
      expression: >-
        variables.newSize < variables.oldSize && variables.newSize < variables.running &&
        variables.untouched == variables.newSize && variables.ready == variables.newSize
  validations:
    - expression: >-
        !variables.isChecked || variables.newSize >= variables.oldSize || variables.isUndo ||
        (variables.newSize >= 3 && variables.oldSize - variables.newSize <= 2 && variables.running > 0)
      messageExpression: >-
        "scaling from " + string(variables.oldSize) + " to " + string(variables.newSize) +
        " can lose the quorum. Scale a running cluster down by at most two pods, and not below three." + {{ $override }}
    - expression: >-
        !variables.isChecked || object.spec.template == oldObject.spec.template || variables.wanted == 0 ||
        variables.ready == 0 || variables.ready >= variables.running || variables.isRepair || variables.isUndo
      messageExpression: >-
        "only " + string(variables.ready) + " of " + string(variables.running) +
        " pods are ready, so restarting them can lose the quorum." + {{ $override }}
    - expression: >-
        request.kind.kind == "Secret" || variables.wanted == 0 || variables.wanted >= variables.running ||
        (request.kind.kind == "StatefulSet" && (!variables.isChecked || variables.wanted == variables.newSize))
      message: scaling down without changing the list of peers can lose the quorum. Set the chart's value `replicas`. To undo `kubectl scale`, set spec.replicas back with `kubectl edit`
    - expression: >-
        request.kind.kind != "Secret" || object.?data == oldObject.?data ||
        !object.metadata.?labels[?"helm.sh/chart"].hasValue()
      message: the chart must not overwrite the cluster's certificates or passwords
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ quote $policy }}
  labels: {{- include "balsa.labels" . | nindent 4 }}
spec:
  policyName: {{ quote $policy }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote .Release.Namespace }}
{{- end }}
