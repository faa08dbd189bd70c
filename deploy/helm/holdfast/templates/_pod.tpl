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

{{- /* The variable for the crash pause, as a list. An older image would refuse a flag. The argument has the values. */}}
{{- define "holdfast.crashPauseEnv" }}
{{- /* With --reuse-values, an upgrade from an older chart lacks the default. */}}
{{- $seconds := ternary 660 (int .crashPauseSeconds) (kindIs "invalid" .crashPauseSeconds) }}
{{- $isInEnv := false }}
{{- range .env }}
{{- $isInEnv = or $isInEnv (eq .name "HOLDFAST_CRASH_PAUSE") }}
{{- end }}
{{- if and $seconds (not $isInEnv) }}
- {name: HOLDFAST_CRASH_PAUSE, value: {{ $seconds }}s}
{{- end }}
{{- end }}
