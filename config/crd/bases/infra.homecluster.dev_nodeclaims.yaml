# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodeclaims.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '24'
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
    - nc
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
        description: Keeps one machine on while it has requests. Create a Manual claim to request a machine yourself.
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
            description: The requested machine and the limits of the request.
            type: object
            properties:
              slotRef:
                description: The requested slot. Immutable.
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
                  apiVersion:
                    description: Must be in the API group `infra.homecluster.dev`.
                    type: string
                    maxLength: 253
                  kind:
                    description: Must be `Node`.
                    type: string
                    maxLength: 253
                  namespace:
                    description: Must be the claim's namespace.
                    type: string
                    maxLength: 253
                  uid:
                    description: Ignored, because a restore from a backup changes the UID of the slot.
                    type: string
                    maxLength: 253
                  resourceVersion:
                    description: Ignored.
                    type: string
                    maxLength: 253
                  fieldPath:
                    description: Ignored.
                    type: string
                    maxLength: 253
                required:
                - name
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'spec.slotRef is immutable: delete this claim and create a new one'
                  reason: FieldValueForbidden
              request:
                description: The source of the claim and its pool.
                type: object
                properties:
                  call:
                    description: Source of the request. Use `Manual` to keep the machine on until you delete the
                      claim. Immutable.
                    type: string
                    enum:
                    - IncreaseSize
                    - Manual
                    - Script
                    - PowerTest
                    - Schedule
                    - Adopt
                    - ManualPowerOn
                    - Wake
                    - Connection
                    - Timetable
                    - WakeOnDemand
                    - Maintenance
                    - Rollout
                    - Dependency
                    - DeleteNodes
                    - DecreaseTargetSize
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: 'spec.request.call is immutable: delete this claim and create a new one'
                      reason: FieldValueForbidden
                  group:
                    description: Name of the slot's Group. Immutable.
                    type: string
                    maxLength: 63
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid Group name: use at most 63 lower-case letters, digits, dashes and dots'
                      messageExpression: '''"'' + self + ''" is not a valid Group name: use at most 63 lower-case
                        letters, digits, dashes and dots'''
                    - rule: self == oldSelf
                      message: 'spec.request.group is immutable: delete this claim and create a new one'
                      reason: FieldValueForbidden
                  delta:
                    description: 'How many machines Cluster Autoscaler requested in the same call. Informational:
                      a claim is for one machine.'
                    type: integer
                    format: int64
                  nodes:
                    description: The nodes that a `DeleteNodes` call named. Informational.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                required:
                - call
                - group
              requestedBy:
                description: Who requested the machine, as free text.
                type: string
                maxLength: 256
              requestedAt:
                description: When the machine was requested.
                type: string
                format: date-time
                maxLength: 64
              deadlineAt:
                description: 'Deadline for the startup. The operator clears it once the claim is ready.


                  Without a deadline, a startup that never begins blocks the slot indefinitely.'
                type: string
                format: date-time
                maxLength: 64
              expiresAt:
                description: When the request of a Manual claim that you create ends. If omitted, it lasts until
                  you delete the claim.
                type: string
                format: date-time
                maxLength: 64
              maxNodeProvisionTime:
                description: The pool's `maxNodeProvisionTime` when the claim was created.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 315360000
                  message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or
                    14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
              ttlSecondsAfterFinished:
                description: Seconds for which the finished claim is kept. The operator keeps it for at least 120
                  seconds.
                type: integer
                format: int64
                minimum: 0
                maximum: 2147483647
                default: 3600
              drainTimeout:
                description: 'Overrides the pool''s `drain.timeout` when this claim ends. At most 24h.


                  The pool''s `drain.onTimeout` still decides what happens afterwards. A drain in progress can only
                  be shortened.'
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 86400
                  message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
            required:
            - slotRef
            - request
            x-kubernetes-validations:
            - rule: '!has(self.expiresAt) || !has(self.request) || self.request.call == ''Manual'''
              message: 'spec.expiresAt is only allowed if spec.request.call is Manual: remove expiresAt'
              messageExpression: '''spec.expiresAt is only allowed if spec.request.call is "Manual", not "'' + self.request.call
                + ''": remove expiresAt'''
              fieldPath: .expiresAt
              reason: FieldValueForbidden
          status:
            type: object
            description: Observed state of a claim.
            properties:
              phase:
                description: Phase of the claim. An empty phase means pending.
                type: string
                enum:
                - pending
                - booting
                - ready
                - failed
                - completed
              reason:
                description: Why the claim is in this phase.
                type: string
                maxLength: 1024
              message:
                description: Human-readable details.
                type: string
                maxLength: 32768
              attempt:
                description: Number of this startup attempt. It increases with each consecutive failure.
                type: integer
                format: int64
              nodeName:
                description: Name of the machine's Kubernetes node.
                type: string
                maxLength: 253
              jobName:
                description: Name of the startup Job.
                type: string
                maxLength: 253
              shutdownAttempts:
                description: Number of shutdown Jobs that failed to power off the machine. Set it to 0 to retry
                  immediately.
                type: integer
                format: int64
                minimum: 0
              lastShutdownAttemptAt:
                description: When the last failed shutdown was counted.
                type: string
                format: date-time
                maxLength: 64
              shutdownJobName:
                description: Name of the last shutdown Job.
                type: string
                maxLength: 253
              startedAt:
                description: When the startup began.
                type: string
                format: date-time
                maxLength: 64
              powerRequestedAt:
                description: When power-on was requested.
                type: string
                format: date-time
                maxLength: 64
              readyAt:
                description: When the machine became ready.
                type: string
                format: date-time
                maxLength: 64
              finishedAt:
                description: When the claim ended.
                type: string
                format: date-time
                maxLength: 64
              energy:
                description: Energy used for the claim. Set when the claim ends. Absent if the claim never had the
                  machine.
                type: object
                properties:
                  onSeconds:
                    description: How long the machine was on for the claim.
                    type: integer
                    format: int64
                    minimum: 0
                  joules:
                    description: Energy used. Absent if the slot has neither a meter nor `watts.idle`.
                    type: integer
                    format: int64
                    minimum: 0
                  source:
                    description: How `joules` was obtained.
                    type: string
                    enum:
                    - measured
                    - estimated
                    - mixed
              requests:
                description: The requests that keep the claim alive. A claim that has ended keeps its last list.
                type: array
                items:
                  type: object
                  properties:
                    source:
                      description: One of the values of a claim's `spec.request.call`.
                      type: string
                      maxLength: 1024
                    requester:
                      description: Who or what requests the machine, for example `a user (alice)`.
                      type: string
                      maxLength: 1024
                    until:
                      description: When the request ends, if that is known.
                      type: string
                      format: date-time
                      maxLength: 64
                    end:
                      description: What ends a request without `until`, for example `until the command exits`.
                      type: string
                      maxLength: 1024
                    wakes:
                      description: Whether the request powers the machine on. Otherwise it only keeps a running
                        machine on.
                      type: boolean
                    overruledBy:
                      description: Why the request does not count now, for example a power cut.
                      type: string
                      maxLength: 1024
                x-kubernetes-list-type: atomic
                maxItems: 256
              usedByPods:
                description: A pod has needed the machine during this claim, so the pool's idle timeout applies.
                type: boolean
              strayPod:
                description: Set while wake on demand keeps the machine on only for pods that did not wake it.
                type: object
                properties:
                  name:
                    description: '`namespace/name` of the oldest such pod. The `Idle` condition has the reason and
                      the fix.'
                    type: string
                    maxLength: 317
                  since:
                    description: Since when only such pods have kept the machine on.
                    type: string
                    format: date-time
                    maxLength: 64
              conditions:
                description: Conditions of the claim.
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
    - name: Slot
      type: string
      jsonPath: .spec.slotRef.name
      description: The requested slot.
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: Phase of the claim.
    - name: Attempt
      type: integer
      jsonPath: .status.attempt
      description: Number of this consecutive startup attempt.
    - name: Reason
      type: string
      jsonPath: .status.reason
      description: Why the claim is in its phase.
    - name: Deadline
      type: string
      jsonPath: .spec.deadlineAt
      description: Deadline for the startup.
    - name: Deleted
      type: date
      jsonPath: .metadata.deletionTimestamp
      description: Time since the claim was deleted.
    - name: Expires
      type: string
      jsonPath: .spec.expiresAt
      description: When the claim expires, if it has an expiry time.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: Source
      type: string
      jsonPath: .spec.request.call
      description: Source of the claim.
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
      description: Human-readable details.
      priority: 1
    selectableFields:
    - jsonPath: .spec.slotRef.name
