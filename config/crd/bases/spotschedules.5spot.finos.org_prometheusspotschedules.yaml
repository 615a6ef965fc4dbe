# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: prometheusspotschedules.spotschedules.5spot.finos.org
  annotations:
    homelab-autoscaler.dev/schema: '24'
spec:
  group: spotschedules.5spot.finos.org
  names:
    kind: PrometheusSpotSchedule
    listKind: PrometheusSpotScheduleList
    plural: prometheusspotschedules
    singular: prometheusspotschedule
    shortNames:
    - pss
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
        description: A schedule provider that is active while the value of a Prometheus query is above or below
          a threshold.
        properties:
          apiVersion:
            type: string
            description: '`spotschedules.5spot.finos.org/v1alpha1`.'
          kind:
            type: string
            description: '`PrometheusSpotSchedule`.'
          metadata:
            type: object
          spec:
            description: The query and its threshold.
            type: object
            properties:
              server:
                description: Name of the Prometheus server, from the Helm value `prometheusSchedules.servers`.
                type: string
                maxLength: 63
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit
                    at each end'
                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and
                    dashes, with a letter or digit at each end'''
                default: default
              query:
                description: PromQL query that returns one series or a scalar.
                type: string
                maxLength: 4096
                minLength: 1
              activeWhen:
                description: The side of the threshold on which the schedule provider is active.
                type: string
                enum:
                - Above
                - Below
              threshold:
                description: The value to compare with, for example `0.15`.
                maxLength: 32
                x-kubernetes-preserve-unknown-fields: true
                maxItems: 0
                maxProperties: 0
                not:
                  enum:
                  - true
                  - false
                  - []
                  - {}
                minLength: 1
                minimum: -1000000000000000
                maximum: 1000000000000000
                pattern: ^-?[0-9]+([.][0-9]+)?$|$ use a number such as 0.15 or -20
              hysteresis:
                description: Once active, stay active until the value is this far on the other side of the threshold.
                maxLength: 32
                x-kubernetes-preserve-unknown-fields: true
                maxItems: 0
                maxProperties: 0
                not:
                  enum:
                  - true
                  - false
                  - []
                  - {}
                minLength: 1
                minimum: 0
                maximum: 1000000000000000
                pattern: ^[0-9]+([.][0-9]+)?$|$ use a number without a sign, such as 0.02
                default: '0'
              minOnTime:
                description: Stay active for at least this long.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 604800
                  message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
                default: 0s
              minOffTime:
                description: After being active, stay inactive for at least this long.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 604800
                  message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
                default: 0s
              interval:
                description: Time between two queries.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) != string || !self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') || 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() >= 1
                  message: 'too short: use at least 1s'
                  messageExpression: '''"'' + string(self) + ''" is too short: use at least 1s'''
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 86400
                  message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
                default: 1m0s
              maxAge:
                description: Older data makes the schedule provider not ready. Unless `query` is a plain selector,
                  set `timestampQuery`.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) != string || !self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') || 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() >= 1
                  message: 'too short: use at least 1s'
                  messageExpression: '''"'' + string(self) + ''" is too short: use at least 1s'''
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 604800
                  message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
                default: 5m0s
              timestampQuery:
                description: PromQL query that returns when the data was measured, in Unix seconds. Defaults to
                  `timestamp(<query>)`.
                type: string
                maxLength: 4096
              enabled:
                description: If false, `status.active` is false, so the machines that follow this schedule provider
                  are removed.
                type: boolean
                default: true
            required:
            - query
            - activeWhen
            - threshold
          status:
            type: object
            description: The result of the query.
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
              value:
                description: The query's value when this status was written. It is not updated for every query.
                type: string
                maxLength: 32
              validUntil:
                description: After this time, ScheduledMachines wait for a new result, for example when the operator
                  has been down.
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
    - name: Value
      type: string
      jsonPath: .status.value
      description: A recent value of the query.
    - name: When
      type: string
      jsonPath: .spec.activeWhen
      description: The side of the threshold on which it is active.
    - name: Threshold
      type: string
      jsonPath: .spec.threshold
      description: The value to compare with.
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      description: Reason of the Ready condition.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
