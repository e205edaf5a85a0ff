{{- if .Values.networkPolicy.enabled }}
{{- $isSidecar := eq .Values.mode "sidecar" }}
# Only nodes reach the port of peers. In Istio's ambient mode, all connections arrive through a tunnel on
# port 15008, so each rule has that port, too.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "weir.name" . }}
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  podSelector: { matchLabels: { {{ include "weir.selector" . }} } }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 4001 }, { port: 15008 }]
      from: [{ podSelector: { matchLabels: { {{ include "weir.selector" . }} } } }]
    {{- if (.Values.backups).enabled }}
    # Only the pods that write and restore backups reach the admin listener.
    - ports: [{ port: 9090 }, { port: 15008 }]
      from: [{ podSelector: { matchLabels: { weir-backups: {{ include "weir.name" . }} } } }]
    {{- end }}
    {{- /* An empty list `from` would mean everybody. */}}
    {{- if or (not $isSidecar) (and .Values.monitoring.serviceMonitor .Values.networkPolicy.namespaces (include "weir.monitoredPort" .)) }}
    # For {{ ternary "Prometheus. A sidecar takes no checks there" "clients and Prometheus" $isSidecar }}.
    - ports:
        - port: {{ include "weir.monitoredPort" . }}
        {{- if and .Values.redis.enabled (not $isSidecar) }}
        - port: 6380
        {{- end }}
        - port: 15008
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
    - ports: [{ port: 8081 }, { port: 15008 }]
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
        - port: 15008
    {{- end }}
    {{- end }}
    {{- with ternary (include "weir.probePort" .) "8080" $isSidecar }}
    # The ambient mode gives the probes of the kubelet these addresses.
    - ports: [{ port: {{ . }} }]
      from:
        - ipBlock: { cidr: 169.254.7.127/32 }
        - ipBlock: { cidr: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128" }
    {{- end }}
{{- end }}
