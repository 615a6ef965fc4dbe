# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: timebasedspotschedules.spotschedules.5spot.finos.org
  annotations:
    homelab-autoscaler.dev/schema: '24'
spec:
  group: spotschedules.5spot.finos.org
  names:
    kind: TimeBasedSpotSchedule
    listKind: TimeBasedSpotScheduleList
    plural: timebasedspotschedules
    singular: timebasedspotschedule
    shortNames:
    - tbss
    categories:
    - homelab-autoscaler
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: A schedule provider that is active during time windows. Many ScheduledMachines can share it.
        properties:
          apiVersion:
            type: string
            description: '`spotschedules.5spot.finos.org/v1alpha1`.'
          kind:
            type: string
            description: '`TimeBasedSpotSchedule`.'
          metadata:
            type: object
          spec:
            description: The time windows.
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
                description: Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list several,
                  separated by commas.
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
                      description: Days on which the window starts, for example `mon-fri`. Empty means every day.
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
                      description: End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on
                        the next day.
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
              enabled:
                description: If false, `status.active` is false, so the machines that follow this schedule provider
                  are removed.
                type: boolean
                default: true
          status:
            type: object
            description: Whether a window is open, and when that changes.
            properties:
              active:
                description: Whether the machines that follow this schedule provider should be in the cluster.
                type: boolean
              lastTransitionTime:
                description: When `active` last changed. Unset if it has never been true.
                type: string
                format: date-time
                maxLength: 64
              conditions:
                description: The `Ready` condition. Unless it is True, ScheduledMachines keep their last known answer.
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
              nextTransitionTime:
                description: When `active` changes next.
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
    - name: Active
      type: boolean
      jsonPath: .status.active
      description: Whether its machines should be on.
    - name: Enabled
      type: boolean
      jsonPath: .spec.enabled
      description: Whether the schedule provider is enabled.
    - name: Timezone
      type: string
      jsonPath: .spec.timezone
      description: Time zone of the windows.
    - name: NextTransition
      type: string
      jsonPath: .status.nextTransitionTime
      description: When a window opens or closes next.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
