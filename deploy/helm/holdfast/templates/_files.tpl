{{- define "holdfast.checkFiles" }}
{{- $files := .Values.files | default dict }}
{{- include "holdfast.checkMembers" (list "files" $files "address keep cacheSize cacheClass endpoint region keysSecret serviceAccountName") }}
{{- if not $files.address }}
{{- range $name, $value := omit $files "cacheSize" }}
{{- if $value }}{{ fail (printf "files.%s is set without files.address" $name) }}{{ end }}
{{- end }}
{{- else if not .Values.databaseSecret }}
{{- fail "only a cluster keeps files in a bucket: set databaseSecret, or leave out files.address" }}
{{- else if not (regexMatch "^s3://[^/?@][^?@]*$" (toString $files.address)) }}
{{- fail "files.address is invalid: want s3://BUCKET/PREFIX, with endpoint and keys in their own values" }}
{{- else if not $files.keep }}
{{- fail "files.keep is missing: set the time for which you keep backups of the database, such as 7d" }}
{{- else if not (regexMatch "^([0-9.]+[a-z]+)+$" (toString $files.keep)) }}
{{- fail (printf "files.keep is %v: want a time with a unit, such as 7d" $files.keep) }}
{{- else if not (regexMatch "^[1-9][0-9]{0,5}[GT]i$|^[1-9][0-9]{1,5}Mi$" (include "holdfast.cacheSize" $files)) }}
{{- fail (printf "files.cacheSize is %v: want whole Mi, Gi or Ti, and at least 10Mi" $files.cacheSize) }}
{{- else if and $files.endpoint (not (regexMatch "^https?://[^/@]+/?$" (toString $files.endpoint))) }}
{{- fail "files.endpoint is invalid: want https://HOST:PORT or http://HOST:PORT" }}
{{- end }}
{{- end }}

{{- /* The argument of the following templates is the value files. After --reuse-values, it may lack its defaults. */}}
{{- define "holdfast.cacheSize" }}{{ .cacheSize | default "10Gi" }}{{ end }}

{{- /* Nine tenths of the volume, because the kubelet evicts a pod whose emptyDir is too full. */}}
{{- define "holdfast.cacheBytes" }}
{{- $size := include "holdfast.cacheSize" . }}
{{- $mebibytes := mul (regexFind "^[0-9]+" $size) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (regexFind ".i$" $size)) }}
{{- printf "%dMiB" (div (mul $mebibytes 9) 10) }}
{{- end }}

{{- define "holdfast.filesEnv" }}
{{- range $name, $value := dict "AWS_ENDPOINT_URL_S3" .endpoint "AWS_REGION" .region }}{{ if $value }}
- {name: {{ $name }}, value: {{ quote $value }} }
{{- end }}{{ end }}
{{- with $secret := .keysSecret }}{{ range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- {name: {{ . }}, valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: {{ . }} } } }
{{- end }}{{ end }}
{{- end }}
