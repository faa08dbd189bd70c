# The resources of Cloudstate. Both accept further fields, because its manifests have settings for its own proxy.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: statefulservices.cloudstate.io
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: cloudstate.io
  scope: Namespaced
  names: {kind: StatefulService, plural: statefulservices, singular: statefulservice}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}
      additionalPrinterColumns:
        - {name: Replicas, type: integer, jsonPath: .status.replicas}
        - {name: Status, type: string, jsonPath: .status.summary}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Message, type: string, jsonPath: .status.message}
      schema:
        openAPIV3Schema:
          description: A Cloudstate function. It owns a Deployment and a Service of its name. Deleting it deletes no data.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')
              message: the name must suit a Service, with a letter first and at most 63 letters, digits and hyphens
          properties:
            spec:
              type: object
              required: [containers]
              x-kubernetes-preserve-unknown-fields: true
              properties:
                containers:
                  description: As in a Pod. The first is the function, and needs no name.
                  type: array
                  minItems: 1
                  items:
                    type: object
                    required: [image]
                    x-kubernetes-preserve-unknown-fields: true
                    properties:
                      image: {type: string, minLength: 1}
                replicas: {type: integer, format: int32, minimum: 0, default: 1}
                storeConfig:
                  description: Ignored, because the Holdfast server stores all state.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                summary: {type: string}
                replicas: {type: integer, format: int32}
                selector: {type: string}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: statefulstores.cloudstate.io
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: cloudstate.io
  scope: Namespaced
  names: {kind: StatefulStore, plural: statefulstores, singular: statefulstore}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      deprecated: true
      deprecationWarning: a StatefulStore has no effect, because the Holdfast server stores all state
      schema:
        openAPIV3Schema:
          description: Ignored. It exists so that manifests for Cloudstate apply.
          type: object
          x-kubernetes-preserve-unknown-fields: true
