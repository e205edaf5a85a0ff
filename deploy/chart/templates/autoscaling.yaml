{{- if .Values.autoscaling.enabled }}
{{- $name := include "weir.name" . }}
{{- with .Values.autoscaling }}
{{- if .prometheus }}
# KEDA makes a HorizontalPodAutoscaler from it.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
{{- else }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{- end }}
metadata:
  name: {{ $name }}
  {{- include "weir.metadata" $ | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: StatefulSet, name: {{ $name }} }
  {{- if .prometheus }}
  minReplicaCount: {{ .minReplicas }}
  maxReplicaCount: {{ .maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior: {{- include "weir.scaling" $ | nindent 8 }}
  triggers:
    - type: cpu
      metricType: AverageValue
      metadata: { value: {{ .cpu | quote }} }
    # The checks of all nodes, divided by the threshold, are the number of nodes.
    - type: prometheus
      metadata:
        serverAddress: {{ .prometheus }}
        query: sum(rate(rate_limiter_checks_total{ {{- include "weir.series" $ -}} }[2m]))
        threshold: {{ .checksPerSecond | toJson | quote }}
  {{- else }}
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  behavior: {{- include "weir.scaling" $ | nindent 4 }}
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: AverageValue, averageValue: {{ .cpu }} } }
  {{- end }}
{{- end }}
{{- end }}

{{- define "weir.scaling" -}}
# A node transfers its keys before it ends. One after the other, none transfers them to a node that ends.
scaleDown: { policies: [{ type: Pods, value: 1, periodSeconds: 60 }] }
{{- end }}
