{{- /* A query for the number of nodes that should run. Only kube-state-metrics knows it after scaling. */}}
{{- define "weir.expectedNodes" -}}
{{- $name := include "weir.name" . }}
{{- if .Values.monitoring.expectedNodes -}}
vector({{ int .Values.monitoring.expectedNodes }})
{{- else if eq .Values.mode "cluster" -}}
{{- $replicas := ternary .Values.autoscaling.minReplicas .Values.replicas .Values.autoscaling.enabled -}}
max(kube_statefulset_replicas{namespace="{{ .Release.Namespace }}",statefulset="{{ $name }}"} > 0) or vector({{ int $replicas }})
{{- else if eq .Values.mode "daemonset" -}}
max(kube_daemonset_status_desired_number_scheduled{namespace="{{ .Release.Namespace }}",daemonset="{{ $name }}"} > 0) or vector(1)
{{- else -}}
vector(1)
{{- end }}
{{- end }}

{{- /* One Prometheus often reads several releases, also of the same name. So each rule sees only its own. */}}
{{- define "weir.alerts" -}}
{{- $name := include "weir.name" . }}
{{- $rules := .Files.Get "files/alerts.yml" | replace "{job=\"weir\"}" "{}" }}
{{- $rules = regexReplaceAll "(?m)^ *#.*\n" $rules "" }}
{{- $rules = regexReplaceAll "(rate_limiter_\\w+)([^\\w{])" $rules "${1}{}${2}" }}
{{- $rules = regexReplaceAll "\\b(up|expected|rate_limiter_\\w+)\\{" $rules (printf "${1}{%s," (include "weir.series" .)) }}
{{- /* Routes of Alertmanager need the namespace on each alert, also if the series lack it. */}}
{{- $rules = replace "job, namespace" "job" $rules | replace ",}" "}" | replace "{ job: weir }" (printf "{ job: %q }" $name) }}
{{- $rules = replace "labels: { " (printf "labels: { namespace: %q, " .Release.Namespace) $rules }}
{{- replace "vector(3)" (include "weir.expectedNodes" .) $rules }}
{{- end }}

{{- /* Selects the series of this release. Those of a scrape job of the user may have no namespace. */}}
{{- define "weir.series" -}}
job="{{ include "weir.name" . }}",namespace=~"{{ .Release.Namespace }}{{ if not .Values.monitoring.serviceMonitor }}|{{ end }}"
{{- end }}

{{- $name := include "weir.name" . }}
{{- with .Values.monitoring }}
{{- if .serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "weir.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $.Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # The alerts expect a job for each cluster.
  jobLabel: app
  selector: { matchLabels: { app: {{ $name }}, app.kubernetes.io/component: peers } }
  endpoints:
    - port: http
      {{- if include "weir.hasTls" $ }}
      scheme: https
      {{- $byDefault := dict "serverName" (printf "%s.%s.svc" $name $.Release.Namespace) }}
      {{- with $.Values.tls.secretName }}
      {{- $_ := set $byDefault "ca" (dict "secret" (dict "name" . "key" "ca.crt")) }}
      {{- end }}
      tlsConfig: {{ $.Values.monitoring.tlsConfig | default $byDefault | toJson }}
      {{- end }}
      # The dashboard names the nodes as the cluster does.
      relabelings: [{ sourceLabels: [__meta_kubernetes_pod_name], targetLabel: node }]
{{- end }}
{{- if .alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "weir.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $.Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "weir.alerts" $ | nindent 2 }}
{{- end }}
{{- if .dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels:
    {{- include "weir.labels" $ | nindent 4 }}
    # Grafana's sidecar looks for it.
    grafana_dashboard: "1"
  {{- with $.Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{ $name }}.json: |
    {{- $.Files.Get "files/dashboard.json" | replace "weir-prometheus" .dataSource | nindent 4 }}
{{- end }}
{{- end }}
