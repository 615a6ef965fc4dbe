{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: groups.infra.homecluster.dev
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: infra.homecluster.dev
  names:
    categories:
      - homelab-autoscaler
    kind: Group
    listKind: GroupList
    plural: groups
    shortNames:
      - pool
      - pools
    singular: group
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'Number of slots in the pool.'
          jsonPath: '.status.slots'
          name: Slots
          type: integer
        - description: 'Machines with a kubelet heartbeat or a successful probe.'
          jsonPath: '.status.on'
          name: 'On'
          type: integer
        - description: 'Machines without a kubelet heartbeat.'
          jsonPath: '.status.off'
          name: 'Off'
          type: integer
        - description: 'Number of requested machines.'
          jsonPath: '.status.target'
          name: Target
          type: integer
        - description: 'Health of the pool.'
          jsonPath: '.status.health'
          name: Health
          type: string
        - description: 'Whether power operations are frozen. The Frozen condition gives the reason and end time.'
          jsonPath: '.status.conditions[?(@.type=="Frozen")].status'
          name: Frozen
          type: string
        - description: 'State of the pool''s UPS.'
          jsonPath: '.status.ups.state'
          name: UPS
          type: string
        - description: 'Time since the target size changed.'
          jsonPath: '.status.lastScaleAt'
          name: LastScale
          type: date
        - description: 'The last change of the target size.'
          jsonPath: '.status.lastScaleAction'
          name: Last-Action
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'Charge of the UPS in percent.'
          jsonPath: '.status.ups.charge'
          name: Charge
          priority: 1
          type: integer
        - description: 'Which pending pods wake a machine.'
          jsonPath: '.spec.wakeOnDemand.pods'
          name: Wake-For
          priority: 1
          type: string
        - description: 'Pending pods that no machine can take.'
          jsonPath: '.status.wakeOnDemand.unservedPods'
          name: Unserved
          priority: 1
          type: integer
        - description: 'Time off before a maintenance wake.'
          jsonPath: '.spec.maintenance.afterOff'
          name: Maintenance
          priority: 1
          type: string
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: |-
            A pool of machines. A slot joins the pool through the label `infra.homecluster.dev/group` or `group`.

            Scaling options that are not set fall back to Cluster Autoscaler's flags.
          properties:
            apiVersion:
              description: '`infra.homecluster.dev/v2alpha1`.'
              type: string
            kind:
              description: '`Group`.'
              type: string
            metadata:
              type: object
            spec:
              default: {}
              description: 'Scaling options and node settings of the pool.'
              properties:
                adoptRunningMachines:
                  default: true
                  description: 'Keep a machine on if it is already running when its slot is created. If false, it is powered off.'
                  type: boolean
                bootSpacing:
                  description: 'Retired. Only an upgrade reads this field.'
                  maxLength: 32
                  pattern: '^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'
                  type: string
                drain:
                  default: {}
                  description: 'How a node is drained before its machine is powered off.'
                  properties:
                    onTimeout:
                      default: Wait
                      description: '`Wait` keeps the machine on while pods remain. `Force` deletes them, even past a PodDisruptionBudget.'
                      enum:
                        - Wait
                        - Force
                      type: string
                    timeout:
                      default: '5m0s'
                      description: 'How long the pods have to leave the node before `onTimeout` applies.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 315360000'
                  type: object
                energy:
                  description: 'Electricity price and time zone for the energy report.'
                  properties:
                    currency:
                      description: 'Currency of the price, for example `EUR`. Amounts are never converted.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a currency: use a three-letter code, such as EUR'
                          messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such as EUR'''
                          rule: 'self.matches(''^[A-Z]{3}$'')'
                    pricePerKWh:
                      description: 'Price per kilowatt-hour. Requires `currency`. If omitted, no cost is shown.'
                      maxItems: 0
                      maxLength: 16
                      maxProperties: 0
                      maximum: 999999
                      minLength: 1
                      minimum: 0
                      not:
                        enum:
                          - true
                          - false
                          - []
                          - {}
                      pattern: '^[0-9]+([.][0-9]+)?$|$ use a number with a decimal point and no currency, such as 0.32'
                      x-kubernetes-preserve-unknown-fields: true
                    timeZone:
                      default: UTC
                      description: 'Time zone for daily totals, for example `Europe/Berlin`.'
                      maxLength: 64
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a time zone: use an IANA name such as Europe/Berlin, or UTC'
                          messageExpression: '''"'' + self + ''" is not a time zone: use an IANA name such as Europe/Berlin, or UTC'''
                          rule: 'self.matches(''^[A-Z][-+A-Za-z0-9_/]*$'')'
                  type: object
                ignoreDaemonSetsUtilization:
                  description: 'Exclude DaemonSet pods from the utilization.'
                  type: boolean
                maintenance:
                  description: 'Boot machines that have been off for a long time, one at a time.'
                  nullable: true
                  properties:
                    afterOff:
                      default: '336h0m0s'
                      description: 'How long a machine may stay off before it is booted, for example `14d` or `36h`.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be greater than zero: omit the field to use the default'
                          messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use the default'''
                          rule: 'type(self) != string || self.matches(''[1-9]'')'
                        - message: 'not a duration of at most 1000d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 1000d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400000'
                    duration:
                      default: '1h0m0s'
                      description: 'How long the machine stays on once it is ready, at most 24h. The end of a window does not shorten it.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be greater than zero: omit the field to use the default'
                          messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use the default'''
                          rule: 'type(self) != string || self.matches(''[1-9]'')'
                        - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                    timezone:
                      description: 'Time zone of the windows, for example `Europe/Berlin`. The default is UTC.'
                      maxLength: 64
                      type: string
                    windows:
                      description: 'When a machine may be booted. Empty means at any time.'
                      items:
                        properties:
                          days:
                            description: 'Days on which the window starts, for example `mon-fri`. Empty means every day.'
                            items:
                              maxLength: 316
                              type: string
                            maxItems: 7
                            maxLength: 316
                            x-kubernetes-preserve-unknown-fields: true
                          from:
                            description: 'Start time (inclusive), for example `"22:30"`.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                          to:
                            description: 'End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on the next day.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                        required:
                          - from
                          - to
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                manualPowerOn:
                  description: 'What happens to a machine without an owner that is powered on manually, for example for maintenance.'
                  properties:
                    keepFor:
                      description: 'Keep the machine on for this time, at most 30d. The default is 2h, or the idle timeout with an activity check.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be greater than zero: omit the field to use the default'
                          messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use the default'''
                          rule: 'type(self) != string || self.matches(''[1-9]'')'
                        - message: 'not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 2592000'
                  type: object
                maxNodeProvisionTime:
                  description: |-
                    How long Cluster Autoscaler waits for a node.

                    A value above 12m10s also extends the operator's own startup timeouts. Raise it for machines that boot slowly.
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'must be greater than zero: omit the field to use the default'
                      messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use the default'''
                      rule: 'type(self) != string || self.matches(''[1-9]'')'
                    - message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 315360000'
                maxSize:
                  description: 'Maximum number of machines that Cluster Autoscaler requests. Also limited by the number of usable slots.'
                  format: int64
                  maximum: 10000
                  minimum: 0
                  type: integer
                minSize:
                  description: 'Minimum number of machines that Cluster Autoscaler keeps requested.'
                  format: int64
                  maximum: 10000
                  minimum: 0
                  type: integer
                nodeLabels:
                  additionalProperties:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                        rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                  description: 'Labels kept on every node of the pool.'
                  maxProperties: 64
                  type: object
                  x-kubernetes-validations:
                    - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                nodeObjects:
                  default: Auto
                  description: |-
                    Whether the Node object is kept or deleted when its machine is powered off.

                    `Auto` keeps a Node that has a finalizer, a pinned PersistentVolume, a node-local storage driver or a Rook OSD, or
                    if that cannot be checked. It also keeps the Node of a machine that suspends. Use `Keep` if scripts suspend the
                    machines. With `Delete`, a storage system may delete volumes.
                  enum:
                    - Auto
                    - Keep
                    - Delete
                  type: string
                nodeReadinessTaints:
                  default:
                    - effect: NoSchedule
                      key: node.cilium.io/agent-not-ready
                    - effect: NoExecute
                      key: node.cilium.io/agent-not-ready
                  description: 'A node is not ready for pods while it has one of these taints. Defaults to Cilium''s taint. Use `[]` for none.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key: NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      timeAdded:
                        description: 'When the taint was added.'
                        format: date-time
                        maxLength: 64
                        type: string
                      value:
                        description: 'Optional value. It is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - key
                    - effect
                  x-kubernetes-list-type: map
                nodeTaints:
                  description: 'Taints kept on every node of the pool, from its registration until its claim ends.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key: NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      timeAdded:
                        description: 'When the taint was added.'
                        format: date-time
                        maxLength: 64
                        type: string
                      value:
                        description: 'Optional value. It is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - key
                    - effect
                  x-kubernetes-list-type: map
                scaleDownGpuUtilizationThreshold:
                  description: 'Like `scaleDownUtilizationThreshold`, for machines with GPUs.'
                  maxItems: 0
                  maxLength: 32
                  maxProperties: 0
                  maximum: 1000000000000000
                  minimum: 0
                  not:
                    enum:
                      - true
                      - false
                      - []
                      - {}
                  pattern: '^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012'
                  x-kubernetes-preserve-unknown-fields: true
                scaleDownUnneededTime:
                  description: 'How long a machine must be unneeded before it is powered off.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 315360000'
                scaleDownUnreadyTime:
                  description: 'How long a machine must be unready before it is powered off.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 315360000'
                scaleDownUtilizationThreshold:
                  description: 'A machine with a utilization below this fraction, such as 0.5, may be powered off.'
                  maxItems: 0
                  maxLength: 32
                  maxProperties: 0
                  maximum: 1000000000000000
                  minimum: 0
                  not:
                    enum:
                      - true
                      - false
                      - []
                      - {}
                  pattern: '^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012'
                  x-kubernetes-preserve-unknown-fields: true
                template:
                  description: 'Describes the nodes to Cluster Autoscaler. To scale up from zero, set this or `nodeCapacity` on slots.'
                  properties:
                    allocatable:
                      additionalProperties:
                        maxLength: 32
                        minLength: 1
                        minimum: 0
                        pattern: '^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$|$ use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                        x-kubernetes-int-or-string: true
                      description: 'Resources available to pods, if less than `capacity`. If too high, machines boot for pods that do not fit.'
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    capacity:
                      additionalProperties:
                        maxLength: 32
                        minLength: 1
                        minimum: 0
                        pattern: '^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$|$ use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                        x-kubernetes-int-or-string: true
                      description: 'Resources of the machine, for example `cpu: 16`.'
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    labels:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels that the node will have.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    taints:
                      description: 'Permanent taints of the node. Do not list startup taints.'
                      items:
                        properties:
                          effect:
                            description: 'Effect on pods that do not tolerate the taint.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'Taint key: NAME or DOMAIN/NAME.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          timeAdded:
                            description: 'When the taint was added.'
                            format: date-time
                            maxLength: 64
                            type: string
                          value:
                            description: 'Optional value. It is not part of the taint''s identity.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        required:
                          - key
                          - effect
                        type: object
                      maxItems: 32
                      type: array
                      x-kubernetes-list-map-keys:
                        - key
                        - effect
                      x-kubernetes-list-type: map
                  type: object
                ups:
                  description: 'Power off the machines during a power cut, and bring them back when power returns.'
                  nullable: true
                  properties:
                    drainTimeout:
                      default: '30s'
                      description: 'How long pods have to leave a machine. Remaining pods are deleted, even past a PodDisruptionBudget.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                    nut:
                      description: 'The UPS that supplies the machines.'
                      properties:
                        address:
                          description: 'Host and port of `upsd`, for example `ups.lan:3493`. It must be listed in the Helm value `ups.servers`.'
                          maxLength: 261
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid address: use HOST:PORT, for example ups.lan:3493 or [fd00::5]:3493'
                              messageExpression: '''"'' + self + ''" is not a valid address: use HOST:PORT, for example ups.lan:3493 or [fd00::5]:3493'''
                              rule: 'self.matches(''^([A-Za-z0-9][-A-Za-z0-9_.]*|\\[[0-9A-Fa-f:.]+\\])(:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?$'')'
                        name:
                          description: 'Name of the UPS on the server.'
                          maxLength: 64
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a UPS name: use a name that upsc -l prints, without @HOST'
                              messageExpression: '''"'' + self + ''" is not a UPS name: use a name that upsc -l prints, without @HOST'''
                              rule: 'self.matches(''^[-A-Za-z0-9_.]+$'')'
                        secretName:
                          description: 'Secret with `username` and `password`, if the server requires a login. `ups.servers` must list it too.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                      required:
                        - address
                        - name
                      type: object
                    resumeAboveCharge:
                      description: 'Also wait until the charge has reached this percentage.'
                      format: int64
                      maximum: 100
                      minimum: 0
                      type: integer
                    resumeAfter:
                      default: '5m0s'
                      description: 'How long mains power must be back before the machines may start again.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                    shedAfter:
                      default: '2m0s'
                      description: 'Power off the machines after this time on battery. A low battery powers them off at once.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                    shedBelowCharge:
                      description: 'Also power off the machines when the UPS is on battery and its charge is below this percentage.'
                      format: int64
                      maximum: 100
                      minimum: 0
                      type: integer
                  required:
                    - nut
                  type: object
                wakeForRollouts:
                  description: |-
                    Boot machines whose kept Node would block the rollout of a DaemonSet, or has a pod waiting on it.

                    The default is true.
                  type: boolean
                wakeOnDemand:
                  description: 'Power on machines for pending pods, and power off idle machines, without Cluster Autoscaler.'
                  nullable: true
                  properties:
                    idleTimeout:
                      default: '10m0s'
                      description: 'How long no pod must need a machine before it is powered off.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be greater than zero: omit the field to use the default'
                          messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use the default'''
                          rule: 'type(self) != string || self.matches(''[1-9]'')'
                        - message: 'not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                          messageExpression: '''"'' + string(self) + ''" is not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                          rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 2592000'
                    ignorePods:
                      description: |-
                        Pods that wake no machine of the pool and keep none on. They are evicted even if they have local data.

                        A PodDisruptionBudget and the annotation `cluster-autoscaler.kubernetes.io/safe-to-evict: "false"` still apply.
                      items:
                        properties:
                          labelSelector:
                            description: 'The labels of the pods. By default, all pods of the namespace.'
                            properties:
                              matchExpressions:
                                description: 'Further conditions on the pod''s labels.'
                                items:
                                  properties:
                                    key:
                                      description: 'The key of the label.'
                                      maxLength: 316
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                          messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                                    operator:
                                      description: 'How the label is compared with `values`.'
                                      enum:
                                        - In
                                        - NotIn
                                        - Exists
                                        - DoesNotExist
                                      type: string
                                    values:
                                      description: 'The values for `In` and `NotIn`.'
                                      items:
                                        maxLength: 63
                                        type: string
                                        x-kubernetes-validations:
                                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                                      maxItems: 32
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                    - key
                                    - operator
                                  type: object
                                  x-kubernetes-validations:
                                    - fieldPath: '.values'
                                      message: 'values does not fit the operator: list values for In and NotIn, and none for Exists and DoesNotExist'
                                      rule: '(self.operator in [''In'', ''NotIn'']) == (has(self.values) && self.values.size() > 0)'
                                maxItems: 8
                                type: array
                                x-kubernetes-list-type: atomic
                              matchLabels:
                                additionalProperties:
                                  maxLength: 63
                                  type: string
                                  x-kubernetes-validations:
                                    - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                      messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                      rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                                description: 'Labels that the pod must have.'
                                maxProperties: 8
                                type: object
                                x-kubernetes-validations:
                                  - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                                    messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                                    rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            type: object
                            x-kubernetes-validations:
                              - message: 'an empty selector matches every pod: set matchLabels or matchExpressions, or remove labelSelector'
                                rule: 'has(self.matchLabels) && self.matchLabels.size() > 0 || has(self.matchExpressions) && self.matchExpressions.size() > 0'
                          namespace:
                            description: 'The namespace of the pods. By default, all namespaces.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                        type: object
                        x-kubernetes-validations:
                          - message: 'this entry could match every pod: set namespace, or a labelSelector with matchLabels, In or Exists'
                            rule: 'has(self.__namespace__) || has(self.labelSelector) && (has(self.labelSelector.matchLabels) && self.labelSelector.matchLabels.size() > 0 || has(self.labelSelector.matchExpressions) && self.labelSelector.matchExpressions.exists(entry, entry.operator in [''In'', ''Exists'']))'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    pods:
                      default: All
                      description: '`All` replaces Cluster Autoscaler for this pool. `Pinned` wakes only for pods that are tied to one machine.'
                      enum:
                        - All
                        - Pinned
                      type: string
                    preferNoSchedule:
                      default: true
                      description: 'Taints the pool''s nodes with `infra.homecluster.dev/on-demand:PreferNoSchedule`, so pods prefer other nodes.'
                      type: boolean
                  type: object
                zeroOrMaxNodeScaling:
                  description: 'Cluster Autoscaler powers on either all machines of the pool or none.'
                  type: boolean
              type: object
              x-kubernetes-validations:
                - fieldPath: '.minSize'
                  message: 'minSize is greater than maxSize: lower minSize or raise maxSize'
                  rule: '!has(self.maxSize) || !has(self.minSize) || self.minSize <= self.maxSize'
                - fieldPath: '.nodeTaints'
                  message: 'a taint is in both nodeTaints and nodeReadinessTaints, so the node would never become ready: remove it from one of the two lists'
                  rule: '!has(self.nodeTaints) || !has(self.nodeReadinessTaints) || self.nodeTaints.all(taint, !self.nodeReadinessTaints.exists(other, other.key == taint.key && other.effect == taint.effect))'
                - message: 'spec.bootSpacing is retired and cannot be set: remove it, and set spec.circuit on the slots instead'
                  rule: '!has(self.bootSpacing) || has(oldSelf.bootSpacing) && self.bootSpacing == oldSelf.bootSpacing'
            status:
              default:
                observedGeneration: -1
              description: 'Observed state of a pool.'
              properties:
                conditions:
                  description: 'Conditions of the pool.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                health:
                  description: 'Health of the pool.'
                  enum:
                    - healthy
                    - degraded
                    - offline
                    - unknown
                  type: string
                lastScaleAction:
                  description: 'Description of the last change of the target size.'
                  maxLength: 256
                  type: string
                lastScaleAt:
                  description: 'When the target size last changed.'
                  format: date-time
                  maxLength: 64
                  type: string
                managerOutages:
                  description: 'Recent periods when the operator was not running. The energy report counts them as unknown.'
                  items:
                    properties:
                      from:
                        description: 'When the operator was last seen running.'
                        format: date-time
                        maxLength: 64
                        type: string
                      until:
                        description: 'When the operator started again.'
                        format: date-time
                        maxLength: 64
                        type: string
                    required:
                      - from
                      - until
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                'off':
                  description: 'Number of machines that are off or have no kubelet heartbeat.'
                  format: int64
                  type: integer
                'on':
                  description: 'Number of machines with a kubelet heartbeat, whether Ready or not.'
                  format: int64
                  type: integer
                slots:
                  description: 'Number of slots in the pool.'
                  format: int64
                  type: integer
                target:
                  description: 'Number of requested machines, which is Cluster Autoscaler''s target size.'
                  format: int64
                  type: integer
                ups:
                  description: 'State of the UPS, if `spec.ups` is set.'
                  properties:
                    charge:
                      description: 'Last known charge in percent. In the state `Mains`, it is updated in steps of 5.'
                      format: int64
                      maximum: 100
                      minimum: 0
                      type: integer
                    lowWhileChargedSince:
                      description: 'Since when the UPS of a recovering pool has reported a low battery at a charge of 95% or more.'
                      format: date-time
                      maxLength: 64
                      type: string
                    resumedAt:
                      description: 'When the pool last resumed after it was shed.'
                      format: date-time
                      maxLength: 64
                      type: string
                    since:
                      description: 'When the state began.'
                      format: date-time
                      maxLength: 64
                      type: string
                    state:
                      description: 'What the pool does because of its UPS.'
                      enum:
                        - Unknown
                        - Mains
                        - OnBattery
                        - Shedding
                        - Recovering
                      type: string
                    unreachableSince:
                      description: 'Since when the UPS cannot be read. Absent while it can.'
                      format: date-time
                      maxLength: 64
                      type: string
                  type: object
                wakeOnDemand:
                  description: 'State of wake on demand, if `spec.wakeOnDemand` is set.'
                  properties:
                    firstUnservedPod:
                      description: 'The first of those pods in alphabetical order, as `NAMESPACE/NAME`.'
                      maxLength: 317
                      type: string
                    namespaces:
                      description: 'The namespaces whose pods may wake machines. Absent if all may.'
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    priorityCutoff:
                      description: 'Pods with a lower priority wake no machine.'
                      format: int64
                      type: integer
                    unservedPods:
                      description: 'Number of pending pods that no machine of any pool can take. Absent while pods cannot be watched.'
                      format: int64
                      type: integer
                  type: object
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: 'metadata.name is longer than 63 characters: choose a shorter name, because it is used as a label value'
              messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 63 characters: choose a shorter name, because it is used as a label value'''
              rule: 'self.metadata.name.size() <= 63'
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: nodeclaims.infra.homecluster.dev
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: infra.homecluster.dev
  names:
    categories:
      - homelab-autoscaler
    kind: NodeClaim
    listKind: NodeClaimList
    plural: nodeclaims
    shortNames:
      - claim
      - claims
      - nc
    singular: nodeclaim
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'The requested slot.'
          jsonPath: '.spec.slotRef.name'
          name: Slot
          type: string
        - description: 'Phase of the claim.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Number of this consecutive startup attempt.'
          jsonPath: '.status.attempt'
          name: Attempt
          type: integer
        - description: 'Why the claim is in its phase.'
          jsonPath: '.status.reason'
          name: Reason
          type: string
        - description: 'Deadline for the startup.'
          jsonPath: '.spec.deadlineAt'
          name: Deadline
          type: string
        - description: 'Time since the claim was deleted.'
          jsonPath: '.metadata.deletionTimestamp'
          name: Deleted
          type: date
        - description: 'When the claim expires, if it has an expiry time.'
          jsonPath: '.spec.expiresAt'
          name: Expires
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'Source of the claim.'
          jsonPath: '.spec.request.call'
          name: Source
          priority: 1
          type: string
        - description: 'The machine''s Kubernetes node.'
          jsonPath: '.status.nodeName'
          name: Node
          priority: 1
          type: string
        - description: 'The startup Job.'
          jsonPath: '.status.jobName'
          name: Job
          priority: 1
          type: string
        - description: 'Human-readable details.'
          jsonPath: '.status.message'
          name: Message
          priority: 1
          type: string
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'Keeps one machine on while it has requests. Create a Manual claim to request a machine yourself.'
          properties:
            apiVersion:
              description: '`infra.homecluster.dev/v2alpha1`.'
              type: string
            kind:
              description: '`NodeClaim`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The requested machine and the limits of the request.'
              properties:
                deadlineAt:
                  description: |-
                    Deadline for the startup. The operator clears it once the claim is ready.

                    Without a deadline, a startup that never begins blocks the slot indefinitely.
                  format: date-time
                  maxLength: 64
                  type: string
                drainTimeout:
                  description: |-
                    Overrides the pool's `drain.timeout` when this claim ends. At most 24h.

                    The pool's `drain.onTimeout` still decides what happens afterwards. A drain in progress can only be shortened.
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                expiresAt:
                  description: 'When the request of a Manual claim that you create ends. If omitted, it lasts until you delete the claim.'
                  format: date-time
                  maxLength: 64
                  type: string
                maxNodeProvisionTime:
                  description: 'The pool''s `maxNodeProvisionTime` when the claim was created.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 315360000'
                request:
                  description: 'The source of the claim and its pool.'
                  properties:
                    call:
                      description: 'Source of the request. Use `Manual` to keep the machine on until you delete the claim. Immutable.'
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
                      type: string
                      x-kubernetes-validations:
                        - message: 'spec.request.call is immutable: delete this claim and create a new one'
                          reason: FieldValueForbidden
                          rule: 'self == oldSelf'
                    delta:
                      description: 'How many machines Cluster Autoscaler requested in the same call. Informational: a claim is for one machine.'
                      format: int64
                      type: integer
                    group:
                      description: 'Name of the slot''s Group. Immutable.'
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid Group name: use at most 63 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a valid Group name: use at most 63 lower-case letters, digits, dashes and dots'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        - message: 'spec.request.group is immutable: delete this claim and create a new one'
                          reason: FieldValueForbidden
                          rule: 'self == oldSelf'
                    nodes:
                      description: 'The nodes that a `DeleteNodes` call named. Informational.'
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 1000
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                    - call
                    - group
                  type: object
                requestedAt:
                  description: 'When the machine was requested.'
                  format: date-time
                  maxLength: 64
                  type: string
                requestedBy:
                  description: 'Who requested the machine, as free text.'
                  maxLength: 256
                  type: string
                slotRef:
                  description: 'The requested slot. Immutable.'
                  properties:
                    apiVersion:
                      description: 'Must be in the API group `infra.homecluster.dev`.'
                      maxLength: 253
                      type: string
                    fieldPath:
                      description: Ignored.
                      maxLength: 253
                      type: string
                    kind:
                      description: 'Must be `Node`.'
                      maxLength: 253
                      type: string
                    name:
                      description: 'Name of a slot in the same namespace.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 63 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                    namespace:
                      description: 'Must be the claim''s namespace.'
                      maxLength: 253
                      type: string
                    resourceVersion:
                      description: Ignored.
                      maxLength: 253
                      type: string
                    uid:
                      description: 'Ignored, because a restore from a backup changes the UID of the slot.'
                      maxLength: 253
                      type: string
                  required:
                    - name
                  type: object
                  x-kubernetes-validations:
                    - message: 'spec.slotRef is immutable: delete this claim and create a new one'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                ttlSecondsAfterFinished:
                  default: 3600
                  description: 'Seconds for which the finished claim is kept. The operator keeps it for at least 120 seconds.'
                  format: int64
                  maximum: 2147483647
                  minimum: 0
                  type: integer
              required:
                - slotRef
                - request
              type: object
              x-kubernetes-validations:
                - fieldPath: '.expiresAt'
                  message: 'spec.expiresAt is only allowed if spec.request.call is Manual: remove expiresAt'
                  messageExpression: '''spec.expiresAt is only allowed if spec.request.call is "Manual", not "'' + self.request.call + ''": remove expiresAt'''
                  reason: FieldValueForbidden
                  rule: '!has(self.expiresAt) || !has(self.request) || self.request.call == ''Manual'''
            status:
              default:
                observedGeneration: -1
              description: 'Observed state of a claim.'
              properties:
                attempt:
                  description: 'Number of this startup attempt. It increases with each consecutive failure.'
                  format: int64
                  type: integer
                conditions:
                  description: 'Conditions of the claim.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                energy:
                  description: 'Energy used for the claim. Set when the claim ends. Absent if the claim never had the machine.'
                  properties:
                    joules:
                      description: 'Energy used. Absent if the slot has neither a meter nor `watts.idle`.'
                      format: int64
                      minimum: 0
                      type: integer
                    onSeconds:
                      description: 'How long the machine was on for the claim.'
                      format: int64
                      minimum: 0
                      type: integer
                    source:
                      description: 'How `joules` was obtained.'
                      enum:
                        - measured
                        - estimated
                        - mixed
                      type: string
                  type: object
                finishedAt:
                  description: 'When the claim ended.'
                  format: date-time
                  maxLength: 64
                  type: string
                jobName:
                  description: 'Name of the startup Job.'
                  maxLength: 253
                  type: string
                lastShutdownAttemptAt:
                  description: 'When the last failed shutdown was counted.'
                  format: date-time
                  maxLength: 64
                  type: string
                message:
                  description: 'Human-readable details.'
                  maxLength: 32768
                  type: string
                nodeName:
                  description: 'Name of the machine''s Kubernetes node.'
                  maxLength: 253
                  type: string
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                phase:
                  description: 'Phase of the claim. An empty phase means pending.'
                  enum:
                    - pending
                    - booting
                    - ready
                    - failed
                    - completed
                  type: string
                powerRequestedAt:
                  description: 'When power-on was requested.'
                  format: date-time
                  maxLength: 64
                  type: string
                readyAt:
                  description: 'When the machine became ready.'
                  format: date-time
                  maxLength: 64
                  type: string
                reason:
                  description: 'Why the claim is in this phase.'
                  maxLength: 1024
                  type: string
                requests:
                  description: 'The requests that keep the claim alive. A claim that has ended keeps its last list.'
                  items:
                    properties:
                      end:
                        description: 'What ends a request without `until`, for example `until the command exits`.'
                        maxLength: 1024
                        type: string
                      overruledBy:
                        description: 'Why the request does not count now, for example a power cut.'
                        maxLength: 1024
                        type: string
                      requester:
                        description: 'Who or what requests the machine, for example `a user (alice)`.'
                        maxLength: 1024
                        type: string
                      source:
                        description: 'One of the values of a claim''s `spec.request.call`.'
                        maxLength: 1024
                        type: string
                      until:
                        description: 'When the request ends, if that is known.'
                        format: date-time
                        maxLength: 64
                        type: string
                      wakes:
                        description: 'Whether the request powers the machine on. Otherwise it only keeps a running machine on.'
                        type: boolean
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                shutdownAttempts:
                  description: 'Number of shutdown Jobs that failed to power off the machine. Set it to 0 to retry immediately.'
                  format: int64
                  minimum: 0
                  type: integer
                shutdownJobName:
                  description: 'Name of the last shutdown Job.'
                  maxLength: 253
                  type: string
                startedAt:
                  description: 'When the startup began.'
                  format: date-time
                  maxLength: 64
                  type: string
                strayPod:
                  description: 'Set while wake on demand keeps the machine on only for pods that did not wake it.'
                  properties:
                    name:
                      description: '`namespace/name` of the oldest such pod. The `Idle` condition has the reason and the fix.'
                      maxLength: 317
                      type: string
                    since:
                      description: 'Since when only such pods have kept the machine on.'
                      format: date-time
                      maxLength: 64
                      type: string
                  type: object
                usedByPods:
                  description: 'A pod has needed the machine during this claim, so the pool''s idle timeout applies.'
                  type: boolean
              type: object
          required:
            - spec
          type: object
      selectableFields:
        - jsonPath: '.spec.slotRef.name'
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: nodehistories.infra.homecluster.dev
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: infra.homecluster.dev
  names:
    categories:
      - homelab-autoscaler
    kind: NodeHistory
    listKind: NodeHistoryList
    plural: nodehistories
    shortNames:
      - nh
    singular: nodehistory
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'The machine''s latest pool.'
          jsonPath: '.spec.pool'
          name: Pool
          type: string
        - description: 'Time since the last change.'
          jsonPath: '.spec.checkpoint.at'
          name: Updated
          type: date
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'The boots and the monthly energy of a machine. The operator writes it. It has its slot''s name and outlasts it.'
          properties:
            apiVersion:
              description: '`infra.homecluster.dev/v2alpha1`.'
              type: string
            kind:
              description: '`NodeHistory`.'
              type: string
            metadata:
              type: object
            spec:
              default: {}
              description: 'The history. It is not a status, because backups leave that out.'
              properties:
                boots:
                  description: 'The boots of the last 35 days, oldest first.'
                  items:
                    properties:
                      ending:
                        description: 'How the boot has ended, for example `NotRequested`. A shutdown can set it before or after `until`.'
                        maxLength: 1024
                        type: string
                      from:
                        description: 'When the startup was sent, or else when the operator first saw the machine running.'
                        format: date-time
                        maxLength: 64
                        type: string
                      startInSlot:
                        description: 'The start according to the slot''s record, if an upgrade has converted that record with a later one.'
                        format: date-time
                        maxLength: 64
                        type: string
                      stretches:
                        description: 'What kept the machine on, oldest first. Nothing is known about the time before the first stretch.'
                        items:
                          properties:
                            causes:
                              description: 'Who or what kept the machine on, for example `a user (alice)`. Empty while the machine was idle.'
                              items:
                                maxLength: 200
                                type: string
                              maxItems: 5
                              type: array
                              x-kubernetes-list-type: atomic
                            from:
                              description: 'Start of the stretch.'
                              format: date-time
                              maxLength: 64
                              type: string
                            intent:
                              description: '`User` or `Configuration`, if the machine was meant to stay on.'
                              maxLength: 1024
                              type: string
                          required:
                            - from
                          type: object
                        maxItems: 500
                        type: array
                        x-kubernetes-list-type: atomic
                      until:
                        description: 'When the machine went off. Absent while it is on.'
                        format: date-time
                        maxLength: 64
                        type: string
                      wokenBy:
                        description: 'Who or what woke the machine, for example `a schedule`. Empty if that is unknown.'
                        maxLength: 200
                        type: string
                    required:
                      - from
                    type: object
                  maxItems: 1000
                  type: array
                  x-kubernetes-list-type: atomic
                checkpoint:
                  description: 'The part of the slot''s `status.energy` that the months already include.'
                  properties:
                    at:
                      description: 'When the months were last updated.'
                      format: date-time
                      maxLength: 64
                      type: string
                    currency:
                      description: 'Currency of the price.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a currency: use a three-letter code, such as EUR'
                          messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such as EUR'''
                          rule: 'self.matches(''^[A-Z]{3}$'')'
                    days:
                      description: 'The slot''s last days as of that time.'
                      items:
                        properties:
                          date:
                            description: 'The date, for example `2026-03-29`.'
                            maxLength: 10
                            minLength: 10
                            type: string
                          joules:
                            description: 'Energy used, both while on and while off.'
                            format: int64
                            minimum: 0
                            type: integer
                          measuredJoules:
                            description: 'The part of `joules` that was measured by a meter.'
                            format: int64
                            minimum: 0
                            type: integer
                          onSeconds:
                            description: 'How long the machine was on.'
                            format: int64
                            minimum: 0
                            type: integer
                          savedJoules:
                            description: 'Energy saved by being off instead of idle.'
                            format: int64
                            minimum: 0
                            type: integer
                          unknownSeconds:
                            description: 'How long the power state was unknown.'
                            format: int64
                            minimum: 0
                            type: integer
                          unknownWattsSeconds:
                            description: 'The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included in `joules`.'
                            format: int64
                            minimum: 0
                            type: integer
                        required:
                          - date
                          - onSeconds
                          - joules
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    openInterval:
                      description: 'The slot''s open interval. Absent once the slot is deleted.'
                      properties:
                        from:
                          description: 'Start of the interval.'
                          format: date-time
                          maxLength: 64
                          type: string
                        meterJoules:
                          description: 'Meter total read by the startup Job.'
                          format: int64
                          minimum: 0
                          type: integer
                        pricePerKWh:
                          description: 'The pool''s price at the start of the interval, for the cost counter.'
                          maxLength: 16
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a rate: use a quoted decimal number, such as "0.012"'
                              messageExpression: '''"'' + self + ''" is not a rate: use a quoted decimal number, such as "0.012"'''
                              rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                        savedWatts:
                          description: 'Power saved compared with `watts.idle`.'
                          minimum: 0
                          type: number
                        source:
                          description: 'How the interval will be accounted. Absent during startup until the Job has reported.'
                          enum:
                            - measured
                            - estimated
                            - mixed
                          type: string
                        state:
                          description: 'State of the machine in the interval.'
                          enum:
                            - 'on'
                            - 'off'
                            - unknown
                          type: string
                        watts:
                          description: 'Estimated power in this state, from the slot''s `watts`. Absent if that is not set.'
                          minimum: 0
                          type: number
                      required:
                        - from
                        - state
                      type: object
                    pricePerKWh:
                      description: 'The pool''s price from that time on.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a rate: use a quoted decimal number, such as "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: use a quoted decimal number, such as "0.012"'''
                          rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                    since:
                      description: 'Start of the slot''s energy record. A new slot has another.'
                      format: date-time
                      maxLength: 64
                      type: string
                    timeZone:
                      default: UTC
                      description: 'The pool''s time zone.'
                      maxLength: 128
                      type: string
                  required:
                    - at
                    - since
                  type: object
                gaps:
                  description: 'The periods of the last 35 days in which the power state is unknown, oldest first.'
                  items:
                    properties:
                      cause:
                        description: '`OperatorDown`, `Reclaimed`, `NoAnswer` or `NotManaged`.'
                        maxLength: 1024
                        type: string
                      from:
                        description: 'Start of the gap.'
                        format: date-time
                        maxLength: 64
                        type: string
                      until:
                        description: 'End of the gap. Absent while it lasts.'
                        format: date-time
                        maxLength: 64
                        type: string
                    required:
                      - from
                      - cause
                    type: object
                  maxItems: 200
                  type: array
                  x-kubernetes-list-type: atomic
                months:
                  description: 'The current month and the 24 before it, oldest first. They end at `checkpoint.at`.'
                  items:
                    properties:
                      costMicros:
                        description: 'Cost of `joules` at the price of that time, in millionths of the currency unit.'
                        format: int64
                        type: integer
                      currency:
                        description: 'Currency of the two amounts. Absent until the pool has a price.'
                        maxLength: 16
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a currency: use a three-letter code, such as EUR'
                            messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such as EUR'''
                            rule: 'self.matches(''^[A-Z]{3}$'')'
                      joules:
                        description: 'Energy used, both while on and while off.'
                        format: int64
                        type: integer
                      measuredJoules:
                        description: 'The part of `joules` that was measured by a meter.'
                        format: int64
                        type: integer
                      month:
                        description: 'The month, for example `2026-03`.'
                        maxLength: 7
                        minLength: 7
                        type: string
                      onSeconds:
                        description: 'How long the machine was on.'
                        format: int64
                        type: integer
                      savedCostMicros:
                        description: 'The same for `savedJoules`.'
                        format: int64
                        type: integer
                      savedJoules:
                        description: 'Energy saved by being off instead of idle.'
                        format: int64
                        type: integer
                      unknownSeconds:
                        description: 'How long the power state was unknown.'
                        format: int64
                        type: integer
                      unknownWattsSeconds:
                        description: 'The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included in `joules`.'
                        format: int64
                        type: integer
                    required:
                      - month
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                pool:
                  description: 'The machine''s latest pool.'
                  maxLength: 253
                  type: string
                reportedCause:
                  description: 'The cause that the last `NotSleeping` event has named. Empty again once the machine sleeps.'
                  maxLength: 200
                  type: string
                since:
                  description: 'The list of boots is complete from this time on.'
                  format: date-time
                  maxLength: 64
                  type: string
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: nodereclaims.infra.homecluster.dev
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: infra.homecluster.dev
  names:
    categories:
      - homelab-autoscaler
    kind: NodeReclaim
    listKind: NodeReclaimList
    plural: nodereclaims
    shortNames:
      - reclaim
      - reclaims
    singular: nodereclaim
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'Phase of the reclaim.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'What triggered the reclaim.'
          jsonPath: '.spec.source'
          name: Source
          type: string
        - description: 'Why the machine was reclaimed.'
          jsonPath: '.spec.reason'
          name: Reason
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'Takes a machine out of the cluster for its owner and leaves it on. Must have the same name as its slot.'
          properties:
            apiVersion:
              description: '`infra.homecluster.dev/v2alpha1`.'
              type: string
            kind:
              description: '`NodeReclaim`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The reclaimed machine and the reason.'
              properties:
                nodeUid:
                  description: 'UID of the node at the time of the request.'
                  maxLength: 64
                  type: string
                reason:
                  description: 'Human-readable reason for the reclaim.'
                  maxLength: 1024
                  type: string
                requestedAt:
                  description: 'Time of the request, by the machine''s clock.'
                  format: date-time
                  maxLength: 64
                  type: string
                scheduledMachine:
                  description: 'Name of the slot''s ScheduledMachine, if it has one.'
                  maxLength: 253
                  type: string
                slotRef:
                  description: 'The slot whose machine is reclaimed. Immutable.'
                  properties:
                    name:
                      description: 'Name of a slot in the same namespace.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 63 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                  x-kubernetes-validations:
                    - message: 'spec.slotRef is immutable: delete this NodeReclaim and create one with the name of the slot'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                source:
                  default: Manual
                  description: 'What triggered the reclaim.'
                  enum:
                    - Agent
                    - Manual
                    - PowerButton
                  type: string
              required:
                - slotRef
              type: object
            status:
              default:
                observedGeneration: -1
              description: 'Progress of a reclaim.'
              properties:
                conditions:
                  description: 'Conditions of the reclaim.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                deletedReplacements:
                  description: 'Deleted pods that came despite the cordon. A workload that is listed twice keeps its next pods.'
                  items:
                    properties:
                      podUid:
                        description: 'UID of the pod.'
                        maxLength: 64
                        type: string
                      workload:
                        description: 'UID of the pod''s controller, or else the pod''s namespace and name.'
                        maxLength: 100
                        type: string
                    type: object
                  maxItems: 220
                  type: array
                  x-kubernetes-list-type: atomic
                nodeName:
                  description: 'Name of the machine''s Kubernetes node.'
                  maxLength: 253
                  type: string
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                phase:
                  description: 'Phase of the reclaim.'
                  enum:
                    - Ejecting
                    - Held
                    - Returning
                  type: string
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: 'metadata.name must equal spec.slotRef.name: there is one NodeReclaim per slot'
              messageExpression: '''metadata.name "'' + self.metadata.name + ''" must equal spec.slotRef.name "'' + self.spec.slotRef.name + ''": there is one NodeReclaim per slot'''
              rule: '!has(self.spec.slotRef) || self.metadata.name == self.spec.slotRef.name'
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: nodes.infra.homecluster.dev
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: infra.homecluster.dev
  names:
    categories:
      - homelab-autoscaler
    kind: Node
    listKind: NodeList
    plural: nodes
    shortNames:
      - slot
      - slots
    singular: node
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'What is happening to the machine.'
          jsonPath: '.status.displayStatus'
          name: Status
          type: string
        - description: 'Phase of the slot.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'The pool.'
          jsonPath: '.metadata.labels[''infra\.homecluster\.dev/group'',''group'']'
          name: Group
          type: string
        - description: 'The active claim for the machine.'
          jsonPath: '.status.claim'
          name: Claim
          type: string
        - description: 'Time since the status changed.'
          jsonPath: '.status.displayStatusSince'
          name: Since
          type: date
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: '`on` while the node is Ready.'
          jsonPath: '.status.powerState'
          name: Powerstate
          priority: 1
          type: string
        - description: 'The node''s zone.'
          jsonPath: '.spec.nodeLabels.topology\.kubernetes\.io/zone'
          name: Zone
          priority: 1
          type: string
        - description: 'Boots in 24 hours.'
          jsonPath: '.status.activationsLast24H'
          name: On24h
          priority: 1
          type: integer
        - description: 'Observed state of the machine: On, OnNotReady, NoHeartbeat, Off, NoNode or Unknown.'
          jsonPath: '.status.conditions[?(@.type=="Observed")].reason'
          name: Observed
          priority: 1
          type: string
        - description: 'Why the node cannot accept pods, if it cannot.'
          jsonPath: '.status.conditions[?(@.type=="Usable")].message'
          name: Usable
          priority: 1
          type: string
        - description: 'Name of the machine''s Kubernetes node.'
          jsonPath: '.spec.kubernetesNodeName'
          name: Node
          priority: 1
          type: string
        - description: 'The most recently finished claim.'
          jsonPath: '.status.lastClaim.name'
          name: Last-Claim
          priority: 1
          type: string
        - description: 'Why that claim ended.'
          jsonPath: '.status.lastClaim.reason'
          name: Last-Reason
          priority: 1
          type: string
        - description: 'Why the machine has its status.'
          jsonPath: '.status.conditions[?(@.type=="Ready")].message'
          name: Reason
          type: string
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'A slot, which describes one physical machine. It is not the Kubernetes Node that the kubelet registers.'
          properties:
            apiVersion:
              description: '`infra.homecluster.dev/v2alpha1`.'
              type: string
            kind:
              description: '`Node`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The machine and how to power it on and off.'
              properties:
                activityCheck:
                  description: 'Asks the machine before each power-off whether a person or a program is using it. If so, it stays on.'
                  nullable: true
                  properties:
                    http:
                      description: 'Send an HTTP request.'
                      properties:
                        address:
                          description: 'URL of the device, for example `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        auth:
                          description: 'Log in with the Secret''s `username` and `password`, or with its `token` for `bearer`.'
                          enum:
                            - basic
                            - digest
                            - bearer
                          type: string
                        caSecretName:
                          description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        idleValues:
                          description: 'Values that mean idle. Case is ignored.'
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        inUseValues:
                          description: 'Values that mean in use. Case is ignored.'
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        insecureSkipVerify:
                          description: 'Accept any certificate. An attacker on the network can then read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                              rule: self
                        legacyTls:
                          description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                          type: boolean
                        reasonField:
                          description: 'Dotted path to the reason in a JSON response, for example `attributes.friendly_name`.'
                          maxLength: 256
                          minLength: 1
                          type: string
                        request:
                          description: 'Request that reads the value. It must change nothing.'
                          properties:
                            body:
                              description: 'Body. It is JSON unless `headers` has a `Content-Type`.'
                              maxLength: 4096
                              type: string
                            field:
                              description: 'Dotted path to the value in a JSON response, for example `relays.0.ison`.'
                              maxLength: 256
                              minLength: 1
                              type: string
                            headers:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: 'Additional headers.'
                              maxProperties: 16
                              type: object
                            method:
                              default: GET
                              description: 'HTTP method.'
                              enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                              type: string
                            path:
                              description: 'Path and query, starting with a slash.'
                              maxLength: 1024
                              minLength: 1
                              type: string
                            pattern:
                              description: 'Regular expression that finds the value in the response, or in `field`. Its first group is the value.'
                              maxLength: 256
                              minLength: 1
                              type: string
                          required:
                            - path
                          type: object
                        secretName:
                          description: 'Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                      required:
                        - address
                        - request
                        - inUseValues
                        - idleValues
                      type: object
                      x-kubernetes-validations:
                        - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        - message: 'auth requires a Secret: set secretName'
                          rule: '!has(self.auth) || has(self.secretName)'
                        - fieldPath: '.request.path'
                          message: 'start the path with a slash, and write # as %23'
                          rule: 'self.request.path.startsWith(''/'') && !self.request.path.contains(''#'')'
                        - fieldPath: '.idleValues'
                          message: 'inUseValues and idleValues have a value in common: remove it from one list'
                          rule: '!self.idleValues.exists(idle, self.inUseValues.exists(used, used.lowerAscii() == idle.lowerAscii()))'
                    ssh:
                      description: 'Run a command over SSH.'
                      properties:
                        allowSharedUser:
                          description: 'Allow the user of the shutdown. First make sure that sshd has no `ForceCommand` for that user.'
                          type: boolean
                        command:
                          description: 'Command that prints `idle`, `in use: REASON` or `guest: REASON`. Defaults to the script that `init` installs.'
                          maxLength: 4096
                          type: string
                        host:
                          description: 'Host name or IP address.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                              rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                        hostKey:
                          description: 'Public key of the host. The connection is rejected if the key differs.'
                          maxLength: 2048
                          minLength: 16
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'
                              messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'''
                              rule: 'self.matches(''^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$'')'
                        port:
                          default: 22
                          description: 'SSH port.'
                          format: int64
                          maximum: 65535
                          minimum: 1
                          type: integer
                        secretName:
                          description: 'Secret with the private key in `ssh-privatekey` and an optional `passphrase`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        user:
                          default: homelab-check
                          description: 'User to log in as.'
                          maxLength: 64
                          minLength: 1
                          type: string
                      required:
                        - host
                        - secretName
                        - hostKey
                      type: object
                  type: object
                  x-kubernetes-validations:
                    - message: 'set exactly one of ssh, http'
                      rule: '[has(self.ssh), has(self.http)].filter(one, one).size() == 1'
                allowControlPlane:
                  description: 'Manage the node even if it has a control plane role or runs the operator. The installation must allow this.'
                  type: boolean
                circuit:
                  description: 'Electrical circuit of the machine. Limits simultaneous startups to reduce inrush current.'
                  properties:
                    maxBooting:
                      default: 1
                      description: 'Maximum number of machines on the circuit that boot at once. If slots differ, the smallest value applies.'
                      format: int64
                      maximum: 1000
                      minimum: 1
                      type: integer
                    name:
                      description: 'Name of the circuit. Slots with the same name share it, even across pools.'
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                dependsOn:
                  description: 'Slots in this namespace whose machines must be on while this one is, for example its hypervisor.'
                  items:
                    maxLength: 253
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                  maxItems: 8
                  type: array
                  x-kubernetes-list-type: set
                killIfCommands:
                  description: 'Programs that trigger a reclaim when they start on the machine. Requires the reclaim agent.'
                  items:
                    maxLength: 256
                    minLength: 1
                    type: string
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: set
                kubernetesNodeName:
                  description: 'Node name that the machine''s kubelet registers. It cannot change while a claim is active.'
                  maxLength: 253
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                      rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                minOffTime:
                  description: 'How long the machine stays off before the next startup, for example `30s`. Some boards hang if it is sooner.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 5m: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 5m: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 300'
                nodeAnnotations:
                  additionalProperties:
                    maxLength: 131072
                    type: string
                  description: 'Annotations kept on this machine''s node.'
                  maxProperties: 64
                  type: object
                  x-kubernetes-validations:
                    - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.lowerAscii().matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.lowerAscii().matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                      rule: 'self.all(key, key.lowerAscii().matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.lowerAscii().matches(''^([^/]{1,253}/)?[^/]*$''))'
                    - message: 'the annotations exceed 128 KiB: shorten or remove some'
                      rule: 'self.map(key, size(key) + size(self[key])).sum() <= 131072'
                nodeCapacity:
                  additionalProperties:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                      - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                        messageExpression: '''"'' + string(self) + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                        rule: 'type(self) in [int] ? self >= 0 : isQuantity(self) && (self < ''-'' || self >= ''.'')'
                  description: 'Allocatable resources of this machine. Each one overrides what its node reports in the pool''s template.'
                  maxProperties: 30
                  type: object
                  x-kubernetes-validations:
                    - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                nodeLabels:
                  additionalProperties:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                        rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                  description: 'Labels kept on this machine''s node, in addition to the pool''s.'
                  maxProperties: 64
                  type: object
                  x-kubernetes-validations:
                    - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                nodeTaints:
                  description: 'Taints kept on this machine''s node, in addition to the pool''s.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key: NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      timeAdded:
                        description: 'When the taint was added.'
                        format: date-time
                        maxLength: 64
                        type: string
                      value:
                        description: 'Optional value. It is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - key
                    - effect
                  x-kubernetes-list-type: map
                paused:
                  description: 'Retired. Only an upgrade reads this field.'
                  type: boolean
                power:
                  description: 'Built-in power drivers. Power-on and power-off each need either a driver or a custom pod.'
                  properties:
                    amt:
                      description: 'Power on and off through Intel AMT.'
                      properties:
                        address:
                          description: 'URL of the device, for example `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        caSecretName:
                          description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        hardAfterSeconds:
                          description: 'Force power off if the machine is still on this long after a graceful shutdown request. Default: never.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Force power off immediately if the device does not support graceful shutdown.'
                          type: boolean
                        insecureSkipVerify:
                          description: 'Accept any certificate. An attacker on the network can then read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                              rule: self
                        legacyTls:
                          description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                          type: boolean
                        secretName:
                          description: 'Secret with `username` and `password`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                      required:
                        - address
                        - secretName
                      type: object
                      x-kubernetes-validations:
                        - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                    ipmi:
                      description: 'Power on and off through a BMC with IPMI.'
                      properties:
                        address:
                          description: 'Host name or IP address of the BMC.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                              rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                        hardAfterSeconds:
                          description: 'Force power off if the machine is still on this long after a graceful shutdown request. Default: never.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Force power off immediately if the device does not support graceful shutdown.'
                          type: boolean
                        port:
                          default: 623
                          description: 'UDP port of the BMC.'
                          format: int64
                          maximum: 65535
                          minimum: 1
                          type: integer
                        secretName:
                          description: 'Secret with `username` and `password`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                      required:
                        - address
                        - secretName
                      type: object
                    proxmox:
                      description: 'Power a Proxmox VE virtual machine on and off.'
                      properties:
                        address:
                          description: 'URL of the device, for example `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        caSecretName:
                          description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        hardAfterSeconds:
                          description: 'Force power off if the machine is still on this long after a graceful shutdown request. Default: never.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Force power off immediately if the device does not support graceful shutdown.'
                          type: boolean
                        insecureSkipVerify:
                          description: 'Accept any certificate. An attacker on the network can then read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                              rule: self
                        legacyTls:
                          description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                          type: boolean
                        node:
                          description: 'Proxmox node to try first. The guest is found on any node of the cluster.'
                          maxLength: 253
                          minLength: 1
                          type: string
                        secretName:
                          description: 'Secret with `tokenId` (USER@REALM!NAME) and `token`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        vmid:
                          description: 'ID of the virtual machine or container.'
                          format: int64
                          maximum: 999999999
                          minimum: 100
                          type: integer
                      required:
                        - address
                        - vmid
                        - secretName
                      type: object
                      x-kubernetes-validations:
                        - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                    redfish:
                      description: 'Power on and off through a BMC with Redfish.'
                      properties:
                        address:
                          description: 'URL of the device, for example `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        caSecretName:
                          description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        hardAfterSeconds:
                          description: 'Force power off if the machine is still on this long after a graceful shutdown request. Default: never.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Force power off immediately if the device does not support graceful shutdown.'
                          type: boolean
                        insecureSkipVerify:
                          description: 'Accept any certificate. An attacker on the network can then read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                              rule: self
                        legacyTls:
                          description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                          type: boolean
                        secretName:
                          description: 'Secret with `username` and `password`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        system:
                          description: 'ID of the system, if the BMC manages several.'
                          maxLength: 256
                          minLength: 1
                          type: string
                      required:
                        - address
                        - secretName
                      type: object
                      x-kubernetes-validations:
                        - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                    shutdown:
                      description: 'How to power the machine off. Set exactly one driver, or `sequence`. A plug or PDU alone needs `cutRunning`.'
                      properties:
                        amt:
                          description: 'Use Intel AMT.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        before:
                          description: 'Custom container that runs before the driver, for example to stop a service.'
                          properties:
                            args:
                              description: 'Arguments of the command.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            command:
                              description: 'Command that replaces the image''s entrypoint.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            env:
                              description: 'Environment variables. Use `volumes` for secrets.'
                              items:
                                properties:
                                  name:
                                    description: 'Name of the variable.'
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  value:
                                    description: 'Literal value of the variable.'
                                    maxLength: 32768
                                    type: string
                                required:
                                  - name
                                type: object
                                x-kubernetes-validations:
                                  - message: 'not a valid environment variable name: use letters, digits and underscores'
                                    messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use letters, digits and underscores'''
                                    rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                            image:
                              description: 'Container image.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid image: remove the spaces'
                                  messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                                  rule: '!self.matches(''[[:space:]]'')'
                            volumes:
                              description: 'Secrets and ConfigMaps to mount.'
                              items:
                                properties:
                                  configMapName:
                                    description: 'ConfigMap to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  mountPath:
                                    description: 'Path of the read-only mount.'
                                    maxLength: 512
                                    minLength: 2
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid mount path: use an absolute path without colons'
                                        messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path without colons'''
                                        rule: 'self.startsWith(''/'') && !self.contains('':'')'
                                  name:
                                    description: 'Name of the volume in the pod.'
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                                  secretName:
                                    description: 'Secret to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - name
                                  - mountPath
                                type: object
                                x-kubernetes-validations:
                                  - message: 'exactly one of secretName and configMapName must be set'
                                    messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and configMapName'''
                                    rule: 'has(self.secretName) != has(self.configMapName)'
                              maxItems: 16
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                              x-kubernetes-validations:
                                - message: 'two volumes have the same mountPath: change one of them'
                                  rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                          required:
                            - image
                          type: object
                          x-kubernetes-validations:
                            - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                              rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                        http:
                          description: 'Send a request to any HTTP API.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            auth:
                              enum:
                                - basic
                                - digest
                                - bearer
                              type: string
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            cutRunning:
                              type: boolean
                            idleBelowWatts:
                              maximum: 1000
                              minimum: 1
                              type: number
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            meter:
                              properties:
                                body:
                                  maxLength: 4096
                                  type: string
                                field:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                                pattern:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                unit:
                                  default: W
                                  enum:
                                    - W
                                    - mW
                                    - kW
                                  type: string
                              required:
                                - path
                              type: object
                            offEffect:
                              enum:
                                - shutdown
                                - cutPower
                              type: string
                            powerOff:
                              properties:
                                body:
                                  maxLength: 4096
                                  type: string
                                expect:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                              required:
                                - path
                              type: object
                            powerOn:
                              properties:
                                body:
                                  maxLength: 4096
                                  type: string
                                expect:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                              required:
                                - path
                              type: object
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            status:
                              properties:
                                body:
                                  maxLength: 4096
                                  type: string
                                field:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                offValues:
                                  items:
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                onValues:
                                  items:
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                path:
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                                pattern:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                              required:
                                - path
                                - onValues
                                - offValues
                              type: object
                            toggle:
                              type: boolean
                          required:
                            - address
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'set offEffect to shutdown if powerOff asks the operating system to shut down, or else to cutPower'
                              rule: '!has(self.powerOff) || has(self.offEffect)'
                            - message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                              rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) || has(self.powerOff) && has(self.offEffect) && self.offEffect == ''cutPower'''
                            - message: 'idleBelowWatts requires status and meter: set both'
                              rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                            - message: 'a toggle is sent only if the state is known: set status'
                              rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                            - message: 'auth requires a Secret: set secretName'
                              rule: '!has(self.auth) || has(self.secretName)'
                        ipmi:
                          description: 'Use a BMC with IPMI.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            port:
                              default: 623
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                        mqtt:
                          description: 'Remove power with a smart plug through an MQTT broker.'
                          properties:
                            availabilityTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            broker:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST or mqtt://HOST'''
                                  rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            commandTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            cutRunning:
                              type: boolean
                            idleBelowWatts:
                              maximum: 1000
                              minimum: 1
                              type: number
                            offPayload:
                              default: 'OFF'
                              maxLength: 512
                              minLength: 1
                              type: string
                            onPayload:
                              default: 'ON'
                              maxLength: 512
                              minLength: 1
                              type: string
                            powerField:
                              default: power
                              maxLength: 256
                              type: string
                            powerTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            queryPayload:
                              default: '{"state": ""}'
                              maxLength: 512
                              type: string
                            queryTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateField:
                              default: state
                              maxLength: 256
                              type: string
                            stateTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                          required:
                            - broker
                            - commandTopic
                            - stateTopic
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName'
                              rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                        nodeSelector:
                          additionalProperties:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                          description: 'Labels of the nodes that may run the Job. Select nodes that can reach the device.'
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                        plug:
                          description: 'Remove power with a smart plug.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            cutRunning:
                              type: boolean
                            energyEntity:
                              maxLength: 255
                              minLength: 1
                              type: string
                            entity:
                              maxLength: 255
                              minLength: 1
                              type: string
                            idleBelowWatts:
                              maximum: 1000
                              minimum: 1
                              type: number
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            kind:
                              enum:
                                - shelly
                                - shelly-gen1
                                - tasmota
                                - homeassistant
                              type: string
                            legacyTls:
                              type: boolean
                            offEffect:
                              enum:
                                - shutdown
                                - cutPower
                              type: string
                            powerEntity:
                              maxLength: 255
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateEntity:
                              maxLength: 255
                              minLength: 1
                              type: string
                            toggle:
                              type: boolean
                          required:
                            - address
                            - kind
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'kind homeassistant requires entity and secretName: set both'
                              rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                            - message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                              rule: 'self.kind == ''homeassistant'' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))'
                            - message: 'a button or script could reverse the power state: set stateEntity, or toggle: false if it cannot'
                              rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                            - message: 'idleBelowWatts requires a switch that removes power: remove it, and set stateEntity'
                              rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect) || self.offEffect == ''cutPower'')'
                        proxmox:
                          description: 'Use a Proxmox VE virtual machine.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            node:
                              maxLength: 253
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            vmid:
                              format: int64
                              maximum: 999999999
                              minimum: 100
                              type: integer
                          required:
                            - address
                            - vmid
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        redfish:
                          description: 'Use a BMC with Redfish.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            system:
                              maxLength: 256
                              minLength: 1
                              type: string
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        sequence:
                          description: 'Steps to run in order, for example `ssh` and then `plug`. A step is skipped if its result already holds.'
                          items:
                            properties:
                              amt:
                                description: 'Use Intel AMT.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                        rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                                  hardAfterSeconds:
                                    format: int64
                                    maximum: 3600
                                    minimum: 10
                                    type: integer
                                  hardIfNoSoft:
                                    type: boolean
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                        rule: self
                                  legacyTls:
                                    type: boolean
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - address
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                              http:
                                description: 'Send a request to any HTTP API.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  auth:
                                    enum:
                                      - basic
                                      - digest
                                      - bearer
                                    type: string
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                        rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                                  cutRunning:
                                    type: boolean
                                  idleBelowWatts:
                                    maximum: 1000
                                    minimum: 1
                                    type: number
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                        rule: self
                                  legacyTls:
                                    type: boolean
                                  meter:
                                    properties:
                                      body:
                                        maxLength: 4096
                                        type: string
                                      field:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                      headers:
                                        additionalProperties:
                                          maxLength: 1024
                                          type: string
                                        maxProperties: 16
                                        type: object
                                      method:
                                        default: GET
                                        enum:
                                          - GET
                                          - POST
                                          - PUT
                                          - PATCH
                                          - DELETE
                                        type: string
                                      path:
                                        maxLength: 1024
                                        minLength: 1
                                        type: string
                                      pattern:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                      unit:
                                        default: W
                                        enum:
                                          - W
                                          - mW
                                          - kW
                                        type: string
                                    required:
                                      - path
                                    type: object
                                  offEffect:
                                    enum:
                                      - shutdown
                                      - cutPower
                                    type: string
                                  powerOff:
                                    properties:
                                      body:
                                        maxLength: 4096
                                        type: string
                                      expect:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                      headers:
                                        additionalProperties:
                                          maxLength: 1024
                                          type: string
                                        maxProperties: 16
                                        type: object
                                      method:
                                        default: GET
                                        enum:
                                          - GET
                                          - POST
                                          - PUT
                                          - PATCH
                                          - DELETE
                                        type: string
                                      path:
                                        maxLength: 1024
                                        minLength: 1
                                        type: string
                                    required:
                                      - path
                                    type: object
                                  powerOn:
                                    properties:
                                      body:
                                        maxLength: 4096
                                        type: string
                                      expect:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                      headers:
                                        additionalProperties:
                                          maxLength: 1024
                                          type: string
                                        maxProperties: 16
                                        type: object
                                      method:
                                        default: GET
                                        enum:
                                          - GET
                                          - POST
                                          - PUT
                                          - PATCH
                                          - DELETE
                                        type: string
                                      path:
                                        maxLength: 1024
                                        minLength: 1
                                        type: string
                                    required:
                                      - path
                                    type: object
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  status:
                                    properties:
                                      body:
                                        maxLength: 4096
                                        type: string
                                      field:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                      headers:
                                        additionalProperties:
                                          maxLength: 1024
                                          type: string
                                        maxProperties: 16
                                        type: object
                                      method:
                                        default: GET
                                        enum:
                                          - GET
                                          - POST
                                          - PUT
                                          - PATCH
                                          - DELETE
                                        type: string
                                      offValues:
                                        items:
                                          maxLength: 128
                                          minLength: 1
                                          type: string
                                        maxItems: 8
                                        minItems: 1
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      onValues:
                                        items:
                                          maxLength: 128
                                          minLength: 1
                                          type: string
                                        maxItems: 8
                                        minItems: 1
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      path:
                                        maxLength: 1024
                                        minLength: 1
                                        type: string
                                      pattern:
                                        maxLength: 256
                                        minLength: 1
                                        type: string
                                    required:
                                      - path
                                      - onValues
                                      - offValues
                                    type: object
                                  toggle:
                                    type: boolean
                                required:
                                  - address
                                type: object
                                x-kubernetes-validations:
                                  - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                  - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                  - message: 'set offEffect to shutdown if powerOff asks the operating system to shut down, or else to cutPower'
                                    rule: '!has(self.powerOff) || has(self.offEffect)'
                                  - message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                                    rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) || has(self.powerOff) && has(self.offEffect) && self.offEffect == ''cutPower'''
                                  - message: 'idleBelowWatts requires status and meter: set both'
                                    rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                                  - message: 'a toggle is sent only if the state is known: set status'
                                    rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                                  - message: 'auth requires a Secret: set secretName'
                                    rule: '!has(self.auth) || has(self.secretName)'
                              ipmi:
                                description: 'Use a BMC with IPMI.'
                                properties:
                                  address:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  hardAfterSeconds:
                                    format: int64
                                    maximum: 3600
                                    minimum: 10
                                    type: integer
                                  hardIfNoSoft:
                                    type: boolean
                                  port:
                                    default: 623
                                    format: int64
                                    maximum: 65535
                                    minimum: 1
                                    type: integer
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - address
                                  - secretName
                                type: object
                              mqtt:
                                description: 'Use a smart plug through an MQTT broker.'
                                properties:
                                  availabilityTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'a topic must belong to one plug: remove the + or #'
                                        rule: '!self.contains(''+'') && !self.contains(''#'')'
                                  broker:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST or mqtt://HOST'''
                                        rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  commandTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'a topic must belong to one plug: remove the + or #'
                                        rule: '!self.contains(''+'') && !self.contains(''#'')'
                                  cutRunning:
                                    type: boolean
                                  idleBelowWatts:
                                    maximum: 1000
                                    minimum: 1
                                    type: number
                                  offPayload:
                                    default: 'OFF'
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                  onPayload:
                                    default: 'ON'
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                  powerField:
                                    default: power
                                    maxLength: 256
                                    type: string
                                  powerTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'a topic must belong to one plug: remove the + or #'
                                        rule: '!self.contains(''+'') && !self.contains(''#'')'
                                  queryPayload:
                                    default: '{"state": ""}'
                                    maxLength: 512
                                    type: string
                                  queryTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'a topic must belong to one plug: remove the + or #'
                                        rule: '!self.contains(''+'') && !self.contains(''#'')'
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  stateField:
                                    default: state
                                    maxLength: 256
                                    type: string
                                  stateTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'a topic must belong to one plug: remove the + or #'
                                        rule: '!self.contains(''+'') && !self.contains(''#'')'
                                required:
                                  - broker
                                  - commandTopic
                                  - stateTopic
                                type: object
                                x-kubernetes-validations:
                                  - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                  - message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName'
                                    rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                              plug:
                                description: 'Use a smart plug.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                        rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                                  cutRunning:
                                    type: boolean
                                  energyEntity:
                                    maxLength: 255
                                    minLength: 1
                                    type: string
                                  entity:
                                    maxLength: 255
                                    minLength: 1
                                    type: string
                                  idleBelowWatts:
                                    maximum: 1000
                                    minimum: 1
                                    type: number
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                        rule: self
                                  kind:
                                    enum:
                                      - shelly
                                      - shelly-gen1
                                      - tasmota
                                      - homeassistant
                                    type: string
                                  legacyTls:
                                    type: boolean
                                  offEffect:
                                    enum:
                                      - shutdown
                                      - cutPower
                                    type: string
                                  powerEntity:
                                    maxLength: 255
                                    minLength: 1
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  stateEntity:
                                    maxLength: 255
                                    minLength: 1
                                    type: string
                                  toggle:
                                    type: boolean
                                required:
                                  - address
                                  - kind
                                type: object
                                x-kubernetes-validations:
                                  - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                  - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                  - message: 'kind homeassistant requires entity and secretName: set both'
                                    rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                                  - message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                                    rule: 'self.kind == ''homeassistant'' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))'
                                  - message: 'a button or script could reverse the power state: set stateEntity, or toggle: false if it cannot'
                                    rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                                  - message: 'idleBelowWatts requires a switch that removes power: remove it, and set stateEntity'
                                    rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect) || self.offEffect == ''cutPower'')'
                              proxmox:
                                description: 'Use a Proxmox VE virtual machine.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                        rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                                  hardAfterSeconds:
                                    format: int64
                                    maximum: 3600
                                    minimum: 10
                                    type: integer
                                  hardIfNoSoft:
                                    type: boolean
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                        rule: self
                                  legacyTls:
                                    type: boolean
                                  node:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  vmid:
                                    format: int64
                                    maximum: 999999999
                                    minimum: 100
                                    type: integer
                                required:
                                  - address
                                  - vmid
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                              redfish:
                                description: 'Use a BMC with Redfish.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                        rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                                  hardAfterSeconds:
                                    format: int64
                                    maximum: 3600
                                    minimum: 10
                                    type: integer
                                  hardIfNoSoft:
                                    type: boolean
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                        rule: self
                                  legacyTls:
                                    type: boolean
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  system:
                                    maxLength: 256
                                    minLength: 1
                                    type: string
                                required:
                                  - address
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                              snmp:
                                description: 'Use a PDU outlet or PoE port over SNMP.'
                                properties:
                                  address:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  authProtocol:
                                    default: SHA
                                    enum:
                                      - MD5
                                      - SHA
                                      - SHA-224
                                      - SHA-256
                                      - SHA-384
                                      - SHA-512
                                    type: string
                                  commandOid:
                                    maxLength: 256
                                    minLength: 3
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                        rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                                  cutRunning:
                                    type: boolean
                                  group:
                                    default: 1
                                    format: int64
                                    maximum: 2147483647
                                    minimum: 0
                                    type: integer
                                  idleBelowWatts:
                                    maximum: 1000
                                    minimum: 1
                                    type: number
                                  offValue:
                                    format: int64
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  onValue:
                                    format: int64
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  outlet:
                                    format: int64
                                    maximum: 2147483647
                                    minimum: 1
                                    type: integer
                                  port:
                                    default: 161
                                    format: int64
                                    maximum: 65535
                                    minimum: 1
                                    type: integer
                                  powerDivisor:
                                    default: 1
                                    format: int64
                                    maximum: 1000000
                                    minimum: 1
                                    type: integer
                                  powerOid:
                                    maxLength: 256
                                    minLength: 3
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                        rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                                  privProtocol:
                                    default: AES
                                    enum:
                                      - none
                                      - DES
                                      - AES
                                      - AES-192
                                      - AES-256
                                      - AES-192-C
                                      - AES-256-C
                                    type: string
                                  profile:
                                    default: apc
                                    enum:
                                      - apc
                                      - cyberpower
                                      - eaton
                                      - raritan
                                      - poe
                                      - custom
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  stateOffValue:
                                    format: int64
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  stateOid:
                                    maxLength: 256
                                    minLength: 3
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                        rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                                  stateOnValue:
                                    format: int64
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  version:
                                    enum:
                                      - v1
                                      - v2c
                                      - v3
                                    type: string
                                required:
                                  - address
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                  - message: 'set outlet to the number of the outlet or PoE port'
                                    rule: 'has(self.outlet) || (has(self.profile) && self.profile == ''custom'')'
                                  - message: 'profile custom requires commandOid, onValue and offValue, and no other profile uses them or stateOid'
                                    rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid) && has(self.onValue) && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid) || has(self.onValue) || has(self.offValue) || has(self.stateOnValue))'
                                  - message: 'on and off need different values: check onValue and offValue, and stateOnValue and stateOffValue'
                                    rule: 'has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) || self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue) || self.onValue != self.offValue)'
                                  - message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet} for its number in each OID'
                                    rule: '(!has(self.commandOid) || self.commandOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.stateOid) || self.stateOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.powerOid) || self.powerOid.contains(''{outlet}'') == has(self.outlet))'
                              ssh:
                                description: 'Run a command over SSH.'
                                properties:
                                  command:
                                    maxLength: 4096
                                    type: string
                                  host:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  hostKey:
                                    maxLength: 2048
                                    minLength: 16
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'''
                                        rule: 'self.matches(''^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$'')'
                                  otherHost:
                                    type: boolean
                                  port:
                                    default: 22
                                    format: int64
                                    maximum: 65535
                                    minimum: 1
                                    type: integer
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  user:
                                    default: root
                                    maxLength: 64
                                    minLength: 1
                                    type: string
                                required:
                                  - host
                                  - secretName
                                  - hostKey
                                type: object
                                x-kubernetes-validations:
                                  - fieldPath: '.command'
                                    message: 'otherHost requires a command, because the default command would power off that host: set command'
                                    rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                              talos:
                                description: 'Use the Talos Linux Machine API.'
                                properties:
                                  endpoints:
                                    items:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                          messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                    maxItems: 8
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  node:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - node
                                  - secretName
                                type: object
                              thenWaitSeconds:
                                description: 'Delay before the next step.'
                                format: int64
                                maximum: 120
                                minimum: 0
                                type: integer
                            type: object
                            x-kubernetes-validations:
                              - message: 'set exactly one of ssh, ipmi, redfish, amt, plug, mqtt, proxmox, talos, snmp, http'
                                rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.talos), has(self.snmp), has(self.http)].filter(one, one).size() == 1'
                              - fieldPath: '.http'
                                message: 'http has no request for this operation: set powerOff'
                                rule: '!has(self.http) || has(self.http.powerOff)'
                              - fieldPath: '.plug'
                                message: 'set offEffect to shutdown if the button or script asks the operating system to shut down, or else to cutPower'
                                rule: '!has(self.plug) || has(self.plug.offEffect) || !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))'
                              - fieldPath: '.plug'
                                message: 'plug could remove power from a running machine: set idleBelowWatts to wait for the shutdown, or set cutRunning: true'
                                rule: '!(has(self.plug) && (has(self.plug.offEffect) ? self.plug.offEffect == ''cutPower'' : !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(self.plug.idleBelowWatts) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                              - fieldPath: '.mqtt'
                                message: 'mqtt could remove power from a running machine: set idleBelowWatts to wait for the shutdown, or set cutRunning: true'
                                rule: '!has(self.mqtt) || has(self.mqtt.idleBelowWatts) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                              - fieldPath: '.snmp'
                                message: 'snmp could remove power from a running machine: set idleBelowWatts to wait for the shutdown, or set cutRunning: true'
                                rule: '!has(self.snmp) || has(self.snmp.idleBelowWatts) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                              - fieldPath: '.http'
                                message: 'http could remove power from a running machine: set idleBelowWatts to wait for the shutdown, or set cutRunning: true'
                                rule: '!(has(self.http) && (has(self.http.offEffect) && self.http.offEffect == ''cutPower'')) || has(self.http.idleBelowWatts) || (has(self.http.cutRunning) && self.http.cutRunning)'
                          maxItems: 4
                          minItems: 2
                          type: array
                          x-kubernetes-list-type: atomic
                        snmp:
                          description: 'Remove power at a PDU outlet or PoE port over SNMP.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            authProtocol:
                              default: SHA
                              enum:
                                - MD5
                                - SHA
                                - SHA-224
                                - SHA-256
                                - SHA-384
                                - SHA-512
                              type: string
                            commandOid:
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            cutRunning:
                              type: boolean
                            group:
                              default: 1
                              format: int64
                              maximum: 2147483647
                              minimum: 0
                              type: integer
                            idleBelowWatts:
                              maximum: 1000
                              minimum: 1
                              type: number
                            offValue:
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            onValue:
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            outlet:
                              format: int64
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                            port:
                              default: 161
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            powerDivisor:
                              default: 1
                              format: int64
                              maximum: 1000000
                              minimum: 1
                              type: integer
                            powerOid:
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            privProtocol:
                              default: AES
                              enum:
                                - none
                                - DES
                                - AES
                                - AES-192
                                - AES-256
                                - AES-192-C
                                - AES-256-C
                              type: string
                            profile:
                              default: apc
                              enum:
                                - apc
                                - cyberpower
                                - eaton
                                - raritan
                                - poe
                                - custom
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateOffValue:
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            stateOid:
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            stateOnValue:
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            version:
                              enum:
                                - v1
                                - v2c
                                - v3
                              type: string
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'set outlet to the number of the outlet or PoE port'
                              rule: 'has(self.outlet) || (has(self.profile) && self.profile == ''custom'')'
                            - message: 'profile custom requires commandOid, onValue and offValue, and no other profile uses them or stateOid'
                              rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid) && has(self.onValue) && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid) || has(self.onValue) || has(self.offValue) || has(self.stateOnValue))'
                            - message: 'on and off need different values: check onValue and offValue, and stateOnValue and stateOffValue'
                              rule: 'has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) || self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue) || self.onValue != self.offValue)'
                            - message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet} for its number in each OID'
                              rule: '(!has(self.commandOid) || self.commandOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.stateOid) || self.stateOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.powerOid) || self.powerOid.contains(''{outlet}'') == has(self.outlet))'
                        ssh:
                          description: 'Run a command over SSH. The default command powers off the system.'
                          properties:
                            command:
                              description: 'Command to run. Defaults to powering off the system.'
                              maxLength: 4096
                              type: string
                            host:
                              description: 'Host name or IP address.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hostKey:
                              description: 'Public key of the host. The connection is rejected if the key differs.'
                              maxLength: 2048
                              minLength: 16
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'
                                  messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'''
                                  rule: 'self.matches(''^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$'')'
                            otherHost:
                              description: 'The host controls the machine, as a hypervisor does. A successful command then confirms the operation.'
                              type: boolean
                            port:
                              default: 22
                              description: 'SSH port.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secretName:
                              description: 'Secret with the private key in `ssh-privatekey` and an optional `passphrase`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            user:
                              default: root
                              description: 'User to log in as.'
                              maxLength: 64
                              minLength: 1
                              type: string
                          required:
                            - host
                            - secretName
                            - hostKey
                          type: object
                          x-kubernetes-validations:
                            - fieldPath: '.command'
                              message: 'otherHost requires a command, because the default command would power off that host: set command'
                              rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                        talos:
                          description: 'Use the Talos Linux Machine API.'
                          properties:
                            endpoints:
                              description: 'Control plane nodes that proxy the call. Defaults to the node itself.'
                              items:
                                maxLength: 253
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                    messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                              maxItems: 8
                              type: array
                              x-kubernetes-list-type: atomic
                            node:
                              description: 'Host name or IP address of the machine.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            secretName:
                              description: 'Secret with a `talosconfig`, or with `ca.crt`, `tls.crt` and `tls.key`. It needs the `os:operator` role.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - node
                            - secretName
                          type: object
                        timeoutSeconds:
                          default: 300
                          description: 'Timeout of the Job. For a startup, any time above 300 extends the claim''s deadline.'
                          format: int64
                          maximum: 3600
                          minimum: 30
                          type: integer
                        tolerations:
                          description: 'Tolerations, in addition to the default ones for control plane nodes.'
                          items:
                            properties:
                              effect:
                                description: 'Taint effect. Omit it to match all effects.'
                                enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                                type: string
                              key:
                                description: 'Taint key. Omit it with operator Exists to tolerate all taints.'
                                maxLength: 316
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                    messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                              operator:
                                description: 'Exists, or Equal to also compare `value`.'
                                enum:
                                  - Exists
                                  - Equal
                                type: string
                              tolerationSeconds:
                                description: 'How long a NoExecute taint is tolerated.'
                                format: int64
                                type: integer
                              value:
                                description: 'Taint value.'
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                    rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            type: object
                            x-kubernetes-validations:
                              - fieldPath: '.operator'
                                message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint'
                                rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                              - fieldPath: '.value'
                                message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                                messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists: remove it, or use operator Equal'''
                                rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                              - fieldPath: '.tolerationSeconds'
                                message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                                rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: 'set exactly one of ssh, ipmi, redfish, amt, plug, mqtt, proxmox, talos, snmp, http, sequence'
                          rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.talos), has(self.snmp), has(self.http), has(self.sequence)].filter(one, one).size() == 1'
                        - fieldPath: '.timeoutSeconds'
                          message: 'the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds + 60'
                          rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.amt) && has(self.amt.hardAfterSeconds) && self.amt.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                        - fieldPath: '.timeoutSeconds'
                          message: 'the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds + 60 for each step of the sequence'
                          rule: '!has(self.sequence) || !self.sequence.exists(one, (has(one.ipmi) && has(one.ipmi.hardAfterSeconds) && one.ipmi.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(one.redfish) && has(one.redfish.hardAfterSeconds) && one.redfish.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(one.amt) && has(one.amt.hardAfterSeconds) && one.amt.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds) && one.proxmox.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                        - fieldPath: '.http'
                          message: 'http has no request for this operation: set powerOff'
                          rule: '!has(self.http) || has(self.http.powerOff)'
                        - fieldPath: '.plug'
                          message: 'set offEffect to shutdown if the button or script asks the operating system to shut down, or else to cutPower'
                          rule: '!has(self.plug) || has(self.plug.offEffect) || !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))'
                        - fieldPath: '.plug'
                          message: 'plug alone removes power from a running machine: put it last in a sequence after ssh, or set cutRunning: true'
                          rule: '!(has(self.plug) && (has(self.plug.offEffect) ? self.plug.offEffect == ''cutPower'' : !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]'')))) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                        - fieldPath: '.mqtt'
                          message: 'mqtt alone removes power from a running machine: put it last in a sequence after ssh, or set cutRunning: true'
                          rule: '!has(self.mqtt) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                        - fieldPath: '.snmp'
                          message: 'snmp alone removes power from a running machine: put it last in a sequence after ssh, or set cutRunning: true'
                          rule: '!has(self.snmp) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                        - fieldPath: '.http'
                          message: 'http alone removes power from a running machine: put it last in a sequence after ssh, or set cutRunning: true'
                          rule: '!(has(self.http) && (has(self.http.offEffect) && self.http.offEffect == ''cutPower'')) || (has(self.http.cutRunning) && self.http.cutRunning)'
                    sleep:
                      description: |-
                        Set if the shutdown suspends or hibernates the machine. Its Node object is then kept.

                        Use `restart` if it restarts its kubelet on resume. Otherwise use `keepNode`, which overrides `nodeObjects: Delete`.
                      enum:
                        - restart
                        - keepNode
                      type: string
                    startup:
                      description: 'How to power the machine on. Set exactly one driver.'
                      properties:
                        after:
                          description: 'Custom container that runs after power-on, for example to notify Home Assistant.'
                          properties:
                            args:
                              description: 'Arguments of the command.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            command:
                              description: 'Command that replaces the image''s entrypoint.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            env:
                              description: 'Environment variables. Use `volumes` for secrets.'
                              items:
                                properties:
                                  name:
                                    description: 'Name of the variable.'
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  value:
                                    description: 'Literal value of the variable.'
                                    maxLength: 32768
                                    type: string
                                required:
                                  - name
                                type: object
                                x-kubernetes-validations:
                                  - message: 'not a valid environment variable name: use letters, digits and underscores'
                                    messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use letters, digits and underscores'''
                                    rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                            image:
                              description: 'Container image.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid image: remove the spaces'
                                  messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                                  rule: '!self.matches(''[[:space:]]'')'
                            volumes:
                              description: 'Secrets and ConfigMaps to mount.'
                              items:
                                properties:
                                  configMapName:
                                    description: 'ConfigMap to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  mountPath:
                                    description: 'Path of the read-only mount.'
                                    maxLength: 512
                                    minLength: 2
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid mount path: use an absolute path without colons'
                                        messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path without colons'''
                                        rule: 'self.startsWith(''/'') && !self.contains('':'')'
                                  name:
                                    description: 'Name of the volume in the pod.'
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                                  secretName:
                                    description: 'Secret to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - name
                                  - mountPath
                                type: object
                                x-kubernetes-validations:
                                  - message: 'exactly one of secretName and configMapName must be set'
                                    messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and configMapName'''
                                    rule: 'has(self.secretName) != has(self.configMapName)'
                              maxItems: 16
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                              x-kubernetes-validations:
                                - message: 'two volumes have the same mountPath: change one of them'
                                  rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                          required:
                            - image
                          type: object
                          x-kubernetes-validations:
                            - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                              rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                        amt:
                          description: 'Use Intel AMT.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        http:
                          description: 'Send a request to any HTTP API.'
                          properties:
                            address:
                              description: 'URL of the device, for example `https://10.0.0.21`.'
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - message: 'this is not a valid URL: use https://HOST or http://HOST'
                                  messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            auth:
                              description: 'Log in with the Secret''s `username` and `password`, or with its `token` for `bearer`.'
                              enum:
                                - basic
                                - digest
                                - bearer
                              type: string
                            caSecretName:
                              description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                                  messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            cutRunning:
                              description: 'Remove power without a meter, unless an earlier step failed to shut down the machine. Data may be lost.'
                              type: boolean
                            idleBelowWatts:
                              description: 'Remove power only after a working meter stays below this value. Required unless `cutRunning` is set.'
                              maximum: 1000
                              minimum: 1
                              type: number
                            insecureSkipVerify:
                              description: 'Accept any certificate. An attacker on the network can then read the password.'
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                              type: boolean
                            meter:
                              description: 'Request that reads the power draw. It must change nothing.'
                              properties:
                                body:
                                  description: 'Body. It is JSON unless `headers` has a `Content-Type`.'
                                  maxLength: 4096
                                  type: string
                                field:
                                  description: 'Dotted path to the value in a JSON response, for example `relays.0.ison`.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  description: 'Additional headers.'
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  description: 'HTTP method.'
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  description: 'Path and query, starting with a slash.'
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                                pattern:
                                  description: 'Regular expression that finds the value in the response, or in `field`. Its first group is the value.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                unit:
                                  default: W
                                  description: 'Unit of the value.'
                                  enum:
                                    - W
                                    - mW
                                    - kW
                                  type: string
                              required:
                                - path
                              type: object
                            offEffect:
                              description: 'Whether `powerOff` asks the operating system to shut down, or removes power like a smart plug.'
                              enum:
                                - shutdown
                                - cutPower
                              type: string
                            powerOff:
                              description: 'Request that powers off. Required for a shutdown.'
                              properties:
                                body:
                                  description: 'Body. It is JSON unless `headers` has a `Content-Type`.'
                                  maxLength: 4096
                                  type: string
                                expect:
                                  description: 'Regular expression that the response must contain. Use it if the API reports errors with status 200.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  description: 'Additional headers.'
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  description: 'HTTP method.'
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  description: 'Path and query, starting with a slash.'
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                              required:
                                - path
                              type: object
                            powerOn:
                              description: 'Request that powers on. Required for a startup.'
                              properties:
                                body:
                                  description: 'Body. It is JSON unless `headers` has a `Content-Type`.'
                                  maxLength: 4096
                                  type: string
                                expect:
                                  description: 'Regular expression that the response must contain. Use it if the API reports errors with status 200.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  description: 'Additional headers.'
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  description: 'HTTP method.'
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                path:
                                  description: 'Path and query, starting with a slash.'
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                              required:
                                - path
                              type: object
                            secretName:
                              description: 'Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            status:
                              description: 'Request that reads the state. It must change nothing. Without it, the result of a command is not confirmed.'
                              properties:
                                body:
                                  description: 'Body. It is JSON unless `headers` has a `Content-Type`.'
                                  maxLength: 4096
                                  type: string
                                field:
                                  description: 'Dotted path to the value in a JSON response, for example `relays.0.ison`.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                headers:
                                  additionalProperties:
                                    maxLength: 1024
                                    type: string
                                  description: 'Additional headers.'
                                  maxProperties: 16
                                  type: object
                                method:
                                  default: GET
                                  description: 'HTTP method.'
                                  enum:
                                    - GET
                                    - POST
                                    - PUT
                                    - PATCH
                                    - DELETE
                                  type: string
                                offValues:
                                  description: 'Values that mean off. Case is ignored.'
                                  items:
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                onValues:
                                  description: 'Values that mean on. Case is ignored.'
                                  items:
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                path:
                                  description: 'Path and query, starting with a slash.'
                                  maxLength: 1024
                                  minLength: 1
                                  type: string
                                pattern:
                                  description: 'Regular expression that finds the value in the response, or in `field`. Its first group is the value.'
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                              required:
                                - path
                                - onValues
                                - offValues
                              type: object
                            toggle:
                              description: 'The requests reverse the state, like a power button. They are sent once, and only if `status` shows the need.'
                              type: boolean
                          required:
                            - address
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'set offEffect to shutdown if powerOff asks the operating system to shut down, or else to cutPower'
                              rule: '!has(self.powerOff) || has(self.offEffect)'
                            - message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                              rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) || has(self.powerOff) && has(self.offEffect) && self.offEffect == ''cutPower'''
                            - message: 'idleBelowWatts requires status and meter: set both'
                              rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                            - message: 'a toggle is sent only if the state is known: set status'
                              rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                            - message: 'auth requires a Secret: set secretName'
                              rule: '!has(self.auth) || has(self.secretName)'
                        ipmi:
                          description: 'Use a BMC with IPMI.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            port:
                              default: 623
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                        mqtt:
                          description: 'Use a smart plug through an MQTT broker.'
                          properties:
                            availabilityTopic:
                              description: 'Topic that shows whether the plug is online, for example `zigbee2mqtt/rack-1/availability`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            broker:
                              description: 'URL of the broker, for example `mqtts://10.0.0.5:8883`.'
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - message: 'this is not a valid broker URL: use mqtts://HOST or mqtt://HOST'
                                  messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST or mqtt://HOST'''
                                  rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                            caSecretName:
                              description: 'Secret with the CA of the broker''s certificate in `ca.crt`. Defaults to the system CAs.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            commandTopic:
                              description: 'Topic for commands, for example `zigbee2mqtt/rack-1/set`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            cutRunning:
                              description: 'Remove power without a meter, unless an earlier step failed to shut down the machine. Data may be lost.'
                              type: boolean
                            idleBelowWatts:
                              description: 'Remove power only after a working meter stays below this value. Required unless `cutRunning` is set.'
                              maximum: 1000
                              minimum: 1
                              type: number
                            offPayload:
                              default: 'OFF'
                              description: 'Payload that powers off.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            onPayload:
                              default: 'ON'
                              description: 'Payload that powers on.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            powerField:
                              default: power
                              description: 'Dotted path to the power in watts. A number selects an array element. Use "" if the payload is plain text.'
                              maxLength: 256
                              type: string
                            powerTopic:
                              description: 'Topic on which the plug reports its power draw. Defaults to `stateTopic`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            queryPayload:
                              default: '{"state": ""}'
                              description: 'Payload of a state query. The default works for Zigbee2MQTT.'
                              maxLength: 512
                              type: string
                            queryTopic:
                              description: 'Topic for state queries, for example `zigbee2mqtt/rack-1/get`. By default no query is sent.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                            secretName:
                              description: 'Secret with `username` and `password`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateField:
                              default: state
                              description: 'Dotted path to the on/off value in the state JSON. Use "" if the payload is plain text.'
                              maxLength: 256
                              type: string
                            stateTopic:
                              description: 'Topic on which the plug reports its state, for example `zigbee2mqtt/rack-1`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'a topic must belong to one plug: remove the + or #'
                                  rule: '!self.contains(''+'') && !self.contains(''#'')'
                          required:
                            - broker
                            - commandTopic
                            - stateTopic
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName'
                              rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                        nodeSelector:
                          additionalProperties:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                          description: 'Labels of the nodes that may run the Job. Select nodes that can reach the device.'
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                        plug:
                          description: 'Use a smart plug. The machine must boot when power is restored.'
                          properties:
                            address:
                              description: 'URL of the device, for example `https://10.0.0.21`.'
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - message: 'this is not a valid URL: use https://HOST or http://HOST'
                                  messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              description: 'Secret with the device''s CA in `ca.crt`. HTTPS needs this, `certificateSha256` or `insecureSkipVerify`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              description: 'SHA-256 fingerprint of the device''s certificate. Use it for a self-signed certificate.'
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                                  messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            cutRunning:
                              description: 'Remove power without a meter, unless an earlier step failed to shut down the machine. Data may be lost.'
                              type: boolean
                            energyEntity:
                              description: 'Home Assistant total energy sensor, for example `sensor.rack_1_energy`.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            entity:
                              description: 'Home Assistant switch, button or script. For other kinds, the relay number (default: the first).'
                              maxLength: 255
                              minLength: 1
                              type: string
                            idleBelowWatts:
                              description: 'Remove power only after a working meter stays below this value. Required unless `cutRunning` is set.'
                              maximum: 1000
                              minimum: 1
                              type: number
                            insecureSkipVerify:
                              description: 'Accept any certificate. An attacker on the network can then read the password.'
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            kind:
                              description: 'API of the device. A Gen1 Shelly with a password needs `shelly-gen1`, which sends the password unencrypted.'
                              enum:
                                - shelly
                                - shelly-gen1
                                - tasmota
                                - homeassistant
                              type: string
                            legacyTls:
                              description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange, small keys and unsafe renegotiation.'
                              type: boolean
                            offEffect:
                              description: 'Whether `entity` shuts down or removes power. Default for a switch: `cutPower`. Others have no default.'
                              enum:
                                - shutdown
                                - cutPower
                              type: string
                            powerEntity:
                              description: 'Home Assistant power sensor, for example `sensor.rack_1_power`.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            secretName:
                              description: 'Secret with `password` and an optional `username` (default: admin). For Home Assistant, with `token`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateEntity:
                              description: 'Home Assistant entity that is on while the machine is on, for example a binary sensor on its power LED.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            toggle:
                              description: 'Triggering `entity` reverses the power state. Default: true for a button or script, false for a switch.'
                              type: boolean
                          required:
                            - address
                            - kind
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'kind homeassistant requires entity and secretName: set both'
                              rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                            - message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                              rule: 'self.kind == ''homeassistant'' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))'
                            - message: 'a button or script could reverse the power state: set stateEntity, or toggle: false if it cannot'
                              rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                            - message: 'idleBelowWatts requires a switch that removes power: remove it, and set stateEntity'
                              rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect) || self.offEffect == ''cutPower'')'
                        proxmox:
                          description: 'Use a Proxmox VE virtual machine.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            node:
                              maxLength: 253
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            vmid:
                              format: int64
                              maximum: 999999999
                              minimum: 100
                              type: integer
                          required:
                            - address
                            - vmid
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        redfish:
                          description: 'Use a BMC with Redfish.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'the address must not contain credentials or a query: put the username and password in the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            hardAfterSeconds:
                              format: int64
                              maximum: 3600
                              minimum: 10
                              type: integer
                            hardIfNoSoft:
                              type: boolean
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                                  rule: self
                            legacyTls:
                              type: boolean
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            system:
                              maxLength: 256
                              minLength: 1
                              type: string
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; for http, set none of them'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        snmp:
                          description: 'Use a PDU outlet or PoE port over SNMP.'
                          properties:
                            address:
                              description: 'Host name or IP address of the PDU or switch.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            authProtocol:
                              default: SHA
                              description: 'SNMP v3 authentication protocol.'
                              enum:
                                - MD5
                                - SHA
                                - SHA-224
                                - SHA-256
                                - SHA-384
                                - SHA-512
                              type: string
                            commandOid:
                              description: 'For `custom`: the OID that switches the outlet.'
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                                  messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            cutRunning:
                              description: 'Remove power without a meter, unless an earlier step failed to shut down the machine. Data may be lost.'
                              type: boolean
                            group:
                              default: 1
                              description: 'Group index of the PoE port, which is the number of the switch in a stack.'
                              format: int64
                              maximum: 2147483647
                              minimum: 0
                              type: integer
                            idleBelowWatts:
                              description: 'Remove power only after a working meter stays below this value. Required unless `cutRunning` is set.'
                              maximum: 1000
                              minimum: 1
                              type: number
                            offValue:
                              description: 'For `custom`: the integer that powers off.'
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            onValue:
                              description: 'For `custom`: the integer that powers on.'
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            outlet:
                              description: 'Number of the outlet, or index of the PoE port. Required unless the profile is `custom`.'
                              format: int64
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                            port:
                              default: 161
                              description: 'UDP port of the SNMP agent.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            powerDivisor:
                              default: 1
                              description: 'The value of `powerOid` is divided by this number to get watts. Use 1000 for milliwatts.'
                              format: int64
                              maximum: 1000000
                              minimum: 1
                              type: integer
                            powerOid:
                              description: 'OID of the outlet''s power draw. It replaces the profile''s. `{outlet}` and `{group}` stand for those fields.'
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                                  messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            privProtocol:
                              default: AES
                              description: 'SNMP v3 privacy protocol. `none` selects authNoPriv. Names that end in `-C` are Cisco''s variants.'
                              enum:
                                - none
                                - DES
                                - AES
                                - AES-192
                                - AES-256
                                - AES-192-C
                                - AES-256-C
                              type: string
                            profile:
                              default: apc
                              description: 'Vendor of the PDU, `poe` for a PoE port, or `custom` for your own OIDs.'
                              enum:
                                - apc
                                - cyberpower
                                - eaton
                                - raritan
                                - poe
                                - custom
                              type: string
                            secretName:
                              description: 'Secret with `community` (SNMP v1 and v2c), or with `username`, `authPassword` and `privPassword` (SNMP v3).'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateOffValue:
                              description: 'For `custom`: the state of an outlet that is off. Defaults to `offValue`.'
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            stateOid:
                              description: 'For `custom`: the OID of the outlet''s state. Defaults to `commandOid`.'
                              maxLength: 256
                              minLength: 3
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                                  messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                  rule: 'self.matches(''^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$'')'
                            stateOnValue:
                              description: 'For `custom`: the state of an outlet that is on. Defaults to `onValue`.'
                              format: int64
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                            version:
                              description: 'SNMP version. Defaults to `v3`, or to `v2c` if the Secret has only a community.'
                              enum:
                                - v1
                                - v2c
                                - v3
                              type: string
                          required:
                            - address
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'set outlet to the number of the outlet or PoE port'
                              rule: 'has(self.outlet) || (has(self.profile) && self.profile == ''custom'')'
                            - message: 'profile custom requires commandOid, onValue and offValue, and no other profile uses them or stateOid'
                              rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid) && has(self.onValue) && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid) || has(self.onValue) || has(self.offValue) || has(self.stateOnValue))'
                            - message: 'on and off need different values: check onValue and offValue, and stateOnValue and stateOffValue'
                              rule: 'has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) || self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue) || self.onValue != self.offValue)'
                            - message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet} for its number in each OID'
                              rule: '(!has(self.commandOid) || self.commandOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.stateOid) || self.stateOid.contains(''{outlet}'') == has(self.outlet)) && (!has(self.powerOid) || self.powerOid.contains(''{outlet}'') == has(self.outlet))'
                        ssh:
                          description: 'Run a command on a host that controls the machine, such as a hypervisor. Requires `otherHost: true`.'
                          properties:
                            command:
                              maxLength: 4096
                              type: string
                            host:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hostKey:
                              maxLength: 2048
                              minLength: 16
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler power hostkey HOST` prints'''
                                  rule: 'self.matches(''^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$'')'
                            otherHost:
                              type: boolean
                            port:
                              default: 22
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            user:
                              default: root
                              maxLength: 64
                              minLength: 1
                              type: string
                          required:
                            - host
                            - secretName
                            - hostKey
                          type: object
                          x-kubernetes-validations:
                            - fieldPath: '.command'
                              message: 'otherHost requires a command, because the default command would power off that host: set command'
                              rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                        timeoutSeconds:
                          default: 300
                          description: 'Timeout of the Job. For a startup, any time above 300 extends the claim''s deadline.'
                          format: int64
                          maximum: 3600
                          minimum: 30
                          type: integer
                        tolerations:
                          description: 'Tolerations, in addition to the default ones for control plane nodes.'
                          items:
                            properties:
                              effect:
                                description: 'Taint effect. Omit it to match all effects.'
                                enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                                type: string
                              key:
                                description: 'Taint key. Omit it with operator Exists to tolerate all taints.'
                                maxLength: 316
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                    messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                              operator:
                                description: 'Exists, or Equal to also compare `value`.'
                                enum:
                                  - Exists
                                  - Equal
                                type: string
                              tolerationSeconds:
                                description: 'How long a NoExecute taint is tolerated.'
                                format: int64
                                type: integer
                              value:
                                description: 'Taint value.'
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                    rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            type: object
                            x-kubernetes-validations:
                              - fieldPath: '.operator'
                                message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint'
                                rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                              - fieldPath: '.value'
                                message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                                messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists: remove it, or use operator Equal'''
                                rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                              - fieldPath: '.tolerationSeconds'
                                message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                                rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                        wakeOnLan:
                          description: 'Send a Wake-on-LAN packet. Requires the Helm value `wakeOnLan.enabled=true`.'
                          properties:
                            broadcast:
                              description: 'Broadcast address to send to. Defaults to that of the machine''s subnet.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            interface:
                              description: 'Interface to send from. Defaults to every interface that leads to the machine''s network.'
                              maxLength: 15
                              minLength: 1
                              type: string
                            lan:
                              default: 'true'
                              description: 'Value of the label `node-restriction.kubernetes.io/homelab-wake` on the nodes in the machine''s network.'
                              maxLength: 63
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                  rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            mac:
                              description: 'MAC address of the machine''s network card.'
                              maxLength: 32
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a MAC address: use the form 52:54:00:12:34:56'
                                  messageExpression: '''"'' + self + ''" is not a MAC address: use the form 52:54:00:12:34:56'''
                                  rule: 'self.matches(''^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$'')'
                            port:
                              default: 9
                              description: 'UDP destination port of the packet.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secureOnSecretName:
                              description: 'Secret with the SecureOn password in `secureOn`, formatted like a MAC address.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - mac
                          type: object
                      type: object
                      x-kubernetes-validations:
                        - message: 'set exactly one of wakeOnLan, ssh, ipmi, redfish, amt, plug, mqtt, proxmox, snmp, http'
                          rule: '[has(self.wakeOnLan), has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.snmp), has(self.http)].filter(one, one).size() == 1'
                        - fieldPath: '.ssh'
                          message: 'ssh cannot reach a machine that is off: set host to another host that can power it on, and set otherHost: true'
                          rule: '!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)'
                        - fieldPath: '.http'
                          message: 'http has no request for this operation: set powerOn'
                          rule: '!has(self.http) || has(self.http.powerOn)'
                        - fieldPath: '.after'
                          message: 'custom containers are not allowed with wakeOnLan, whose Job uses hostNetwork: remove the field after'
                          rule: '!has(self.wakeOnLan) || !has(self.after)'
                    timeoutSeconds:
                      description: 'Timeout of a power operation if one driver handles both directions. Defaults to 300.'
                      format: int64
                      maximum: 3600
                      minimum: 30
                      type: integer
                  type: object
                  x-kubernetes-validations:
                    - message: 'set at most one of ipmi, redfish, amt, proxmox'
                      rule: '[has(self.ipmi), has(self.redfish), has(self.amt), has(self.proxmox)].filter(one, one).size() <= 1'
                    - message: 'ipmi, redfish, amt, proxmox handle both power-on and power-off: remove startup and shutdown, or move the driver into them'
                      rule: '[has(self.ipmi), has(self.redfish), has(self.amt), has(self.proxmox)].filter(one, one).size() == 0 || (!has(self.startup) && !has(self.shutdown))'
                    - fieldPath: '.timeoutSeconds'
                      message: 'the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds + 60'
                      rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.amt) && has(self.amt.hardAfterSeconds) && self.amt.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                    - fieldPath: '.sleep'
                      message: 'a sleeping machine loses its memory if power is removed: remove sleep, or remove hardAfterSeconds, hardIfNoSoft and any plug or PDU'
                      rule: '!has(self.sleep) || !((has(self.ipmi) && has(self.ipmi.hardAfterSeconds)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds)) || (has(self.amt) && has(self.amt.hardAfterSeconds)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds)) || (has(self.ipmi) && has(self.ipmi.hardIfNoSoft) && self.ipmi.hardIfNoSoft) || (has(self.redfish) && has(self.redfish.hardIfNoSoft) && self.redfish.hardIfNoSoft) || (has(self.amt) && has(self.amt.hardIfNoSoft) && self.amt.hardIfNoSoft) || (has(self.proxmox) && has(self.proxmox.hardIfNoSoft) && self.proxmox.hardIfNoSoft) || (has(self.shutdown) && ((has(self.shutdown.plug) && (has(self.shutdown.plug.offEffect) ? self.shutdown.plug.offEffect == ''cutPower'' : !(has(self.shutdown.plug.toggle) && self.shutdown.plug.toggle || has(self.shutdown.plug.entity) && self.shutdown.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(self.shutdown.mqtt) || has(self.shutdown.snmp) || (has(self.shutdown.http) && (has(self.shutdown.http.offEffect) && self.shutdown.http.offEffect == ''cutPower'')) || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardAfterSeconds)) || (has(self.shutdown.redfish) && has(self.shutdown.redfish.hardAfterSeconds)) || (has(self.shutdown.amt) && has(self.shutdown.amt.hardAfterSeconds)) || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardAfterSeconds)) || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardIfNoSoft) && self.shutdown.ipmi.hardIfNoSoft) || (has(self.shutdown.redfish) && has(self.shutdown.redfish.hardIfNoSoft) && self.shutdown.redfish.hardIfNoSoft) || (has(self.shutdown.amt) && has(self.shutdown.amt.hardIfNoSoft) && self.shutdown.amt.hardIfNoSoft) || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardIfNoSoft) && self.shutdown.proxmox.hardIfNoSoft) || (has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, (has(one.plug) && (has(one.plug.offEffect) ? one.plug.offEffect == ''cutPower'' : !(has(one.plug.toggle) && one.plug.toggle || has(one.plug.entity) && one.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(one.mqtt) || has(one.snmp) || (has(one.http) && (has(one.http.offEffect) && one.http.offEffect == ''cutPower'')) || (has(one.ipmi) && has(one.ipmi.hardAfterSeconds)) || (has(one.redfish) && has(one.redfish.hardAfterSeconds)) || (has(one.amt) && has(one.amt.hardAfterSeconds)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds)) || (has(one.ipmi) && has(one.ipmi.hardIfNoSoft) && one.ipmi.hardIfNoSoft) || (has(one.redfish) && has(one.redfish.hardIfNoSoft) && one.redfish.hardIfNoSoft) || (has(one.amt) && has(one.amt.hardIfNoSoft) && one.amt.hardIfNoSoft) || (has(one.proxmox) && has(one.proxmox.hardIfNoSoft) && one.proxmox.hardIfNoSoft))))) || (has(self.startup) && ((has(self.startup.plug) && (has(self.startup.plug.offEffect) ? self.startup.plug.offEffect == ''cutPower'' : !(has(self.startup.plug.toggle) && self.startup.plug.toggle || has(self.startup.plug.entity) && self.startup.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(self.startup.mqtt) || has(self.startup.snmp) || (has(self.startup.http) && (has(self.startup.http.offEffect) && self.startup.http.offEffect == ''cutPower'')))))'
                pricing:
                  description: 'Cost of the machine.'
                  properties:
                    hourlyRate:
                      default: '0'
                      description: 'Hourly cost of the machine. The cheapest free machine is powered on first.'
                      maxItems: 0
                      maxLength: 32
                      maxProperties: 0
                      maximum: 1000000000000000
                      minimum: 0
                      not:
                        enum:
                          - true
                          - false
                          - []
                          - {}
                      pattern: '^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012'
                      x-kubernetes-preserve-unknown-fields: true
                    podRate:
                      default: '0'
                      description: 'Hourly cost of a pod on the machine.'
                      maxItems: 0
                      maxLength: 32
                      maxProperties: 0
                      maximum: 1000000000000000
                      minimum: 0
                      not:
                        enum:
                          - true
                          - false
                          - []
                          - {}
                      pattern: '^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012'
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                probe:
                  description: 'For a machine that is not a Kubernetes node: how the operator sees that it is on. Its shutdown is optional.'
                  properties:
                    aliases:
                      description: 'Other names and addresses of the machine that volumes use. They are not probed.'
                      items:
                        maxLength: 253
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                            messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: set
                    httpGet:
                      description: 'Succeeds if the status is from 200 to 399. Redirects are not followed.'
                      properties:
                        host:
                          description: 'Host name or IP address of the machine.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                              rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                        path:
                          default: '/'
                          description: 'Path of the request.'
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a path: begin with a slash and use no spaces'
                              messageExpression: '''"'' + self + ''" is not a path: begin with a slash and use no spaces'''
                              rule: 'self.matches(''^/[!-~]*$'')'
                        port:
                          description: 'Port number.'
                          format: int64
                          maximum: 65535
                          minimum: 1
                          type: integer
                        scheme:
                          default: HTTP
                          description: 'As in Kubernetes, the certificate of an HTTPS server is not verified.'
                          enum:
                            - HTTP
                            - HTTPS
                          type: string
                      required:
                        - host
                        - port
                      type: object
                    readiness:
                      description: 'A second probe, for the machine''s service. A claim becomes ready when both probes succeed.'
                      properties:
                        httpGet:
                          description: 'Succeeds if the status is from 200 to 399. Redirects are not followed.'
                          properties:
                            host:
                              description: 'Host name or IP address of the machine.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            path:
                              default: '/'
                              description: 'Path of the request.'
                              maxLength: 256
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a path: begin with a slash and use no spaces'
                                  messageExpression: '''"'' + self + ''" is not a path: begin with a slash and use no spaces'''
                                  rule: 'self.matches(''^/[!-~]*$'')'
                            port:
                              description: 'Port number.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            scheme:
                              default: HTTP
                              description: 'As in Kubernetes, the certificate of an HTTPS server is not verified.'
                              enum:
                                - HTTP
                                - HTTPS
                              type: string
                          required:
                            - host
                            - port
                          type: object
                        tcpSocket:
                          description: 'Succeeds if a connection can be opened.'
                          properties:
                            host:
                              description: 'Host name or IP address of the machine.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            port:
                              description: 'Port number.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                          required:
                            - host
                            - port
                          type: object
                        timeoutSeconds:
                          default: 1
                          description: 'Timeout of one attempt.'
                          format: int64
                          maximum: 10
                          minimum: 1
                          type: integer
                      type: object
                      x-kubernetes-validations:
                        - message: 'set exactly one of tcpSocket, httpGet'
                          rule: 'has(self.tcpSocket) != has(self.httpGet)'
                    tcpSocket:
                      description: 'Succeeds if a connection can be opened.'
                      properties:
                        host:
                          description: 'Host name or IP address of the machine.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or an IP address, without brackets, scheme, port or user'''
                              rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                        port:
                          description: 'Port number.'
                          format: int64
                          maximum: 65535
                          minimum: 1
                          type: integer
                      required:
                        - host
                        - port
                      type: object
                    timeoutSeconds:
                      default: 1
                      description: 'Timeout of one attempt.'
                      format: int64
                      maximum: 10
                      minimum: 1
                      type: integer
                  type: object
                  x-kubernetes-validations:
                    - message: 'set exactly one of tcpSocket, httpGet'
                      rule: 'has(self.tcpSocket) != has(self.httpGet)'
                reclaimPodSpec:
                  description: 'Custom pod that makes a reclaimed machine leave the cluster without powering it off.'
                  properties:
                    args:
                      description: 'Arguments of the command.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    command:
                      description: 'Command that replaces the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables. Use `volumes` for secrets.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Literal value of the variable.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a valid environment variable name: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'Container image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid image: remove the spaces'
                          messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    priorityClassName:
                      description: 'PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    resources:
                      description: 'Requests and limits. Defaults to a request of 10m CPU and a request and limit of 256Mi memory.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource limits.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource requests. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" cannot be overcommitted: set the limit equal to the request'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages require cpu or memory: request one of them too'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' requires cpu or memory: request one of them too'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: 'ServiceAccount of the pod. It only gets a token if the operator''s `--allowed-service-account` flag names it.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'Timeout of the Job. For a startup, any time above 300 extends the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, in addition to the default ones for control plane nodes.'
                      items:
                        properties:
                          effect:
                            description: 'Taint effect. Omit it to match all effects.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'Taint key. Omit it with operator Exists to tolerate all taints.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to also compare `value`.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'Taint value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists: remove it, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'Seconds to keep the finished Job. It is kept for at least 600 seconds, so that its result is not lost.'
                      format: int64
                      maximum: 2147483647
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Path of the read-only mount.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid mount path: use an absolute path without colons'
                                messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path without colons'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        required:
                          - name
                          - mountPath
                        type: object
                        x-kubernetes-validations:
                          - message: 'exactly one of secretName and configMapName must be set'
                            messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and configMapName'''
                            rule: 'has(self.secretName) != has(self.configMapName)'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                      x-kubernetes-validations:
                        - message: 'two volumes have the same mountPath: change one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                shutdownPodSpec:
                  description: 'Custom pod that powers the machine off.'
                  properties:
                    args:
                      description: 'Arguments of the command.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    command:
                      description: 'Command that replaces the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables. Use `volumes` for secrets.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Literal value of the variable.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a valid environment variable name: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'Container image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid image: remove the spaces'
                          messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    priorityClassName:
                      description: 'PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    resources:
                      description: 'Requests and limits. Defaults to a request of 10m CPU and a request and limit of 256Mi memory.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource limits.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource requests. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" cannot be overcommitted: set the limit equal to the request'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages require cpu or memory: request one of them too'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' requires cpu or memory: request one of them too'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: 'ServiceAccount of the pod. It only gets a token if the operator''s `--allowed-service-account` flag names it.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'Timeout of the Job. For a startup, any time above 300 extends the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, in addition to the default ones for control plane nodes.'
                      items:
                        properties:
                          effect:
                            description: 'Taint effect. Omit it to match all effects.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'Taint key. Omit it with operator Exists to tolerate all taints.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to also compare `value`.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'Taint value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists: remove it, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'Seconds to keep the finished Job. It is kept for at least 600 seconds, so that its result is not lost.'
                      format: int64
                      maximum: 2147483647
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Path of the read-only mount.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid mount path: use an absolute path without colons'
                                messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path without colons'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        required:
                          - name
                          - mountPath
                        type: object
                        x-kubernetes-validations:
                          - message: 'exactly one of secretName and configMapName must be set'
                            messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and configMapName'''
                            rule: 'has(self.secretName) != has(self.configMapName)'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                      x-kubernetes-validations:
                        - message: 'two volumes have the same mountPath: change one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                startupPodSpec:
                  description: 'Custom pod that powers the machine on.'
                  properties:
                    args:
                      description: 'Arguments of the command.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    command:
                      description: 'Command that replaces the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables. Use `volumes` for secrets.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Literal value of the variable.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a valid environment variable name: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'Container image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid image: remove the spaces'
                          messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    priorityClassName:
                      description: 'PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    resources:
                      description: 'Requests and limits. Defaults to a request of 10m CPU and a request and limit of 256Mi memory.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource limits.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional unit and no space, such as "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'Resource requests. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'keys must be NAME or DOMAIN/NAME, such as example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'device counts must be integers: use a value such as 1'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not an integer: use a device count such as "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'invalid amount of huge pages: use a multiple of the page size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" cannot be overcommitted: set the limit equal to the request'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages require cpu or memory: request one of them too'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' requires cpu or memory: request one of them too'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: 'ServiceAccount of the pod. It only gets a token if the operator''s `--allowed-service-account` flag names it.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'Timeout of the Job. For a startup, any time above 300 extends the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, in addition to the default ones for control plane nodes.'
                      items:
                        properties:
                          effect:
                            description: 'Taint effect. Omit it to match all effects.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'Taint key. Omit it with operator Exists to tolerate all taints.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to also compare `value`.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'Taint value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists: remove it, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'Seconds to keep the finished Job. It is kept for at least 600 seconds, so that its result is not lost.'
                      format: int64
                      maximum: 2147483647
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Path of the read-only mount.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid mount path: use an absolute path without colons'
                                messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path without colons'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        required:
                          - name
                          - mountPath
                        type: object
                        x-kubernetes-validations:
                          - message: 'exactly one of secretName and configMapName must be set'
                            messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and configMapName'''
                            rule: 'has(self.secretName) != has(self.configMapName)'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                      x-kubernetes-validations:
                        - message: 'two volumes have the same mountPath: change one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                taintsToRemove:
                  description: 'Taints to leave out of the pool''s template, by key. This changes only the template: they stay on the node.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key: NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      timeAdded:
                        description: 'When the taint was added.'
                        format: date-time
                        maxLength: 64
                        type: string
                      value:
                        description: 'Optional value. It is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, with a letter or digit at each end'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - key
                    - effect
                  x-kubernetes-list-type: map
                wakeOnConnection:
                  description: 'Wakes a machine with a probe when a client connects to it. Needs the Helm value `wakeOnConnection.enabled`.'
                  nullable: true
                  properties:
                    ignoreClients:
                      description: 'IPv4 addresses and CIDR ranges whose connections never wake the machine.'
                      items:
                        maxLength: 64
                        type: string
                        x-kubernetes-validations:
                          - message: 'not an IPv4 address or range: write it like 192.168.1.9 or 192.168.1.0/28'
                            messageExpression: '''"'' + self + ''" is not an IPv4 address or range: write it like 192.168.1.9 or 192.168.1.0/28'''
                            rule: 'self.matches(''^((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?$'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: set
                    ports:
                      description: 'A connection to one of these ports wakes the machine, for example 445 for SMB.'
                      items:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                          - message: 'not a port: use a number from 1 to 65535'
                            rule: 'self >= 1 && self <= 65535'
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                  required:
                    - ports
                  type: object
                watts:
                  description: 'Estimated power consumption, for the energy report.'
                  properties:
                    idle:
                      description: 'Watts when idle.'
                      maximum: 100000
                      minimum: 0
                      type: number
                    max:
                      description: 'Watts under full load.'
                      maximum: 100000
                      minimum: 0
                      type: number
                    standby:
                      description: 'Watts when powered off.'
                      maximum: 100000
                      minimum: 0
                      type: number
                  type: object
                  x-kubernetes-validations:
                    - message: 'watts.idle is greater than watts.max: lower idle or raise max'
                      rule: '!has(self.idle) || !has(self.max) || self.max == 0.0 || self.idle <= self.max'
              type: object
              x-kubernetes-validations:
                - fieldPath: '.kubernetesNodeName'
                  message: 'set exactly one of kubernetesNodeName, for a Kubernetes node, and probe, for any other machine'
                  rule: 'has(self.kubernetesNodeName) != has(self.probe)'
                - fieldPath: '.startupPodSpec'
                  message: 'exactly one way to power on the machine is required: set either a driver in spec.power or spec.startupPodSpec'
                  rule: 'has(self.startupPodSpec) != (has(self.power) && (has(self.power.startup) || has(self.power.ipmi) || has(self.power.redfish) || has(self.power.amt) || has(self.power.proxmox)))'
                - fieldPath: '.shutdownPodSpec'
                  message: 'exactly one way to power off the machine is required: set either a driver in spec.power or spec.shutdownPodSpec'
                  rule: 'has(self.shutdownPodSpec) != (has(self.power) && (has(self.power.shutdown) || has(self.power.ipmi) || has(self.power.redfish) || has(self.power.amt) || has(self.power.proxmox))) || has(self.probe) && !has(self.shutdownPodSpec)'
                - fieldPath: '.nodeCapacity'
                  message: 'nodeCapacity needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.nodeCapacity) || size(self.nodeCapacity) == 0'
                - fieldPath: '.nodeLabels'
                  message: 'nodeLabels needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.nodeLabels) || size(self.nodeLabels) == 0'
                - fieldPath: '.nodeAnnotations'
                  message: 'nodeAnnotations needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.nodeAnnotations) || size(self.nodeAnnotations) == 0'
                - fieldPath: '.nodeTaints'
                  message: 'nodeTaints needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.nodeTaints) || size(self.nodeTaints) == 0'
                - fieldPath: '.taintsToRemove'
                  message: 'taintsToRemove needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.taintsToRemove) || size(self.taintsToRemove) == 0'
                - fieldPath: '.killIfCommands'
                  message: 'killIfCommands needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.killIfCommands) || size(self.killIfCommands) == 0'
                - fieldPath: '.reclaimPodSpec'
                  message: 'reclaimPodSpec needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.reclaimPodSpec) || false'
                - fieldPath: '.allowControlPlane'
                  message: 'allowControlPlane needs a Kubernetes node: remove it from a slot that has a probe'
                  rule: '!has(self.probe) || !has(self.allowControlPlane) || !self.allowControlPlane'
                - fieldPath: '.wakeOnConnection'
                  message: 'wakeOnConnection needs a standalone machine: remove it from a slot that has kubernetesNodeName'
                  rule: '!has(self.wakeOnConnection) || has(self.probe)'
                - message: 'spec.paused is retired and cannot be set: remove it, and run `homelab-autoscaler off` or `freeze` instead'
                  rule: '!has(self.paused) || has(oldSelf.paused) && self.paused == oldSelf.paused'
            status:
              default:
                observedGeneration: -1
              description: 'Observed state of a slot. Only `probe` chooses an operation. A test lists the readers of `lastClaim`.'
              properties:
                activationsLast24H:
                  description: 'Number of boots in the last 24 hours.'
                  format: int64
                  type: integer
                activationsTotal:
                  description: 'Number of boots since the slot was created.'
                  format: int64
                  type: integer
                claim:
                  description: 'Name of the active claim, if any.'
                  maxLength: 253
                  type: string
                conditions:
                  description: 'Conditions of the slot.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                displayStatus:
                  description: 'What is happening to the machine, as shown in the STATUS column. The Ready condition has the reason.'
                  maxLength: 1024
                  type: string
                displayStatusHistory:
                  description: 'Up to 64 recent changes of `displayStatus`, oldest first. The timeline in the web UI shows them.'
                  items:
                    properties:
                      at:
                        description: 'When the change was recorded.'
                        format: date-time
                        maxLength: 64
                        type: string
                      to:
                        description: 'New display status.'
                        maxLength: 1024
                        type: string
                    required:
                      - at
                      - to
                    type: object
                  maxItems: 1024
                  type: array
                  x-kubernetes-list-type: atomic
                displayStatusSince:
                  description: 'When `displayStatus` last changed.'
                  format: date-time
                  maxLength: 64
                  type: string
                energy:
                  description: 'Energy use up to the last phase or power change. `homelab-autoscaler energy` adds the time since then.'
                  properties:
                    counters:
                      description: 'Counters for the metrics. They reset when the operator restarts.'
                      properties:
                        costMicros:
                          description: 'Cost in millionths of the currency unit.'
                          format: int64
                          minimum: 0
                          type: integer
                        estimatedJoules:
                          description: 'Energy estimated from `watts`.'
                          format: int64
                          minimum: 0
                          type: integer
                        measuredJoules:
                          description: 'Energy measured by a meter.'
                          format: int64
                          minimum: 0
                          type: integer
                        onSeconds:
                          description: 'Time that the machine was on.'
                          format: int64
                          minimum: 0
                          type: integer
                        savedJoules:
                          description: 'Energy saved.'
                          format: int64
                          minimum: 0
                          type: integer
                        since:
                          description: 'When the operator started counting.'
                          format: date-time
                          maxLength: 64
                          type: string
                      required:
                        - since
                      type: object
                    days:
                      description: 'The last 31 days, oldest first.'
                      items:
                        properties:
                          date:
                            description: 'The date, for example `2026-03-29`.'
                            maxLength: 10
                            minLength: 10
                            type: string
                          joules:
                            description: 'Energy used, both while on and while off.'
                            format: int64
                            minimum: 0
                            type: integer
                          measuredJoules:
                            description: 'The part of `joules` that was measured by a meter.'
                            format: int64
                            minimum: 0
                            type: integer
                          onSeconds:
                            description: 'How long the machine was on.'
                            format: int64
                            minimum: 0
                            type: integer
                          savedJoules:
                            description: 'Energy saved by being off instead of idle.'
                            format: int64
                            minimum: 0
                            type: integer
                          unknownSeconds:
                            description: 'How long the power state was unknown.'
                            format: int64
                            minimum: 0
                            type: integer
                          unknownWattsSeconds:
                            description: 'The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included in `joules`.'
                            format: int64
                            minimum: 0
                            type: integer
                        required:
                          - date
                          - onSeconds
                          - joules
                        type: object
                      maxItems: 31
                      type: array
                      x-kubernetes-list-type: atomic
                    lastSession:
                      description: 'The last finished period in which the machine was on. Used to compute a claim''s energy.'
                      properties:
                        from:
                          description: 'Start of the period.'
                          format: date-time
                          maxLength: 64
                          type: string
                        measuredJoules:
                          description: 'Difference between the meter totals at the start and end. Absent unless both were read.'
                          format: int64
                          minimum: 0
                          type: integer
                        until:
                          description: 'End of the period.'
                          format: date-time
                          maxLength: 64
                          type: string
                        watts:
                          description: 'Estimated power, from the slot''s `watts`.'
                          minimum: 0
                          type: number
                      required:
                        - from
                        - until
                      type: object
                    openInterval:
                      description: 'The interval since the last state change. It is not yet included in `days`.'
                      properties:
                        from:
                          description: 'Start of the interval.'
                          format: date-time
                          maxLength: 64
                          type: string
                        meterJoules:
                          description: 'Meter total read by the startup Job.'
                          format: int64
                          minimum: 0
                          type: integer
                        pricePerKWh:
                          description: 'The pool''s price at the start of the interval, for the cost counter.'
                          maxLength: 16
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a rate: use a quoted decimal number, such as "0.012"'
                              messageExpression: '''"'' + self + ''" is not a rate: use a quoted decimal number, such as "0.012"'''
                              rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                        savedWatts:
                          description: 'Power saved compared with `watts.idle`.'
                          minimum: 0
                          type: number
                        source:
                          description: 'How the interval will be accounted. Absent during startup until the Job has reported.'
                          enum:
                            - measured
                            - estimated
                            - mixed
                          type: string
                        state:
                          description: 'State of the machine in the interval.'
                          enum:
                            - 'on'
                            - 'off'
                            - unknown
                          type: string
                        watts:
                          description: 'Estimated power in this state, from the slot''s `watts`. Absent if that is not set.'
                          minimum: 0
                          type: number
                      required:
                        - from
                        - state
                      type: object
                    since:
                      description: 'Start of the record.'
                      format: date-time
                      maxLength: 64
                      type: string
                    totalJoules:
                      description: 'Energy since the start of the record, excluding `openInterval`.'
                      format: int64
                      minimum: 0
                      type: integer
                  required:
                    - since
                    - openInterval
                  type: object
                health:
                  description: '`healthy` if the node is Ready, `unknown` with the condition PowerUnknown, otherwise `offline`.'
                  enum:
                    - healthy
                    - offline
                    - unknown
                  type: string
                lastClaim:
                  description: 'Summary of the most recently finished claim.'
                  properties:
                    attempt:
                      description: 'Number of this consecutive startup attempt.'
                      format: int64
                      type: integer
                    call:
                      description: 'Source of the claim.'
                      maxLength: 1024
                      type: string
                    deadlineAt:
                      description: 'Startup deadline, if the machine never became ready.'
                      format: date-time
                      maxLength: 64
                      type: string
                    energy:
                      description: 'Energy used for the claim.'
                      properties:
                        joules:
                          description: 'Energy used. Absent if the slot has neither a meter nor `watts.idle`.'
                          format: int64
                          minimum: 0
                          type: integer
                        onSeconds:
                          description: 'How long the machine was on for the claim.'
                          format: int64
                          minimum: 0
                          type: integer
                        source:
                          description: 'How `joules` was obtained.'
                          enum:
                            - measured
                            - estimated
                            - mixed
                          type: string
                      type: object
                    finishedAt:
                      description: 'When the claim ended.'
                      format: date-time
                      maxLength: 64
                      type: string
                    group:
                      description: 'Pool that the claim was created for.'
                      maxLength: 253
                      type: string
                    lastFailureAt:
                      description: 'When a startup last failed. Absent if no consecutive failures are counted.'
                      format: date-time
                      maxLength: 64
                      type: string
                    lastShutdownAttemptAt:
                      description: 'When the last of those attempts was made.'
                      format: date-time
                      maxLength: 64
                      type: string
                    name:
                      description: 'Name of the claim.'
                      maxLength: 253
                      type: string
                    phase:
                      description: 'Final phase of the claim.'
                      enum:
                        - pending
                        - booting
                        - ready
                        - failed
                        - completed
                      type: string
                    reachedReady:
                      description: 'Whether the machine became ready.'
                      type: boolean
                    reason:
                      description: 'Why the claim ended.'
                      maxLength: 1024
                      type: string
                    requestedAt:
                      description: 'When the machine was requested.'
                      format: date-time
                      maxLength: 64
                      type: string
                    scaledDownAt:
                      description: 'When the claim was deleted. Absent if it ended without being deleted.'
                      format: date-time
                      maxLength: 64
                      type: string
                    shutdownAttempts:
                      description: 'Number of shutdown attempts when the claim ended.'
                      format: int64
                      type: integer
                    uid:
                      description: 'UID of the claim.'
                      maxLength: 64
                      type: string
                  type: object
                lastShutdownTime:
                  description: 'When the phase last became `off` after the machine had been powered on.'
                  format: date-time
                  maxLength: 64
                  type: string
                lastStartupTime:
                  description: 'When the machine last became ready after a startup.'
                  format: date-time
                  maxLength: 64
                  type: string
                lastTransitionTime:
                  description: 'When the phase last changed.'
                  format: date-time
                  maxLength: 64
                  type: string
                meters:
                  description: 'The power meters that a Job may trust before it removes power.'
                  properties:
                    resetAt:
                      description: 'When `verified` was last cleared, because a meter contradicted the state of the machine.'
                      format: date-time
                      maxLength: 64
                      type: string
                    verified:
                      description: 'For each meter that has read `idleBelowWatts` or more, a hash of its device''s settings.'
                      items:
                        maxLength: 16
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                obstacles:
                  description: 'What forbids power commands, such as a protected node. It is listed even if no command is due.'
                  items:
                    properties:
                      blocksPowerOn:
                        description: 'Whether the operator would not power the machine on either.'
                        type: boolean
                      message:
                        description: 'The explanation, usually with a fix.'
                        maxLength: 1024
                        type: string
                      reason:
                        description: 'The reason in CamelCase.'
                        maxLength: 1024
                        type: string
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                phase:
                  description: 'Lifecycle phase of the slot. Users see `displayStatus` instead.'
                  enum:
                    - 'off'
                    - pending
                    - booting
                    - ready
                    - draining
                    - reclaimed
                  type: string
                powerOffDelays:
                  description: 'Everything that delays the power-off. Empty unless a power-off is due.'
                  items:
                    properties:
                      message:
                        description: 'The explanation, usually with a fix.'
                        maxLength: 1024
                        type: string
                      reason:
                        description: 'The reason in CamelCase, as in the condition `Waiting`.'
                        maxLength: 1024
                        type: string
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                powerState:
                  description: '`on` if the node is Ready or the probe succeeds, otherwise `off`. The Observed condition has details.'
                  enum:
                    - 'on'
                    - 'off'
                  type: string
                previousPhase:
                  description: 'The previous phase.'
                  enum:
                    - ''
                    - 'off'
                    - pending
                    - booting
                    - ready
                    - draining
                    - reclaimed
                  type: string
                probe:
                  description: 'The latest result of `spec.probe`.'
                  properties:
                    address:
                      description: 'The IP address at which the machine last responded.'
                      maxLength: 64
                      type: string
                    message:
                      description: 'Why a probe fails. It contains nothing from a response except the HTTP status.'
                      maxLength: 1024
                      type: string
                    since:
                      description: 'When the machine began or ceased to respond.'
                      format: date-time
                      maxLength: 64
                      type: string
                    state:
                      description: 'The result.'
                      enum:
                        - Ready
                        - NotReady
                        - NoResponse
                        - NotAllowed
                      type: string
                  required:
                    - state
                  type: object
                recentActivations:
                  description: 'Times of up to 512 boots in the last 24 hours.'
                  items:
                    format: date-time
                    maxLength: 64
                    type: string
                  maxItems: 4096
                  type: array
                  x-kubernetes-list-type: atomic
                recentTransitions:
                  description: 'Up to 32 phase changes of the last 24 hours, oldest first.'
                  items:
                    properties:
                      at:
                        description: 'When the change was recorded.'
                        format: date-time
                        maxLength: 64
                        type: string
                      claim:
                        description: 'The claim at that time.'
                        maxLength: 253
                        type: string
                      from:
                        description: 'Previous phase. Absent for the slot''s first phase.'
                        enum:
                          - ''
                          - 'off'
                          - pending
                          - booting
                          - ready
                          - draining
                          - reclaimed
                        type: string
                      reason:
                        description: 'Reason for the change.'
                        maxLength: 320
                        type: string
                      to:
                        description: 'New phase.'
                        enum:
                          - 'off'
                          - pending
                          - booting
                          - ready
                          - draining
                          - reclaimed
                        type: string
                    required:
                      - to
                    type: object
                  maxItems: 512
                  type: array
                  x-kubernetes-list-type: atomic
                requests:
                  description: 'All requests for the machine, including those that are overruled.'
                  items:
                    properties:
                      end:
                        description: 'What ends a request without `until`, for example `until the command exits`.'
                        maxLength: 1024
                        type: string
                      overruledBy:
                        description: 'Why the request does not count now, for example a power cut.'
                        maxLength: 1024
                        type: string
                      requester:
                        description: 'Who or what requests the machine, for example `a user (alice)`.'
                        maxLength: 1024
                        type: string
                      source:
                        description: 'One of the values of a claim''s `spec.request.call`.'
                        maxLength: 1024
                        type: string
                      until:
                        description: 'When the request ends, if that is known.'
                        format: date-time
                        maxLength: 64
                        type: string
                      wakes:
                        description: 'Whether the request powers the machine on. Otherwise it only keeps a running machine on.'
                        type: boolean
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: 'metadata.name is longer than 63 characters: choose a shorter name, because it is used as a label value'
              messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 63 characters: choose a shorter name, because it is used as a label value'''
              rule: 'self.metadata.name.size() <= 63'
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: prometheusspotschedules.spotschedules.5spot.finos.org
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: spotschedules.5spot.finos.org
  names:
    categories:
      - homelab-autoscaler
    kind: PrometheusSpotSchedule
    listKind: PrometheusSpotScheduleList
    plural: prometheusspotschedules
    shortNames:
      - pss
    singular: prometheusspotschedule
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'Whether its machines should be on.'
          jsonPath: '.status.active'
          name: Active
          type: boolean
        - description: 'Whether the schedule provider is enabled.'
          jsonPath: '.spec.enabled'
          name: Enabled
          type: boolean
        - description: 'A recent value of the query.'
          jsonPath: '.status.value'
          name: Value
          type: string
        - description: 'The side of the threshold on which it is active.'
          jsonPath: '.spec.activeWhen'
          name: When
          type: string
        - description: 'The value to compare with.'
          jsonPath: '.spec.threshold'
          name: Threshold
          type: string
        - description: 'Reason of the Ready condition.'
          jsonPath: '.status.conditions[?(@.type=="Ready")].reason'
          name: Reason
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: 'A schedule provider that is active while the value of a Prometheus query is above or below a threshold.'
          properties:
            apiVersion:
              description: '`spotschedules.5spot.finos.org/v1alpha1`.'
              type: string
            kind:
              description: '`PrometheusSpotSchedule`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The query and its threshold.'
              properties:
                activeWhen:
                  description: 'The side of the threshold on which the schedule provider is active.'
                  enum:
                    - Above
                    - Below
                  type: string
                enabled:
                  default: true
                  description: 'If false, `status.active` is false, so the machines that follow this schedule provider are removed.'
                  type: boolean
                hysteresis:
                  default: '0'
                  description: 'Once active, stay active until the value is this far on the other side of the threshold.'
                  maxItems: 0
                  maxLength: 32
                  maxProperties: 0
                  maximum: 1000000000000000
                  minLength: 1
                  minimum: 0
                  not:
                    enum:
                      - true
                      - false
                      - []
                      - {}
                  pattern: '^[0-9]+([.][0-9]+)?$|$ use a number without a sign, such as 0.02'
                  x-kubernetes-preserve-unknown-fields: true
                interval:
                  default: '1m0s'
                  description: 'Time between two queries.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'too short: use at least 1s'
                      messageExpression: '''"'' + string(self) + ''" is too short: use at least 1s'''
                      rule: 'type(self) != string || !self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') || 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() >= 1'
                    - message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 86400'
                maxAge:
                  default: '5m0s'
                  description: 'Older data makes the schedule provider not ready. Unless `query` is a plain selector, set `timestampQuery`.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'too short: use at least 1s'
                      messageExpression: '''"'' + string(self) + ''" is too short: use at least 1s'''
                      rule: 'type(self) != string || !self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') || 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() >= 1'
                    - message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 604800'
                minOffTime:
                  default: '0s'
                  description: 'After being active, stay inactive for at least this long.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 604800'
                minOnTime:
                  default: '0s'
                  description: 'Stay active for at least this long.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 7d: use the units s, m, h and d, such as 90s, 1h30m or 14d'''
                      rule: 'type(self) == string && self.matches(''^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$'') && 24 * duration(self.replace(''µ'', ''u'').replace(''d'', ''h'')).getSeconds() - 23 * duration(self.replace(''µ'', ''u'').replace(''d'', ''ns'')).getSeconds() <= 604800'
                query:
                  description: 'PromQL query that returns one series or a scalar.'
                  maxLength: 4096
                  minLength: 1
                  type: string
                server:
                  default: default
                  description: 'Name of the Prometheus server, from the Helm value `prometheusSchedules.servers`.'
                  maxLength: 63
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, with a letter or digit at each end'''
                      rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                threshold:
                  description: 'The value to compare with, for example `0.15`.'
                  maxItems: 0
                  maxLength: 32
                  maxProperties: 0
                  maximum: 1000000000000000
                  minLength: 1
                  minimum: -1000000000000000
                  not:
                    enum:
                      - true
                      - false
                      - []
                      - {}
                  pattern: '^-?[0-9]+([.][0-9]+)?$|$ use a number such as 0.15 or -20'
                  x-kubernetes-preserve-unknown-fields: true
                timestampQuery:
                  description: 'PromQL query that returns when the data was measured, in Unix seconds. Defaults to `timestamp(<query>)`.'
                  maxLength: 4096
                  type: string
              required:
                - query
                - activeWhen
                - threshold
              type: object
            status:
              default:
                observedGeneration: -1
              description: 'The result of the query.'
              properties:
                active:
                  description: 'Whether the machines that follow this schedule provider should be in the cluster.'
                  type: boolean
                conditions:
                  description: 'The `Ready` condition. Unless it is True, ScheduledMachines keep their last known answer.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                lastTransitionTime:
                  description: 'When `active` last changed. Unset if it has never been true.'
                  format: date-time
                  maxLength: 64
                  type: string
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                validUntil:
                  description: 'After this time, ScheduledMachines wait for a new result, for example when the operator has been down.'
                  format: date-time
                  maxLength: 64
                  type: string
                value:
                  description: 'The query''s value when this status was written. It is not updated for every query.'
                  maxLength: 32
                  type: string
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: scheduledmachines.5spot.finos.org
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: '5spot.finos.org'
  names:
    categories:
      - homelab-autoscaler
    kind: ScheduledMachine
    listKind: ScheduledMachineList
    plural: scheduledmachines
    shortNames:
      - sm
    singular: scheduledmachine
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'Phase of the ScheduledMachine.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Whether the phase is Active.'
          jsonPath: '.status.ready'
          name: Ready
          type: boolean
        - description: 'Whether a window is open.'
          jsonPath: '.status.inSchedule'
          name: InSchedule
          type: boolean
        - description: 'Whether spec.enabled is true.'
          jsonPath: '.spec.enabled'
          name: Enabled
          type: boolean
        - description: 'Kind of the schedule provider.'
          jsonPath: '.spec.schedule.kind'
          name: Schedule
          type: string
        - description: 'Days of the schedule.'
          jsonPath: '.spec.schedule.daysOfWeek'
          name: 'Schedule Days'
          type: string
        - description: 'Hours of the schedule.'
          jsonPath: '.spec.schedule.hoursOfDay'
          name: 'Schedule Hours'
          type: string
        - description: 'Whether the kill switch is on.'
          jsonPath: '.spec.killSwitch'
          name: KillSwitch
          type: boolean
        - description: 'The next scheduled change.'
          jsonPath: '.status.conditions[?(@.type=="Scheduled")].message'
          name: Next
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'False after a reclaim of an inline schedule.'
          jsonPath: '.spec.schedule.enabled'
          name: ScheduleEnabled
          priority: 1
          type: boolean
      name: v1beta1
      schema:
        openAPIV3Schema:
          description: 'A machine that joins and leaves the cluster on a schedule.'
          properties:
            apiVersion:
              description: '`5spot.finos.org/v1beta1`.'
              type: string
            kind:
              description: '`ScheduledMachine`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The machine, its schedule and how it is removed.'
              properties:
                bootstrapSpec:
                  description: 'The Cluster API bootstrap config to create for the machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      maxLength: 1024
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 1024
                      type: string
                    metadata:
                      description: 'Labels and annotations for the object.'
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 262144
                            type: string
                          description: 'Annotations to add to the object.'
                          maxProperties: 256
                          type: object
                        labels:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          description: 'Labels to add to the object.'
                          maxProperties: 256
                          type: object
                        name:
                          description: 'Must not be set. The operator names the object.'
                          maxLength: 316
                          type: string
                        namespace:
                          description: 'Must not be set. The object is created in the namespace of the ScheduledMachine.'
                          maxLength: 316
                          type: string
                      type: object
                    spec:
                      description: 'Spec of the object, passed on unchanged. An empty spec is left out, unless the kind requires one.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                  type: object
                clusterName:
                  description: 'The Cluster API cluster that the machine joins. Requires `bootstrapSpec` and `infrastructureSpec`.'
                  maxLength: 63
                  minLength: 1
                  type: string
                enabled:
                  default: true
                  description: |-
                    If false, the machine is removed gracefully and stays out of the cluster, unless a user claims its slot.

                    Do not set this field in Git, because a reclaim sets it to false if `schedule` refers to a provider.
                  type: boolean
                gracefulShutdownTimeout:
                  default: '5m'
                  description: 'Grace period after the window closes. The node is cordoned, and its pods can finish before the drain starts.'
                  maxLength: 1024
                  x-kubernetes-int-or-string: true
                infrastructureSpec:
                  description: 'The Cluster API infrastructure object to create for the machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      maxLength: 1024
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 1024
                      type: string
                    metadata:
                      description: 'Labels and annotations for the object.'
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 262144
                            type: string
                          description: 'Annotations to add to the object.'
                          maxProperties: 256
                          type: object
                        labels:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          description: 'Labels to add to the object.'
                          maxProperties: 256
                          type: object
                        name:
                          description: 'Must not be set. The operator names the object.'
                          maxLength: 316
                          type: string
                        namespace:
                          description: 'Must not be set. The object is created in the namespace of the ScheduledMachine.'
                          maxLength: 316
                          type: string
                      type: object
                    spec:
                      description: 'Spec of the object, passed on unchanged. An empty spec is left out, unless the kind requires one.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                  type: object
                kata:
                  description: 'Has no effect. Accepted for compatibility with 5-Spot manifests, and reported in a condition.'
                  nullable: true
                  properties:
                    key:
                      default: kata-containers.toml
                      description: 'Key of the configuration in the source.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the source.'
                      enum:
                        - ConfigMap
                        - Secret
                      type: string
                    name:
                      description: 'Name of the source.'
                      maxLength: 316
                      type: string
                    namespace:
                      default: '5spot-system'
                      description: 'Namespace of the source.'
                      maxLength: 316
                      type: string
                    restartService:
                      default: k0sworker.service
                      description: 'The systemd unit that 5-Spot restarts.'
                      maxLength: 316
                      type: string
                  required:
                    - kind
                    - name
                  type: object
                killIfCommands:
                  description: 'Programs that trigger a reclaim when they start on the machine. Requires the reclaim agent.'
                  items:
                    maxLength: 256
                    minLength: 1
                    type: string
                  maxItems: 100
                  type: array
                  x-kubernetes-list-type: atomic
                killSwitch:
                  default: false
                  description: 'Remove the machine immediately, without grace period or drain, and keep it out while this is true.'
                  type: boolean
                kubeconfigSecretRef:
                  description: 'Kubeconfig of the cluster that the machine joins. Defaults to the Secret `<clusterName>-kubeconfig`, if any.'
                  nullable: true
                  properties:
                    key:
                      default: value
                      description: 'Key of the kubeconfig in the Secret.'
                      maxLength: 253
                      minLength: 1
                      type: string
                    name:
                      description: 'Name of the Secret.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                  required:
                    - name
                  type: object
                machineTemplate:
                  description: 'Labels and annotations for the Cluster API Machine.'
                  nullable: true
                  properties:
                    annotations:
                      additionalProperties:
                        maxLength: 262144
                        type: string
                      description: 'Annotations to add to the object.'
                      maxProperties: 256
                      type: object
                    labels:
                      additionalProperties:
                        maxLength: 1024
                        type: string
                      description: 'Labels to add to the object.'
                      maxProperties: 256
                      type: object
                  type: object
                mode:
                  description: |-
                    Slots only. `Always` requests the machine while a window is open. `OnDemand` only allows other requests then.

                    `OnDemandOutsideWindows` is like `Always`, but allows other requests at any time. A user's claim always counts.
                    Defaults to `OnDemandOutsideWindows` for a standalone machine, and to `Always` for a node.
                  enum:
                    - Always
                    - OnDemand
                    - OnDemandOutsideWindows
                  type: string
                nodeDrainTimeout:
                  default: '5m'
                  description: 'Timeout of the drain that follows the grace period. A pod that cannot be evicted can keep the machine longer.'
                  maxLength: 1024
                  x-kubernetes-int-or-string: true
                nodeTaints:
                  description: 'Cluster API only. Taints to apply to the machine''s node.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key.'
                        maxLength: 1024
                        type: string
                      value:
                        description: 'Taint value. An empty value is the same as none.'
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                priority:
                  default: 50
                  description: 'Has no effect. Accepted for compatibility with 5-Spot manifests.'
                  format: int64
                  maximum: 255
                  minimum: 0
                  type: integer
                schedule:
                  description: 'When the machine is in the cluster.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the schedule provider. The group must be `spotschedules.5spot.finos.org`.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'
                          messageExpression: '''"'' + self + ''" is not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'''
                          rule: 'self.matches(''^spotschedules[.]5spot[.]finos[.]org/[A-Za-z0-9][-A-Za-z0-9.]*$'')'
                    daysOfWeek:
                      description: 'Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated by commas.'
                      items:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      maxItems: 256
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    enabled:
                      default: true
                      description: 'Whether the schedule is enabled. Do not set this field in Git, because a reclaim sets it to false.'
                      type: boolean
                    exceptions:
                      description: 'Days on which no window is open.'
                      items:
                        properties:
                          from:
                            description: 'First day, for example `"2026-12-24"`, or `"12-24"` for every year.'
                            maxLength: 16
                            type: string
                          reason:
                            description: 'Human-readable reason.'
                            maxLength: 256
                            type: string
                          to:
                            description: 'Last day (inclusive), in the same format. Defaults to `from`. A yearly range can cross the new year.'
                            maxLength: 16
                            type: string
                        required:
                          - from
                        type: object
                      maxItems: 512
                      type: array
                      x-kubernetes-list-type: atomic
                    hoursOfDay:
                      description: 'Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list several, separated by commas.'
                      items:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      maxItems: 256
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    kind:
                      description: 'Kind of the schedule provider, for example `TimeBasedSpotSchedule`.'
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a kind: use letters and digits, with an upper-case letter first'
                          messageExpression: '''"'' + self + ''" is not a kind: use letters and digits, with an upper-case letter first'''
                          rule: 'self.matches(''^[A-Z][A-Za-z0-9]*$'')'
                    name:
                      description: 'Name of the schedule provider, in the namespace of the ScheduledMachine.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    timezone:
                      description: 'Time zone of the schedule, for example `Europe/Berlin`. The default is UTC.'
                      maxLength: 64
                      type: string
                    windows:
                      description: 'Time ranges with minute precision, in addition to `hoursOfDay`.'
                      items:
                        properties:
                          days:
                            description: 'Days on which the window starts, for example `mon-fri`. Empty means every day.'
                            items:
                              maxLength: 316
                              type: string
                            maxItems: 7
                            maxLength: 316
                            x-kubernetes-preserve-unknown-fields: true
                          from:
                            description: 'Start time (inclusive), for example `"22:30"`.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                          to:
                            description: 'End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on the next day.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                        required:
                          - from
                          - to
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                  x-kubernetes-validations:
                    - message: 'a reference to a schedule provider is incomplete: set all of apiVersion, kind and name'
                      reason: FieldValueRequired
                      rule: 'has(self.apiVersion) == has(self.kind) && has(self.kind) == has(self.name)'
                    - message: 'windows and exceptions cannot be combined with a schedule provider: remove them, or remove apiVersion, kind and name'
                      reason: FieldValueForbidden
                      rule: '!has(self.kind) || (!has(self.windows) || size(self.windows) == 0) && (!has(self.exceptions) || size(self.exceptions) == 0)'
                slotRef:
                  description: 'The slot that follows this schedule. Immutable. Omit it to create the machine with Cluster API instead.'
                  properties:
                    name:
                      description: 'Name of a slot in the same namespace.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 63 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                version:
                  description: 'Cluster API only. Kubernetes version of new Machines, such as `v1.34.1`. Defaults to the cluster''s version.'
                  maxLength: 256
                  minLength: 1
                  type: string
              required:
                - schedule
              type: object
              x-kubernetes-validations:
                - message: 'set either slotRef, or all of clusterName, bootstrapSpec and infrastructureSpec'
                  reason: FieldValueRequired
                  rule: 'has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))'
                - message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate, version, nodeTaints and kubeconfigSecretRef are only for Cluster API: remove them, or remove slotRef'
                  reason: FieldValueForbidden
                  rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec) || has(self.machineTemplate) || has(self.version) || has(self.nodeTaints) || has(self.kubeconfigSecretRef))'
                - message: 'mode "OnDemandOutsideWindows" needs slotRef, because a Cluster API machine cannot be woken on demand: remove mode'
                  reason: FieldValueForbidden
                  rule: 'has(self.slotRef) || !has(self.mode) || self.mode != ''OnDemandOutsideWindows'''
                - message: 'slotRef is immutable: delete this ScheduledMachine and create a new one'
                  reason: FieldValueForbidden
                  rule: 'has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)'
            status:
              default:
                observedGeneration: -1
              description: 'Observed state of the schedule and its machine.'
              properties:
                appliedNodeTaints:
                  description: 'Taints that the operator added to the node.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key.'
                        maxLength: 1024
                        type: string
                      value:
                        description: 'Taint value. An empty value is the same as none.'
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                bootstrapRef:
                  description: 'The Cluster API bootstrap config.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                claimRef:
                  description: 'The active claim of the slot.'
                  properties:
                    call:
                      description: 'Source of the first request of the claim.'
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
                      type: string
                    name:
                      description: 'Name of the claim.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the claim.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                    - uid
                  type: object
                conditions:
                  description: 'Conditions of the ScheduledMachine.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                inSchedule:
                  description: 'Whether a window is open.'
                  type: boolean
                infrastructureRef:
                  description: 'The Cluster API infrastructure object.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                lastScheduledTime:
                  description: 'When the schedule last requested the machine.'
                  format: date-time
                  maxLength: 64
                  type: string
                machineRef:
                  description: 'The Cluster API Machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                message:
                  description: 'Human-readable explanation of the phase.'
                  maxLength: 32768
                  type: string
                nextActivation:
                  description: 'When the next window opens.'
                  format: date-time
                  maxLength: 64
                  type: string
                nextCleanup:
                  description: 'When the current window closes. During a grace period, when the grace period ends.'
                  format: date-time
                  maxLength: 64
                  type: string
                nodeRef:
                  description: 'The machine''s node.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                phase:
                  description: 'Current phase.'
                  enum:
                    - Pending
                    - Active
                    - ShuttingDown
                    - Inactive
                    - Disabled
                    - Terminated
                    - EmergencyRemove
                    - Error
                  type: string
                providerID:
                  description: 'Provider ID of the machine.'
                  maxLength: 1024
                  type: string
                ready:
                  description: 'Whether the phase is `Active`. The `MachineReady` condition shows whether the node is ready.'
                  type: boolean
                reclaim:
                  description: 'The most recent emergency reclaim.'
                  properties:
                    byHand:
                      description: 'A user reclaimed this Cluster API machine manually, so enabling the schedule does not return it.'
                      type: boolean
                    disabledGeneration:
                      description: 'First generation observed after the reclaim disabled the schedule.'
                      format: int64
                      type: integer
                    handledAt:
                      description: 'When the reclaim was completed.'
                      format: date-time
                      maxLength: 64
                      type: string
                    nodeName:
                      description: 'Name of the reclaimed node.'
                      maxLength: 316
                      type: string
                    nodeUid:
                      description: 'UID of the node.'
                      maxLength: 316
                      type: string
                    reason:
                      description: 'Reason given in the request.'
                      maxLength: 1024
                      type: string
                    requestedAt:
                      description: 'Time given in the request.'
                      maxLength: 316
                      type: string
                    returnedAt:
                      description: 'When the schedule returned the machine to the cluster.'
                      format: date-time
                      maxLength: 64
                      type: string
                    returns:
                      description: 'Number of automatic returns in short succession. Each one increases the delay before the next.'
                      format: int64
                      type: integer
                  type: object
                shutdownStartedAt:
                  description: 'When the current grace period started.'
                  format: date-time
                  maxLength: 64
                  type: string
                skipUntil:
                  description: 'Retired. Only an upgrade reads this field.'
                  format: date-time
                  maxLength: 64
                  type: string
                spotSchedule:
                  description: 'The last known answer of the schedule provider. Only set if `spec.schedule` is a reference.'
                  properties:
                    active:
                      description: 'The last known answer. It holds while `resolved` is false. Without one, unset or false.'
                      type: boolean
                    lastTransitionTime:
                      description: 'When `active` last changed.'
                      format: date-time
                      maxLength: 64
                      type: string
                    message:
                      description: 'Message of the SpotScheduleResolved condition.'
                      maxLength: 32768
                      type: string
                    providerGeneration:
                      description: 'The schedule provider''s `status.observedGeneration` at its last answer. Informational.'
                      format: int64
                      type: integer
                    reason:
                      description: 'Reason of the SpotScheduleResolved condition.'
                      maxLength: 316
                      type: string
                    resolved:
                      description: 'Whether the schedule provider currently gives an answer.'
                      type: boolean
                  type: object
                workloadCluster:
                  description: 'The cluster of the machine''s node, unless that is the cluster in which the operator runs.'
                  properties:
                    secretName:
                      description: 'Name of the Secret with the cluster''s kubeconfig.'
                      maxLength: 316
                      type: string
                    serverHash:
                      description: 'Hash of the API server''s address. It shows whether a changed kubeconfig still refers to the same cluster.'
                      maxLength: 316
                      type: string
                  required:
                    - secretName
                    - serverHash
                  type: object
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
    - additionalPrinterColumns:
        - description: 'Phase of the ScheduledMachine.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Whether the phase is Active.'
          jsonPath: '.status.ready'
          name: Ready
          type: boolean
        - description: 'Whether a window is open.'
          jsonPath: '.status.inSchedule'
          name: InSchedule
          type: boolean
        - description: 'Whether spec.enabled is true.'
          jsonPath: '.spec.enabled'
          name: Enabled
          type: boolean
        - description: 'Kind of the schedule provider.'
          jsonPath: '.spec.schedule.kind'
          name: Schedule
          type: string
        - description: 'Days of the schedule.'
          jsonPath: '.spec.schedule.daysOfWeek'
          name: 'Schedule Days'
          type: string
        - description: 'Hours of the schedule.'
          jsonPath: '.spec.schedule.hoursOfDay'
          name: 'Schedule Hours'
          type: string
        - description: 'Whether the kill switch is on.'
          jsonPath: '.spec.killSwitch'
          name: KillSwitch
          type: boolean
        - description: 'The next scheduled change.'
          jsonPath: '.status.conditions[?(@.type=="Scheduled")].message'
          name: Next
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'False after a reclaim of an inline schedule.'
          jsonPath: '.spec.schedule.enabled'
          name: ScheduleEnabled
          priority: 1
          type: boolean
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: 'A machine that joins and leaves the cluster on a schedule.'
          properties:
            apiVersion:
              description: '`5spot.finos.org/v1alpha1`.'
              type: string
            kind:
              description: '`ScheduledMachine`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The machine, its schedule and how it is removed.'
              properties:
                bootstrapSpec:
                  description: 'The Cluster API bootstrap config to create for the machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      maxLength: 1024
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 1024
                      type: string
                    metadata:
                      description: 'Labels and annotations for the object.'
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 262144
                            type: string
                          description: 'Annotations to add to the object.'
                          maxProperties: 256
                          type: object
                        labels:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          description: 'Labels to add to the object.'
                          maxProperties: 256
                          type: object
                        name:
                          description: 'Must not be set. The operator names the object.'
                          maxLength: 316
                          type: string
                        namespace:
                          description: 'Must not be set. The object is created in the namespace of the ScheduledMachine.'
                          maxLength: 316
                          type: string
                      type: object
                    spec:
                      description: 'Spec of the object, passed on unchanged. An empty spec is left out, unless the kind requires one.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                  type: object
                clusterName:
                  description: 'The Cluster API cluster that the machine joins. Requires `bootstrapSpec` and `infrastructureSpec`.'
                  maxLength: 63
                  minLength: 1
                  type: string
                enabled:
                  default: true
                  description: |-
                    If false, the machine is removed gracefully and stays out of the cluster, unless a user claims its slot.

                    Do not set this field in Git, because a reclaim sets it to false if `schedule` refers to a provider.
                  type: boolean
                gracefulShutdownTimeout:
                  default: '5m'
                  description: 'Grace period after the window closes. The node is cordoned, and its pods can finish before the drain starts.'
                  maxLength: 1024
                  x-kubernetes-int-or-string: true
                infrastructureSpec:
                  description: 'The Cluster API infrastructure object to create for the machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      maxLength: 1024
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 1024
                      type: string
                    metadata:
                      description: 'Labels and annotations for the object.'
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 262144
                            type: string
                          description: 'Annotations to add to the object.'
                          maxProperties: 256
                          type: object
                        labels:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          description: 'Labels to add to the object.'
                          maxProperties: 256
                          type: object
                        name:
                          description: 'Must not be set. The operator names the object.'
                          maxLength: 316
                          type: string
                        namespace:
                          description: 'Must not be set. The object is created in the namespace of the ScheduledMachine.'
                          maxLength: 316
                          type: string
                      type: object
                    spec:
                      description: 'Spec of the object, passed on unchanged. An empty spec is left out, unless the kind requires one.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                  type: object
                kata:
                  description: 'Has no effect. Accepted for compatibility with 5-Spot manifests, and reported in a condition.'
                  nullable: true
                  properties:
                    key:
                      default: kata-containers.toml
                      description: 'Key of the configuration in the source.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the source.'
                      enum:
                        - ConfigMap
                        - Secret
                      type: string
                    name:
                      description: 'Name of the source.'
                      maxLength: 316
                      type: string
                    namespace:
                      default: '5spot-system'
                      description: 'Namespace of the source.'
                      maxLength: 316
                      type: string
                    restartService:
                      default: k0sworker.service
                      description: 'The systemd unit that 5-Spot restarts.'
                      maxLength: 316
                      type: string
                  required:
                    - kind
                    - name
                  type: object
                killIfCommands:
                  description: 'Programs that trigger a reclaim when they start on the machine. Requires the reclaim agent.'
                  items:
                    maxLength: 256
                    minLength: 1
                    type: string
                  maxItems: 100
                  type: array
                  x-kubernetes-list-type: atomic
                killSwitch:
                  default: false
                  description: 'Remove the machine immediately, without grace period or drain, and keep it out while this is true.'
                  type: boolean
                kubeconfigSecretRef:
                  description: 'Kubeconfig of the cluster that the machine joins. Defaults to the Secret `<clusterName>-kubeconfig`, if any.'
                  nullable: true
                  properties:
                    key:
                      default: value
                      description: 'Key of the kubeconfig in the Secret.'
                      maxLength: 253
                      minLength: 1
                      type: string
                    name:
                      description: 'Name of the Secret.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                  required:
                    - name
                  type: object
                machineTemplate:
                  description: 'Labels and annotations for the Cluster API Machine.'
                  nullable: true
                  properties:
                    annotations:
                      additionalProperties:
                        maxLength: 262144
                        type: string
                      description: 'Annotations to add to the object.'
                      maxProperties: 256
                      type: object
                    labels:
                      additionalProperties:
                        maxLength: 1024
                        type: string
                      description: 'Labels to add to the object.'
                      maxProperties: 256
                      type: object
                  type: object
                mode:
                  description: |-
                    Slots only. `Always` requests the machine while a window is open. `OnDemand` only allows other requests then.

                    `OnDemandOutsideWindows` is like `Always`, but allows other requests at any time. A user's claim always counts.
                    Defaults to `OnDemandOutsideWindows` for a standalone machine, and to `Always` for a node.
                  enum:
                    - Always
                    - OnDemand
                    - OnDemandOutsideWindows
                  type: string
                nodeDrainTimeout:
                  default: '5m'
                  description: 'Timeout of the drain that follows the grace period. A pod that cannot be evicted can keep the machine longer.'
                  maxLength: 1024
                  x-kubernetes-int-or-string: true
                nodeTaints:
                  description: 'Cluster API only. Taints to apply to the machine''s node.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key.'
                        maxLength: 1024
                        type: string
                      value:
                        description: 'Taint value. An empty value is the same as none.'
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                priority:
                  default: 50
                  description: 'Has no effect. Accepted for compatibility with 5-Spot manifests.'
                  format: int64
                  maximum: 255
                  minimum: 0
                  type: integer
                schedule:
                  description: 'When the machine is in the cluster.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the schedule provider. The group must be `spotschedules.5spot.finos.org`.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'
                          messageExpression: '''"'' + self + ''" is not the apiVersion of a schedule provider: use the group spotschedules.5spot.finos.org, as in spotschedules.5spot.finos.org/v1alpha1'''
                          rule: 'self.matches(''^spotschedules[.]5spot[.]finos[.]org/[A-Za-z0-9][-A-Za-z0-9.]*$'')'
                    daysOfWeek:
                      description: 'Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated by commas.'
                      items:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      maxItems: 256
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    enabled:
                      default: true
                      description: 'Whether the schedule is enabled. Do not set this field in Git, because a reclaim sets it to false.'
                      type: boolean
                    exceptions:
                      description: 'Days on which no window is open.'
                      items:
                        properties:
                          from:
                            description: 'First day, for example `"2026-12-24"`, or `"12-24"` for every year.'
                            maxLength: 16
                            type: string
                          reason:
                            description: 'Human-readable reason.'
                            maxLength: 256
                            type: string
                          to:
                            description: 'Last day (inclusive), in the same format. Defaults to `from`. A yearly range can cross the new year.'
                            maxLength: 16
                            type: string
                        required:
                          - from
                        type: object
                      maxItems: 512
                      type: array
                      x-kubernetes-list-type: atomic
                    hoursOfDay:
                      description: 'Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list several, separated by commas.'
                      items:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      maxItems: 256
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    kind:
                      description: 'Kind of the schedule provider, for example `TimeBasedSpotSchedule`.'
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a kind: use letters and digits, with an upper-case letter first'
                          messageExpression: '''"'' + self + ''" is not a kind: use letters and digits, with an upper-case letter first'''
                          rule: 'self.matches(''^[A-Z][A-Za-z0-9]*$'')'
                    name:
                      description: 'Name of the schedule provider, in the namespace of the ScheduledMachine.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, with a letter or digit at each end'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    timezone:
                      description: 'Time zone of the schedule, for example `Europe/Berlin`. The default is UTC.'
                      maxLength: 64
                      type: string
                    windows:
                      description: 'Time ranges with minute precision, in addition to `hoursOfDay`.'
                      items:
                        properties:
                          days:
                            description: 'Days on which the window starts, for example `mon-fri`. Empty means every day.'
                            items:
                              maxLength: 316
                              type: string
                            maxItems: 7
                            maxLength: 316
                            x-kubernetes-preserve-unknown-fields: true
                          from:
                            description: 'Start time (inclusive), for example `"22:30"`.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                          to:
                            description: 'End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on the next day.'
                            maxLength: 16
                            x-kubernetes-int-or-string: true
                        required:
                          - from
                          - to
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                  x-kubernetes-validations:
                    - message: 'a reference to a schedule provider is incomplete: set all of apiVersion, kind and name'
                      reason: FieldValueRequired
                      rule: 'has(self.apiVersion) == has(self.kind) && has(self.kind) == has(self.name)'
                    - message: 'windows and exceptions cannot be combined with a schedule provider: remove them, or remove apiVersion, kind and name'
                      reason: FieldValueForbidden
                      rule: '!has(self.kind) || (!has(self.windows) || size(self.windows) == 0) && (!has(self.exceptions) || size(self.exceptions) == 0)'
                slotRef:
                  description: 'The slot that follows this schedule. Immutable. Omit it to create the machine with Cluster API instead.'
                  properties:
                    name:
                      description: 'Name of a slot in the same namespace.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 63 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                version:
                  description: 'Cluster API only. Kubernetes version of new Machines, such as `v1.34.1`. Defaults to the cluster''s version.'
                  maxLength: 256
                  minLength: 1
                  type: string
              required:
                - schedule
              type: object
              x-kubernetes-validations:
                - message: 'set either slotRef, or all of clusterName, bootstrapSpec and infrastructureSpec'
                  reason: FieldValueRequired
                  rule: 'has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))'
                - message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate, version, nodeTaints and kubeconfigSecretRef are only for Cluster API: remove them, or remove slotRef'
                  reason: FieldValueForbidden
                  rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec) || has(self.machineTemplate) || has(self.version) || has(self.nodeTaints) || has(self.kubeconfigSecretRef))'
                - message: 'mode "OnDemandOutsideWindows" needs slotRef, because a Cluster API machine cannot be woken on demand: remove mode'
                  reason: FieldValueForbidden
                  rule: 'has(self.slotRef) || !has(self.mode) || self.mode != ''OnDemandOutsideWindows'''
                - message: 'slotRef is immutable: delete this ScheduledMachine and create a new one'
                  reason: FieldValueForbidden
                  rule: 'has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)'
            status:
              default:
                observedGeneration: -1
              description: 'Observed state of the schedule and its machine.'
              properties:
                appliedNodeTaints:
                  description: 'Taints that the operator added to the node.'
                  items:
                    properties:
                      effect:
                        description: 'Effect on pods that do not tolerate the taint.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Taint key.'
                        maxLength: 1024
                        type: string
                      value:
                        description: 'Taint value. An empty value is the same as none.'
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                bootstrapRef:
                  description: 'The Cluster API bootstrap config.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                claimRef:
                  description: 'The active claim of the slot.'
                  properties:
                    call:
                      description: 'Source of the first request of the claim.'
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
                      type: string
                    name:
                      description: 'Name of the claim.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the claim.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                    - uid
                  type: object
                conditions:
                  description: 'Conditions of the ScheduledMachine.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                inSchedule:
                  description: 'Whether a window is open.'
                  type: boolean
                infrastructureRef:
                  description: 'The Cluster API infrastructure object.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                lastScheduledTime:
                  description: 'When the schedule last requested the machine.'
                  format: date-time
                  maxLength: 64
                  type: string
                machineRef:
                  description: 'The Cluster API Machine.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                message:
                  description: 'Human-readable explanation of the phase.'
                  maxLength: 32768
                  type: string
                nextActivation:
                  description: 'When the next window opens.'
                  format: date-time
                  maxLength: 64
                  type: string
                nextCleanup:
                  description: 'When the current window closes. During a grace period, when the grace period ends.'
                  format: date-time
                  maxLength: 64
                  type: string
                nodeRef:
                  description: 'The machine''s node.'
                  properties:
                    apiVersion:
                      description: 'API group and version of the object.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Kind of the object.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Name of the object.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Namespace of the object. Empty means the namespace of the ScheduledMachine.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'UID of the object.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
                phase:
                  description: 'Current phase.'
                  enum:
                    - Pending
                    - Active
                    - ShuttingDown
                    - Inactive
                    - Disabled
                    - Terminated
                    - EmergencyRemove
                    - Error
                  type: string
                providerID:
                  description: 'Provider ID of the machine.'
                  maxLength: 1024
                  type: string
                ready:
                  description: 'Whether the phase is `Active`. The `MachineReady` condition shows whether the node is ready.'
                  type: boolean
                reclaim:
                  description: 'The most recent emergency reclaim.'
                  properties:
                    byHand:
                      description: 'A user reclaimed this Cluster API machine manually, so enabling the schedule does not return it.'
                      type: boolean
                    disabledGeneration:
                      description: 'First generation observed after the reclaim disabled the schedule.'
                      format: int64
                      type: integer
                    handledAt:
                      description: 'When the reclaim was completed.'
                      format: date-time
                      maxLength: 64
                      type: string
                    nodeName:
                      description: 'Name of the reclaimed node.'
                      maxLength: 316
                      type: string
                    nodeUid:
                      description: 'UID of the node.'
                      maxLength: 316
                      type: string
                    reason:
                      description: 'Reason given in the request.'
                      maxLength: 1024
                      type: string
                    requestedAt:
                      description: 'Time given in the request.'
                      maxLength: 316
                      type: string
                    returnedAt:
                      description: 'When the schedule returned the machine to the cluster.'
                      format: date-time
                      maxLength: 64
                      type: string
                    returns:
                      description: 'Number of automatic returns in short succession. Each one increases the delay before the next.'
                      format: int64
                      type: integer
                  type: object
                shutdownStartedAt:
                  description: 'When the current grace period started.'
                  format: date-time
                  maxLength: 64
                  type: string
                skipUntil:
                  description: 'Retired. Only an upgrade reads this field.'
                  format: date-time
                  maxLength: 64
                  type: string
                spotSchedule:
                  description: 'The last known answer of the schedule provider. Only set if `spec.schedule` is a reference.'
                  properties:
                    active:
                      description: 'The last known answer. It holds while `resolved` is false. Without one, unset or false.'
                      type: boolean
                    lastTransitionTime:
                      description: 'When `active` last changed.'
                      format: date-time
                      maxLength: 64
                      type: string
                    message:
                      description: 'Message of the SpotScheduleResolved condition.'
                      maxLength: 32768
                      type: string
                    providerGeneration:
                      description: 'The schedule provider''s `status.observedGeneration` at its last answer. Informational.'
                      format: int64
                      type: integer
                    reason:
                      description: 'Reason of the SpotScheduleResolved condition.'
                      maxLength: 316
                      type: string
                    resolved:
                      description: 'Whether the schedule provider currently gives an answer.'
                      type: boolean
                  type: object
                workloadCluster:
                  description: 'The cluster of the machine''s node, unless that is the cluster in which the operator runs.'
                  properties:
                    secretName:
                      description: 'Name of the Secret with the cluster''s kubeconfig.'
                      maxLength: 316
                      type: string
                    serverHash:
                      description: 'Hash of the API server''s address. It shows whether a changed kubeconfig still refers to the same cluster.'
                      maxLength: 316
                      type: string
                  required:
                    - secretName
                    - serverHash
                  type: object
              type: object
          required:
            - spec
          type: object
      served: true
      storage: false
      subresources:
        status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '24'
    {{- if .Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
  name: timebasedspotschedules.spotschedules.5spot.finos.org
  labels:
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  group: spotschedules.5spot.finos.org
  names:
    categories:
      - homelab-autoscaler
    kind: TimeBasedSpotSchedule
    listKind: TimeBasedSpotScheduleList
    plural: timebasedspotschedules
    shortNames:
      - tbss
    singular: timebasedspotschedule
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'Whether its machines should be on.'
          jsonPath: '.status.active'
          name: Active
          type: boolean
        - description: 'Whether the schedule provider is enabled.'
          jsonPath: '.spec.enabled'
          name: Enabled
          type: boolean
        - description: 'Time zone of the windows.'
          jsonPath: '.spec.timezone'
          name: Timezone
          type: string
        - description: 'When a window opens or closes next.'
          jsonPath: '.status.nextTransitionTime'
          name: NextTransition
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: 'A schedule provider that is active during time windows. Many ScheduledMachines can share it.'
          properties:
            apiVersion:
              description: '`spotschedules.5spot.finos.org/v1alpha1`.'
              type: string
            kind:
              description: '`TimeBasedSpotSchedule`.'
              type: string
            metadata:
              type: object
            spec:
              description: 'The time windows.'
              properties:
                daysOfWeek:
                  description: 'Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated by commas.'
                  items:
                    maxLength: 1024
                    x-kubernetes-int-or-string: true
                  maxItems: 256
                  maxLength: 1024
                  x-kubernetes-preserve-unknown-fields: true
                enabled:
                  default: true
                  description: 'If false, `status.active` is false, so the machines that follow this schedule provider are removed.'
                  type: boolean
                exceptions:
                  description: 'Days on which no window is open.'
                  items:
                    properties:
                      from:
                        description: 'First day, for example `"2026-12-24"`, or `"12-24"` for every year.'
                        maxLength: 16
                        type: string
                      reason:
                        description: 'Human-readable reason.'
                        maxLength: 256
                        type: string
                      to:
                        description: 'Last day (inclusive), in the same format. Defaults to `from`. A yearly range can cross the new year.'
                        maxLength: 16
                        type: string
                    required:
                      - from
                    type: object
                  maxItems: 512
                  type: array
                  x-kubernetes-list-type: atomic
                hoursOfDay:
                  description: 'Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list several, separated by commas.'
                  items:
                    maxLength: 1024
                    x-kubernetes-int-or-string: true
                  maxItems: 256
                  maxLength: 1024
                  x-kubernetes-preserve-unknown-fields: true
                timezone:
                  description: 'Time zone of the schedule, for example `Europe/Berlin`. The default is UTC.'
                  maxLength: 64
                  type: string
                windows:
                  description: 'Time ranges with minute precision, in addition to `hoursOfDay`.'
                  items:
                    properties:
                      days:
                        description: 'Days on which the window starts, for example `mon-fri`. Empty means every day.'
                        items:
                          maxLength: 316
                          type: string
                        maxItems: 7
                        maxLength: 316
                        x-kubernetes-preserve-unknown-fields: true
                      from:
                        description: 'Start time (inclusive), for example `"22:30"`.'
                        maxLength: 16
                        x-kubernetes-int-or-string: true
                      to:
                        description: 'End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on the next day.'
                        maxLength: 16
                        x-kubernetes-int-or-string: true
                    required:
                      - from
                      - to
                    type: object
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
              type: object
            status:
              default:
                observedGeneration: -1
              description: 'Whether a window is open, and when that changes.'
              properties:
                active:
                  description: 'Whether the machines that follow this schedule provider should be in the cluster.'
                  type: boolean
                conditions:
                  description: 'The `Ready` condition. Unless it is True, ScheduledMachines keep their last known answer.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        maxLength: 64
                        type: string
                      message:
                        description: 'Human-readable details.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'Generation of the spec that the condition describes.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Machine-readable reason in CamelCase.'
                        maxLength: 1024
                        type: string
                      status:
                        description: 'True, False or Unknown.'
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: 'Type of the condition.'
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                lastTransitionTime:
                  description: 'When `active` last changed. Unset if it has never been true.'
                  format: date-time
                  maxLength: 64
                  type: string
                nextTransitionTime:
                  description: 'When `active` changes next.'
                  format: date-time
                  maxLength: 64
                  type: string
                observedGeneration:
                  description: 'Generation of the spec that this status describes.'
                  format: int64
                  type: integer
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
