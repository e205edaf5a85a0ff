{{- range list "acceptQuotaLoss" "backups" "rules" "sidecar" }}
{{- if hasKey $.Values . }}
{{- fail (printf "`%s` is a setting of Weir's chart, and has no effect here. Write `weir.%s`" . .) }}
{{- end }}
{{- end }}
{{- $port := .Values.weir.sidecar.applicationPorts | default (list 8080) | first }}
{{- if not (kindIs "invalid" .Values.port) }}{{ $port = .Values.port }}{{ end }}
{{- if or (not (regexMatch "^[1-9][0-9]{0,4}$" (toString $port))) (gt (int $port) 65535) }}
{{- fail (printf "port: write a number from 1 to 65535 instead of %v" $port) }}
{{- end }}
{{- with get (include "weir.sidecarPorts" .Subcharts.weir | fromJson) (toString $port) }}
{{- fail (printf "port: the sidecar uses port %v for %s" $port .) }}
{{- end }}
{{- /* Each field is inserted alone, so that you can add to it. Helm's `merge` does not join lists. */}}
{{- $weir := (include "weir.sidecar" . | fromYaml).spec.template -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  # No `replicas`: each apply would undo the autoscaler's choice.
  selector:
    matchLabels: { app: {{ .Release.Name }} }
  # Each new sidecar links with all others, so only a tenth of the pods start at a time.
  strategy:
    rollingUpdate: { maxSurge: 10%, maxUnavailable: 0 }
  # `maxSurge` ignores pods that are ending. They exist for up to 10 s longer than their grace period.
  # With a pause of half that time, at most two tenths of the pods are ending.
  minReadySeconds: {{ divf (add $weir.spec.terminationGracePeriodSeconds 10) 2 | ceil }}
  template:
    metadata:
      labels:
        app: {{ .Release.Name }}
        {{- toYaml $weir.metadata.labels | nindent 8 }}
      annotations:
        {{- toYaml $weir.metadata.annotations | nindent 8 }}
    spec:
      {{- omit $weir.spec "initContainers" "volumes" | toYaml | nindent 6 }}
      # Counts survive a lost machine only if pods run on others.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: {{ .Release.Name }} }
      initContainers:
        {{- toYaml $weir.spec.initContainers | nindent 8 }}
      containers:
        - name: application
          image: {{ quote .Values.image }}
          env:
            - { name: WEIR_URL, value: "http://127.0.0.1:{{ .Values.weir.sidecar.port }}" }
          ports:
            - { name: http, containerPort: {{ $port }} }
          readinessProbe: { tcpSocket: { port: http }, periodSeconds: 2 }
          # Kubernetes still sends requests for some seconds after a pod was asked to end.
          lifecycle: { preStop: { sleep: { seconds: 10 } } }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
      volumes:
        {{- toYaml $weir.spec.volumes | nindent 8 }}
