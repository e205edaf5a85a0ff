{{- /* The name of all objects, and how they begin. */}}
{{- define "weir.name" -}}
{{- $name := ternary .Release.Name (printf "%s-weir" .Release.Name) (contains "weir" .Release.Name) -}}
{{- /* Kubernetes appends up to 11 characters, and allows 63. */ -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "weir.secretName" -}}
{{ .Values.secretName | default (printf "%s-cluster-key" (include "weir.name" .)) }}
{{- end }}

{{- define "weir.labels" -}}
{{- $own := dict "app" (include "weir.name" .) "app.kubernetes.io/name" "weir" "app.kubernetes.io/instance" .Release.Name }}
{{- merge $own .Values.commonLabels | toYaml }}
{{- end }}

{{- /* The labels and annotations of an object. */}}
{{- define "weir.metadata" -}}
labels: {{- include "weir.labels" . | nindent 2 }}
{{- with .Values.commonAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /*
The label of pods with a node. It cannot change, because StatefulSets keep their selector. In a
sidecar, `app` belongs to the application.
*/}}
{{- define "weir.selector" -}}
{{ ternary "weir" "app" (eq .Values.mode "sidecar") }}: {{ include "weir.name" . }}
{{- end }}

{{- /*
The annotations of pods with a node. They make the proxy of a service mesh a native sidecar, which starts
before the node and ends after it. Otherwise the node cannot hand over its counts. Without a mesh they
have no effect. Older releases of Linkerd read the name with `alpha`.
*/}}
{{- define "weir.meshAnnotations" -}}
sidecar.istio.io/nativeSidecar: "true"
config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
{{- end }}
