# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodehistories.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '24'
spec:
  group: infra.homecluster.dev
  names:
    kind: NodeHistory
    listKind: NodeHistoryList
    plural: nodehistories
    singular: nodehistory
    shortNames:
    - nh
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
        description: The boots and the monthly energy of a machine. The operator writes it. It has its slot's name
          and outlasts it.
        properties:
          apiVersion:
            type: string
            description: '`infra.homecluster.dev/v2alpha1`.'
          kind:
            type: string
            description: '`NodeHistory`.'
          metadata:
            type: object
          spec:
            description: The history. It is not a status, because backups leave that out.
            type: object
            properties:
              since:
                description: The list of boots is complete from this time on.
                type: string
                format: date-time
                maxLength: 64
              boots:
                description: The boots of the last 35 days, oldest first.
                type: array
                items:
                  type: object
                  properties:
                    from:
                      description: When the startup was sent, or else when the operator first saw the machine running.
                      type: string
                      format: date-time
                      maxLength: 64
                    until:
                      description: When the machine went off. Absent while it is on.
                      type: string
                      format: date-time
                      maxLength: 64
                    startInSlot:
                      description: The start according to the slot's record, if an upgrade has converted that record
                        with a later one.
                      type: string
                      format: date-time
                      maxLength: 64
                    wokenBy:
                      description: Who or what woke the machine, for example `a schedule`. Empty if that is unknown.
                      type: string
                      maxLength: 200
                    stretches:
                      description: What kept the machine on, oldest first. Nothing is known about the time before
                        the first stretch.
                      type: array
                      items:
                        type: object
                        properties:
                          from:
                            description: Start of the stretch.
                            type: string
                            format: date-time
                            maxLength: 64
                          causes:
                            description: Who or what kept the machine on, for example `a user (alice)`. Empty while
                              the machine was idle.
                            type: array
                            items:
                              type: string
                              maxLength: 200
                            x-kubernetes-list-type: atomic
                            maxItems: 5
                          intent:
                            description: '`User` or `Configuration`, if the machine was meant to stay on.'
                            type: string
                            maxLength: 1024
                        required:
                        - from
                      x-kubernetes-list-type: atomic
                      maxItems: 500
                    ending:
                      description: How the boot has ended, for example `NotRequested`. A shutdown can set it before
                        or after `until`.
                      type: string
                      maxLength: 1024
                  required:
                  - from
                x-kubernetes-list-type: atomic
                maxItems: 1000
              gaps:
                description: The periods of the last 35 days in which the power state is unknown, oldest first.
                type: array
                items:
                  type: object
                  properties:
                    from:
                      description: Start of the gap.
                      type: string
                      format: date-time
                      maxLength: 64
                    until:
                      description: End of the gap. Absent while it lasts.
                      type: string
                      format: date-time
                      maxLength: 64
                    cause:
                      description: '`OperatorDown`, `Reclaimed`, `NoAnswer` or `NotManaged`.'
                      type: string
                      maxLength: 1024
                  required:
                  - from
                  - cause
                x-kubernetes-list-type: atomic
                maxItems: 200
              months:
                description: The current month and the 24 before it, oldest first. They end at `checkpoint.at`.
                type: array
                items:
                  type: object
                  properties:
                    month:
                      description: The month, for example `2026-03`.
                      type: string
                      maxLength: 7
                      minLength: 7
                    onSeconds:
                      description: How long the machine was on.
                      type: integer
                      format: int64
                    joules:
                      description: Energy used, both while on and while off.
                      type: integer
                      format: int64
                    measuredJoules:
                      description: The part of `joules` that was measured by a meter.
                      type: integer
                      format: int64
                    savedJoules:
                      description: Energy saved by being off instead of idle.
                      type: integer
                      format: int64
                    unknownSeconds:
                      description: How long the power state was unknown.
                      type: integer
                      format: int64
                    unknownWattsSeconds:
                      description: The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included
                        in `joules`.
                      type: integer
                      format: int64
                    currency:
                      description: Currency of the two amounts. Absent until the pool has a price.
                      type: string
                      maxLength: 16
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^[A-Z]{3}$')
                        message: 'not a currency: use a three-letter code, such as EUR'
                        messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such
                          as EUR'''
                    costMicros:
                      description: Cost of `joules` at the price of that time, in millionths of the currency unit.
                      type: integer
                      format: int64
                    savedCostMicros:
                      description: The same for `savedJoules`.
                      type: integer
                      format: int64
                  required:
                  - month
                x-kubernetes-list-type: atomic
                maxItems: 256
              checkpoint:
                description: The part of the slot's `status.energy` that the months already include.
                type: object
                properties:
                  at:
                    description: When the months were last updated.
                    type: string
                    format: date-time
                    maxLength: 64
                  since:
                    description: Start of the slot's energy record. A new slot has another.
                    type: string
                    format: date-time
                    maxLength: 64
                  days:
                    description: The slot's last days as of that time.
                    type: array
                    items:
                      type: object
                      properties:
                        date:
                          description: The date, for example `2026-03-29`.
                          type: string
                          maxLength: 10
                          minLength: 10
                        onSeconds:
                          description: How long the machine was on.
                          type: integer
                          format: int64
                          minimum: 0
                        joules:
                          description: Energy used, both while on and while off.
                          type: integer
                          format: int64
                          minimum: 0
                        measuredJoules:
                          description: The part of `joules` that was measured by a meter.
                          type: integer
                          format: int64
                          minimum: 0
                        savedJoules:
                          description: Energy saved by being off instead of idle.
                          type: integer
                          format: int64
                          minimum: 0
                        unknownSeconds:
                          description: How long the power state was unknown.
                          type: integer
                          format: int64
                          minimum: 0
                        unknownWattsSeconds:
                          description: The part of `onSeconds` with neither a meter nor `watts.idle`. It is not
                            included in `joules`.
                          type: integer
                          format: int64
                          minimum: 0
                      required:
                      - date
                      - onSeconds
                      - joules
                    x-kubernetes-list-type: atomic
                    maxItems: 64
                  openInterval:
                    description: The slot's open interval. Absent once the slot is deleted.
                    type: object
                    properties:
                      from:
                        description: Start of the interval.
                        type: string
                        format: date-time
                        maxLength: 64
                      state:
                        description: State of the machine in the interval.
                        type: string
                        enum:
                        - 'on'
                        - 'off'
                        - unknown
                      watts:
                        description: Estimated power in this state, from the slot's `watts`. Absent if that is not
                          set.
                        type: number
                        minimum: 0
                      savedWatts:
                        description: Power saved compared with `watts.idle`.
                        type: number
                        minimum: 0
                      source:
                        description: How the interval will be accounted. Absent during startup until the Job has
                          reported.
                        type: string
                        enum:
                        - measured
                        - estimated
                        - mixed
                      meterJoules:
                        description: Meter total read by the startup Job.
                        type: integer
                        format: int64
                        minimum: 0
                      pricePerKWh:
                        description: The pool's price at the start of the interval, for the cost counter.
                        type: string
                        maxLength: 16
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                          message: 'not a rate: use a quoted decimal number, such as "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: use a quoted decimal number, such
                            as "0.012"'''
                    required:
                    - from
                    - state
                  timeZone:
                    description: The pool's time zone.
                    type: string
                    maxLength: 128
                    default: UTC
                  pricePerKWh:
                    description: The pool's price from that time on.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                      message: 'not a rate: use a quoted decimal number, such as "0.012"'
                      messageExpression: '''"'' + self + ''" is not a rate: use a quoted decimal number, such as
                        "0.012"'''
                  currency:
                    description: Currency of the price.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z]{3}$')
                      message: 'not a currency: use a three-letter code, such as EUR'
                      messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such as
                        EUR'''
                required:
                - at
                - since
              pool:
                description: The machine's latest pool.
                type: string
                maxLength: 253
              reportedCause:
                description: The cause that the last `NotSleeping` event has named. Empty again once the machine
                  sleeps.
                type: string
                maxLength: 200
            default: {}
        required:
        - spec
    additionalPrinterColumns:
    - name: Pool
      type: string
      jsonPath: .spec.pool
      description: The machine's latest pool.
    - name: Updated
      type: date
      jsonPath: .spec.checkpoint.at
      description: Time since the last change.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
