{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}
{{- if .Values.wireguardImage }}
# The tunnels of wireguard-go end with its pod. So it has a pod of its own, which no upgrade replaces.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-wireguard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "edge.labels" (list . "wireguard") | nindent 4 }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "edge.labels" (list . "wireguard") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "edge.labels" (list . "wireguard") | nindent 8 }}
    spec:
      {{- include "edge.nodePod" . | nindent 6 }}
      nodeSelector: {{ include "edge.nodeSelector" . }}
      affinity: {{- include "edge.leaveAffinity" "DoesNotExist" | nindent 8 }}
      containers:
        - name: wireguard
          {{- include "edge.container" (list (dict "Values" (dict "image" .Values.wireguardImage)) (list "NET_ADMIN")) | nindent 10 }}
          args: [wireguard]
          resources: {{ (.Values.resources).wireguard | default dict | toJson }}
          volumeMounts:
            - {name: wireguard, mountPath: /run/wireguard}
            - {name: tun, mountPath: /dev/net}
      volumes: {{- include "edge.wireguardVolumes" . | nindent 8 }}
{{- end }}
