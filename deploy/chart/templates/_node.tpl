{{- /* The container with the node, as an item of a list. */}}
{{- define "weir.container" -}}
{{- $name := include "weir.name" . }}
{{- $isSidecar := eq .Values.mode "sidecar" }}
{{- /* Only the application reaches a sidecar. */}}
{{- $host := ternary "127.0.0.1" "" $isSidecar }}
{{- $volume := ternary "weir-" "" $isSidecar }}
{{- $port := include "weir.port" . -}}
- name: weir
  {{- include "weir.image" . | nindent 2 }}
  # The entry point of the image is process 1, and receives the signals of Kubernetes itself.
  args: [serve]
  {{- if $isSidecar }}
  # Starts before the application, and ends after it.
  restartPolicy: Always
  {{- end }}
  env:
    - name: POD_IP
      valueFrom: { fieldRef: { fieldPath: status.podIP } }
    - name: WEIR_NAME
      valueFrom: { fieldRef: { fieldPath: metadata.name } }
    {{- if not (hasKey .Values.env "WEIR_ZONE") }}
    - name: WEIR_ZONE
      valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
    {{- end }}
    # Without a host: all addresses of the pod, IPv4 and IPv6.
    - { name: WEIR_LISTEN, value: "{{ $host }}:{{ $port }}" }
    {{- if .Values.redis.enabled }}
    - { name: WEIR_REDIS, value: "{{ $host }}:6380" }
    {{- if .Values.redis.tokenSecretName }}
    - { name: WEIR_REDIS_TOKEN_FILE, value: /run/secrets/weir-redis/redis.token }
    {{- end }}
    {{- end }}
    {{- if .Values.rls.enabled }}
    - { name: WEIR_RLS, value: "{{ $host }}:8081" }
    {{- end }}
    # The brackets are for IPv6.
    - { name: WEIR_PEER_LISTEN, value: "[$(POD_IP)]:4001" }
    - { name: WEIR_SEEDS, value: "{{ $name }}-peers:4001" }
    - { name: WEIR_SECRET_FILE, value: /run/secrets/weir/secret.key }
    - { name: WEIR_RULES, value: /etc/weir/rules.yaml }
    - { name: WEIR_DATA_DIR, value: /var/lib/weir }
    {{- range $variable, $value := include "weir.options" . | fromJson }}
    {{- if kindIs "map" $value }}
    - { name: {{ $variable }}, valueFrom: {{ toJson $value.valueFrom }} }
    {{- else }}
    - { name: {{ $variable }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} }
    {{- end }}
    {{- end }}
  {{- with .Values.envFrom }}
  envFrom: {{- toYaml . | nindent 4 }}
  {{- end }}
  ports:
    - { name: {{ $volume }}http, containerPort: {{ $port }} }
    - { name: {{ $volume }}peers, containerPort: 4001 }
  {{- include "weir.probes" . | nindent 2 }}
  {{- with .Values.resources }}
  resources: {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext: {{- include "weir.fields" .Values.securityContext | nindent 4 }}
  volumeMounts:
    - { name: {{ $volume }}cluster-key, mountPath: /run/secrets/weir, readOnly: true }
    - { name: {{ $volume }}rules, mountPath: /etc/weir, readOnly: true }
    - { name: {{ $volume }}data, mountPath: /var/lib/weir }
    {{- if and .Values.redis.enabled .Values.redis.tokenSecretName }}
    - { name: {{ $volume }}redis-token, mountPath: /run/secrets/weir-redis, readOnly: true }
    {{- end }}
    {{- if (.Values.backups).enabled }}
    - { name: weir-admin-token, mountPath: /run/secrets/weir-admin, readOnly: true }
    {{- end }}
    {{- if .Values.tls.secretName }}
    - { name: weir-certificate, mountPath: /run/secrets/weir-certificate, readOnly: true }
    {{- end }}
    {{- with .Values.volumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{- /* Its volumes. In a StatefulSet, `data` is a claim of each pod instead. */}}
{{- define "weir.volumes" -}}
{{- $name := include "weir.name" . }}
{{- $volume := ternary "weir-" "" (eq .Values.mode "sidecar") -}}
# 292 is 0444, because the node's group can be that of an application.
- name: {{ $volume }}cluster-key
  secret: { secretName: {{ include "weir.secretName" . }}, defaultMode: 292 }
- { name: {{ $volume }}rules, configMap: { name: {{ $name }}-rules } }
{{- if and .Values.redis.enabled .Values.redis.tokenSecretName }}
- { name: {{ $volume }}redis-token, secret: { secretName: {{ .Values.redis.tokenSecretName }}, defaultMode: 292 } }
{{- end }}
{{- if (.Values.backups).enabled }}
- { name: weir-admin-token, secret: { secretName: {{ quote .Values.backups.tokenSecretName }}, defaultMode: 292 } }
{{- end }}
{{- with .Values.tls.secretName }}
- { name: weir-certificate, secret: { secretName: {{ . }}, defaultMode: 292 } }
{{- end }}
{{- with .Values.volumes }}
{{ toYaml . }}
{{- end }}
{{- if ne .Values.mode "cluster" }}
# A node that is started again in the same pod keeps its identity.
- { name: {{ $volume }}data, emptyDir: {} }
{{- end }}
{{- end }}

{{- /* The kubelet starts no container while the Secret or ConfigMap of a volume is missing, unless it is optional. */}}
{{- define "weir.optionalVolumes" -}}
{{- $volumes := include "weir.volumes" . | fromYamlArray }}
{{- range $volumes }}
{{- range pick . "secret" "configMap" }}
{{- if not (hasKey . "optional") }}{{ $_ := set . "optional" true }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $volumes }}
{{- end }}

{{- define "weir.image" -}}
{{- if kindIs "string" .Values.image -}}
image: {{ .Values.image | quote }}
{{- else }}
{{- with .Values.image -}}
image: "{{ .repository }}{{ with .tag }}:{{ . }}{{ end }}{{ with .digest }}@{{ . }}{{ end }}"
{{- with .pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A mapping without its fields that are null. Helm leaves some of them in a chart's dependency. */}}
{{- define "weir.fields" -}}
{{- $fields := dict }}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $fields $name $value }}{{ end }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{- define "weir.port" -}}
{{ if eq .Values.mode "sidecar" }}{{ .Values.sidecar.port }}{{ else }}8080{{ end }}
{{- end }}

{{- /* What a Deployment or StatefulSet of an application needs for its sidecar. A parent chart passes `.`. */}}
{{- define "weir.sidecar" -}}
{{- with (.Subcharts).weir | default . }}
{{- if not (and (.Values).mode (.Values).sidecar) }}
{{- fail "weir.sidecar: pass `$`, or `$.Subcharts.ALIAS` if Weir's chart has an alias" }}
{{- end -}}
spec:
  template:
    metadata:
      labels: { {{ include "weir.selector" . }} }
      annotations:
        # Otherwise this volume keeps the cluster autoscaler from removing the machine.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: weir-data
        # The proxy of a service mesh must start before the node, and end after it.
        {{- include "weir.meshAnnotations" . | nindent 8 }}
    spec:
      # 30 s for the application, then 20 s for the node.
      terminationGracePeriodSeconds: 50
      # Otherwise a Service called `weir` creates variables that begin with WEIR_.
      enableServiceLinks: false
      initContainers:
        {{- include "weir.container" . | nindent 8 }}
      volumes:
        {{- include (include "weir.waitSeconds" . | empty | ternary "weir.volumes" "weir.optionalVolumes") . | nindent 8 }}
{{- end }}
{{- end }}
