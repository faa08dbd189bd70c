{{- /* Refuses a misspelt value. The arguments are the name of a map, the map, and its members with spaces. */}}
{{- define "holdfast.checkMembers" }}
{{- range $key, $_ := index . 1 }}
{{- if not (has $key (splitList " " (index $ 2))) }}
{{- fail (printf "%s.%s is unknown: want one of %s" (index $ 0) $key (index $ 2 | replace " " ", ")) }}
{{- end }}
{{- end }}
{{- end }}
