{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}
# A node keeps forwarding when its pod ends. This DaemonSet takes it out of the mesh and cleans it up, and its pod is ready when that
# is done. It runs only on nodes with the label edge-leave, until uninstall.yaml extends it to all nodes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-leave
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "edge.labels" (list . "leave") | nindent 4 }}
spec:
  updateStrategy:
    rollingUpdate: {maxUnavailable: 100%}
  selector:
    matchLabels: {{- include "edge.labels" (list . "leave") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "edge.labels" (list . "leave") | nindent 8 }}
    spec:
      {{- include "edge.nodePod" . | nindent 6 }}
      affinity: {{- include "edge.leaveAffinity" "Exists" | nindent 8 }}
      initContainers:
        - name: leave
          {{- include "edge.daemonContainer" . | nindent 10 }}
          args: [leave, /host/var/lib/{{ include "edge.clusterName" . }}, /host/run/{{ include "edge.clusterName" . }}]
          volumeMounts:
            {{- include "edge.mounts" . | nindent 12 }}
            - {name: var-lib, mountPath: /host/var/lib}
            - {name: run, mountPath: /host/run}
      containers:
        - name: done
          {{- include "edge.container" (list . list) | nindent 10 }}
          args: [sleep, infinity]
      volumes:
        {{- include "edge.volumes" . | nindent 8 }}
        - {name: var-lib, hostPath: {path: /var/lib, type: Directory}}
        - {name: run, hostPath: {path: /run, type: Directory}}
