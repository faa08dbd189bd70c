apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "holdfast.labels" . }}
spec:
  selector: {{ include "holdfast.labels" . }}
  ports:
    - {name: api, port: 7070}
---
# It also has the pods that are not ready, and gives each replica its name. It lacks the labels of the first,
# so that a monitor finds each pod once.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-all
  labels: {app.kubernetes.io/name: holdfast-all, app.kubernetes.io/instance: {{ quote .Release.Name }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "holdfast.labels" . }}
  ports:
    - {name: api, port: 7070}
{{- if or .Values.databaseSecret (int .Values.replicas) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "holdfast.labels" . }}
{{- end }}
