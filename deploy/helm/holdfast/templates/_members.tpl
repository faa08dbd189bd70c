{{- /* Refuses a misspelt value. The arguments are the name of a map, the map, and its members with spaces. */}}
{{- define "holdfast.checkMembers" }}
{{- range $key, $_ := index . 1 }}
{{- if not (has $key (splitList " " (index $ 2))) }}
{{- fail (printf "%s.%s is unknown: want one of %s" (index $ 0) $key (index $ 2 | replace " " ", ")) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Refuses a mistake in resources. The arguments are as above. */}}
{{- define "holdfast.checkResources" }}
{{- include "holdfast.checkMembers" . }}
{{- range $part, $amounts := pick (index . 1 | default dict) "requests" "limits" }}
{{- range $name, $amount := $amounts }}
{{- if not (regexMatch "^(cpu|memory|ephemeral-storage|hugepages-.+|.+/.+)$" $name) }}
{{- fail (printf "%s.%s.%s is unknown: want a resource such as cpu or memory" (index $ 0) $part $name) }}
{{- else if and $amount (not (regexMatch "^[+]?[0-9.]+([eE][-+]?[0-9]+|[numkMGTPE]?|[KMGTPE]i)$" (toString $amount))) }}
{{- fail (printf "%s.%s.%s is %v: want an amount such as 100m or 256Mi" (index $ 0) $part $name $amount) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.checkValues" }}
{{- /* Each text counts as true, also "false". */}}
{{- range $name, $value := dict "insecure" .Values.insecure "trustFirstKeys" .Values.trustFirstKeys "shareMachines" .Values.shareMachines
  "operator.enabled" (.Values.operator).enabled "serviceMonitor.enabled" (.Values.serviceMonitor).enabled }}
{{- if and $value (not (has (toString $value | lower) (list "true" "yes" "on" "1"))) }}
{{- fail (printf "%s is %q: want true or false, without quotes" $name (toString $value)) }}
{{- end }}
{{- end }}
{{- $seconds := dict "drainSeconds" .Values.drainSeconds "workers.shutdownSeconds" (.Values.workers).shutdownSeconds
  "crashPauseSeconds" .Values.crashPauseSeconds "minReadySeconds" .Values.minReadySeconds }}
{{- $resources := dict "resources" .Values.resources "workers.resources" (.Values.workers).resources "operator.resources" (.Values.operator).resources }}
{{- range $name, $pool := .Values.pools }}
{{- $_ := set $seconds (printf "pools.%s.shutdownSeconds" $name) ($pool).shutdownSeconds }}
{{- $_ := set $resources (printf "pools.%s.resources" $name) ($pool).resources }}
{{- end }}
{{- range $name, $value := $seconds }}
{{- if and $value (not (regexMatch `^"?[0-9]+"?$` (toJson $value))) }}
{{- fail (printf "%s is %v: want a number of seconds, such as 5" $name $value) }}
{{- end }}
{{- end }}
{{- range $name, $value := $resources }}
{{- include "holdfast.checkResources" (list $name $value "requests limits claims") }}
{{- end }}
{{- /* A parent chart adds global, and often enabled. */}}
{{- include "holdfast.checkMembers" (list "values" (omit .Values "global" "enabled") (print
  "image imagePullSecrets tlsSecret tokensSecret encryptionSecret databaseSecret insecure nodes replicas trustFirstKeys replicaIDs "
  "shareMachines nodeSelector tolerations podAnnotations priorityClassName serviceAccountName podSecurityContext drainSeconds "
  "crashPauseSeconds minReadySeconds storage files memory resources args env volumes volumeMounts pools workers operator serviceMonitor")) }}
{{- include "holdfast.checkMembers" (list "storage" .Values.storage "size class") }}
{{- include "holdfast.checkResources" (list "operator.sidecarResources" (.Values.operator).sidecarResources "requests limits") }}
{{- include "holdfast.checkMembers" (list "workers" .Values.workers
  "image server tokenSecret caSecret slots shutdownSeconds resources nodeSelector tolerations args env volumes volumeMounts replicas idle") }}
{{- include "holdfast.checkMembers" (list "podSecurityContext" .Values.podSecurityContext (print
  "runAsNonRoot runAsUser runAsGroup fsGroup fsGroupChangePolicy supplementalGroups supplementalGroupsPolicy "
  "seccompProfile appArmorProfile seLinuxOptions seLinuxChangePolicy sysctls")) }}
{{- end }}
