{{- define "holdfast.labels" -}}
{app.kubernetes.io/name: holdfast, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}

{{- define "holdfast.operatorLabels" -}}
{app.kubernetes.io/name: holdfast-operator, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}
