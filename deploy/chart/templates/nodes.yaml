{{- if ne .Values.mode "sidecar" }}
{{- $name := include "weir.name" . }}
{{- $isCluster := eq .Values.mode "cluster" }}
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "DaemonSet" $isCluster }}
metadata:
  name: {{ $name }}
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  {{- if $isCluster }}
  serviceName: {{ $name }}-peers
  podManagementPolicy: Parallel
  {{- with include "weir.replicas" . }}
  replicas: {{ . }}
  {{- end }}
  {{- else }}
  # Applications only reach the node of their machine, so the new one starts before the old one ends.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  {{- end }}
  # In its first seconds a node is slower. An update continues with the next one afterwards.
  minReadySeconds: 10
  selector: { matchLabels: { {{ include "weir.selector" . }} } }
  template:
    metadata:
      labels: {{- merge (include "weir.selector" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 8 }}
      annotations: {{- merge (dict) .Values.podAnnotations .Values.commonAnnotations (include "weir.meshAnnotations" . | fromYaml) | toYaml | nindent 8 }}
    spec:
      # Otherwise the service `weir` becomes variables that begin with WEIR_.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # A node answers for WEIR_DRAIN_MS, then transfers its keys and ends within 20 s.
      terminationGracePeriodSeconds: {{ add 25 (divf .Values.env.WEIR_DRAIN_MS 1000 | ceil) }}
      securityContext: {{- include "weir.fields" .Values.podSecurityContext | nindent 8 }}
      {{- $pod := deepCopy .Values.pod }}
      {{- $affinity := $pod.affinity | default dict }}
      {{- if and $isCluster (not (hasKey $affinity "podAntiAffinity")) }}
      {{- $_ := set $pod "affinity" (set $affinity "podAntiAffinity" (include "weir.spread" . | fromYaml)) }}
      {{- end }}
      {{- with $pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
        {{- include "weir.container" . | nindent 8 }}
      volumes:
        {{- include "weir.volumes" . | nindent 8 }}
  {{- if $isCluster }}
  # Who a node is, so that it takes its old place when it comes back, and what slow limits have used.
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.persistence.size }} } }
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
{{- if .Values.podDisruptionBudget.enabled }}
---
# Maintenance of machines stops one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  {{- $budget := omit .Values.podDisruptionBudget "enabled" }}
  {{- if hasKey $budget "minAvailable" }}{{ $budget = omit $budget "maxUnavailable" }}{{ end }}
  {{- include "weir.fields" $budget | nindent 2 }}
  selector: { matchLabels: { {{ include "weir.selector" . }} } }
{{- end }}
  {{- end }}
{{- end }}

{{- /* The field `replicas`, or nothing. Kubernetes stops all pods but one if the field disappears. */}}
{{- define "weir.replicas" -}}
{{- $scaling := .Values.autoscaling }}
{{- if not $scaling.enabled }}
{{- .Values.replicas }}
{{- else }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "weir.name" .) }}
{{- if $running }}
{{- $running.spec.replicas }}
{{- else if .Values.replicas }}
{{- min .Values.replicas $scaling.maxReplicas | max $scaling.minReplicas }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
Nodes prefer different machines and zones, so that a majority survives the loss of one. A topology
spread constraint for zones would have no effect on machines without a zone.
*/}}
{{- define "weir.spread" -}}
preferredDuringSchedulingIgnoredDuringExecution:
  {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - weight: 100
    podAffinityTerm:
      topologyKey: {{ . }}
      labelSelector: { matchLabels: { {{ include "weir.selector" $ }} } }
  {{- end }}
{{- end }}
