# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodereclaims.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '1'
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
    - homelab
  scope: Namespaced
  versions:
  - name: v2alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: The machine is in its owner's hands. Named exactly as its slot, so that there is at most one.
        x-kubernetes-validations:
        - rule: self.metadata.name == self.spec.slotRef.name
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
            description: Which machine, and why.
            type: object
            properties:
              slotRef:
                description: The slot whose machine is taken back. Immutable.
                type: object
                properties:
                  name:
                    description: Name of a `nodes.infra.homecluster.dev` object.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.size() <= 40 && self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      message: 'not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'
                      messageExpression: '''"'' + self + ''" is not a name of a slot: at most 40 lower-case letters,
                        digits, dashes and dots'''
                required:
                - name
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'spec.slotRef is immutable: delete this NodeReclaim and make one named as the slot'
                  reason: FieldValueForbidden
              nodeUid:
                description: uid of the node at the time of the request; with `requestedAt` the identity of the
                  request.
                type: string
                maxLength: 64
              reason:
                description: Why, in the words of whoever took it back.
                type: string
                maxLength: 1024
              requestedAt:
                description: The instant that the machine's agent stated; its clock may be wrong, so it is compared
                  for equality only.
                type: string
                format: date-time
              source:
                description: Agent, Manual or PowerButton.
                type: string
                enum:
                - Agent
                - Manual
                - PowerButton
                default: Manual
              scheduledMachine:
                description: The ScheduledMachine that the slot serves, if any.
                type: string
                maxLength: 253
            required:
            - slotRef
          status:
            type: object
            description: How far the ejection got.
            properties:
              phase:
                description: Ejecting, Held or Returning.
                type: string
                enum:
                - Ejecting
                - Held
                - Returning
              nodeName:
                description: The machine's Kubernetes node.
                type: string
                maxLength: 253
              conditions:
                description: Conditions of the reclaim; see docs/reasons.
                type: array
                items:
                  type: object
                  properties:
                    type:
                      description: What the condition is about.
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
                      description: Why, in one word that a program may match on.
                      type: string
                      maxLength: 1024
                    message:
                      description: Why, in words, with names and numbers.
                      type: string
                      maxLength: 32768
                    lastTransitionTime:
                      description: When `status` last changed.
                      type: string
                      format: date-time
                    observedGeneration:
                      description: The generation of the spec that the condition is about.
                      type: integer
                      format: int64
                  required:
                  - type
                  - status
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
                maxItems: 32
              observedGeneration:
                description: The generation of the spec that the status is about.
                type: integer
                format: int64
        required:
        - spec
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: How far the reclaim is.
    - name: Source
      type: string
      jsonPath: .spec.source
      description: Who took the machine back.
    - name: Reason
      type: string
      jsonPath: .spec.reason
      description: Why.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
