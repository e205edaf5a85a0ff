{{- /* The rules if `weir.rules` is not set. In values.yaml, Helm would merge them into the rules that are given. */}}
{{- define "weir.defaultRules" -}}
version: 1
rules:
  - name: per-user
    limits: [{ rate: 100/m }]
    overshoot: 25%
{{ end }}
