{{- /* Refuses a misspelt value. The arguments are the name of a map, the map, and its members with spaces. */}}
{{- define "holdfast.checkMembers" }}
{{- range $key, $_ := index . 1 }}
{{- if not (has $key (splitList " " (index $ 2))) }}
{{- fail (printf "%s.%s is unknown: want one of %s" (index $ 0) $key (index $ 2 | replace " " ", ")) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.checkValues" }}
{{- /* A parent chart adds global, and often enabled. */}}
{{- include "holdfast.checkMembers" (list "values" (omit .Values "global" "enabled") (print
  "image imagePullSecrets tlsSecret tokensSecret encryptionSecret databaseSecret insecure nodes replicas trustFirstKeys replicaIDs "
  "shareMachines nodeSelector tolerations podAnnotations priorityClassName serviceAccountName podSecurityContext drainSeconds "
  "storage memory resources args env volumes volumeMounts pools workers operator serviceMonitor")) }}
{{- include "holdfast.checkMembers" (list "storage" .Values.storage "size class") }}
{{- include "holdfast.checkMembers" (list "resources" .Values.resources "requests limits claims") }}
{{- include "holdfast.checkMembers" (list "operator.sidecarResources" (.Values.operator).sidecarResources "requests limits") }}
{{- include "holdfast.checkMembers" (list "workers" .Values.workers
  "image server tokenSecret caSecret slots shutdownSeconds resources nodeSelector tolerations args env volumes volumeMounts replicas idle") }}
{{- include "holdfast.checkMembers" (list "podSecurityContext" .Values.podSecurityContext (print
  "runAsNonRoot runAsUser runAsGroup fsGroup fsGroupChangePolicy supplementalGroups supplementalGroupsPolicy "
  "seccompProfile appArmorProfile seLinuxOptions seLinuxChangePolicy sysctls")) }}
{{- end }}
