{{- /* The value of --replicas. */}}
{{- define "holdfast.replicas" }}
{{- range $pod, $id := .Values.replicaIDs | default (untilStep 1 (int (add1 .Values.replicas)) 1) }}
{{- if $pod }},{{ end }}{{ int $id }}={{ $.Release.Name }}-{{ $pod }}.{{ $.Release.Name }}-all:7071
{{- end }}
{{- end }}

{{- define "holdfast.checkReplicas" }}
{{- $count := int .Values.replicas }}
{{- $ids := list }}
{{- range .Values.replicaIDs }}{{ if gt (int .) 0 }}{{ $ids = append $ids (int .) }}{{ end }}{{ end }}
{{- if not (has (toString (.Values.replicas | default 0)) (list "0" "3" "5")) }}
{{- fail (printf "replicas is %v: want 3 or 5, or 0 for none" .Values.replicas) }}
{{- else if and $count .Values.databaseSecret }}
{{- fail "replicas need no database: leave out databaseSecret, or set nodes in place of replicas" }}
{{- else if and $count (not (has (toString .Values.nodes) (list "1" "<nil>"))) }}
{{- fail (printf "nodes is %v, which has no effect on replicas: leave it out" .Values.nodes) }}
{{- else if and $count (not (or .Values.insecure .Values.trustFirstKeys)) }}
{{- fail "new replicas trust the first keys that they see: set trustFirstKeys=true to agree" }}
{{- else if and .Values.replicaIDs (or (ne (len .Values.replicaIDs) $count) (ne (len (uniq $ids)) $count)) }}
{{- fail (printf "replicaIDs is %v: want a different number from 1 for each of the %d replicas" .Values.replicaIDs $count) }}
{{- end }}
{{- /* New pods would begin with other members, or without the data. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $before := 0 }}
{{- range (first .spec.template.spec.containers).args }}
{{- if and (hasPrefix "--replicas=" .) (contains (print $.Release.Name "-all:7071") .) }}{{ $before = len (splitList "," .) }}{{ end }}
{{- end }}
{{- if ne $before $count }}
{{- fail (printf "replicas cannot change from %d to %d: install another release, and restore a backup there" $before $count) }}
{{- end }}
{{- else }}
{{- if and $count (lookup "apps/v1" "Deployment" .Release.Namespace .Release.Name) }}
{{- fail "a cluster cannot become replicas, which would lack its data: install another release" }}
{{- end }}
{{- end }}
{{- end }}
