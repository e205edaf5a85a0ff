{{- /* Ends with an error if values contradict each other. The schema checks each one alone. */}}
{{- define "weir.check" }}
{{- if not (hasKey .Values "checkRules") }}
{{- fail "the defaults of this chart are missing: replace --reuse-values by --reset-then-reuse-values" }}
{{- end }}
{{- range $variable, $value := dict
  "WEIR_LISTEN" "sidecar.port"
  "WEIR_OPEN_ACCESS" "openAccess"
  "WEIR_REDIS" "redis.enabled"
  "WEIR_REDIS_TOKEN_FILE" "redis.tokenSecretName"
  "WEIR_RLS" "rls.enabled"
  "WEIR_RULES" "rules"
  "WEIR_SECRET_FILE" "secretName"
  "WEIR_WORKERS" "replicas"
}}
{{- if hasKey $.Values.env $variable }}
{{- fail (printf "env.%s: remove it, and set the value `%s` instead" $variable $value) }}
{{- end }}
{{- end }}
{{- range list "POD_IP" "WEIR_NAME" "WEIR_PEER_LISTEN" "WEIR_SEEDS" "WEIR_DATA_DIR" }}
{{- if hasKey $.Values.env . }}
{{- fail (printf "env.%s: remove it, because the chart sets it for each pod" .) }}
{{- end }}
{{- end }}
{{- range $variable, $value := dict
  "WEIR_ADMIN" (and (.Values.backups).enabled "backups.enabled")
  "WEIR_ADMIN_TOKEN_FILE" (and (.Values.backups).enabled "backups.tokenSecretName")
  "WEIR_TLS_CERT" (and .Values.tls.secretName "tls.secretName")
  "WEIR_TLS_KEY" (and .Values.tls.secretName "tls.secretName")
  "WEIR_TRUSTED_PROXIES" (and .Values.trustedProxies "trustedProxies")
}}
{{- if and $value (hasKey $.Values.env $variable) }}
{{- fail (printf "env.%s: remove it, because the value `%s` sets it" $variable $value) }}
{{- end }}
{{- end }}
{{- range list "WEIR_DRAIN_MS" "WEIR_TLS_LISTENERS" }}
{{- if kindIs "map" (get $.Values.env .) }}
{{- fail (printf "env.%s: write its value instead of valueFrom, because other fields of the pod depend on it" .) }}
{{- end }}
{{- end }}
{{- if and (eq .Values.mode "sidecar") (hasKey .Values.env "WEIR_START_WAIT_MS") }}
{{- fail "env.WEIR_START_WAIT_MS: remove it, and set the value `sidecar.waitSeconds` instead" }}
{{- end }}
{{- if and .Values.tls.requireClientCertificate (not .Values.tls.secretName) }}
{{- fail "tls.requireClientCertificate: needs tls.secretName, a Secret with tls.crt, tls.key and ca.crt" }}
{{- end }}
{{- if (.Values.backups).enabled }}
{{- if not .Values.backups.claimName }}
{{- fail "backups.claimName: name a PersistentVolumeClaim for the files" }}
{{- end }}
{{- if not .Values.backups.tokenSecretName }}
{{- fail "backups.tokenSecretName: name a Secret with `admin.token`, because backups open the admin listener to their Jobs" }}
{{- end }}
{{- end }}
{{- if not (or (eq .Values.mode "cluster") (.Values.backups).enabled .Values.acceptQuotaLoss) }}
{{- with include "weir.firstQuota" . }}
{{- $prefix := ternary "" (printf "%s." $.Chart.Name) $.Chart.IsRoot }}
{{- fail (printf "rules: %s is a quota, and these pods have no lasting volumes. If all of them stop, as in a scale to zero, each key gets its full quota again. Set `%sbackups.enabled: true` (docs/operation/backups.md#in-kubernetes), or `%sacceptQuotaLoss: true`" . $prefix $prefix) }}
{{- end }}
{{- end }}
{{- if and (eq .Values.mode "cluster") (not .Values.replicas) (not .Values.autoscaling.enabled) }}
{{- fail "replicas: set a number, or autoscaling.enabled" }}
{{- end }}
{{- if and .Values.redis.enabled (not (contains "limits_from_request" (include "weir.rules" .))) }}
{{- fail "redis.enabled: no rule counts the keys of Redis clients. Set `limits_from_request: true` in one of `rules`" }}
{{- end }}
{{- if and .Values.autoscaling.enabled (ne .Values.mode "cluster") }}
{{- fail (printf "autoscaling.enabled: needs `mode: cluster`. With `%s`, the number of nodes is that of the machines or applications" .Values.mode) }}
{{- end }}
{{- if gt (int .Values.autoscaling.minReplicas) (int .Values.autoscaling.maxReplicas) }}
{{- fail "autoscaling.minReplicas: must not be above maxReplicas" }}
{{- end }}
{{- if and (eq .Values.mode "sidecar") .Values.networkPolicy.enabled (not (hasKey .Values.sidecar "applicationPorts")) }}
{{- fail "sidecar.applicationPorts: list the ports of your application, such as [3000], because the network policy closes all others of its pods. [] if it has none, or a policy of its own opens them" }}
{{- end }}
{{- include "weir.checkAccess" . }}
{{- include "weir.checkMode" . }}
{{- end }}

