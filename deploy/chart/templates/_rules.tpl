{{- /* The rules file of the nodes. It means exactly what the value `rules` says, or Helm ends with an error. */}}
{{- define "weir.rules" -}}
{{- if kindIs "string" .Values.rules }}
{{- if not .Values.rules }}
{{- fail "rules: the text is empty. Give a file with rules, or remove the value to try Weir's own" }}
{{- end }}
{{- /* `nindent` knows only LF. */}}
{{- .Values.rules | replace "\r\n" "\n" | replace "\r" "\n" }}
{{- else if .Values.rules }}
{{- include "weir.rulesOfMapping" (deepCopy .Values.rules) }}
{{- else }}
{{- include "weir.defaultRules" . }}
{{- end }}
{{- end }}

{{- /* A chart that depends on this one can define this template again, as deploy/sidecar does. */}}
{{- define "weir.defaultRules" -}}
{{- .Files.Get "files/rules.yaml" }}
{{- end }}

{{- define "weir.rulesOfMapping" -}}
{{- $rules := kindIs "slice" .rules | ternary .rules list }}
{{- range append $rules .defaults }}
{{- if kindIs "map" . }}
{{- /* Helm reads `off` as false. */}}
{{- if eq (toJson .mode) "false" }}{{ $_ := set . "mode" "off" }}{{ end }}
{{- if kindIs "map" .match }}
{{- if and .match.domain (kindIs "map" .match.descriptor) (gt (len (.match.descriptor | default dict)) 1) }}
{{- fail (printf "rules: Helm sorts the descriptors of the rule %v, but their order must be that of the gateway. Give the rules as text: write `rules: |`, or use --set-file" .name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /* `toYaml` does not quote a text that looks like a huge number, such as the hash 12e4567. JSON does. */}}
{{- $text := toYaml . }}
{{- regexMatch "(?m)[ -](0[xo][0-9a-fA-F]{17,}|[0-9.]+[eE][+]?[0-9]{3,}):?( |$)" $text | ternary (toJson .) $text }}
{{- end }}
