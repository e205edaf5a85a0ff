{{- if (.Values.backups).enabled }}
{{- $name := include "weir.name" . }}
# Any node that is ready writes and restores backups of the whole cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: { {{ include "weir.selector" . }} }
  ports: [{ name: admin, port: 9090 }]
---
# It also leads to pods that are not ready, so that the counts can be back before the first request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-starting
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector: { {{ include "weir.selector" . }} }
  ports: [{ name: admin, port: 9090 }]
---
# Restores the last backup when nodes start after all had stopped.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-restorer
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  replicas: 1
  # Only one machine at a time may be able to mount the volume.
  strategy: { type: Recreate }
  selector: { matchLabels: { weir-restorer: {{ $name }} } }
  {{- $pod := include "weir.backupsPod" (list . (list "restore" "/backups" "--watch")) | fromYaml }}
  {{- $_ := set $pod.metadata.labels "weir-restorer" $name }}
  {{- $_ = set $pod.spec "restartPolicy" "Always" }}
  {{- $_ = set $pod.spec "terminationGracePeriodSeconds" 5 }}
  {{- $_ = unset $pod.spec.affinity "podAffinity" }}
  {{- $_ = set (first (first $pod.spec.containers).env) "value" (printf "%s-starting:9090" $name) }}
  template: {{- toYaml $pod | nindent 4 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "weir.backupsName" . }}-backup
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  schedule: {{ quote .Values.backups.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A Job that cannot start must not keep later ones from running.
      activeDeadlineSeconds: 1800
      {{- $args := list "backup" "/backups" "--keep" (.Values.backups.keep | int | toString) }}
      template: {{- include "weir.backupsPod" (list . $args) | nindent 8 }}
---
# It never runs by itself. It is a template for `kubectl create job --from`.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "weir.backupsName" . }}-restore
  {{- include "weir.metadata" . | nindent 2 }}
spec:
  suspend: true
  # 31 February
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template: {{- include "weir.backupsPod" (list . (list "restore" "/backups")) | nindent 8 }}
{{- end }}

{{- /* The name of a CronJob has at most 52 characters. */}}
{{- define "weir.backupsName" -}}
{{ include "weir.name" . | trunc 44 | trimSuffix "-" }}
{{- end }}

{{- /* A pod that runs a command with the volume of the backups. Gets the chart and the arguments. */}}
{{- define "weir.backupsPod" -}}
{{- $args := last . }}
{{- with first . }}
{{- $name := include "weir.name" . }}
{{- $node := include "weir.container" . | fromYamlArray | first }}
{{- $mounts := list }}
{{- $volumes := list }}
{{- if .Values.tls.secretName }}
{{- $mounts = list (dict "name" "certificate" "mountPath" "/run/secrets/weir-certificate" "readOnly" true) }}
{{- $volumes = list (dict "name" "certificate" "secret" (dict "secretName" .Values.tls.secretName)) }}
{{- else if hasKey .Values.env "WEIR_TLS_CERT" }}
{{- $mounts = .Values.volumeMounts }}
{{- $volumes = .Values.volumes }}
{{- end -}}
metadata:
  labels:
    weir-backups: {{ $name }}
    {{- include "weir.hookLabels" . | nindent 4 }}
  annotations: {{- include "weir.hookAnnotations" . | nindent 4 }}
spec:
  {{- $pod := include "weir.hookPod" . | fromYaml }}
  {{- /* The restorer has the volume, which may not be mounted on a second machine. */}}
  {{- $beside := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "weir-restorer" $name)) }}
  {{- merge $pod (dict "affinity" (dict "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $beside)))) | toYaml | nindent 2 }}
  containers:
    - args: {{ toJson $args }}
      {{- include "weir.hookContainer" . | nindent 6 }}
      # With these variables, the command sends the token, and accepts exactly the certificate of the nodes.
      env:
        - { name: WEIR_ADMIN, value: "{{ $name }}-admin:9090" }
        {{- range $node.env }}
        {{- if or (eq .name "WEIR_ADMIN_TOKEN_FILE") (hasPrefix "WEIR_TLS_" .name) }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      volumeMounts:
        - { name: weir-backups, mountPath: /backups }
        - { name: weir-admin-token, mountPath: /run/secrets/weir-admin, readOnly: true }
        {{- range $mounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - { name: weir-backups, persistentVolumeClaim: { claimName: {{ quote .Values.backups.claimName }} } }
    - { name: weir-admin-token, secret: { secretName: {{ quote .Values.backups.tokenSecretName }}, defaultMode: 292 } }
    {{- range $volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}

{{- /* The first limit of the rules that lasts a day or longer, or nothing. Comments do not count. */}}
{{- define "weir.firstQuota" -}}
{{- $rules := regexReplaceAll "(?m)(^|\\s)#.*$" (include "weir.rules" .) "" }}
{{- $unitMs := dict "ms" 1 "s" 1000 "m" 60000 "h" 3600000 "d" 86400000 }}
{{- $quotas := regexFindAll "\\b[1-9][0-9]*/(day|week|month|year)\\b" $rules -1 }}
{{- range regexFindAll "\\b[1-9][0-9]*/[0-9]*(ms|s|m|h|d)\\b" $rules -1 }}
{{- $period := splitList "/" . | last }}
{{- $ms := mulf (regexFind "[0-9]+" $period | default 1) (get $unitMs (regexFind "[a-z]+" $period)) }}
{{- if ge $ms 86400000.0 }}{{ $quotas = append $quotas . }}{{ end }}
{{- end }}
{{- /* Helm writes large numbers with an exponent. */}}
{{- range regexFindAll "periodMs[\"']?\\s*:\\s*[0-9][0-9.e+]*" $rules -1 }}
{{- if ge (regexFind "[0-9].*" . | float64) 86400000.0 }}{{ $quotas = append $quotas . }}{{ end }}
{{- end }}
{{- first $quotas | default "" }}
{{- end }}
