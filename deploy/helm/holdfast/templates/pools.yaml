{{- $taken := dict }}
{{- if (.Values.operator).enabled }}
{{- $_ := set $taken "operator" "the operator" }}
{{- end }}
{{- range $name, $own := .Values.pools }}
{{- $pool := deepCopy $.Values.workers }}
{{- range $key, $value := $own }}
{{- if not (or (hasKey $pool $key) (has $key (list "replicas" "idle"))) }}
{{- fail (printf "pools.%s.%s is unknown: a pool has replicas, idle, and the members of workers" $name $key) }}
{{- end }}
{{- $_ := set $pool $key $value }}
{{- end }}
{{- if and $.Values.tokensSecret (not $pool.tokenSecret) }}
{{- fail (printf "the workers of %s need a token: set workers.tokenSecret" $name) }}
{{- end }}
{{- $short := regexReplaceAll "[^a-z0-9]+" (lower $name) "-" | trimAll "-" }}
{{- with get $taken $short }}
{{- fail (printf "pools.%s and %s would both be the Deployment %s-%s: rename the pool" $name . $.Release.Name $short) }}
{{- end }}
{{- $_ := set $taken $short (print "pools." $name) }}
{{- if not (kindIs "invalid" $pool.idle) }}
{{- if not (and (regexMatch "^([0-9]+d)?([0-9]+([.][0-9]+)?(ms|s|m|h))*$" (toString $pool.idle)) (regexMatch "[1-9]" (toString $pool.idle))) }}
{{- fail (printf "pools.%s.idle is %v: want a time above zero, such as 90s or 5m" $name $pool.idle) }}
{{- else if not ($.Values.operator).enabled }}
{{- fail (printf "pools.%s.idle needs the operator: set operator.enabled=true" $name) }}
{{- else if not (kindIs "invalid" $pool.replicas) }}
{{- fail (printf "pools.%s has idle and replicas: leave out replicas, which the operator sets" $name) }}
{{- end }}
{{- end }}
{{- /* No Service selects these labels. */}}
{{- $labels := dict "app.kubernetes.io/name" "holdfast-worker" "app.kubernetes.io/instance" $.Release.Name "app.kubernetes.io/component" $short | toJson }}
{{- $server := $pool.server | default (printf "%s://%s:7070" (ternary "http" "https" (empty $.Values.tlsSecret)) $.Release.Name) }}
---
# Scale by sum(holdfast_pool_demand{pool="{{ $name }}"}), with a target of {{ int $pool.slots }} for each pod.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $short }}
  labels: {{ $labels }}
  {{- with $pool.idle }}
  annotations: {holdfast.io/idle: {{ quote . }}, holdfast.io/demand: {{ print "pool/" $name | quote }} }
  {{- end }}
spec:
  {{- if not (kindIs "invalid" $pool.replicas) }}
  replicas: {{ int $pool.replicas }}
  {{- end }}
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
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add $pool.shutdownSeconds 15 }} {{- /* the worker then reports what it has ended */}}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with $pool.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with $pool.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- with $.Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with $.Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      securityContext: {{ include "holdfast.podSecurityContext" (list $.Values (dict)) }}
      containers:
        - name: worker
          image: {{ quote ($pool.image | default $.Values.image) }}
          args:
            - work
            - --pool={{ $name }}
            - --server={{ $server }}
            - --slots={{ int $pool.slots }}
            - --shutdown-timeout={{ int $pool.shutdownSeconds }}s
            - --listen=:7070
            {{- if $pool.tokenSecret }}
            - --token-file=/secrets/token/token
            {{- end }}
            {{- if $pool.caSecret }}
            - --tls-ca=/secrets/ca/ca.crt
            {{- end }}
            {{- range $pool.args }}
            - {{ quote . }}
            {{- end }}
          {{- with $pool.env }}
          env: {{ toJson . }}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 7070}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson $pool.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if $pool.tokenSecret }}
            - {name: token, mountPath: /secrets/token, readOnly: true}
            {{- end }}
            {{- if $pool.caSecret }}
            - {name: authority, mountPath: /secrets/ca, readOnly: true}
            {{- end }}
            {{- range $pool.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with $pool.tokenSecret }}
        - name: token
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $pool.caSecret }}
        - name: authority {{- /* only this key: the Secret may be that of the nodes */}}
          secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}], defaultMode: 0440}
        {{- end }}
        {{- range $pool.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
