{{- /* After helm upgrade --reuse-values, the defaults of values.yaml may be missing. */}}
{{- $operator := .Values.operator | default dict }}
{{- include "holdfast.checkMembers" (list "operator" $operator "enabled image server tokenSecret caSecret url sidecarResources resources nodeSelector tolerations") }}
{{- if $operator.enabled }}
{{- if and .Values.tokensSecret (not $operator.tokenSecret) }}
{{- fail "the operator needs a token: set operator.tokenSecret" }}
{{- end }}
{{- $name := print .Release.Name "-operator" }}
{{- $labels := include "holdfast.operatorLabels" . }}
{{- $image := $operator.image | default (print "ghcr.io/holdfast-io/holdfast:" .Chart.AppVersion) }}
{{- $server := printf "%s://%s.%s.svc:7070" (ternary "http" "https" (empty .Values.tlsSecret)) .Release.Name .Release.Namespace }}
# Both pods serve the webhook. The holder of the Lease also runs the controllers.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: 2
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      {{- with $.Values.podAnnotations }}
      annotations:
        {{- range $key, $value := . }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add (int .Values.drainSeconds) 30 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with $operator.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with $operator.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {{ $labels }} } }
      {{- with $.Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      securityContext: {{ include "holdfast.podSecurityContext" (list $.Values (dict)) }}
      containers:
        - name: operator
          image: {{ quote $image }}
          args:
            - kubernetes
            - run
            - --listen=:9443
            - --namespace={{ .Release.Namespace }}
            - --name={{ $name }}
            - {{ print "--image=" $image | quote }}
            - {{ print "--server=" ($operator.server | default $server) | quote }}
            {{- with $operator.url }}
            - {{ print "--host=" (urlParse .).hostname | quote }}
            {{- end }}
            {{- if $operator.tokenSecret }}
            - --token-file=/secrets/token/token
            {{- end }}
            {{- if $operator.caSecret }}
            - --tls-ca=/secrets/ca/ca.crt
            {{- end }}
            {{- if .Values.insecure }}
            - --insecure
            {{- end }}
            {{- with $operator.sidecarResources }}
            - {{ print "--sidecar-resources=" (toJson .) | quote }}
            {{- end }}
            {{- with int .Values.drainSeconds }}
          env:
            - {name: HOLDFAST_DRAIN_SECONDS, value: {{ quote . }} }
          lifecycle:
            preStop: {sleep: {seconds: {{ . }} } }
            {{- end }}
          ports:
            - {name: webhook, containerPort: 9443}
          readinessProbe:
            httpGet: {scheme: HTTPS, path: /readyz, port: webhook}
            periodSeconds: 2
          livenessProbe:
            httpGet: {scheme: HTTPS, path: /healthz, port: webhook}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson ($operator.resources | default dict) }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            {{- if $operator.tokenSecret }}
            - {name: token, mountPath: /secrets/token, readOnly: true}
            {{- end }}
            {{- if $operator.caSecret }}
            - {name: authority, mountPath: /secrets/ca, readOnly: true}
            {{- end }}
      volumes:
        {{- with $operator.tokenSecret }}
        - name: token
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $operator.caSecret }}
        - name: authority {{- /* only this key: the Secret may be that of the nodes */}}
          secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}], defaultMode: 0440}
        {{- end }}
{{- end }}
