{{- include "weir.check" . }}
# A change reaches the nodes within a minute or two, and they apply it while they run.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.name" . }}-rules
  {{- include "weir.metadata" . | nindent 2 }}
data:
  {{- if and (eq .Values.mode "sidecar") .Chart.IsRoot }}
  # The lines for your pods, so that `weir rules check` sees their variables. Nodes do not read them.
  sidecar.yaml: |
    {{- include "weir.sidecar" . | nindent 4 }}
  {{- end }}
  rules.yaml: |2
    {{- include "weir.rules" . | trimSuffix "\n" | nindent 4 }}
