{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}
{{- if .Values.guardNodePorts }}
# Kubernetes may give a released node port to another Service. While edgekube is away, its node would still send the first Service's
# traffic there. edged notices by itself only that a Service with the policy Local is deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "edge.clusterName" . }}
  labels: {{- include "edge.labels" (list . "guard") | nindent 4 }}
spec:
  failurePolicy: Ignore
  # The policy runs once for each pod. With the DaemonSet as its parameter it would work only in the first installation: the API server
  # stops following a kind of parameter for good when its last policy is deleted, unless the server needs that kind itself.
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [services], operations: [UPDATE, DELETE]}
  matchConditions:
    - name: class
      expression: oldObject.spec.?loadBalancerClass.orValue('') == '{{ .Values.class }}'
  variables:
    - name: ports
      expression: oldObject.spec.?ports.orValue([]).filter(p, p.?nodePort.orValue(0) != 0)
    - name: released
      expression: >-
        request.operation == 'DELETE'
        ? variables.ports.filter(p, oldObject.spec.?externalTrafficPolicy.orValue('') != 'Local')
        : variables.ports.filter(p, !object.spec.?ports.orValue([]).exists(q, q.?nodePort.orValue(0) == p.nodePort))
    - name: isOverridden
      expression: >-
        (request.operation == 'DELETE' ? oldObject : object).metadata.?annotations[?'edge-release-ports'].orValue('') == 'yes'
    - name: isReady
      expression: >-
        !has(params.metadata.deletionTimestamp) &&
        params.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
  validations:
    - expression: size(variables.released) == 0 || variables.isOverridden || variables.isReady
      messageExpression: >-
        'this change releases node port ' + string(variables.released[0].nodePort) +
        ' while the pod {{ .Release.Namespace }}/' + params.metadata.name + ' of edge is not ready, so its node could send the traffic' +
        ' of this Service to the next owner of that port. Try again when the pod is ready, or accept the risk with the annotation' +
        ' edge-release-ports: "yes"'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "edge.clusterName" . }}
  labels: {{- include "edge.labels" (list . "guard") | nindent 4 }}
spec:
  policyName: {{ include "edge.clusterName" . }}
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: {{- include "edge.labels" (list . "node") | nindent 8 }}
    namespace: {{ .Release.Namespace | quote }}
    parameterNotFoundAction: Allow
{{- end }}
