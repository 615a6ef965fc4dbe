# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: scheduledmachines.5spot.finos.org
  annotations:
    homelab-autoscaler.dev/schema: '24'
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
    - homelab-autoscaler
  scope: Namespaced
  versions:
  - name: v1beta1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: A machine that joins and leaves the cluster on a schedule.
        properties:
          apiVersion:
            type: string
            description: '`5spot.finos.org/v1beta1`.'
          kind:
            type: string
            description: '`ScheduledMachine`.'
          metadata:
            type: object
          spec:
            description: The machine, its schedule and how it is removed.
            type: object
            properties:
              enabled:
                description: 'If false, the machine is removed gracefully and stays out of the cluster, unless a
                  user claims its slot.


                  Do not set this field in Git, because a reclaim sets it to false if `schedule` refers to a provider.'
                type: boolean
                default: true
              schedule:
                description: When the machine is in the cluster.
                type: object
                properties:
                  daysOfWeek:
                    description: Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated
                      by commas.
                    items:
                      maxLength: 1024
                      x-kubernetes-int-or-string: true
                    x-kubernetes-preserve-unknown-fields: true
                    maxLength: 1024
                    maxItems: 256
                  hoursOfDay:
                    description: Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list
                      several, separated by commas.
                    items:
                      maxLength: 1024
                      x-kubernetes-int-or-string: true
                    x-kubernetes-preserve-unknown-fields: true
                    maxLength: 1024
                    maxItems: 256
                  windows:
                    description: Time ranges with minute precision, in addition to `hoursOfDay`.
                    type: array
                    items:
                      type: object
                      properties:
                        days:
                          description: Days on which the window starts, for example `mon-fri`. Empty means every
                            day.
                          items:
                            type: string
                            maxLength: 316
                          x-kubernetes-preserve-unknown-fields: true
                          maxLength: 316
                          maxItems: 7
                        from:
                          description: Start time (inclusive), for example `"22:30"`.
                          maxLength: 16
                          x-kubernetes-int-or-string: true
                        to:
                          description: End time (exclusive). Use `"24:00"` for midnight. A time before `from` is
                            on the next day.
                          maxLength: 16
                          x-kubernetes-int-or-string: true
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
                          description: First day, for example `"2026-12-24"`, or `"12-24"` for every year.
                          type: string
                          maxLength: 16
                        to:
                          description: Last day (inclusive), in the same format. Defaults to `from`. A yearly range
                            can cross the new year.
                          type: string
                          maxLength: 16
                        reason:
                          description: Human-readable reason.
                          type: string
                          maxLength: 256
                      required:
                      - from
                    x-kubernetes-list-type: atomic
                    maxItems: 512
                  timezone:
                    description: Time zone of the schedule, for example `Europe/Berlin`. The default is UTC.
                    type: string
                    maxLength: 64
                  apiVersion:
                    description: API group and version of the schedule provider. The group must be `spotschedules.5spot.finos.org`.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^spotschedules[.]5spot[.]finos[.]org/[A-Za-z0-9][-A-Za-z0-9.]*$')
                      message: 'not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org,
                        as in spotschedules.5spot.finos.org/v1alpha1'
                      messageExpression: '''"'' + self + ''" is not the apiVersion of a schedule provider: use the
                        group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'''
                  kind:
                    description: Kind of the schedule provider, for example `TimeBasedSpotSchedule`.
                    type: string
                    maxLength: 63
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z][A-Za-z0-9]*$')
                      message: 'not a kind: use letters and digits, with an upper-case letter first'
                      messageExpression: '''"'' + self + ''" is not a kind: use letters and digits, with an upper-case
                        letter first'''
                  name:
                    description: Name of the schedule provider, in the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  enabled:
                    description: Whether the schedule is enabled. Do not set this field in Git, because a reclaim
                      sets it to false.
                    type: boolean
                    default: true
                x-kubernetes-validations:
                - rule: has(self.apiVersion) == has(self.kind) && has(self.kind) == has(self.name)
                  message: 'a reference to a schedule provider is incomplete: set all of apiVersion, kind and name'
                  reason: FieldValueRequired
                - rule: '!has(self.kind) || (!has(self.windows) || size(self.windows) == 0) && (!has(self.exceptions)
                    || size(self.exceptions) == 0)'
                  message: 'windows and exceptions cannot be combined with a schedule provider: remove them, or
                    remove apiVersion, kind and name'
                  reason: FieldValueForbidden
              slotRef:
                description: The slot that follows this schedule. Immutable. Omit it to create the machine with
                  Cluster API instead.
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
              mode:
                description: 'Slots only. `Always` requests the machine while a window is open. `OnDemand` only
                  allows other requests then.


                  `OnDemandOutsideWindows` is like `Always`, but allows other requests at any time. A user''s claim
                  always counts.

                  Defaults to `OnDemandOutsideWindows` for a standalone machine, and to `Always` for a node.'
                type: string
                enum:
                - Always
                - OnDemand
                - OnDemandOutsideWindows
              clusterName:
                description: The Cluster API cluster that the machine joins. Requires `bootstrapSpec` and `infrastructureSpec`.
                type: string
                maxLength: 63
                minLength: 1
              kubeconfigSecretRef:
                description: Kubeconfig of the cluster that the machine joins. Defaults to the Secret `<clusterName>-kubeconfig`,
                  if any.
                type: object
                properties:
                  name:
                    description: Name of the Secret.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  key:
                    description: Key of the kubeconfig in the Secret.
                    type: string
                    maxLength: 253
                    minLength: 1
                    default: value
                required:
                - name
                nullable: true
              bootstrapSpec:
                description: The Cluster API bootstrap config to create for the machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                    maxLength: 1024
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 1024
                  metadata:
                    description: Labels and annotations for the object.
                    type: object
                    properties:
                      labels:
                        description: Labels to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 1024
                        maxProperties: 256
                      annotations:
                        description: Annotations to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 262144
                        maxProperties: 256
                      name:
                        description: Must not be set. The operator names the object.
                        type: string
                        maxLength: 316
                      namespace:
                        description: Must not be set. The object is created in the namespace of the ScheduledMachine.
                        type: string
                        maxLength: 316
                  spec:
                    description: Spec of the object, passed on unchanged. An empty spec is left out, unless the
                      kind requires one.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
              infrastructureSpec:
                description: The Cluster API infrastructure object to create for the machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                    maxLength: 1024
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 1024
                  metadata:
                    description: Labels and annotations for the object.
                    type: object
                    properties:
                      labels:
                        description: Labels to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 1024
                        maxProperties: 256
                      annotations:
                        description: Annotations to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 262144
                        maxProperties: 256
                      name:
                        description: Must not be set. The operator names the object.
                        type: string
                        maxLength: 316
                      namespace:
                        description: Must not be set. The object is created in the namespace of the ScheduledMachine.
                        type: string
                        maxLength: 316
                  spec:
                    description: Spec of the object, passed on unchanged. An empty spec is left out, unless the
                      kind requires one.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
              machineTemplate:
                description: Labels and annotations for the Cluster API Machine.
                type: object
                properties:
                  labels:
                    description: Labels to add to the object.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 1024
                    maxProperties: 256
                  annotations:
                    description: Annotations to add to the object.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 262144
                    maxProperties: 256
                nullable: true
              version:
                description: Cluster API only. Kubernetes version of new Machines, such as `v1.34.1`. Defaults to
                  the cluster's version.
                type: string
                maxLength: 256
                minLength: 1
              kata:
                description: Has no effect. Accepted for compatibility with 5-Spot manifests, and reported in a
                  condition.
                type: object
                properties:
                  kind:
                    description: Kind of the source.
                    type: string
                    enum:
                    - ConfigMap
                    - Secret
                  name:
                    description: Name of the source.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the source.
                    type: string
                    maxLength: 316
                    default: 5spot-system
                  key:
                    description: Key of the configuration in the source.
                    type: string
                    maxLength: 316
                    default: kata-containers.toml
                  restartService:
                    description: The systemd unit that 5-Spot restarts.
                    type: string
                    maxLength: 316
                    default: k0sworker.service
                required:
                - kind
                - name
                nullable: true
              priority:
                description: Has no effect. Accepted for compatibility with 5-Spot manifests.
                type: integer
                format: int64
                minimum: 0
                maximum: 255
                default: 50
              gracefulShutdownTimeout:
                description: Grace period after the window closes. The node is cordoned, and its pods can finish
                  before the drain starts.
                maxLength: 1024
                x-kubernetes-int-or-string: true
                default: 5m
              nodeDrainTimeout:
                description: Timeout of the drain that follows the grace period. A pod that cannot be evicted can
                  keep the machine longer.
                maxLength: 1024
                x-kubernetes-int-or-string: true
                default: 5m
              killSwitch:
                description: Remove the machine immediately, without grace period or drain, and keep it out while
                  this is true.
                type: boolean
                default: false
              killIfCommands:
                description: Programs that trigger a reclaim when they start on the machine. Requires the reclaim
                  agent.
                type: array
                items:
                  type: string
                  maxLength: 256
                  minLength: 1
                x-kubernetes-list-type: atomic
                maxItems: 100
              nodeTaints:
                description: Cluster API only. Taints to apply to the machine's node.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Taint key.
                      type: string
                      maxLength: 1024
                    value:
                      description: Taint value. An empty value is the same as none.
                      type: string
                      maxLength: 1024
                      nullable: true
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
                maxItems: 256
            required:
            - schedule
            x-kubernetes-validations:
            - rule: has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))
              message: set either slotRef, or all of clusterName, bootstrapSpec and infrastructureSpec
              reason: FieldValueRequired
            - rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec)
                || has(self.machineTemplate) || has(self.version) || has(self.nodeTaints) || has(self.kubeconfigSecretRef))'
              message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate, version, nodeTaints and
                kubeconfigSecretRef are only for Cluster API: remove them, or remove slotRef'
              reason: FieldValueForbidden
            - rule: has(self.slotRef) || !has(self.mode) || self.mode != 'OnDemandOutsideWindows'
              message: 'mode "OnDemandOutsideWindows" needs slotRef, because a Cluster API machine cannot be woken
                on demand: remove mode'
              reason: FieldValueForbidden
            - rule: has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)
              message: 'slotRef is immutable: delete this ScheduledMachine and create a new one'
              reason: FieldValueForbidden
          status:
            type: object
            description: Observed state of the schedule and its machine.
            properties:
              phase:
                description: Current phase.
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
                description: Human-readable explanation of the phase.
                type: string
                maxLength: 32768
              ready:
                description: Whether the phase is `Active`. The `MachineReady` condition shows whether the node
                  is ready.
                type: boolean
              inSchedule:
                description: Whether a window is open.
                type: boolean
              nextActivation:
                description: When the next window opens.
                type: string
                format: date-time
                maxLength: 64
              nextCleanup:
                description: When the current window closes. During a grace period, when the grace period ends.
                type: string
                format: date-time
                maxLength: 64
              lastScheduledTime:
                description: When the schedule last requested the machine.
                type: string
                format: date-time
                maxLength: 64
              shutdownStartedAt:
                description: When the current grace period started.
                type: string
                format: date-time
                maxLength: 64
              nodeRef:
                description: The machine's node.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              workloadCluster:
                description: The cluster of the machine's node, unless that is the cluster in which the operator
                  runs.
                type: object
                properties:
                  secretName:
                    description: Name of the Secret with the cluster's kubeconfig.
                    type: string
                    maxLength: 316
                  serverHash:
                    description: Hash of the API server's address. It shows whether a changed kubeconfig still refers
                      to the same cluster.
                    type: string
                    maxLength: 316
                required:
                - secretName
                - serverHash
              providerID:
                description: Provider ID of the machine.
                type: string
                maxLength: 1024
              machineRef:
                description: The Cluster API Machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              bootstrapRef:
                description: The Cluster API bootstrap config.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              infrastructureRef:
                description: The Cluster API infrastructure object.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              claimRef:
                description: The active claim of the slot.
                type: object
                properties:
                  name:
                    description: Name of the claim.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the claim.
                    type: string
                    maxLength: 316
                  call:
                    description: Source of the first request of the claim.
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
                required:
                - name
                - uid
              appliedNodeTaints:
                description: Taints that the operator added to the node.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Taint key.
                      type: string
                      maxLength: 1024
                    value:
                      description: Taint value. An empty value is the same as none.
                      type: string
                      maxLength: 1024
                      nullable: true
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
                maxItems: 256
              spotSchedule:
                description: The last known answer of the schedule provider. Only set if `spec.schedule` is a reference.
                type: object
                properties:
                  resolved:
                    description: Whether the schedule provider currently gives an answer.
                    type: boolean
                  active:
                    description: The last known answer. It holds while `resolved` is false. Without one, unset or
                      false.
                    type: boolean
                  reason:
                    description: Reason of the SpotScheduleResolved condition.
                    type: string
                    maxLength: 316
                  message:
                    description: Message of the SpotScheduleResolved condition.
                    type: string
                    maxLength: 32768
                  providerGeneration:
                    description: The schedule provider's `status.observedGeneration` at its last answer. Informational.
                    type: integer
                    format: int64
                  lastTransitionTime:
                    description: When `active` last changed.
                    type: string
                    format: date-time
                    maxLength: 64
              reclaim:
                description: The most recent emergency reclaim.
                type: object
                properties:
                  nodeName:
                    description: Name of the reclaimed node.
                    type: string
                    maxLength: 316
                  nodeUid:
                    description: UID of the node.
                    type: string
                    maxLength: 316
                  reason:
                    description: Reason given in the request.
                    type: string
                    maxLength: 1024
                  requestedAt:
                    description: Time given in the request.
                    type: string
                    maxLength: 316
                  byHand:
                    description: A user reclaimed this Cluster API machine manually, so enabling the schedule does
                      not return it.
                    type: boolean
                  handledAt:
                    description: When the reclaim was completed.
                    type: string
                    format: date-time
                    maxLength: 64
                  disabledGeneration:
                    description: First generation observed after the reclaim disabled the schedule.
                    type: integer
                    format: int64
                  returnedAt:
                    description: When the schedule returned the machine to the cluster.
                    type: string
                    format: date-time
                    maxLength: 64
                  returns:
                    description: Number of automatic returns in short succession. Each one increases the delay before
                      the next.
                    type: integer
                    format: int64
              conditions:
                description: Conditions of the ScheduledMachine.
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
              skipUntil:
                description: Retired. Only an upgrade reads this field.
                type: string
                format: date-time
                maxLength: 64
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
      description: Phase of the ScheduledMachine.
    - name: Ready
      type: boolean
      jsonPath: .status.ready
      description: Whether the phase is Active.
    - name: InSchedule
      type: boolean
      jsonPath: .status.inSchedule
      description: Whether a window is open.
    - name: Enabled
      type: boolean
      jsonPath: .spec.enabled
      description: Whether spec.enabled is true.
    - name: Schedule
      type: string
      jsonPath: .spec.schedule.kind
      description: Kind of the schedule provider.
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
      description: Whether the kill switch is on.
    - name: Next
      type: string
      jsonPath: .status.conditions[?(@.type=="Scheduled")].message
      description: The next scheduled change.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: ScheduleEnabled
      type: boolean
      jsonPath: .spec.schedule.enabled
      description: False after a reclaim of an inline schedule.
      priority: 1
  - name: v1alpha1
    served: true
    storage: false
    schema:
      openAPIV3Schema:
        type: object
        description: A machine that joins and leaves the cluster on a schedule.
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
            description: The machine, its schedule and how it is removed.
            type: object
            properties:
              enabled:
                description: 'If false, the machine is removed gracefully and stays out of the cluster, unless a
                  user claims its slot.


                  Do not set this field in Git, because a reclaim sets it to false if `schedule` refers to a provider.'
                type: boolean
                default: true
              schedule:
                description: When the machine is in the cluster.
                type: object
                properties:
                  daysOfWeek:
                    description: Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated
                      by commas.
                    items:
                      maxLength: 1024
                      x-kubernetes-int-or-string: true
                    x-kubernetes-preserve-unknown-fields: true
                    maxLength: 1024
                    maxItems: 256
                  hoursOfDay:
                    description: Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list
                      several, separated by commas.
                    items:
                      maxLength: 1024
                      x-kubernetes-int-or-string: true
                    x-kubernetes-preserve-unknown-fields: true
                    maxLength: 1024
                    maxItems: 256
                  windows:
                    description: Time ranges with minute precision, in addition to `hoursOfDay`.
                    type: array
                    items:
                      type: object
                      properties:
                        days:
                          description: Days on which the window starts, for example `mon-fri`. Empty means every
                            day.
                          items:
                            type: string
                            maxLength: 316
                          x-kubernetes-preserve-unknown-fields: true
                          maxLength: 316
                          maxItems: 7
                        from:
                          description: Start time (inclusive), for example `"22:30"`.
                          maxLength: 16
                          x-kubernetes-int-or-string: true
                        to:
                          description: End time (exclusive). Use `"24:00"` for midnight. A time before `from` is
                            on the next day.
                          maxLength: 16
                          x-kubernetes-int-or-string: true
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
                          description: First day, for example `"2026-12-24"`, or `"12-24"` for every year.
                          type: string
                          maxLength: 16
                        to:
                          description: Last day (inclusive), in the same format. Defaults to `from`. A yearly range
                            can cross the new year.
                          type: string
                          maxLength: 16
                        reason:
                          description: Human-readable reason.
                          type: string
                          maxLength: 256
                      required:
                      - from
                    x-kubernetes-list-type: atomic
                    maxItems: 512
                  timezone:
                    description: Time zone of the schedule, for example `Europe/Berlin`. The default is UTC.
                    type: string
                    maxLength: 64
                  apiVersion:
                    description: API group and version of the schedule provider. The group must be `spotschedules.5spot.finos.org`.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^spotschedules[.]5spot[.]finos[.]org/[A-Za-z0-9][-A-Za-z0-9.]*$')
                      message: 'not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org,
                        as in spotschedules.5spot.finos.org/v1alpha1'
                      messageExpression: '''"'' + self + ''" is not the apiVersion of a schedule provider: use the
                        group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'''
                  kind:
                    description: Kind of the schedule provider, for example `TimeBasedSpotSchedule`.
                    type: string
                    maxLength: 63
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z][A-Za-z0-9]*$')
                      message: 'not a kind: use letters and digits, with an upper-case letter first'
                      messageExpression: '''"'' + self + ''" is not a kind: use letters and digits, with an upper-case
                        letter first'''
                  name:
                    description: Name of the schedule provider, in the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  enabled:
                    description: Whether the schedule is enabled. Do not set this field in Git, because a reclaim
                      sets it to false.
                    type: boolean
                    default: true
                x-kubernetes-validations:
                - rule: has(self.apiVersion) == has(self.kind) && has(self.kind) == has(self.name)
                  message: 'a reference to a schedule provider is incomplete: set all of apiVersion, kind and name'
                  reason: FieldValueRequired
                - rule: '!has(self.kind) || (!has(self.windows) || size(self.windows) == 0) && (!has(self.exceptions)
                    || size(self.exceptions) == 0)'
                  message: 'windows and exceptions cannot be combined with a schedule provider: remove them, or
                    remove apiVersion, kind and name'
                  reason: FieldValueForbidden
              slotRef:
                description: The slot that follows this schedule. Immutable. Omit it to create the machine with
                  Cluster API instead.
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
              mode:
                description: 'Slots only. `Always` requests the machine while a window is open. `OnDemand` only
                  allows other requests then.


                  `OnDemandOutsideWindows` is like `Always`, but allows other requests at any time. A user''s claim
                  always counts.

                  Defaults to `OnDemandOutsideWindows` for a standalone machine, and to `Always` for a node.'
                type: string
                enum:
                - Always
                - OnDemand
                - OnDemandOutsideWindows
              clusterName:
                description: The Cluster API cluster that the machine joins. Requires `bootstrapSpec` and `infrastructureSpec`.
                type: string
                maxLength: 63
                minLength: 1
              kubeconfigSecretRef:
                description: Kubeconfig of the cluster that the machine joins. Defaults to the Secret `<clusterName>-kubeconfig`,
                  if any.
                type: object
                properties:
                  name:
                    description: Name of the Secret.
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  key:
                    description: Key of the kubeconfig in the Secret.
                    type: string
                    maxLength: 253
                    minLength: 1
                    default: value
                required:
                - name
                nullable: true
              bootstrapSpec:
                description: The Cluster API bootstrap config to create for the machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                    maxLength: 1024
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 1024
                  metadata:
                    description: Labels and annotations for the object.
                    type: object
                    properties:
                      labels:
                        description: Labels to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 1024
                        maxProperties: 256
                      annotations:
                        description: Annotations to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 262144
                        maxProperties: 256
                      name:
                        description: Must not be set. The operator names the object.
                        type: string
                        maxLength: 316
                      namespace:
                        description: Must not be set. The object is created in the namespace of the ScheduledMachine.
                        type: string
                        maxLength: 316
                  spec:
                    description: Spec of the object, passed on unchanged. An empty spec is left out, unless the
                      kind requires one.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
              infrastructureSpec:
                description: The Cluster API infrastructure object to create for the machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.
                    type: string
                    maxLength: 1024
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 1024
                  metadata:
                    description: Labels and annotations for the object.
                    type: object
                    properties:
                      labels:
                        description: Labels to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 1024
                        maxProperties: 256
                      annotations:
                        description: Annotations to add to the object.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 262144
                        maxProperties: 256
                      name:
                        description: Must not be set. The operator names the object.
                        type: string
                        maxLength: 316
                      namespace:
                        description: Must not be set. The object is created in the namespace of the ScheduledMachine.
                        type: string
                        maxLength: 316
                  spec:
                    description: Spec of the object, passed on unchanged. An empty spec is left out, unless the
                      kind requires one.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - apiVersion
                - kind
              machineTemplate:
                description: Labels and annotations for the Cluster API Machine.
                type: object
                properties:
                  labels:
                    description: Labels to add to the object.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 1024
                    maxProperties: 256
                  annotations:
                    description: Annotations to add to the object.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 262144
                    maxProperties: 256
                nullable: true
              version:
                description: Cluster API only. Kubernetes version of new Machines, such as `v1.34.1`. Defaults to
                  the cluster's version.
                type: string
                maxLength: 256
                minLength: 1
              kata:
                description: Has no effect. Accepted for compatibility with 5-Spot manifests, and reported in a
                  condition.
                type: object
                properties:
                  kind:
                    description: Kind of the source.
                    type: string
                    enum:
                    - ConfigMap
                    - Secret
                  name:
                    description: Name of the source.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the source.
                    type: string
                    maxLength: 316
                    default: 5spot-system
                  key:
                    description: Key of the configuration in the source.
                    type: string
                    maxLength: 316
                    default: kata-containers.toml
                  restartService:
                    description: The systemd unit that 5-Spot restarts.
                    type: string
                    maxLength: 316
                    default: k0sworker.service
                required:
                - kind
                - name
                nullable: true
              priority:
                description: Has no effect. Accepted for compatibility with 5-Spot manifests.
                type: integer
                format: int64
                minimum: 0
                maximum: 255
                default: 50
              gracefulShutdownTimeout:
                description: Grace period after the window closes. The node is cordoned, and its pods can finish
                  before the drain starts.
                maxLength: 1024
                x-kubernetes-int-or-string: true
                default: 5m
              nodeDrainTimeout:
                description: Timeout of the drain that follows the grace period. A pod that cannot be evicted can
                  keep the machine longer.
                maxLength: 1024
                x-kubernetes-int-or-string: true
                default: 5m
              killSwitch:
                description: Remove the machine immediately, without grace period or drain, and keep it out while
                  this is true.
                type: boolean
                default: false
              killIfCommands:
                description: Programs that trigger a reclaim when they start on the machine. Requires the reclaim
                  agent.
                type: array
                items:
                  type: string
                  maxLength: 256
                  minLength: 1
                x-kubernetes-list-type: atomic
                maxItems: 100
              nodeTaints:
                description: Cluster API only. Taints to apply to the machine's node.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Taint key.
                      type: string
                      maxLength: 1024
                    value:
                      description: Taint value. An empty value is the same as none.
                      type: string
                      maxLength: 1024
                      nullable: true
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
                maxItems: 256
            required:
            - schedule
            x-kubernetes-validations:
            - rule: has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))
              message: set either slotRef, or all of clusterName, bootstrapSpec and infrastructureSpec
              reason: FieldValueRequired
            - rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec)
                || has(self.machineTemplate) || has(self.version) || has(self.nodeTaints) || has(self.kubeconfigSecretRef))'
              message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate, version, nodeTaints and
                kubeconfigSecretRef are only for Cluster API: remove them, or remove slotRef'
              reason: FieldValueForbidden
            - rule: has(self.slotRef) || !has(self.mode) || self.mode != 'OnDemandOutsideWindows'
              message: 'mode "OnDemandOutsideWindows" needs slotRef, because a Cluster API machine cannot be woken
                on demand: remove mode'
              reason: FieldValueForbidden
            - rule: has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)
              message: 'slotRef is immutable: delete this ScheduledMachine and create a new one'
              reason: FieldValueForbidden
          status:
            type: object
            description: Observed state of the schedule and its machine.
            properties:
              phase:
                description: Current phase.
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
                description: Human-readable explanation of the phase.
                type: string
                maxLength: 32768
              ready:
                description: Whether the phase is `Active`. The `MachineReady` condition shows whether the node
                  is ready.
                type: boolean
              inSchedule:
                description: Whether a window is open.
                type: boolean
              nextActivation:
                description: When the next window opens.
                type: string
                format: date-time
                maxLength: 64
              nextCleanup:
                description: When the current window closes. During a grace period, when the grace period ends.
                type: string
                format: date-time
                maxLength: 64
              lastScheduledTime:
                description: When the schedule last requested the machine.
                type: string
                format: date-time
                maxLength: 64
              shutdownStartedAt:
                description: When the current grace period started.
                type: string
                format: date-time
                maxLength: 64
              nodeRef:
                description: The machine's node.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              workloadCluster:
                description: The cluster of the machine's node, unless that is the cluster in which the operator
                  runs.
                type: object
                properties:
                  secretName:
                    description: Name of the Secret with the cluster's kubeconfig.
                    type: string
                    maxLength: 316
                  serverHash:
                    description: Hash of the API server's address. It shows whether a changed kubeconfig still refers
                      to the same cluster.
                    type: string
                    maxLength: 316
                required:
                - secretName
                - serverHash
              providerID:
                description: Provider ID of the machine.
                type: string
                maxLength: 1024
              machineRef:
                description: The Cluster API Machine.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              bootstrapRef:
                description: The Cluster API bootstrap config.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              infrastructureRef:
                description: The Cluster API infrastructure object.
                type: object
                properties:
                  apiVersion:
                    description: API group and version of the object.
                    type: string
                    maxLength: 316
                  kind:
                    description: Kind of the object.
                    type: string
                    maxLength: 316
                  name:
                    description: Name of the object.
                    type: string
                    maxLength: 316
                  namespace:
                    description: Namespace of the object. Empty means the namespace of the ScheduledMachine.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the object.
                    type: string
                    maxLength: 316
                required:
                - name
              claimRef:
                description: The active claim of the slot.
                type: object
                properties:
                  name:
                    description: Name of the claim.
                    type: string
                    maxLength: 316
                  uid:
                    description: UID of the claim.
                    type: string
                    maxLength: 316
                  call:
                    description: Source of the first request of the claim.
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
                required:
                - name
                - uid
              appliedNodeTaints:
                description: Taints that the operator added to the node.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: Taint key.
                      type: string
                      maxLength: 1024
                    value:
                      description: Taint value. An empty value is the same as none.
                      type: string
                      maxLength: 1024
                      nullable: true
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: atomic
                maxItems: 256
              spotSchedule:
                description: The last known answer of the schedule provider. Only set if `spec.schedule` is a reference.
                type: object
                properties:
                  resolved:
                    description: Whether the schedule provider currently gives an answer.
                    type: boolean
                  active:
                    description: The last known answer. It holds while `resolved` is false. Without one, unset or
                      false.
                    type: boolean
                  reason:
                    description: Reason of the SpotScheduleResolved condition.
                    type: string
                    maxLength: 316
                  message:
                    description: Message of the SpotScheduleResolved condition.
                    type: string
                    maxLength: 32768
                  providerGeneration:
                    description: The schedule provider's `status.observedGeneration` at its last answer. Informational.
                    type: integer
                    format: int64
                  lastTransitionTime:
                    description: When `active` last changed.
                    type: string
                    format: date-time
                    maxLength: 64
              reclaim:
                description: The most recent emergency reclaim.
                type: object
                properties:
                  nodeName:
                    description: Name of the reclaimed node.
                    type: string
                    maxLength: 316
                  nodeUid:
                    description: UID of the node.
                    type: string
                    maxLength: 316
                  reason:
                    description: Reason given in the request.
                    type: string
                    maxLength: 1024
                  requestedAt:
                    description: Time given in the request.
                    type: string
                    maxLength: 316
                  byHand:
                    description: A user reclaimed this Cluster API machine manually, so enabling the schedule does
                      not return it.
                    type: boolean
                  handledAt:
                    description: When the reclaim was completed.
                    type: string
                    format: date-time
                    maxLength: 64
                  disabledGeneration:
                    description: First generation observed after the reclaim disabled the schedule.
                    type: integer
                    format: int64
                  returnedAt:
                    description: When the schedule returned the machine to the cluster.
                    type: string
                    format: date-time
                    maxLength: 64
                  returns:
                    description: Number of automatic returns in short succession. Each one increases the delay before
                      the next.
                    type: integer
                    format: int64
              conditions:
                description: Conditions of the ScheduledMachine.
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
              skipUntil:
                description: Retired. Only an upgrade reads this field.
                type: string
                format: date-time
                maxLength: 64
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
      description: Phase of the ScheduledMachine.
    - name: Ready
      type: boolean
      jsonPath: .status.ready
      description: Whether the phase is Active.
    - name: InSchedule
      type: boolean
      jsonPath: .status.inSchedule
      description: Whether a window is open.
    - name: Enabled
      type: boolean
      jsonPath: .spec.enabled
      description: Whether spec.enabled is true.
    - name: Schedule
      type: string
      jsonPath: .spec.schedule.kind
      description: Kind of the schedule provider.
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
      description: Whether the kill switch is on.
    - name: Next
      type: string
      jsonPath: .status.conditions[?(@.type=="Scheduled")].message
      description: The next scheduled change.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: ScheduleEnabled
      type: boolean
      jsonPath: .spec.schedule.enabled
      description: False after a reclaim of an inline schedule.
      priority: 1
