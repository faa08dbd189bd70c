{{- /* The securityContext of a pod. The arguments are the values, and further defaults. */}}
{{- define "holdfast.podSecurityContext" }}
{{- $context := set (index . 1) "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $_ := set $context "runAsNonRoot" true }}
{{- /* After helm upgrade --reuse-values, the defaults of values.yaml may be missing. */}}
{{- $chosen := (index . 0).podSecurityContext }}
{{- range $key, $value := kindIs "map" $chosen | ternary $chosen (dict "runAsUser" 65532 "fsGroup" 65532) }}
{{- $_ := set $context $key $value }}
{{- if or (kindIs "invalid" $value) (eq (toString $value) "") }}{{ $_ := unset $context $key }}{{ end }}
{{- end }}
{{- toJson $context }}
{{- end }}
