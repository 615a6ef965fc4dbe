# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: scheduledmachines.5spot.finos.org
  annotations:
    homelab-autoscaler.dev/schema: '1'
spec:
  group: 5spot.finos.org
  names:
    kind: ScheduledMachine
    listKind: ScheduledMachineList
    plural: scheduledmachines
    singular: scheduledmachine
    shortNames:
    - sm
    categories:
    - homelab
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: A machine that serves by the clock.
        properties:
          apiVersion:
            type: string
            description: '`5spot.finos.org/v1alpha1`.'
          kind:
            type: string
            description: '`ScheduledMachine`.'
          metadata:
            type: object
          spec:
            description: Which machine, when, and how it leaves.
            type: object
            properties:
              schedule:
                description: When it serves.
                type: object
                properties:
                  daysOfWeek:
                    description: Days like `mon`, or ranges like `fri-mon`; commas join them.
                    type: array
                    items:
                      type: string
                    x-kubernetes-list-type: atomic
                  hoursOfDay:
                    description: Whole hours like `9`, or ranges like `9-17`, both ends included; commas join them.
                    type: array
                    items:
                      type: string
                    x-kubernetes-list-type: atomic
                  windows:
                    description: Spans to the minute, beside the hours above.
                    type: array
                    items:
                      type: object
                      properties:
                        days:
                          description: Days on which the window begins, like `mon-fri`; none means every day.
                          type: array
                          items:
                            type: string
                            maxLength: 316
                          x-kubernetes-list-type: atomic
                          maxItems: 7
                        from:
                          description: First minute, like `"22:30"`.
                          type: string
                          maxLength: 16
                        to:
                          description: The minute at which it ends, `"24:00"` for midnight; one before `from` is
                            on the next day.
                          type: string
                          maxLength: 16
                      required:
                      - from
                      - to
                    x-kubernetes-list-type: atomic
                    maxItems: 64
                  exceptions:
                    description: Days on which no window is open.
                    type: array
                    items:
                      type: object
                      properties:
                        from:
                          description: First day, like `"2026-12-24"`.
                          type: string
                          maxLength: 16
                        to:
                          description: 'Last day; absent: the first is the only one.'
                          type: string
                          maxLength: 16
                        reason:
                          description: Why, for people.
                          type: string
                          maxLength: 256
                      required:
                      - from
                    x-kubernetes-list-type: atomic
                    maxItems: 512
                  timezone:
                    description: Name of the time zone whose clocks count, like `Europe/Berlin`.
                    type: string
                    maxLength: 64
                    default: UTC
                  enabled:
                    description: 'Whether the schedule is followed. Leave it out of Git: a reclaim switches it off.'
                    type: boolean
                    default: true
              slotRef:
                description: The slot whose machine serves by this schedule. Immutable; without it the machine is
                  one of Cluster API.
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
              mode:
                description: 'For a slot: whether an open window claims the machine, or only lets others claim it.'
                type: string
                enum:
                - Always
                - OnDemand
                default: Always
              clusterName:
                description: The Cluster API cluster that the machine joins.
                type: string
                maxLength: 63
                minLength: 1
              bootstrapSpec:
                description: What prepares the machine for its cluster.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version, like `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                  kind:
                    description: Its kind.
                    type: string
                  spec:
                    description: Its spec, passed on as it is.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
                - spec
              infrastructureSpec:
                description: What reaches the machine.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version, like `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                  kind:
                    description: Its kind.
                    type: string
                  spec:
                    description: Its spec, passed on as it is.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
                - spec
              machineTemplate:
                description: Labels and annotations of the Machine.
                type: object
                properties:
                  labels:
                    description: Its labels.
                    type: object
                    additionalProperties:
                      type: string
                  annotations:
                    description: Its annotations.
                    type: object
                    additionalProperties:
                      type: string
                nullable: true
              priority:
                description: Kept for manifests that have it; without effect.
                type: integer
                format: int64
                minimum: 0
                maximum: 255
                default: 50
              gracefulShutdownTimeout:
                description: How long the machine serves on after its window, so that work can end.
                type: string
                default: 5m
              nodeDrainTimeout:
                description: How long its pods may take to leave after that.
                type: string
                default: 5m
              killSwitch:
                description: The machine leaves at once, without grace and drain, and stays away until this is off.
                type: boolean
                default: false
              killIfCommands:
                description: When a process of the machine's owner matches one of these, the machine is given back
                  at once (opt-in).
                type: array
                items:
                  type: string
                  maxLength: 256
                  minLength: 1
                x-kubernetes-list-type: atomic
                maxItems: 100
              nodeTaints:
                description: Taints that the machine's node carries while it serves.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Its key.
                      type: string
                    value:
                      description: Its value; an empty one is none.
                      type: string
                      nullable: true
                    effect:
                      description: What it does to pods that do not tolerate it.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
            required:
            - schedule
            x-kubernetes-validations:
            - rule: has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))
              message: name a slot in slotRef, or set clusterName, bootstrapSpec and infrastructureSpec
              reason: FieldValueRequired
            - rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec)
                || has(self.machineTemplate) || has(self.nodeTaints))'
              message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate and nodeTaints are for Cluster
                API: take them out, or take slotRef out'
              reason: FieldValueForbidden
            - rule: has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)
              message: 'slotRef is immutable: delete this ScheduledMachine and make a new one'
              reason: FieldValueForbidden
          status:
            type: object
            description: Reports, and the few instants that must outlast a manager; `schedule.law` lists which of
              them decide.
            properties:
              phase:
                description: What the machine does.
                type: string
                enum:
                - Pending
                - Active
                - ShuttingDown
                - Inactive
                - Disabled
                - Terminated
                - EmergencyRemove
                - Error
              message:
                description: Why, in words.
                type: string
                maxLength: 32768
              inSchedule:
                description: Whether a window is open.
                type: boolean
              nextActivation:
                description: When the next window opens.
                type: string
                format: date-time
              nextCleanup:
                description: 'When the present window closes; during a grace: when it ends.'
                type: string
                format: date-time
              lastScheduledTime:
                description: When its machine was last asked for.
                type: string
                format: date-time
              shutdownStartedAt:
                description: When the present grace began.
                type: string
                format: date-time
              skipUntil:
                description: Until when an open window claims no machine, because somebody ended its claim by hand.
                type: string
                format: date-time
              nodeRef:
                description: The machine's node.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version.
                    type: string
                    maxLength: 316
                  kind:
                    description: Its kind.
                    type: string
                    maxLength: 316
                  name:
                    description: Its name.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Its namespace, empty for the ScheduledMachine's own.
                    type: string
                    maxLength: 316
                  uid:
                    description: Its identity.
                    type: string
                    maxLength: 316
                required:
                - name
              providerID:
                description: The machine's provider id.
                type: string
                maxLength: 1024
              machineRef:
                description: The Machine of Cluster API.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version.
                    type: string
                    maxLength: 316
                  kind:
                    description: Its kind.
                    type: string
                    maxLength: 316
                  name:
                    description: Its name.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Its namespace, empty for the ScheduledMachine's own.
                    type: string
                    maxLength: 316
                  uid:
                    description: Its identity.
                    type: string
                    maxLength: 316
                required:
                - name
              bootstrapRef:
                description: What prepares it.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version.
                    type: string
                    maxLength: 316
                  kind:
                    description: Its kind.
                    type: string
                    maxLength: 316
                  name:
                    description: Its name.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Its namespace, empty for the ScheduledMachine's own.
                    type: string
                    maxLength: 316
                  uid:
                    description: Its identity.
                    type: string
                    maxLength: 316
                required:
                - name
              infrastructureRef:
                description: What reaches it.
                type: object
                properties:
                  apiVersion:
                    description: Its group and version.
                    type: string
                    maxLength: 316
                  kind:
                    description: Its kind.
                    type: string
                    maxLength: 316
                  name:
                    description: Its name.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Its namespace, empty for the ScheduledMachine's own.
                    type: string
                    maxLength: 316
                  uid:
                    description: Its identity.
                    type: string
                    maxLength: 316
                required:
                - name
              claimRef:
                description: The live claim of the slot.
                type: object
                properties:
                  name:
                    description: Its name.
                    type: string
                    maxLength: 316
                  uid:
                    description: Its identity.
                    type: string
                    maxLength: 316
                  call:
                    description: Who asked for it.
                    type: string
                    enum:
                    - IncreaseSize
                    - Manual
                    - Schedule
                    - Adopt
                required:
                - name
                - uid
              appliedNodeTaints:
                description: Taints that were put on the node.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Its key.
                      type: string
                    value:
                      description: Its value; an empty one is none.
                      type: string
                      nullable: true
                    effect:
                      description: What it does to pods that do not tolerate it.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
              reclaim:
                description: The last emergency reclaim.
                type: object
                properties:
                  nodeName:
                    description: The node that left.
                    type: string
                    maxLength: 316
                  nodeUid:
                    description: Its identity; with `requestedAt` that of the request.
                    type: string
                    maxLength: 316
                  reason:
                    description: Why, as it was asked for.
                    type: string
                    maxLength: 1024
                  requestedAt:
                    description: 'The instant that the request stated: text, compared for equality only.'
                    type: string
                    maxLength: 316
                  byHand:
                    description: 'A person took this machine of Cluster API: enabling the schedule does not bring
                      it back.'
                    type: boolean
                  handledAt:
                    description: When it was done.
                    type: string
                    format: date-time
                  disabledGeneration:
                    description: The first generation that was seen after the schedule was switched off for it.
                    type: integer
                    format: int64
                  returnedAt:
                    description: 'When its schedule took the machine back: from then on this return is among `returns`.'
                    type: string
                    format: date-time
                  returns:
                    description: How often the machine came back since, in short succession.
                    type: integer
                    format: int64
              conditions:
                description: Conditions of the machine; see docs/reasons.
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
      description: What the machine does.
    - name: InSchedule
      type: boolean
      jsonPath: .status.inSchedule
      description: Whether a window is open.
    - name: Enabled
      type: boolean
      jsonPath: .spec.schedule.enabled
      description: Whether the schedule is followed.
    - name: Schedule Days
      type: string
      jsonPath: .spec.schedule.daysOfWeek
      description: Days of the schedule.
    - name: Schedule Hours
      type: string
      jsonPath: .spec.schedule.hoursOfDay
      description: Hours of the schedule.
    - name: KillSwitch
      type: boolean
      jsonPath: .spec.killSwitch
      description: Whether the machine is kept away.
    - name: Next
      type: string
      jsonPath: .status.conditions[?(@.type=="Scheduled")].message
      description: What comes next, and when.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
