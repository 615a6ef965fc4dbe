# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodeclaims.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '1'
spec:
  group: infra.homecluster.dev
  names:
    kind: NodeClaim
    listKind: NodeClaimList
    plural: nodeclaims
    singular: nodeclaim
    shortNames:
    - claim
    - claims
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
        description: One request for one machine, from its creation to its end.
        properties:
          apiVersion:
            type: string
            description: '`infra.homecluster.dev/v2alpha1`.'
          kind:
            type: string
            description: '`NodeClaim`.'
          metadata:
            type: object
          spec:
            description: What is asked for.
            type: object
            properties:
              slotRef:
                description: The slot whose machine is wanted. Immutable.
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
                  message: 'spec.slotRef is immutable: delete this claim and make a new one'
                  reason: FieldValueForbidden
              call:
                description: Who asks. Immutable; by hand it is Manual.
                type: string
                enum:
                - IncreaseSize
                - Manual
                - Schedule
                - Adopt
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'spec.call is immutable: delete this claim and make a new one'
                  reason: FieldValueForbidden
              group:
                description: 'The pool that it is asked for: a record, the slot''s own label decides. Immutable.'
                type: string
                maxLength: 63
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  message: 'not a name of a Group: use at most 63 lower-case letters, digits, dashes and dots'
                  messageExpression: '''"'' + self + ''" is not a name of a Group: use at most 63 lower-case letters,
                    digits, dashes and dots'''
                - rule: self == oldSelf
                  message: 'spec.group is immutable: delete this claim and make a new one'
                  reason: FieldValueForbidden
              requestedAt:
                description: When it was asked for.
                type: string
                format: date-time
              deadlineAt:
                description: When the boot must be done; absent = never, and a boot that never starts holds the
                  slot for ever.
                type: string
                format: date-time
              expiresAt:
                description: 'Until when the machine is wanted; absent = until somebody withdraws the claim. Only
                  for claims by hand.

                  Then the claim ends as if it was withdrawn: its pods leave, and its machine goes off. It can be
                  moved while the

                  claim lives; an instant that is over ends the claim at once.'
                type: string
                format: date-time
              maxNodeProvisionTime:
                description: The pool's number at the time of asking, so that a change of the pool rewrites no history.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                  message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                  messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                    like 90s or 12m10s'''
                - rule: type(self) != string || self.matches('[1-9]')
                  message: 'must be longer than zero: leave the field out for the default'
                  messageExpression: '''"'' + string(self) + ''" must be longer than zero: leave the field out for
                    the default'''
              ttlSecondsAfterFinished:
                description: How long the claim is kept after its end; at least 120.
                type: integer
                format: int64
                minimum: 120
                maximum: 31536000
                default: 3600
              drainTimeout:
                description: 'How long pods may take to leave when this claim ends, in place of the pool''s `drain.timeout`;
                  at most 24h. With

                  `0s` neither pods nor volumes are waited for: the node is cordoned, and its machine goes off with
                  what runs there.

                  It may be set while the node is drained; from then on the limit only gets shorter, and a longer
                  one changes nothing.'
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                  message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                  messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                    like 90s or 12m10s'''
                - rule: type(self) != string || !self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                    || duration(self.replace('µ', 'u')) <= duration('24h')
                  message: 'longer than 24h: write at most 24h'
                  messageExpression: '''"'' + string(self) + ''" is longer than 24h: write at most 24h'''
            required:
            - slotRef
            - call
            - group
            x-kubernetes-validations:
            - rule: '!has(self.expiresAt) || self.call == ''Manual'''
              message: 'spec.expiresAt is for claims by hand (call Manual): whoever made this one ends it, leave
                expiresAt out'
              messageExpression: '''spec.expiresAt is on a claim of call "'' + self.call + ''", which whoever made
                it ends: leave it out, it is for call "Manual"'''
              fieldPath: .expiresAt
              reason: FieldValueForbidden
          status:
            type: object
            description: Written by the claim recorder alone.
            properties:
              phase:
                description: How far the request is; absent reads as pending.
                type: string
                enum:
                - pending
                - booting
                - ready
                - failed
                - completed
              reason:
                description: Why it is in this phase.
                type: string
                enum:
                - StartupJobCreated
                - MachineReady
                - MachineAdopted
                - DeadlineExceeded
                - AttemptLimitExceeded
                - StartupJobFailed
                - StartupJobTimeout
                - ReadinessGateTimeout
                - StuckTransition
                - InvalidSlot
                - SlotLocked
                - MachineGone
                - Superseded
                - SlotDeleted
                - EmergencyReclaim
                - NodeDeleted
                - CancelledByDecreaseTargetSize
                - DeletedByHand
                - ScheduleEnded
                - Expired
                - Abandoned
              message:
                description: Why, in words.
                type: string
                maxLength: 32768
              attempt:
                description: Which consecutive attempt this is; stamped once, on the first pass.
                type: integer
                format: int64
              nodeName:
                description: The Kubernetes node name that the boot was committed to.
                type: string
                maxLength: 253
              inheritedDebt:
                description: A claim that this one superseded may have switched the machine on.
                type: boolean
              jobName:
                description: The startup Job.
                type: string
                maxLength: 253
              shutdownAttempts:
                description: Shutdown Jobs that did not switch the machine off; set to 0 by hand to try again at
                  once.
                type: integer
                format: int64
                minimum: 0
              lastShutdownAttemptAt:
                description: When the last of them was counted.
                type: string
                format: date-time
              shutdownJobName:
                description: The last shutdown Job.
                type: string
                maxLength: 253
              startedAt:
                description: When the boot was asked for.
                type: string
                format: date-time
              powerRequestedAt:
                description: 'When the startup Job was released: the machine is asked to start once per claim.'
                type: string
                format: date-time
              readyAt:
                description: When the machine became ready.
                type: string
                format: date-time
              finishedAt:
                description: When the claim ended.
                type: string
                format: date-time
              energy:
                description: What the machine used for it, written with its end; absent if it never had the machine.
                type: object
                properties:
                  onSeconds:
                    description: How long the machine was on for it.
                    type: integer
                    format: int64
                    minimum: 0
                  joules:
                    description: Its energy; absent with neither a meter nor `watts.idle`.
                    type: integer
                    format: int64
                    minimum: 0
                  source:
                    description: Where `joules` comes from.
                    type: string
                    enum:
                    - measured
                    - declared
                    - mixed
              conditions:
                description: Conditions of the claim; see docs/reasons.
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
    - name: Slot
      type: string
      jsonPath: .spec.slotRef.name
      description: The slot whose machine is wanted.
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: How far the request is.
    - name: Attempt
      type: integer
      jsonPath: .status.attempt
      description: Which consecutive attempt this is.
    - name: Reason
      type: string
      jsonPath: .status.reason
      description: Why the claim is in its phase.
    - name: Deadline
      type: string
      jsonPath: .spec.deadlineAt
      description: When the boot must be done.
    - name: Withdrawn
      type: date
      jsonPath: .metadata.deletionTimestamp
      description: Time since it was withdrawn.
    - name: Until
      type: string
      jsonPath: .spec.expiresAt
      description: Until when the machine is wanted, if its claim ends by itself.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: Call
      type: string
      jsonPath: .spec.call
      description: Who asked.
      priority: 1
    - name: Node
      type: string
      jsonPath: .status.nodeName
      description: The machine's Kubernetes node.
      priority: 1
    - name: Job
      type: string
      jsonPath: .status.jobName
      description: The startup Job.
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.message
      description: Why, in words.
      priority: 1
    selectableFields:
    - jsonPath: .spec.slotRef.name
