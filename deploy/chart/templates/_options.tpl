{{- /* The variables of a node that follow from values, and those of `env`, as JSON. */}}
{{- define "weir.options" -}}
{{- /* A node that is ready before it has found the others admits each limit a second time. */}}
{{- $options := dict "WEIR_WAIT_FOR_SEEDS" true }}
{{- /* The headless Service publishes all pods, ready or not. */}}
{{- $_ := set $options "WEIR_SEEDS_LIST_ALL_NODES" true }}
{{- with .Values.trustedProxies }}
{{- $_ := set $options "WEIR_TRUSTED_PROXIES" (concat (list "127.0.0.0/8" "::1/128") . | join ",") }}
{{- end }}
{{- $hasBackups := (.Values.backups).enabled }}
{{- if $hasBackups }}
{{- $_ := set $options "WEIR_ADMIN" ":9090" }}
{{- $_ := set $options "WEIR_ADMIN_TOKEN_FILE" "/run/secrets/weir-admin/admin.token" }}
{{- end }}
{{- if .Values.tls.secretName }}
{{- $_ := set $options "WEIR_TLS_CERT" "/run/secrets/weir-certificate/tls.crt" }}
{{- $_ := set $options "WEIR_TLS_KEY" "/run/secrets/weir-certificate/tls.key" }}
{{- /* The admin listener needs none on loopback. */}}
{{- if not (or $hasBackups (hasKey .Values.env "WEIR_ADMIN")) }}
{{- $_ := set $options "WEIR_TLS_LISTENERS" "listen,rls,redis" }}
{{- end }}
{{- if .Values.tls.requireClientCertificate }}
{{- $_ := set $options "WEIR_TLS_CLIENT_CA" "/run/secrets/weir-certificate/ca.crt" }}
{{- end }}
{{- end }}
{{- /* The kubelet and Prometheus cannot reach loopback. So the pod's address has only probes and metrics, */}}
{{- /* at the port for checks: any further port may be one of the application. */}}
{{- $ofPod := printf "[$(POD_IP)]:%s" (include "weir.port" .) }}
{{- if and (eq .Values.mode "sidecar") (not .Values.tls.requireClientCertificate) }}
{{- $_ := set $options "WEIR_RLS_METRICS" $ofPod }}
{{- end }}
{{- with include "weir.waitSeconds" . }}
{{- $_ := set $options "WEIR_START_WAIT_MS" (mul . 1000 | toString) }}
{{- end }}
{{- range $variable, $value := .Values.env }}
{{- $_ := set $options $variable $value }}
{{- end }}
{{- if .Values.openAccess }}
{{- $_ := set $options "WEIR_OPEN_ACCESS" true }}
{{- else if not (or (eq .Values.mode "sidecar") $options.WEIR_DATA_TOKEN_FILE $options.WEIR_TLS_CLIENT_CA) }}
{{- $_ := set $options "WEIR_DATA_TOKEN_FILE" (include "weir.tokenFile" .) }}
{{- end }}
{{- /* A monitor needs that listener, even if probes do not. */}}
{{- if and (eq .Values.mode "sidecar") .Values.monitoring.serviceMonitor (eq (toString ($options.WEIR_RLS_METRICS | default "none")) "none") }}
{{- $_ := set $options "WEIR_RLS_METRICS" $ofPod }}
{{- end }}
{{- /* Helm reads `off` as false. */}}
{{- if eq (toJson $options.WEIR_MODE) "false" }}{{ $_ := set $options "WEIR_MODE" "off" }}{{ end }}
{{- if eq .Values.mode "sidecar" }}{{ $_ := unset $options "WEIR_DRAIN_MS" }}{{ end }}
{{- toJson $options }}
{{- end }}

{{- /* The user writes the access token. One from the chart would change with each `helm template`. */}}
{{- define "weir.tokenFile" }}/run/secrets/weir/data.token{{ end }}

{{- /* Not empty if the nodes read their access token from the Secret with the cluster key. */}}
{{- define "weir.hasToken" -}}
{{- if eq (toString (include "weir.options" . | fromJson).WEIR_DATA_TOKEN_FILE) (include "weir.tokenFile" .) }}true{{ end }}
{{- end }}

{{- /* Not empty if the port for checks has TLS, by `tls` or by `env`. */}}
{{- define "weir.hasTls" -}}
{{- $options := include "weir.options" . | fromJson }}
{{- if and $options.WEIR_TLS_CERT (contains "listen" ($options.WEIR_TLS_LISTENERS | default "listen")) }}true{{ end }}
{{- end }}

{{- /* The port that a monitor asks. Nothing if the metrics of a sidecar are not at the pod's address. */}}
{{- define "weir.monitoredPort" -}}
{{- if and (eq .Values.mode "sidecar") .Values.monitoring.serviceMonitor }}
{{- $address := toString (include "weir.options" . | fromJson).WEIR_RLS_METRICS }}
{{- if not (regexMatch "^(127\\.|localhost:|\\[::1\\]|unix:)" $address) }}
{{- regexFind ":[1-9][0-9]*$" $address | trimPrefix ":" }}
{{- end }}
{{- else }}
{{- include "weir.port" . }}
{{- end }}
{{- end }}

{{- /* The longest time that an application waits for its sidecar, as text, so that 0 is not empty. */}}
{{- define "weir.waitSeconds" -}}
{{- if and (eq .Values.mode "sidecar") (not (kindIs "invalid" .Values.sidecar.waitSeconds)) }}
{{- int .Values.sidecar.waitSeconds }}
{{- end }}
{{- end }}
