{{- if .Values.networkPolicy.enabled }}
{{- $isSidecar := eq .Values.mode "sidecar" }}
# Only nodes reach the port of peers.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "weir.name" . }}
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  podSelector: { matchLabels: { {{ include "weir.selector" . }} } }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 4001 }]
      from: [{ podSelector: { matchLabels: { {{ include "weir.selector" . }} } } }]
    {{- if (.Values.backups).enabled }}
    # Only the Jobs of backups reach the admin listener.
    - ports: [{ port: 9090 }]
      from: [{ podSelector: { matchLabels: { weir-backups: {{ include "weir.name" . }} } } }]
    {{- end }}
    {{- /* An empty list `from` would mean everybody. */}}
    {{- if or (not $isSidecar) (and .Values.monitoring.serviceMonitor .Values.networkPolicy.namespaces) }}
    # For clients and Prometheus.
    - ports:
        - port: {{ include "weir.port" . }}
        {{- if and .Values.redis.enabled (not $isSidecar) }}
        - port: 6380
        {{- end }}
      from:
        {{- if not $isSidecar }}
        - podSelector: {}
        {{- end }}
        {{- with .Values.networkPolicy.namespaces }}
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                # Add the namespaces of your Prometheus, proxies and applications.
                values: {{ toJson . }}
        {{- end }}
    {{- end }}
    {{- if and .Values.rls.enabled (not $isSidecar) }}
    # Only gateways ask here.
    - ports: [{ port: 8081 }]
      from:
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                values: {{ toJson .Values.rls.namespaces }}
    {{- end }}
    {{- if $isSidecar }}
    {{- with .Values.sidecar.applicationPorts }}
    # The application.
    - ports:
        {{- range . }}
        - port: {{ . }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
