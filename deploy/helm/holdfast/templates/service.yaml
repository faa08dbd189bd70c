apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "holdfast.labels" . }}
spec:
  selector: {{ include "holdfast.labels" . }}
  ports:
    - {name: api, port: 7070}
{{- if .Values.databaseSecret }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "holdfast.labels" . }}
{{- end }}
