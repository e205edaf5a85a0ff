{{- /* The probes of a node, with the changes of the values. */}}
{{- define "weir.probes" -}}
{{- $defaults := include "weir.defaultProbes" . | fromYaml }}
{{- $probes := dict }}
{{- range $name, $changes := pick .Values "startupProbe" "livenessProbe" "readinessProbe" }}
{{- $probe := get $defaults $name | default dict }}
{{- /* A probe has one action. `httpGet: { path: … }` only changes a field of the present one. */}}
{{- range $action, $_ := pick $changes "exec" "grpc" "httpGet" "tcpSocket" }}
{{- if not (hasKey $probe $action) }}{{ $probe = omit $probe "exec" "httpGet" "tcpSocket" }}{{ end }}
{{- end }}
{{- with mergeOverwrite $probe $changes }}{{ $_ := set $probes $name . }}{{ end }}
{{- end }}
{{- toYaml $probes }}
{{- end }}

{{- define "weir.defaultProbes" -}}
{{- $hasTls := include "weir.hasTls" . }}
{{- $command := "exec: { command: [weir, doctor, --ready] }, timeoutSeconds: 5" }}
{{- if eq .Values.mode "sidecar" }}
{{- /* The application starts when the node is ready. `httpGet` never reaches a listener on loopback. */}}
{{- /* It links with all others first, which takes minutes in a large fleet with little processor time. */}}
startupProbe: { {{ $command }}, periodSeconds: 2, failureThreshold: 300 }
{{- else if and $hasTls (include "weir.options" . | fromJson).WEIR_TLS_CLIENT_CA }}
{{- /* The kubelet has no client certificate. */}}
startupProbe: { tcpSocket: { port: http }, periodSeconds: 2, failureThreshold: 60 }
livenessProbe: { tcpSocket: { port: http } }
readinessProbe: { {{ $command }}, periodSeconds: 10 }
{{- else }}
{{- $port := empty $hasTls | ternary "port: http" "port: http, scheme: HTTPS" }}
startupProbe: { httpGet: { path: /livez, {{ $port }} }, periodSeconds: 2, failureThreshold: 60 }
livenessProbe: { httpGet: { path: /livez, {{ $port }} } }
readinessProbe: { httpGet: { path: /readyz, {{ $port }} }, periodSeconds: 5 }
{{- end }}
{{- end }}