{{- /* Nodes must not demand an access token before their callers have it. */}}
{{- define "weir.checkAccess" }}
{{- $name := include "weir.secretName" . }}
{{- if include "weir.hasToken" . }}
{{- /* `helm template` finds no Secret. Then the first new pod does not start, and the others stay. */}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if and $secret (not ($secret.data | default dict | dig "data.token" "")) }}
{{- $patch := `"{\"stringData\":{\"data.token\":\"$(openssl rand -hex 32)\"}}"` }}
{{- fail (printf "the Secret %s has no access token. Add one, give it to all applications, proxies and gateways, and then repeat this command:\n  kubectl patch secret %s --namespace %s --patch %s\nOr set `openAccess: true`, so that each pod that reaches the nodes can use up, refund and read any key" $name $name .Release.Namespace $patch) }}
{{- end }}
{{- else if and .Values.env.WEIR_DATA_TOKEN_FILE (not .Values.tls.requireClientCertificate) }}
{{- if or .Values.rls.enabled (and .Values.redis.enabled (not .Values.redis.tokenSecretName)) }}
{{- fail (printf "env.WEIR_DATA_TOKEN_FILE: gateways and Redis clients must send this access token, too. Give it to them, put it into the Secret %s as `data.token`, and set the variable to %s. Or remove the variable, and set `openAccess: true`" $name (include "weir.tokenFile" .)) }}
{{- end }}
{{- end }}
{{- if and .Values.openAccess .Values.env.WEIR_DATA_TOKEN_FILE }}
{{- fail "openAccess: remove it, or remove env.WEIR_DATA_TOKEN_FILE, which demands an access token" }}
{{- end }}
{{- end }}

{{- /* The nodes of another mode would not get the counts. The Services show the mode that runs. */}}
{{- define "weir.checkMode" }}
{{- $name := include "weir.name" . }}
{{- if lookup "v1" "Service" .Release.Namespace (printf "%s-peers" $name) }}
{{- $running := "sidecar" }}
{{- with (lookup "v1" "Service" .Release.Namespace $name).spec }}
{{- if eq (toString (.selector).app) $name }}
{{- $running = eq (toString .internalTrafficPolicy) "Local" | ternary "daemonset" "cluster" }}
{{- end }}
{{- end }}
{{- if ne $running .Values.mode }}
{{- fail (printf "mode: this release runs as `%s`, and a change would lose its counts. Install a second release and restore a backup there (docs/operation/kubernetes.md#from-sidecars-to-separate-nodes), or uninstall this one first" $running) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The ports of a sidecar as JSON, each with its use and how to free it. The containers of a pod share its ports. */}}
{{- define "weir.sidecarPorts" }}
{{- $uses := dict "4001" "other nodes: choose another port" }}
{{- /* An admin listener beyond loopback may be listed on purpose, so that the network policy opens it. */}}
{{- if not (or (include "weir.options" . | fromJson).WEIR_ADMIN .Values.envFrom) }}
{{- $_ := set $uses "9090" "its admin listener: set env.WEIR_ADMIN, such as 127.0.0.1:9095" }}
{{- end }}
{{- if .Values.redis.enabled }}{{ $_ := set $uses "6380" "redis.enabled: choose another port" }}{{ end }}
{{- if .Values.rls.enabled }}{{ $_ := set $uses "8081" "rls.enabled: choose another port" }}{{ end }}
{{- $own := include "weir.port" . }}
{{- with get $uses $own }}
{{- fail (printf "sidecar.port: the sidecar uses port %s for %s" $own .) }}
{{- end }}
{{- $_ := set $uses $own "checks: set sidecar.port to a free port, and let the application ask Weir there" }}
{{- toJson $uses }}
{{- end }}

{{- /* Comments, and no error: a port of the sidecar may be listed so that the network policy opens it, as for Prometheus. */}}
{{- define "weir.portWarnings" }}
{{- if eq .Values.mode "sidecar" }}
{{- $uses := include "weir.sidecarPorts" . | fromJson }}
{{- range $port := .Values.sidecar.applicationPorts }}
{{- with get $uses (toString $port) }}
# Warning: sidecar.applicationPorts has {{ $port }}, at which your application cannot listen.
# The sidecar uses it for {{ . }}.
#
{{- end }}
{{- end }}
{{- if and (include "weir.waitSeconds" .) .Values.readinessProbe }}
# Warning: readinessProbe can keep the application out of its Service after sidecar.waitSeconds. Remove it.
#
{{- end }}
{{- if not (include "weir.monitoredPort" .) }}
# Warning: monitoring.serviceMonitor cannot reach the address in env.WEIR_RLS_METRICS. Remove it, or write a port such as ":4002".
#
{{- end }}
{{- end }}
{{- end }}
