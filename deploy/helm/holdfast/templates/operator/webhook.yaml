{{- if (.Values.operator).enabled }}
{{- $name := print .Release.Name "-operator" }}
{{- $labels := include "holdfast.operatorLabels" . }}
{{- $url := .Values.operator.url | default "" | trimSuffix "/" }}
{{- if semverCompare "<1.28.0-0" .Capabilities.KubeVersion.Version }}
{{- fail "the operator needs Kubernetes 1.28: in an older one, no pod would start while it is down" }}
{{- end }}
{{- if and $url (not (regexMatch "^https://[^/?#@ ]+$" $url)) }}
{{- fail (printf "operator.url is %q: want https://HOST:PORT" $url) }}
{{- end }}
{{- /* Two operators would each scale the other's workers by the demand of the wrong server. */}}
{{- range (lookup "admissionregistration.k8s.io/v1" "MutatingWebhookConfiguration" "" "").items }}
{{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "holdfast-operator") (ne .metadata.name $name) }}
{{- fail (printf "this Kubernetes cluster already has the operator %s: leave out operator.enabled, or remove that one" .metadata.name) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
# The operator puts its certificate here. The Secret exists before, because a right to create cannot name one.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
---
# The operator adds caBundle. The conditions let all other pods start while it is down.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
webhooks:
  {{- range $system := list "kar" "cloudstate" }}{{ range $forPods := list true false }}
  - name: {{ $system }}{{ if not $forPods }}-check{{ end }}.holdfast.io
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig:
      {{- if $url }}
      url: {{ print $url "/inject" | quote }}
      {{- else }}
      service: {namespace: {{ quote $.Release.Namespace }}, name: {{ $name }}, path: /inject}
      {{- end }}
    {{- if eq $system "kar" }}
    namespaceSelector:
      matchLabels: {kar.ibm.com/enabled: "true"}
    {{- end }}
    {{- if $forPods }}
    failurePolicy: Fail
    rules:
      - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}
    matchConditions:
      - name: annotated
        expression: >-
          has(object.metadata.annotations) &&
          {{- if eq $system "kar" }}
          'kar.ibm.com/app' in object.metadata.annotations
          {{- else }}
          'cloudstate.io/enabled' in object.metadata.annotations && object.metadata.annotations['cloudstate.io/enabled'] != 'false'
          {{- end }}
    {{- else }}
    # This one only refuses wrong annotations early. Their pods would be refused too, so nothing waits for it.
    failurePolicy: Ignore
    timeoutSeconds: 5
    rules:
      - {operations: [CREATE, UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments, statefulsets, daemonsets]}
      - {operations: [CREATE, UPDATE], apiGroups: [batch], apiVersions: [v1], resources: [jobs, cronjobs]}
      - {operations: [CREATE, UPDATE], apiGroups: [cloudstate.io], apiVersions: [v1alpha1], resources: [statefulservices]}
      - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}
    matchConditions:
      # Of pods, it sees those that a user has made and that ask for no sidecar: a name may be misspelt.
      - name: not-injected
        expression: >-
          request.kind.kind != 'Pod' || !has(object.metadata.ownerReferences) && has(object.metadata.annotations) &&
          !('kar.ibm.com/app' in object.metadata.annotations) && !('cloudstate.io/enabled' in object.metadata.annotations)
      - name: annotated
        expression: >-
          [object, has(object.spec.jobTemplate) ? object.spec.jobTemplate.spec.template : has(object.spec.template) ? object.spec.template : object]
          .exists(o, has(o.metadata) && has(o.metadata.annotations) &&
          o.metadata.annotations.exists(name, name.matches('^{{ ternary "kar[.]ibm[.]com" "(cloudstate|holdfast)[.]io" (eq $system "kar") }}/')))
    {{- end }}
  {{- end }}{{ end }}
{{- end }}
