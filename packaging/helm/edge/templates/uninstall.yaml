{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}
{{- /* These objects, and their permissions, exist only during `helm uninstall`. */}}
{{- define "edge.hookMetadata" -}}
name: {{ .Release.Name }}-uninstall
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "edge.labels" (list . "uninstall") | nindent 2 }}
annotations:
  helm.sh/hook: pre-delete
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "edge.hookMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "edge.hookMetadata" . | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [daemonsets], verbs: [delete], resourceNames: [{{ .Release.Name | quote }}, {{ .Release.Name }}-wireguard]}
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get, patch], resourceNames: [{{ .Release.Name }}-leave]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "edge.hookMetadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-uninstall}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-uninstall, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "edge.hookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
spec:
  # Helm waits for five minutes.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels: {{- include "edge.labels" (list . "uninstall") | nindent 8 }}
    spec:
      {{- include "edge.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      serviceAccountName: {{ .Release.Name }}-uninstall
      nodeSelector: {{ include "edge.nodeSelector" . }}
      {{- /* The tolerations of the DaemonSets could put this pod on a node that is down. */}}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        {{- range .Values.tolerations }}
        {{- if .key }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      containers:
        - name: uninstall
          {{- include "edge.container" (list . list) | nindent 10 }}
          args:
            - sh
            - -c
            - {{ include "edge.literal" (.Files.Get "uninstall.sh") }}
            - uninstall
            - {{ .Release.Namespace | quote }}
            - {{ .Release.Name | quote }}
            - {{ include "edge.literal" (include "edge.nodeSelector" .) }}
