{{- /* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */}}
{{- if eq (empty .Values.token) (empty .Values.tokenSecret) }}
{{- fail "set either token or tokenSecret; 'edgectl mesh invite --fleet' creates a token" }}
{{- end }}
{{- $region := required "region is required: the region of this cluster's nodes, such as fra" .Values.region }}
{{- with .Values.token }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-token
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "edge.labels" (list $ "node") | nindent 4 }}
data:
  token: {{ b64enc . | quote }}
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "edge.labels" (list . "node") | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "edge.labels" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "edge.labels" (list . "node") | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: edge
        # An ephemeral node keeps the token for its return, so a new token must reach it.
        checksum/token: {{ sha256sum .Values.token | trunc 16 | quote }}
    spec:
      {{- include "edge.nodePod" . | nindent 6 }}
      {{- if .Values.hostPID }}
      hostPID: true
      {{- end }}
      serviceAccountName: {{ .Release.Name | quote }}
      nodeSelector: {{ include "edge.nodeSelector" . }}
      affinity: {{- include "edge.leaveAffinity" "DoesNotExist" | nindent 8 }}
      initContainers:
        - name: setup
          {{- include "edge.container" (list . (list "NET_ADMIN" "BPF" "PERFMON" "CHOWN" "FOWNER" "DAC_OVERRIDE")) | nindent 10 }}
          args:
            - setup
            - join
            - --region={{ $region }}
            {{- with .Values.ephemeral }}
            - --ephemeral={{ . }}
            {{- end }}
            {{- range .Values.joinOptions }}
            - {{ include "edge.literal" . }}
            {{- end }}
          env:
            - {name: EDGE_SETTINGS, value: {{ include "edge.literal" (include "edge.settings" .) }}}
            - {name: KUBERNETES_PREFIX, value: {{ .Values.namePrefix | default $region | quote }}}
            - {name: KUBERNETES_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: KUBERNETES_ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
          resources: {{ (.Values.resources).edge | default dict | toJson }}
          volumeMounts:
            {{- include "edge.mounts" . | nindent 12 }}
            - {name: token, mountPath: /run/secrets, readOnly: true}
      containers:
        - name: edge
          {{- include "edge.daemonContainer" . | nindent 10 }}
          args: [run]
          readinessProbe:
            exec: {command: [edgectl, doctor, --ready]}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ (.Values.resources).edge | default dict | toJson }}
          volumeMounts: {{- include "edge.mounts" . | nindent 12 }}
        - name: edgekube
          {{- include "edge.container" (list . list) | nindent 10 }}
          args: [edgekube, -c, /run/edge/edge.conf, --ready-file, /tmp/ready]
          readinessProbe:
            exec: {command: [edgekube, --is-ready, --ready-file, /tmp/ready]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1
          resources: {{ (.Values.resources).edgekube | default dict | toJson }}
          volumeMounts:
            - {name: sockets, mountPath: /run/edge, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: api, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        {{- include "edge.volumes" . | nindent 8 }}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - name: token
          secret:
            secretName: {{ .Values.tokenSecret | default (printf "%s-token" .Release.Name) | quote }}
            items: [{key: token, path: edge-token, mode: 256}]
        # Only edgekube gets the service account's token.
        - name: api
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
