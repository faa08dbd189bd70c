{{- $monitor := .Values.serviceMonitor | default dict }}
{{- include "holdfast.checkMembers" (list "serviceMonitor" $monitor "enabled labels tokenSecret caSecret serverName") }}
{{- if $monitor.enabled }}
{{- if and .Values.tokensSecret (not $monitor.tokenSecret) }}
{{- fail "Prometheus needs a token: set serviceMonitor.tokenSecret" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge (include "holdfast.labels" . | fromYaml) ($monitor.labels | default dict) | toJson }}
spec:
  selector: {{- /* also the pods that are not ready */}}
    matchLabels: {app.kubernetes.io/name: holdfast-all, app.kubernetes.io/instance: {{ quote .Release.Name }} }
  jobLabel: app.kubernetes.io/instance
  endpoints:
    - port: api
      interval: 30s {{- /* the alerts need a scrape in each minute */}}
      {{- with $monitor.tokenSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      {{- if .Values.tlsSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $monitor.serverName | default .Release.Name | quote }}
        {{- with $monitor.caSecret }}
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        {{- end }}
      {{- end }}
{{- end }}
