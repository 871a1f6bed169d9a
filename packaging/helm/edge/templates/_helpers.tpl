{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}

{{- /* The name of objects without a namespace, and of the release's folders below /var/lib and /run of a node. */}}
{{- define "edge.clusterName" -}}
edge.{{ .Release.Namespace }}.{{ .Release.Name }}
{{- end }}

{{- /* Takes the root context and a component. */}}
{{- define "edge.labels" -}}
app.kubernetes.io/name: edge
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- /* Kubernetes expands $(NAME) in arguments and variables. */}}
{{- define "edge.literal" -}}
{{ toString . | replace "$" "$$" | toJson }}
{{- end }}

{{- define "edge.nodeSelector" -}}
{{ merge (dict "kubernetes.io/os" "linux") (.Values.nodeSelector | default dict) | toJson }}
{{- end }}

{{- /* Takes Exists or DoesNotExist. */}}
{{- define "edge.leaveAffinity" -}}
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms:
      - matchExpressions:
          - {key: edge-leave, operator: {{ . }}}
{{- end }}

{{- define "edge.pod" -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
securityContext:
  seccompProfile: {type: RuntimeDefault}
  supplementalGroups: [60900] # edge, for the control socket
{{- end }}

{{- define "edge.nodePod" -}}
{{ include "edge.pod" . }}
hostNetwork: true
dnsPolicy: Default
automountServiceAccountToken: false
priorityClassName: {{ toJson .Values.priorityClassName }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- /* Takes the root context and a list of capabilities. A container with capabilities runs as root. */}}
{{- define "edge.container" -}}
image: {{ required "image is required: the name of the image that 'make image' builds" (first .).Values.image | quote }}
imagePullPolicy: IfNotPresent
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL], add: {{ toJson (last .) }}}
  {{- if not (last .) }}
  runAsNonRoot: true
  runAsUser: 60901
  runAsGroup: 60901
  {{- else if has "BPF" (last .) }}
  {{- /* The runtimes' AppArmor profile forbids writing to /sys/fs/bpf. */}}
  appArmorProfile: {type: Unconfined}
  {{- end }}
{{- end }}

{{- define "edge.daemonContainer" -}}
{{ include "edge.container" (list . (list "NET_ADMIN" "NET_RAW" "BPF" "PERFMON" "SETUID" "SETGID" "KILL" "CHOWN" "DAC_OVERRIDE")) }}
{{- end }}

{{- define "edge.mounts" -}}
- {name: config, mountPath: /etc/edge}
- {name: state, mountPath: /var/lib/edge}
- {name: sockets, mountPath: /run/edge}
- {name: wireguard, mountPath: /run/wireguard}
- {name: bpf, mountPath: /sys/fs/bpf}
- {name: sysctl, mountPath: /host/proc/sys/net}
- {name: tun, mountPath: /dev/net}
{{- end }}

{{- /* The runtime creates a path without a type for its container. With DirectoryOrCreate, kubelet would restore a deleted one. */}}
{{- define "edge.wireguardVolumes" -}}
- {name: wireguard, hostPath: {path: /run/{{ include "edge.clusterName" . }}/wireguard}}
- {name: tun, hostPath: {path: /dev/net}}
{{- end }}

{{- define "edge.volumes" -}}
{{ include "edge.wireguardVolumes" . }}
- {name: config, hostPath: {path: /var/lib/{{ include "edge.clusterName" . }}/config}}
- {name: state, hostPath: {path: /var/lib/{{ include "edge.clusterName" . }}/state}}
- {name: sockets, hostPath: {path: /run/{{ include "edge.clusterName" . }}/sockets}}
- {name: bpf, hostPath: {path: /sys/fs/bpf, type: Directory}}
- {name: sysctl, hostPath: {path: /proc/sys/net, type: Directory}}
{{- end }}

{{- define "edge.settings" -}}
{{ .Values.settings }}
[kubernetes]
class = {{ .Values.class }}
{{- range .Values.allow }}
allow = {{ . }}
{{- else }}
{{- fail "allow is required: which namespaces may join which services, such as --set 'allow={shop/web}'" }}
{{- end }}
{{- end }}
