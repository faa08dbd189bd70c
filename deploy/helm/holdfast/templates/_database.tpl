{{- /* A server keeps its data on a volume, and a cluster in its database. Either would start empty in place of the other. */}}
{{- define "holdfast.checkDatabase" }}
{{- $other := ternary "Deployment" "StatefulSet" (empty .Values.databaseSecret) }}
{{- $labels := dig "spec" "selector" "matchLabels" dict (lookup "apps/v1" $other .Release.Namespace .Release.Name) }}
{{- if eq (toJson $labels) (include "holdfast.labels" . | fromYaml | toJson) }}
{{- if .Values.databaseSecret }}
{{- fail (printf "databaseSecret cannot be added, because the cluster would lack the server's data: import the data, and delete the StatefulSet %s first" .Release.Name) }}
{{- else }}
{{- fail (printf "databaseSecret cannot be removed, because the server would lack the cluster's data: set it again, or export the data, and delete the Deployment %s first" .Release.Name) }}
{{- end }}
{{- end }}
{{- end }}
