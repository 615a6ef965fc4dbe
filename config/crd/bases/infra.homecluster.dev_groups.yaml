# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: groups.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '24'
spec:
  group: infra.homecluster.dev
  names:
    kind: Group
    listKind: GroupList
    plural: groups
    singular: group
    shortNames:
    - pool
    - pools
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
        description: 'A pool of machines. A slot joins the pool through the label `infra.homecluster.dev/group`
          or `group`.


          Scaling options that are not set fall back to Cluster Autoscaler''s flags.'
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 63
          message: 'metadata.name is longer than 63 characters: choose a shorter name, because it is used as a label
            value'
          messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 63 characters: choose
            a shorter name, because it is used as a label value'''
        properties:
          apiVersion:
            type: string
            description: '`infra.homecluster.dev/v2alpha1`.'
          kind:
            type: string
            description: '`Group`.'
          metadata:
            type: object
          spec:
            description: Scaling options and node settings of the pool.
            type: object
            properties:
              scaleDownUtilizationThreshold:
                description: A machine with a utilization below this fraction, such as 0.5, may be powered off.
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
                minimum: 0
                maximum: 1000000000000000
                pattern: ^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012
              scaleDownGpuUtilizationThreshold:
                description: Like `scaleDownUtilizationThreshold`, for machines with GPUs.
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
                minimum: 0
                maximum: 1000000000000000
                pattern: ^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5 or 0.012
              scaleDownUnneededTime:
                description: How long a machine must be unneeded before it is powered off.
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
              scaleDownUnreadyTime:
                description: How long a machine must be unready before it is powered off.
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
              maxNodeProvisionTime:
                description: 'How long Cluster Autoscaler waits for a node.


                  A value above 12m10s also extends the operator''s own startup timeouts. Raise it for machines
                  that boot slowly.'
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) != string || self.matches('[1-9]')
                  message: 'must be greater than zero: omit the field to use the default'
                  messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to use
                    the default'''
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 315360000
                  message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m or
                    14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
              zeroOrMaxNodeScaling:
                description: Cluster Autoscaler powers on either all machines of the pool or none.
                type: boolean
              ignoreDaemonSetsUtilization:
                description: Exclude DaemonSet pods from the utilization.
                type: boolean
              nodeReadinessTaints:
                description: A node is not ready for pods while it has one of these taints. Defaults to Cilium's
                  taint. Use `[]` for none.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: 'Taint key: NAME or DOMAIN/NAME.'
                      type: string
                      maxLength: 316
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                          && self.matches('^([^/]{1,253}/)?[^/]*$')
                        message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                        messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such
                          as example.com/gpu'''
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                    value:
                      description: Optional value. It is not part of the taint's identity.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with
                          a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, with a letter or digit at each end'''
                    timeAdded:
                      description: When the taint was added.
                      type: string
                      format: date-time
                      maxLength: 64
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - key
                - effect
                maxItems: 32
                default:
                - key: node.cilium.io/agent-not-ready
                  effect: NoSchedule
                - key: node.cilium.io/agent-not-ready
                  effect: NoExecute
              nodeTaints:
                description: Taints kept on every node of the pool, from its registration until its claim ends.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: 'Taint key: NAME or DOMAIN/NAME.'
                      type: string
                      maxLength: 316
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                          && self.matches('^([^/]{1,253}/)?[^/]*$')
                        message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                        messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME, such
                          as example.com/gpu'''
                    effect:
                      description: Effect on pods that do not tolerate the taint.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                    value:
                      description: Optional value. It is not part of the taint's identity.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with
                          a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, with a letter or digit at each end'''
                    timeAdded:
                      description: When the taint was added.
                      type: string
                      format: date-time
                      maxLength: 64
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - key
                - effect
                maxItems: 32
              nodeLabels:
                description: Labels kept on every node of the pool.
                type: object
                additionalProperties:
                  type: string
                  maxLength: 63
                  x-kubernetes-validations:
                  - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with a
                      letter or digit at each end'
                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes,
                      dots and underscores, with a letter or digit at each end'''
                maxProperties: 64
                x-kubernetes-validations:
                - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                    && key.matches('^([^/]{1,253}/)?[^/]*$'))
                  message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                  messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                    && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME,
                    such as example.com/rack'''
              wakeOnDemand:
                description: Power on machines for pending pods, and power off idle machines, without Cluster Autoscaler.
                type: object
                properties:
                  pods:
                    description: '`All` replaces Cluster Autoscaler for this pool. `Pinned` wakes only for pods
                      that are tied to one machine.'
                    type: string
                    enum:
                    - All
                    - Pinned
                    default: All
                  idleTimeout:
                    description: How long no pod must need a machine before it is powered off.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) != string || self.matches('[1-9]')
                      message: 'must be greater than zero: omit the field to use the default'
                      messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to
                        use the default'''
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 2592000
                      message: 'not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 30d: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 10m0s
                  ignorePods:
                    description: 'Pods that wake no machine of the pool and keep none on. They are evicted even
                      if they have local data.


                      A PodDisruptionBudget and the annotation `cluster-autoscaler.kubernetes.io/safe-to-evict:
                      "false"` still apply.'
                    type: array
                    items:
                      type: object
                      properties:
                        namespace:
                          description: The namespace of the pods. By default, all namespaces.
                          type: string
                          maxLength: 63
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            message: 'not a valid name: use lower-case letters, digits and dashes, with a letter
                              or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, with a letter or digit at each end'''
                        labelSelector:
                          description: The labels of the pods. By default, all pods of the namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that the pod must have.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                  message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                    with a letter or digit at each end'
                                  messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                    digits, dashes, dots and underscores, with a letter or digit at each end'''
                              maxProperties: 8
                              x-kubernetes-validations:
                              - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  && key.matches('^([^/]{1,253}/)?[^/]*$'))
                                message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                                messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                                  && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use
                                  NAME or DOMAIN/NAME, such as example.com/rack'''
                            matchExpressions:
                              description: Further conditions on the pod's labels.
                              type: array
                              items:
                                type: object
                                properties:
                                  key:
                                    description: The key of the label.
                                    type: string
                                    maxLength: 316
                                    minLength: 1
                                    x-kubernetes-validations:
                                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                        && self.matches('^([^/]{1,253}/)?[^/]*$')
                                      message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                                      messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME,
                                        such as example.com/gpu'''
                                  operator:
                                    description: How the label is compared with `values`.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: The values for `In` and `NotIn`.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                        message: 'not a valid label value: use letters, digits, dashes, dots and
                                          underscores, with a letter or digit at each end'
                                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                          digits, dashes, dots and underscores, with a letter or digit at each end'''
                                    x-kubernetes-list-type: atomic
                                    maxItems: 32
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size()
                                    > 0)
                                  message: 'values does not fit the operator: list values for In and NotIn, and
                                    none for Exists and DoesNotExist'
                                  fieldPath: .values
                              x-kubernetes-list-type: atomic
                              maxItems: 8
                          x-kubernetes-validations:
                          - rule: has(self.matchLabels) && self.matchLabels.size() > 0 || has(self.matchExpressions)
                              && self.matchExpressions.size() > 0
                            message: 'an empty selector matches every pod: set matchLabels or matchExpressions,
                              or remove labelSelector'
                      x-kubernetes-validations:
                      - rule: has(self.__namespace__) || has(self.labelSelector) && (has(self.labelSelector.matchLabels)
                          && self.labelSelector.matchLabels.size() > 0 || has(self.labelSelector.matchExpressions)
                          && self.labelSelector.matchExpressions.exists(entry, entry.operator in ['In', 'Exists']))
                        message: 'this entry could match every pod: set namespace, or a labelSelector with matchLabels,
                          In or Exists'
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  preferNoSchedule:
                    description: Taints the pool's nodes with `infra.homecluster.dev/on-demand:PreferNoSchedule`,
                      so pods prefer other nodes.
                    type: boolean
                    default: true
                nullable: true
              ups:
                description: Power off the machines during a power cut, and bring them back when power returns.
                type: object
                properties:
                  nut:
                    description: The UPS that supplies the machines.
                    type: object
                    properties:
                      address:
                        description: Host and port of `upsd`, for example `ups.lan:3493`. It must be listed in the
                          Helm value `ups.servers`.
                        type: string
                        maxLength: 261
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([A-Za-z0-9][-A-Za-z0-9_.]*|\\[[0-9A-Fa-f:.]+\\])(:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?$')
                          message: 'not a valid address: use HOST:PORT, for example ups.lan:3493 or [fd00::5]:3493'
                          messageExpression: '''"'' + self + ''" is not a valid address: use HOST:PORT, for example
                            ups.lan:3493 or [fd00::5]:3493'''
                      name:
                        description: Name of the UPS on the server.
                        type: string
                        maxLength: 64
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[-A-Za-z0-9_.]+$')
                          message: 'not a UPS name: use a name that upsc -l prints, without @HOST'
                          messageExpression: '''"'' + self + ''" is not a UPS name: use a name that upsc -l prints,
                            without @HOST'''
                      secretName:
                        description: Secret with `username` and `password`, if the server requires a login. `ups.servers`
                          must list it too.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                    required:
                    - address
                    - name
                  shedAfter:
                    description: Power off the machines after this time on battery. A low battery powers them off
                      at once.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 86400
                      message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 2m0s
                  shedBelowCharge:
                    description: Also power off the machines when the UPS is on battery and its charge is below
                      this percentage.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100
                  drainTimeout:
                    description: How long pods have to leave a machine. Remaining pods are deleted, even past a
                      PodDisruptionBudget.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 86400
                      message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 30s
                  resumeAfter:
                    description: How long mains power must be back before the machines may start again.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 86400
                      message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 5m0s
                  resumeAboveCharge:
                    description: Also wait until the charge has reached this percentage.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100
                required:
                - nut
                nullable: true
              maintenance:
                description: Boot machines that have been off for a long time, one at a time.
                type: object
                properties:
                  afterOff:
                    description: How long a machine may stay off before it is booted, for example `14d` or `36h`.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) != string || self.matches('[1-9]')
                      message: 'must be greater than zero: omit the field to use the default'
                      messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to
                        use the default'''
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 86400000
                      message: 'not a duration of at most 1000d: use the units s, m, h and d, such as 90s, 1h30m
                        or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 1000d: use the
                        units s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 336h0m0s
                  duration:
                    description: How long the machine stays on once it is ready, at most 24h. The end of a window
                      does not shorten it.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) != string || self.matches('[1-9]')
                      message: 'must be greater than zero: omit the field to use the default'
                      messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to
                        use the default'''
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 86400
                      message: 'not a duration of at most 24h: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 24h: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 1h0m0s
                  windows:
                    description: When a machine may be booted. Empty means at any time.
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
                  timezone:
                    description: Time zone of the windows, for example `Europe/Berlin`. The default is UTC.
                    type: string
                    maxLength: 64
                nullable: true
              wakeForRollouts:
                description: 'Boot machines whose kept Node would block the rollout of a DaemonSet, or has a pod
                  waiting on it.


                  The default is true.'
                type: boolean
              minSize:
                description: Minimum number of machines that Cluster Autoscaler keeps requested.
                type: integer
                format: int64
                minimum: 0
                maximum: 10000
              maxSize:
                description: Maximum number of machines that Cluster Autoscaler requests. Also limited by the number
                  of usable slots.
                type: integer
                format: int64
                minimum: 0
                maximum: 10000
              template:
                description: Describes the nodes to Cluster Autoscaler. To scale up from zero, set this or `nodeCapacity`
                  on slots.
                type: object
                properties:
                  capacity:
                    description: 'Resources of the machine, for example `cpu: 16`.'
                    type: object
                    additionalProperties:
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      minLength: 1
                      minimum: 0
                      pattern: ^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$|$
                        use a number with an optional unit and no space, such as "16", "500m" or "32Gi"
                    maxProperties: 32
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME,
                        such as example.com/rack'''
                  allocatable:
                    description: Resources available to pods, if less than `capacity`. If too high, machines boot
                      for pods that do not fit.
                    type: object
                    additionalProperties:
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      minLength: 1
                      minimum: 0
                      pattern: ^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$|$
                        use a number with an optional unit and no space, such as "16", "500m" or "32Gi"
                    maxProperties: 32
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME,
                        such as example.com/rack'''
                  labels:
                    description: Labels that the node will have.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, with
                          a letter or digit at each end'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, with a letter or digit at each end'''
                    maxProperties: 64
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME,
                        such as example.com/rack'''
                  taints:
                    description: Permanent taints of the node. Do not list startup taints.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: 'Taint key: NAME or DOMAIN/NAME.'
                          type: string
                          maxLength: 316
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                              && self.matches('^([^/]{1,253}/)?[^/]*$')
                            message: 'not a valid key: use NAME or DOMAIN/NAME, such as example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: use NAME or DOMAIN/NAME,
                              such as example.com/gpu'''
                        effect:
                          description: Effect on pods that do not tolerate the taint.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        value:
                          description: Optional value. It is not part of the taint's identity.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        timeAdded:
                          description: When the taint was added.
                          type: string
                          format: date-time
                          maxLength: 64
                      required:
                      - key
                      - effect
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - key
                    - effect
                    maxItems: 32
              drain:
                description: How a node is drained before its machine is powered off.
                type: object
                properties:
                  timeout:
                    description: How long the pods have to leave the node before `onTimeout` applies.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 315360000
                      message: 'not a duration of at most 3650d: use the units s, m, h and d, such as 90s, 1h30m
                        or 14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 3650d: use the
                        units s, m, h and d, such as 90s, 1h30m or 14d'''
                    default: 5m0s
                  onTimeout:
                    description: '`Wait` keeps the machine on while pods remain. `Force` deletes them, even past
                      a PodDisruptionBudget.'
                    type: string
                    enum:
                    - Wait
                    - Force
                    default: Wait
                default: {}
              energy:
                description: Electricity price and time zone for the energy report.
                type: object
                properties:
                  pricePerKWh:
                    description: Price per kilowatt-hour. Requires `currency`. If omitted, no cost is shown.
                    maxLength: 16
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
                    maximum: 999999
                    pattern: ^[0-9]+([.][0-9]+)?$|$ use a number with a decimal point and no currency, such as 0.32
                  currency:
                    description: Currency of the price, for example `EUR`. Amounts are never converted.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z]{3}$')
                      message: 'not a currency: use a three-letter code, such as EUR'
                      messageExpression: '''"'' + self + ''" is not a currency: use a three-letter code, such as
                        EUR'''
                  timeZone:
                    description: Time zone for daily totals, for example `Europe/Berlin`.
                    type: string
                    maxLength: 64
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z][-+A-Za-z0-9_/]*$')
                      message: 'not a time zone: use an IANA name such as Europe/Berlin, or UTC'
                      messageExpression: '''"'' + self + ''" is not a time zone: use an IANA name such as Europe/Berlin,
                        or UTC'''
                    default: UTC
              adoptRunningMachines:
                description: Keep a machine on if it is already running when its slot is created. If false, it is
                  powered off.
                type: boolean
                default: true
              manualPowerOn:
                description: What happens to a machine without an owner that is powered on manually, for example
                  for maintenance.
                type: object
                properties:
                  keepFor:
                    description: Keep the machine on for this time, at most 30d. The default is 2h, or the idle
                      timeout with an activity check.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) != string || self.matches('[1-9]')
                      message: 'must be greater than zero: omit the field to use the default'
                      messageExpression: '''"'' + string(self) + ''" must be greater than zero: omit the field to
                        use the default'''
                    - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24
                        * duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                        'u').replace('d', 'ns')).getSeconds() <= 2592000
                      message: 'not a duration of at most 30d: use the units s, m, h and d, such as 90s, 1h30m or
                        14d'
                      messageExpression: '''"'' + string(self) + ''" is not a duration of at most 30d: use the units
                        s, m, h and d, such as 90s, 1h30m or 14d'''
              nodeObjects:
                description: 'Whether the Node object is kept or deleted when its machine is powered off.


                  `Auto` keeps a Node that has a finalizer, a pinned PersistentVolume, a node-local storage driver
                  or a Rook OSD, or

                  if that cannot be checked. It also keeps the Node of a machine that suspends. Use `Keep` if scripts
                  suspend the

                  machines. With `Delete`, a storage system may delete volumes.'
                type: string
                enum:
                - Auto
                - Keep
                - Delete
                default: Auto
              bootSpacing:
                description: Retired. Only an upgrade reads this field.
                type: string
                pattern: ^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$
                maxLength: 32
            x-kubernetes-validations:
            - rule: '!has(self.maxSize) || !has(self.minSize) || self.minSize <= self.maxSize'
              message: 'minSize is greater than maxSize: lower minSize or raise maxSize'
              fieldPath: .minSize
            - rule: '!has(self.nodeTaints) || !has(self.nodeReadinessTaints) || self.nodeTaints.all(taint, !self.nodeReadinessTaints.exists(other,
                other.key == taint.key && other.effect == taint.effect))'
              message: 'a taint is in both nodeTaints and nodeReadinessTaints, so the node would never become ready:
                remove it from one of the two lists'
              fieldPath: .nodeTaints
            - rule: '!has(self.bootSpacing) || has(oldSelf.bootSpacing) && self.bootSpacing == oldSelf.bootSpacing'
              message: 'spec.bootSpacing is retired and cannot be set: remove it, and set spec.circuit on the slots
                instead'
            default: {}
          status:
            type: object
            description: Observed state of a pool.
            properties:
              slots:
                description: Number of slots in the pool.
                type: integer
                format: int64
              'on':
                description: Number of machines with a kubelet heartbeat, whether Ready or not.
                type: integer
                format: int64
              'off':
                description: Number of machines that are off or have no kubelet heartbeat.
                type: integer
                format: int64
              target:
                description: Number of requested machines, which is Cluster Autoscaler's target size.
                type: integer
                format: int64
              health:
                description: Health of the pool.
                type: string
                enum:
                - healthy
                - degraded
                - offline
                - unknown
              lastScaleAt:
                description: When the target size last changed.
                type: string
                format: date-time
                maxLength: 64
              lastScaleAction:
                description: Description of the last change of the target size.
                type: string
                maxLength: 256
              managerOutages:
                description: Recent periods when the operator was not running. The energy report counts them as
                  unknown.
                type: array
                items:
                  type: object
                  properties:
                    from:
                      description: When the operator was last seen running.
                      type: string
                      format: date-time
                      maxLength: 64
                    until:
                      description: When the operator started again.
                      type: string
                      format: date-time
                      maxLength: 64
                  required:
                  - from
                  - until
                x-kubernetes-list-type: atomic
                maxItems: 32
              wakeOnDemand:
                description: State of wake on demand, if `spec.wakeOnDemand` is set.
                type: object
                properties:
                  namespaces:
                    description: The namespaces whose pods may wake machines. Absent if all may.
                    type: array
                    items:
                      type: string
                      maxLength: 63
                    x-kubernetes-list-type: atomic
                    maxItems: 256
                  priorityCutoff:
                    description: Pods with a lower priority wake no machine.
                    type: integer
                    format: int64
                  unservedPods:
                    description: Number of pending pods that no machine of any pool can take. Absent while pods
                      cannot be watched.
                    type: integer
                    format: int64
                  firstUnservedPod:
                    description: The first of those pods in alphabetical order, as `NAMESPACE/NAME`.
                    type: string
                    maxLength: 317
              ups:
                description: State of the UPS, if `spec.ups` is set.
                type: object
                properties:
                  state:
                    description: What the pool does because of its UPS.
                    type: string
                    enum:
                    - Unknown
                    - Mains
                    - OnBattery
                    - Shedding
                    - Recovering
                  since:
                    description: When the state began.
                    type: string
                    format: date-time
                    maxLength: 64
                  charge:
                    description: Last known charge in percent. In the state `Mains`, it is updated in steps of 5.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100
                  unreachableSince:
                    description: Since when the UPS cannot be read. Absent while it can.
                    type: string
                    format: date-time
                    maxLength: 64
                  lowWhileChargedSince:
                    description: Since when the UPS of a recovering pool has reported a low battery at a charge
                      of 95% or more.
                    type: string
                    format: date-time
                    maxLength: 64
                  resumedAt:
                    description: When the pool last resumed after it was shed.
                    type: string
                    format: date-time
                    maxLength: 64
              conditions:
                description: Conditions of the pool.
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
    - name: Slots
      type: integer
      jsonPath: .status.slots
      description: Number of slots in the pool.
    - name: 'On'
      type: integer
      jsonPath: .status.on
      description: Machines with a kubelet heartbeat or a successful probe.
    - name: 'Off'
      type: integer
      jsonPath: .status.off
      description: Machines without a kubelet heartbeat.
    - name: Target
      type: integer
      jsonPath: .status.target
      description: Number of requested machines.
    - name: Health
      type: string
      jsonPath: .status.health
      description: Health of the pool.
    - name: Frozen
      type: string
      jsonPath: .status.conditions[?(@.type=="Frozen")].status
      description: Whether power operations are frozen. The Frozen condition gives the reason and end time.
    - name: UPS
      type: string
      jsonPath: .status.ups.state
      description: State of the pool's UPS.
    - name: LastScale
      type: date
      jsonPath: .status.lastScaleAt
      description: Time since the target size changed.
    - name: Last-Action
      type: string
      jsonPath: .status.lastScaleAction
      description: The last change of the target size.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: Charge
      type: integer
      jsonPath: .status.ups.charge
      description: Charge of the UPS in percent.
      priority: 1
    - name: Wake-For
      type: string
      jsonPath: .spec.wakeOnDemand.pods
      description: Which pending pods wake a machine.
      priority: 1
    - name: Unserved
      type: integer
      jsonPath: .status.wakeOnDemand.unservedPods
      description: Pending pods that no machine can take.
      priority: 1
    - name: Maintenance
      type: string
      jsonPath: .spec.maintenance.afterOff
      description: Time off before a maintenance wake.
      priority: 1
