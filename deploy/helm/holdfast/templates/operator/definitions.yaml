{{- /* These are not in crds/, which helm installs also without the operator, and never upgrades. */}}
{{- if (.Values.operator).enabled }}
{{- range splitList "\n---\n" (.Files.Get "files/cloudstate.yaml") }}
{{- $found := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (fromYaml .).metadata.name }}
{{- $owner := dig "metadata" "annotations" dict $found }}
{{- /* One that Cloudstate or an earlier release has left stays as it is: helm would refuse to take it over. */}}
{{- if or (not $found) (and (eq (get $owner "meta.helm.sh/release-name") $.Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $.Release.Namespace)) }}
---
{{ . }}
{{- end }}
{{- end }}
{{- end }}
