# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: groups.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '1'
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
    - homelab
  scope: Namespaced
  versions:
  - name: v2alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: 'A pool: slots whose label `infra.homecluster.dev/group` names it.'
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 63
          message: 'metadata.name is longer than 63 characters: a Group''s name is a label value, choose a shorter
            one'
          messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 63 characters: a Group
            name is a label value, choose a shorter one'''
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
            description: How the pool scales, and what its nodes look like.
            type: object
            properties:
              scaleDownUtilizationThreshold:
                description: A machine used less than this fraction may be switched off.
                type: string
                maxLength: 16
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^(0([.][0-9]+)?|1([.]0+)?)$')
                  message: 'not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'
                  messageExpression: '''"'' + self + ''" is not a fraction: write a decimal number from 0 to 1 in
                    quotes, like "0.5"'''
              scaleDownGpuUtilizationThreshold:
                description: As scaleDownUtilizationThreshold, for machines with GPUs.
                type: string
                maxLength: 16
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^(0([.][0-9]+)?|1([.]0+)?)$')
                  message: 'not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'
                  messageExpression: '''"'' + self + ''" is not a fraction: write a decimal number from 0 to 1 in
                    quotes, like "0.5"'''
              scaleDownUnneededTime:
                description: How long a machine must be unneeded before it is switched off.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                  message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                  messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                    like 90s or 12m10s'''
              scaleDownUnreadyTime:
                description: How long a machine must be unready before it is switched off.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                  message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                  messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                    like 90s or 12m10s'''
              maxNodeProvisionTime:
                description: 'How long the autoscaler waits for a node. A floor of every claim''s deadline, never
                  a ceiling below our budget;

                  what it has above the boot budget is also added to the waits for registration and readiness.'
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
              zeroOrMaxNodeScaling:
                description: The autoscaler turns all machines of the pool on or none.
                type: boolean
              ignoreDaemonSetsUtilization:
                description: Pods of DaemonSets do not count as use.
                type: boolean
              nodeReadinessTaints:
                description: While a node carries one of these it cannot take the pool's work. The default is Cilium's;
                  `[]` for none.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: The taint's key, NAME or DOMAIN/NAME.
                      type: string
                      maxLength: 316
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                          && self.matches('^([^/]{1,253}/)?[^/]*$')
                        message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                        messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like
                          example.com/gpu'''
                    effect:
                      description: What it does to pods that do not tolerate it.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                    value:
                      description: An optional value; it is not part of the taint's identity.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning
                          and ending with a letter or digit'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                description: Taints put on every node of the pool when it is ready.
                type: array
                items:
                  type: object
                  properties:
                    key:
                      description: The taint's key, NAME or DOMAIN/NAME.
                      type: string
                      maxLength: 316
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                          && self.matches('^([^/]{1,253}/)?[^/]*$')
                        message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                        messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like
                          example.com/gpu'''
                    effect:
                      description: What it does to pods that do not tolerate it.
                      type: string
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                    value:
                      description: An optional value; it is not part of the taint's identity.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning
                          and ending with a letter or digit'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, beginning and ending with a letter or digit'''
                  required:
                  - key
                  - effect
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - key
                - effect
                maxItems: 32
              nodeLabels:
                description: Labels put on every node of the pool.
                type: object
                additionalProperties:
                  type: string
                  maxLength: 63
                  x-kubernetes-validations:
                  - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning
                      and ending with a letter or digit'
                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes,
                      dots and underscores, beginning and ending with a letter or digit'''
                maxProperties: 64
                x-kubernetes-validations:
                - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                    && key.matches('^([^/]{1,253}/)?[^/]*$'))
                  message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                  messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                    && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                    like example.com/rack'''
              minSize:
                description: The autoscaler keeps at least so many machines wanted.
                type: integer
                format: int64
                minimum: 0
                maximum: 10000
              maxSize:
                description: The autoscaler wants at most so many machines; also never more than there are slots
                  that can serve.
                type: integer
                format: int64
                minimum: 0
                maximum: 10000
              bootSpacing:
                description: 'Least time between two machines of the pool being asked to start; at most 10m. Absent:
                  all at once.'
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                  message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                  messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                    like 90s or 12m10s'''
                - rule: type(self) != string || !self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                    || duration(self.replace('µ', 'u')) <= duration('10m')
                  message: 'longer than 10m: write at most 10m'
                  messageExpression: '''"'' + string(self) + ''" is longer than 10m: write at most 10m'''
              template:
                description: What a machine of the pool offers; needed to scale up from zero.
                type: object
                properties:
                  capacity:
                    description: 'Resources of the machine, like `cpu: "16"`.'
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 32
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                        message: 'not a quantity: write a number with at most one suffix and no space, like "16",
                          "500m" or "32Gi"'
                        messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one
                          suffix and no space, like "16", "500m" or "32Gi"'''
                    maxProperties: 32
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                        like example.com/rack'''
                  allocatable:
                    description: Resources left for pods, if less than `capacity`. Too high a number boots machines
                      on which pods do not fit.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 32
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                        message: 'not a quantity: write a number with at most one suffix and no space, like "16",
                          "500m" or "32Gi"'
                        messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one
                          suffix and no space, like "16", "500m" or "32Gi"'''
                    maxProperties: 32
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                        like example.com/rack'''
                  labels:
                    description: Labels that the node will carry.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning
                          and ending with a letter or digit'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                          dashes, dots and underscores, beginning and ending with a letter or digit'''
                    maxProperties: 64
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && key.matches('^([^/]{1,253}/)?[^/]*$'))
                      message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                        && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                        like example.com/rack'''
                  taints:
                    description: Taints that stay on the node; not the ones that go away while it starts.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: The taint's key, NAME or DOMAIN/NAME.
                          type: string
                          maxLength: 316
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                              && self.matches('^([^/]{1,253}/)?[^/]*$')
                            message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                              like example.com/gpu'''
                        effect:
                          description: What it does to pods that do not tolerate it.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        value:
                          description: An optional value; it is not part of the taint's identity.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, beginning and ending with a letter or digit'''
                      required:
                      - key
                      - effect
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - key
                    - effect
                    maxItems: 32
              drain:
                description: How pods leave a machine before it is switched off.
                type: object
                properties:
                  timeout:
                    description: How long pods may take to leave before the machine is switched off.
                    x-kubernetes-int-or-string: true
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: type(self) == string && self.matches('^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$')
                      message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit,
                        like 90s or 12m10s'''
                    default: 5m0s
                  force:
                    description: Delete what has not left by then; if false the machine goes off under it.
                    type: boolean
                    default: true
                default: {}
              energy:
                description: What electricity costs, and when a day begins, for the energy report.
                type: object
                properties:
                  pricePerKWh:
                    description: Price of a kilowatt-hour. Without it no cost is shown.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                      message: 'not a rate: write a decimal number in quotes, like "0.012"'
                      messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like
                        "0.012"'''
                  currency:
                    description: The price's currency, like `EUR`. Nothing is converted.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z]{3}$')
                      message: 'not a currency: write its three capital letters, like EUR'
                      messageExpression: '''"'' + self + ''" is not a currency: write its three capital letters,
                        like EUR'''
                  timeZone:
                    description: The time zone whose midnight begins a day, like `Europe/Berlin`.
                    type: string
                    maxLength: 64
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[A-Z][-+A-Za-z0-9_/]*$')
                      message: 'not a time zone: write a name like Europe/Berlin, or UTC'
                      messageExpression: '''"'' + self + ''" is not a time zone: write a name like Europe/Berlin,
                        or UTC'''
                    default: UTC
                x-kubernetes-validations:
                - rule: has(self.pricePerKWh) == has(self.currency)
                  message: 'pricePerKWh and currency go together: give both, like "0.32" and EUR, or neither'
              adoptRunningMachines:
                description: Machines that are on when their slot is first seen are kept (an `Adopt` claim) instead
                  of being switched off.
                type: boolean
              deleteNodeObjects:
                description: 'Delete the Node object of a machine that we switched off. If kept, the autoscaler
                  counts it as an unready node.

                  A pool whose machines suspend instead of going off has to keep it: their kubelets do not register
                  again.

                  One that merely fell silent keeps its Node object until its next boot: it may be running, cut
                  off from the cluster.'
                type: boolean
                default: true
            x-kubernetes-validations:
            - rule: '!has(self.maxSize) || !has(self.minSize) || self.minSize <= self.maxSize'
              message: 'minSize is greater than maxSize: lower minSize or raise maxSize'
              fieldPath: .minSize
            - rule: '!has(self.nodeTaints) || !has(self.nodeReadinessTaints) || self.nodeTaints.all(taint, !self.nodeReadinessTaints.exists(other,
                other.key == taint.key && other.effect == taint.effect))'
              message: 'the same key and effect is in nodeReadinessTaints: a node that keeps it is never ready,
                take it out of one of the two'
              fieldPath: .nodeTaints
            default: {}
          status:
            type: object
            description: Reports. Nothing reads them to decide.
            properties:
              slots:
                description: Slots whose label names the pool.
                type: integer
                format: int64
              'on':
                description: 'Machines whose kubelet speaks, Ready or not: they are on.'
                type: integer
                format: int64
              'off':
                description: 'The others: switched off, or silent. Which of the two, each slot says.'
                type: integer
                format: int64
              target:
                description: 'Machines that are wanted: the size that the autoscaler is told.'
                type: integer
                format: int64
              health:
                description: healthy, degraded, offline or unknown.
                type: string
                enum:
                - healthy
                - degraded
                - offline
                - unknown
              lastScaleAt:
                description: When the target last changed.
                type: string
                format: date-time
              lastScaleAction:
                description: What that change was.
                type: string
                maxLength: 256
              managerAway:
                description: The last times in which no manager led, oldest first. The energy report counts them
                  as unknown.
                type: array
                items:
                  type: object
                  properties:
                    from:
                      description: When the last leader was last heard of.
                      type: string
                      format: date-time
                    until:
                      description: When the next one began.
                      type: string
                      format: date-time
                  required:
                  - from
                  - until
                x-kubernetes-list-type: atomic
                maxItems: 32
              conditions:
                description: Conditions of the pool; see docs/reasons.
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
                description: The generation of the spec that the report is about.
                type: integer
                format: int64
        required:
        - spec
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Slots
      type: integer
      jsonPath: .status.slots
      description: Slots of the pool.
    - name: 'On'
      type: integer
      jsonPath: .status.on
      description: Machines whose kubelet speaks.
    - name: 'Off'
      type: integer
      jsonPath: .status.off
      description: 'The others: switched off, or silent.'
    - name: Target
      type: integer
      jsonPath: .status.target
      description: Machines that are wanted.
    - name: Health
      type: string
      jsonPath: .status.health
      description: Health of the pool.
    - name: Frozen
      type: string
      jsonPath: .status.conditions[?(@.type=="Frozen")].status
      description: Whether nothing of the pool is switched for now; the condition says until when, and why.
    - name: Last-Action
      type: string
      jsonPath: .status.lastScaleAction
      description: The last change of the target.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
