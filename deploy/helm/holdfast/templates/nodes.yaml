{{- include "holdfast.checkValues" . }}
{{- $cluster := .Values.databaseSecret }}
{{- $secrets := dict "tls" .Values.tlsSecret "tokens" .Values.tokensSecret "encryption" .Values.encryptionSecret "database" $cluster }}
{{- $files := .Values.files | default dict }}
{{- $replicas := int .Values.replicas }}
{{- $drain := int .Values.drainSeconds }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
{{- if not (or .Values.insecure (and .Values.tlsSecret .Values.tokensSecret)) }}
{{- fail "set tlsSecret and tokensSecret, or insecure=true" }}
{{- end }}
{{- if and (not $cluster) (gt (int .Values.nodes) 1) }}
{{- fail "several nodes need PostgreSQL: set databaseSecret, or replicas=3 in place of nodes" }}
{{- end }}
{{- include "holdfast.checkReplicas" . }}
{{- include "holdfast.checkDatabase" . }}
{{- include "holdfast.checkFiles" . }}
{{- if and $drain (semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "the pause before a stop needs Kubernetes 1.30: set drainSeconds=0" }}
{{- end }}
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" (empty $cluster) }}
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "holdfast.labels" . }}
spec:
  {{- if $replicas }}
  replicas: {{ $replicas }}
  {{- else if not (kindIs "invalid" .Values.nodes) }}
  replicas: {{ .Values.nodes }}
  {{- end }}
  selector:
    matchLabels: {{ include "holdfast.labels" . }}
  {{- if $cluster }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  {{- else }}
  {{- if $replicas }}
  serviceName: {{ .Release.Name }}-all
  podManagementPolicy: Parallel {{- /* none is ready before the others run */}}
  {{- with int .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  {{- else }}
  serviceName: {{ .Release.Name }}
  {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
  {{- end }}
  template:
    metadata:
      labels: {{ include "holdfast.labels" . }}
      {{- with $.Values.podAnnotations }}
      annotations:
        {{- range $key, $value := . }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add $drain 45 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- if or $cluster $replicas }}
      affinity:
        podAntiAffinity:
          {{- if and $replicas (not .Values.shareMachines) }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ include "holdfast.labels" . }} }
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector: {matchLabels: {{ include "holdfast.labels" $ }} }
            {{- end }}
      {{- end }}
      {{- with $.Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with $files.serviceAccountName | default $.Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      securityContext: {{ include "holdfast.podSecurityContext" (list $.Values (dict "fsGroupChangePolicy" "OnRootMismatch")) }}
      containers:
        - name: holdfast
          image: {{ quote .Values.image }}
          args:
            - serve
            - --listen=:7070
            - {{ if $cluster }}--cluster-file=/secrets/database/url{{ else }}--data=/data/holdfast-data{{ end }}
            {{- if $replicas }}
            - --replicas={{ include "holdfast.replicas" . }}
            - --advertise=$(POD_NAME).{{ .Release.Name }}-all:7071
            {{- end }}
            {{- if .Values.tlsSecret }}
            - --tls-cert=/secrets/tls/tls.crt
            - --tls-key=/secrets/tls/tls.key
            {{- end }}
            {{- if .Values.tokensSecret }}
            - --tokens=/secrets/tokens/tokens
            {{- end }}
            {{- if .Values.encryptionSecret }}
            - --encryption-keys=/secrets/encryption/keys
            {{- end }}
            {{- if $files.address }}
            - {{ printf "--files=%s" $files.address | quote }}
            - --files-keep={{ $files.keep }}
            - --files-cache=/cache
            - --files-cache-bytes={{ include "holdfast.cacheBytes" $files }}
            {{- end }}
            {{- with .Values.memory }}
            - {{ printf "--memory=%v" . | quote }}
            {{- end }}
            {{- if or .Values.insecure $replicas }}
            - --insecure {{- /* replicas need it for trustFirstKeys; TLS and tokens stay on */}}
            {{- end }}
            {{- range .Values.args }}
            - {{ quote . }}
            {{- end }}
          {{- $env := concat (include "holdfast.filesEnv" $files | fromYamlArray) (.Values.env | default list) }}
          {{- if $replicas }}
          {{- $env = prepend $env (fromYaml "{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}") }}
          {{- end }}
          {{- if not $cluster }}
          {{- $env = concat $env (include "holdfast.crashPauseEnv" .Values | fromYamlArray) }}
          {{- end }}
          {{- with $env }}
          env: {{ toJson . }}
          {{- end }}
          {{- if $drain }}
          lifecycle:
            preStop: {sleep: {seconds: {{ $drain }} } } {{- /* the image has no shell */}}
          {{- end }}
          ports:
            - {name: api, containerPort: 7070}
            {{- if $replicas }}
            - {name: replicas, containerPort: 7071}
            {{- end }}
          readinessProbe:
            httpGet: {scheme: {{ $scheme }}, path: /readyz, port: api}
            periodSeconds: 2
          livenessProbe:
            httpGet: {scheme: {{ $scheme }}, path: /healthz, port: api}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if not $cluster }}
            - {name: data, mountPath: /data}
            {{- else if $files.address }}
            - {name: files-cache, mountPath: /cache}
            {{- end }}
            {{- range $name, $secret := $secrets }}{{ if $secret }}
            - {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
            {{- end }}{{ end }}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if $files.cacheClass }}
        - name: files-cache
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                storageClassName: {{ quote $files.cacheClass }}
                resources: {requests: {storage: {{ include "holdfast.cacheSize" $files }} } }
        {{- else if $files.address }}
        - {name: files-cache, emptyDir: {sizeLimit: {{ include "holdfast.cacheSize" $files }} } }
        {{- end }}
        {{- range $name, $secret := $secrets }}{{ if $secret }}
        - name: {{ $name }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
        {{- end }}{{ end }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
