# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodereclaims.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '24'
spec:
  group: infra.homecluster.dev
  names:
    kind: NodeReclaim
    listKind: NodeReclaimList
    plural: nodereclaims
    singular: nodereclaim
    shortNames:
    - reclaim
    - reclaims
    categories:
    - homelab-autoscaler
  scope: Namespaced
  versions:
  - name: v2alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: Takes a machine out of the cluster for its owner and leaves it on. Must have the same name
          as its slot.
        x-kubernetes-validations:
        - rule: '!has(self.spec.slotRef) || self.metadata.name == self.spec.slotRef.name'
          message: 'metadata.name must equal spec.slotRef.name: there is one NodeReclaim per slot'
          messageExpression: '''metadata.name "'' + self.metadata.name + ''" must equal spec.slotRef.name "'' +
            self.spec.slotRef.name + ''": there is one NodeReclaim per slot'''
        properties:
          apiVersion:
            type: string
            description: '`infra.homecluster.dev/v2alpha1`.'
          kind:
            type: string
            description: '`NodeReclaim`.'
          metadata:
            type: object
          spec:
            description: The reclaimed machine and the reason.
            type: object
            properties:
              slotRef:
                description: The slot whose machine is reclaimed. Immutable.
                type: object
                properties:
                  name:
                    description: Name of a slot in the same namespace.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.size() <= 63 && self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      message: 'not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'
                      messageExpression: '''"'' + self + ''" is not a valid slot name: use at most 63 lower-case
                        letters, digits, dashes and dots'''
                required:
                - name
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'spec.slotRef is immutable: delete this NodeReclaim and create one with the name of the
                    slot'
                  reason: FieldValueForbidden
              nodeUid:
                description: UID of the node at the time of the request.
                type: string
                maxLength: 64
              reason:
                description: Human-readable reason for the reclaim.
                type: string
                maxLength: 1024
              requestedAt:
                description: Time of the request, by the machine's clock.
                type: string
                format: date-time
                maxLength: 64
              source:
                description: What triggered the reclaim.
                type: string
                enum:
                - Agent
                - Manual
                - PowerButton
                default: Manual
              scheduledMachine:
                description: Name of the slot's ScheduledMachine, if it has one.
                type: string
                maxLength: 253
            required:
            - slotRef
          status:
            type: object
            description: Progress of a reclaim.
            properties:
              phase:
                description: Phase of the reclaim.
                type: string
                enum:
                - Ejecting
                - Held
                - Returning
              nodeName:
                description: Name of the machine's Kubernetes node.
                type: string
                maxLength: 253
              conditions:
                description: Conditions of the reclaim.
                type: array
                items:
                  type: object
                  properties:
                    type:
                      description: Type of the condition.
                      type: string
                      maxLength: 316
                      minLength: 1
                    status:
                      description: True, False or Unknown.
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    reason:
                      description: Machine-readable reason in CamelCase.
                      type: string
                      maxLength: 1024
                    message:
                      description: Human-readable details.
                      type: string
                      maxLength: 32768
                    lastTransitionTime:
                      description: When `status` last changed.
                      type: string
                      format: date-time
                      maxLength: 64
                    observedGeneration:
                      description: Generation of the spec that the condition describes.
                      type: integer
                      format: int64
                  required:
                  - type
                  - status
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
                maxItems: 32
              deletedReplacements:
                description: Deleted pods that came despite the cordon. A workload that is listed twice keeps its
                  next pods.
                type: array
                items:
                  type: object
                  properties:
                    workload:
                      description: UID of the pod's controller, or else the pod's namespace and name.
                      type: string
                      maxLength: 100
                    podUid:
                      description: UID of the pod.
                      type: string
                      maxLength: 64
                x-kubernetes-list-type: atomic
                maxItems: 220
              observedGeneration:
                description: Generation of the spec that this status describes.
                type: integer
                format: int64
            default:
              observedGeneration: -1
        required:
        - spec
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: Phase of the reclaim.
    - name: Source
      type: string
      jsonPath: .spec.source
      description: What triggered the reclaim.
    - name: Reason
      type: string
      jsonPath: .spec.reason
      description: Why the machine was reclaimed.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
