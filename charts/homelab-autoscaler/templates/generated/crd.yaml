{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    homelab-autoscaler.dev/schema: '1'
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
      - homelab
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
        - description: 'Slots of the pool.'
          jsonPath: '.status.slots'
          name: Slots
          type: integer
        - description: 'Machines whose kubelet speaks.'
          jsonPath: '.status.on'
          name: 'On'
          type: integer
        - description: 'The others: switched off, or silent.'
          jsonPath: '.status.off'
          name: 'Off'
          type: integer
        - description: 'Machines that are wanted.'
          jsonPath: '.status.target'
          name: Target
          type: integer
        - description: 'Health of the pool.'
          jsonPath: '.status.health'
          name: Health
          type: string
        - description: 'Whether nothing of the pool is switched for now; the condition says until when, and why.'
          jsonPath: '.status.conditions[?(@.type=="Frozen")].status'
          name: Frozen
          type: string
        - description: 'The last change of the target.'
          jsonPath: '.status.lastScaleAction'
          name: Last-Action
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'A pool: slots whose label `infra.homecluster.dev/group` names it.'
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
              description: 'How the pool scales, and what its nodes look like.'
              properties:
                adoptRunningMachines:
                  description: 'Machines that are on when their slot is first seen are kept (an `Adopt` claim) instead of being switched off.'
                  type: boolean
                bootSpacing:
                  description: 'Least time between two machines of the pool being asked to start; at most 10m. Absent: all at once.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                    - message: 'longer than 10m: write at most 10m'
                      messageExpression: '''"'' + string(self) + ''" is longer than 10m: write at most 10m'''
                      rule: 'type(self) != string || !self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'') || duration(self.replace(''µ'', ''u'')) <= duration(''10m'')'
                deleteNodeObjects:
                  default: true
                  description: |-
                    Delete the Node object of a machine that we switched off. If kept, the autoscaler counts it as an unready node.
                    A pool whose machines suspend instead of going off has to keep it: their kubelets do not register again.
                    One that merely fell silent keeps its Node object until its next boot: it may be running, cut off from the cluster.
                  type: boolean
                drain:
                  default: {}
                  description: 'How pods leave a machine before it is switched off.'
                  properties:
                    force:
                      default: true
                      description: 'Delete what has not left by then; if false the machine goes off under it.'
                      type: boolean
                    timeout:
                      default: '5m0s'
                      description: 'How long pods may take to leave before the machine is switched off.'
                      maxLength: 32
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                          messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                          rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                  type: object
                energy:
                  description: 'What electricity costs, and when a day begins, for the energy report.'
                  properties:
                    currency:
                      description: 'The price''s currency, like `EUR`. Nothing is converted.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a currency: write its three capital letters, like EUR'
                          messageExpression: '''"'' + self + ''" is not a currency: write its three capital letters, like EUR'''
                          rule: 'self.matches(''^[A-Z]{3}$'')'
                    pricePerKWh:
                      description: 'Price of a kilowatt-hour. Without it no cost is shown.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a rate: write a decimal number in quotes, like "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like "0.012"'''
                          rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                    timeZone:
                      default: UTC
                      description: 'The time zone whose midnight begins a day, like `Europe/Berlin`.'
                      maxLength: 64
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a time zone: write a name like Europe/Berlin, or UTC'
                          messageExpression: '''"'' + self + ''" is not a time zone: write a name like Europe/Berlin, or UTC'''
                          rule: 'self.matches(''^[A-Z][-+A-Za-z0-9_/]*$'')'
                  type: object
                  x-kubernetes-validations:
                    - message: 'pricePerKWh and currency go together: give both, like "0.32" and EUR, or neither'
                      rule: 'has(self.pricePerKWh) == has(self.currency)'
                ignoreDaemonSetsUtilization:
                  description: 'Pods of DaemonSets do not count as use.'
                  type: boolean
                maxNodeProvisionTime:
                  description: |-
                    How long the autoscaler waits for a node. A floor of every claim's deadline, never a ceiling below our budget;
                    what it has above the boot budget is also added to the waits for registration and readiness.
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                    - message: 'must be longer than zero: leave the field out for the default'
                      messageExpression: '''"'' + string(self) + ''" must be longer than zero: leave the field out for the default'''
                      rule: 'type(self) != string || self.matches(''[1-9]'')'
                maxSize:
                  description: 'The autoscaler wants at most so many machines; also never more than there are slots that can serve.'
                  format: int64
                  maximum: 10000
                  minimum: 0
                  type: integer
                minSize:
                  description: 'The autoscaler keeps at least so many machines wanted.'
                  format: int64
                  maximum: 10000
                  minimum: 0
                  type: integer
                nodeLabels:
                  additionalProperties:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                        rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                  description: 'Labels put on every node of the pool.'
                  maxProperties: 64
                  type: object
                  x-kubernetes-validations:
                    - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                nodeReadinessTaints:
                  default:
                    - effect: NoSchedule
                      key: node.cilium.io/agent-not-ready
                    - effect: NoExecute
                      key: node.cilium.io/agent-not-ready
                  description: 'While a node carries one of these it cannot take the pool''s work. The default is Cilium''s; `[]` for none.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'The taint''s key, NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      value:
                        description: 'An optional value; it is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                  description: 'Taints put on every node of the pool when it is ready.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'The taint''s key, NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      value:
                        description: 'An optional value; it is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                  description: 'As scaleDownUtilizationThreshold, for machines with GPUs.'
                  maxLength: 16
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'
                      messageExpression: '''"'' + self + ''" is not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'''
                      rule: 'self.matches(''^(0([.][0-9]+)?|1([.]0+)?)$'')'
                scaleDownUnneededTime:
                  description: 'How long a machine must be unneeded before it is switched off.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                scaleDownUnreadyTime:
                  description: 'How long a machine must be unready before it is switched off.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                scaleDownUtilizationThreshold:
                  description: 'A machine used less than this fraction may be switched off.'
                  maxLength: 16
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'
                      messageExpression: '''"'' + self + ''" is not a fraction: write a decimal number from 0 to 1 in quotes, like "0.5"'''
                      rule: 'self.matches(''^(0([.][0-9]+)?|1([.]0+)?)$'')'
                template:
                  description: 'What a machine of the pool offers; needed to scale up from zero.'
                  properties:
                    allocatable:
                      additionalProperties:
                        maxLength: 32
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                            rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                      description: 'Resources left for pods, if less than `capacity`. Too high a number boots machines on which pods do not fit.'
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    capacity:
                      additionalProperties:
                        maxLength: 32
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                            rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                      description: 'Resources of the machine, like `cpu: "16"`.'
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    labels:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels that the node will carry.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    taints:
                      description: 'Taints that stay on the node; not the ones that go away while it starts.'
                      items:
                        properties:
                          effect:
                            description: 'What it does to pods that do not tolerate it.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'The taint''s key, NAME or DOMAIN/NAME.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          value:
                            description: 'An optional value; it is not part of the taint''s identity.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                zeroOrMaxNodeScaling:
                  description: 'The autoscaler turns all machines of the pool on or none.'
                  type: boolean
              type: object
              x-kubernetes-validations:
                - fieldPath: '.minSize'
                  message: 'minSize is greater than maxSize: lower minSize or raise maxSize'
                  rule: '!has(self.maxSize) || !has(self.minSize) || self.minSize <= self.maxSize'
                - fieldPath: '.nodeTaints'
                  message: 'the same key and effect is in nodeReadinessTaints: a node that keeps it is never ready, take it out of one of the two'
                  rule: '!has(self.nodeTaints) || !has(self.nodeReadinessTaints) || self.nodeTaints.all(taint, !self.nodeReadinessTaints.exists(other, other.key == taint.key && other.effect == taint.effect))'
            status:
              description: 'Reports. Nothing reads them to decide.'
              properties:
                conditions:
                  description: 'Conditions of the pool; see docs/reasons.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        type: string
                      message:
                        description: 'Why, in words, with names and numbers.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'The generation of the spec that the condition is about.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Why, in one word that a program may match on.'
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
                        description: 'What the condition is about.'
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
                  description: 'healthy, degraded, offline or unknown.'
                  enum:
                    - healthy
                    - degraded
                    - offline
                    - unknown
                  type: string
                lastScaleAction:
                  description: 'What that change was.'
                  maxLength: 256
                  type: string
                lastScaleAt:
                  description: 'When the target last changed.'
                  format: date-time
                  type: string
                managerAway:
                  description: 'The last times in which no manager led, oldest first. The energy report counts them as unknown.'
                  items:
                    properties:
                      from:
                        description: 'When the last leader was last heard of.'
                        format: date-time
                        type: string
                      until:
                        description: 'When the next one began.'
                        format: date-time
                        type: string
                    required:
                      - from
                      - until
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                observedGeneration:
                  description: 'The generation of the spec that the report is about.'
                  format: int64
                  type: integer
                'off':
                  description: 'The others: switched off, or silent. Which of the two, each slot says.'
                  format: int64
                  type: integer
                'on':
                  description: 'Machines whose kubelet speaks, Ready or not: they are on.'
                  format: int64
                  type: integer
                slots:
                  description: 'Slots whose label names the pool.'
                  format: int64
                  type: integer
                target:
                  description: 'Machines that are wanted: the size that the autoscaler is told.'
                  format: int64
                  type: integer
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: 'metadata.name is longer than 63 characters: a Group''s name is a label value, choose a shorter one'
              messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 63 characters: a Group name is a label value, choose a shorter one'''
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
    homelab-autoscaler.dev/schema: '1'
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
      - homelab
    kind: NodeClaim
    listKind: NodeClaimList
    plural: nodeclaims
    shortNames:
      - claim
      - claims
    singular: nodeclaim
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'The slot whose machine is wanted.'
          jsonPath: '.spec.slotRef.name'
          name: Slot
          type: string
        - description: 'How far the request is.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Which consecutive attempt this is.'
          jsonPath: '.status.attempt'
          name: Attempt
          type: integer
        - description: 'Why the claim is in its phase.'
          jsonPath: '.status.reason'
          name: Reason
          type: string
        - description: 'When the boot must be done.'
          jsonPath: '.spec.deadlineAt'
          name: Deadline
          type: string
        - description: 'Time since it was withdrawn.'
          jsonPath: '.metadata.deletionTimestamp'
          name: Withdrawn
          type: date
        - description: 'Until when the machine is wanted, if its claim ends by itself.'
          jsonPath: '.spec.expiresAt'
          name: Until
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'Who asked.'
          jsonPath: '.spec.call'
          name: Call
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
        - description: 'Why, in words.'
          jsonPath: '.status.message'
          name: Message
          priority: 1
          type: string
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'One request for one machine, from its creation to its end.'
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
              description: 'What is asked for.'
              properties:
                call:
                  description: 'Who asks. Immutable; by hand it is Manual.'
                  enum:
                    - IncreaseSize
                    - Manual
                    - Schedule
                    - Adopt
                  type: string
                  x-kubernetes-validations:
                    - message: 'spec.call is immutable: delete this claim and make a new one'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                deadlineAt:
                  description: 'When the boot must be done; absent = never, and a boot that never starts holds the slot for ever.'
                  format: date-time
                  type: string
                drainTimeout:
                  description: |-
                    How long pods may take to leave when this claim ends, in place of the pool's `drain.timeout`; at most 24h. With
                    `0s` neither pods nor volumes are waited for: the node is cordoned, and its machine goes off with what runs there.
                    It may be set while the node is drained; from then on the limit only gets shorter, and a longer one changes nothing.
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                    - message: 'longer than 24h: write at most 24h'
                      messageExpression: '''"'' + string(self) + ''" is longer than 24h: write at most 24h'''
                      rule: 'type(self) != string || !self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'') || duration(self.replace(''µ'', ''u'')) <= duration(''24h'')'
                expiresAt:
                  description: |-
                    Until when the machine is wanted; absent = until somebody withdraws the claim. Only for claims by hand.
                    Then the claim ends as if it was withdrawn: its pods leave, and its machine goes off. It can be moved while the
                    claim lives; an instant that is over ends the claim at once.
                  format: date-time
                  type: string
                group:
                  description: 'The pool that it is asked for: a record, the slot''s own label decides. Immutable.'
                  maxLength: 63
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a name of a Group: use at most 63 lower-case letters, digits, dashes and dots'
                      messageExpression: '''"'' + self + ''" is not a name of a Group: use at most 63 lower-case letters, digits, dashes and dots'''
                      rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    - message: 'spec.group is immutable: delete this claim and make a new one'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                maxNodeProvisionTime:
                  description: 'The pool''s number at the time of asking, so that a change of the pool rewrites no history.'
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                    - message: 'not a duration: write a number with a unit, like 90s or 12m10s'
                      messageExpression: '''"'' + string(self) + ''" is not a duration: write a number with a unit, like 90s or 12m10s'''
                      rule: 'type(self) == string && self.matches(''^([0-9]{1,7}([.][0-9]{1,9})?(ns|us|µs|ms|s|m|h))+$'')'
                    - message: 'must be longer than zero: leave the field out for the default'
                      messageExpression: '''"'' + string(self) + ''" must be longer than zero: leave the field out for the default'''
                      rule: 'type(self) != string || self.matches(''[1-9]'')'
                requestedAt:
                  description: 'When it was asked for.'
                  format: date-time
                  type: string
                slotRef:
                  description: 'The slot whose machine is wanted. Immutable.'
                  properties:
                    name:
                      description: 'Name of a `nodes.infra.homecluster.dev` object.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 40 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                  x-kubernetes-validations:
                    - message: 'spec.slotRef is immutable: delete this claim and make a new one'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                ttlSecondsAfterFinished:
                  default: 3600
                  description: 'How long the claim is kept after its end; at least 120.'
                  format: int64
                  maximum: 31536000
                  minimum: 120
                  type: integer
              required:
                - slotRef
                - call
                - group
              type: object
              x-kubernetes-validations:
                - fieldPath: '.expiresAt'
                  message: 'spec.expiresAt is for claims by hand (call Manual): whoever made this one ends it, leave expiresAt out'
                  messageExpression: '''spec.expiresAt is on a claim of call "'' + self.call + ''", which whoever made it ends: leave it out, it is for call "Manual"'''
                  reason: FieldValueForbidden
                  rule: '!has(self.expiresAt) || self.call == ''Manual'''
            status:
              description: 'Written by the claim recorder alone.'
              properties:
                attempt:
                  description: 'Which consecutive attempt this is; stamped once, on the first pass.'
                  format: int64
                  type: integer
                conditions:
                  description: 'Conditions of the claim; see docs/reasons.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        type: string
                      message:
                        description: 'Why, in words, with names and numbers.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'The generation of the spec that the condition is about.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Why, in one word that a program may match on.'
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
                        description: 'What the condition is about.'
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
                  description: 'What the machine used for it, written with its end; absent if it never had the machine.'
                  properties:
                    joules:
                      description: 'Its energy; absent with neither a meter nor `watts.idle`.'
                      format: int64
                      minimum: 0
                      type: integer
                    onSeconds:
                      description: 'How long the machine was on for it.'
                      format: int64
                      minimum: 0
                      type: integer
                    source:
                      description: 'Where `joules` comes from.'
                      enum:
                        - measured
                        - declared
                        - mixed
                      type: string
                  type: object
                finishedAt:
                  description: 'When the claim ended.'
                  format: date-time
                  type: string
                inheritedDebt:
                  description: 'A claim that this one superseded may have switched the machine on.'
                  type: boolean
                jobName:
                  description: 'The startup Job.'
                  maxLength: 253
                  type: string
                lastShutdownAttemptAt:
                  description: 'When the last of them was counted.'
                  format: date-time
                  type: string
                message:
                  description: 'Why, in words.'
                  maxLength: 32768
                  type: string
                nodeName:
                  description: 'The Kubernetes node name that the boot was committed to.'
                  maxLength: 253
                  type: string
                observedGeneration:
                  description: 'The generation of the spec that the status is about.'
                  format: int64
                  type: integer
                phase:
                  description: 'How far the request is; absent reads as pending.'
                  enum:
                    - pending
                    - booting
                    - ready
                    - failed
                    - completed
                  type: string
                powerRequestedAt:
                  description: 'When the startup Job was released: the machine is asked to start once per claim.'
                  format: date-time
                  type: string
                readyAt:
                  description: 'When the machine became ready.'
                  format: date-time
                  type: string
                reason:
                  description: 'Why it is in this phase.'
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
                  type: string
                shutdownAttempts:
                  description: 'Shutdown Jobs that did not switch the machine off; set to 0 by hand to try again at once.'
                  format: int64
                  minimum: 0
                  type: integer
                shutdownJobName:
                  description: 'The last shutdown Job.'
                  maxLength: 253
                  type: string
                startedAt:
                  description: 'When the boot was asked for.'
                  format: date-time
                  type: string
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
    homelab-autoscaler.dev/schema: '1'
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
      - homelab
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
        - description: 'How far the reclaim is.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Who took the machine back.'
          jsonPath: '.spec.source'
          name: Source
          type: string
        - description: Why.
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
          description: 'The machine is in its owner''s hands. Named exactly as its slot, so that there is at most one.'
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
              description: 'Which machine, and why.'
              properties:
                nodeUid:
                  description: 'uid of the node at the time of the request; with `requestedAt` the identity of the request.'
                  maxLength: 64
                  type: string
                reason:
                  description: 'Why, in the words of whoever took it back.'
                  maxLength: 1024
                  type: string
                requestedAt:
                  description: 'The instant that the machine''s agent stated; its clock may be wrong, so it is compared for equality only.'
                  format: date-time
                  type: string
                scheduledMachine:
                  description: 'The ScheduledMachine that the slot serves, if any.'
                  maxLength: 253
                  type: string
                slotRef:
                  description: 'The slot whose machine is taken back. Immutable.'
                  properties:
                    name:
                      description: 'Name of a `nodes.infra.homecluster.dev` object.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 40 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                  x-kubernetes-validations:
                    - message: 'spec.slotRef is immutable: delete this NodeReclaim and make one named as the slot'
                      reason: FieldValueForbidden
                      rule: 'self == oldSelf'
                source:
                  default: Manual
                  description: 'Agent, Manual or PowerButton.'
                  enum:
                    - Agent
                    - Manual
                    - PowerButton
                  type: string
              required:
                - slotRef
              type: object
            status:
              description: 'How far the ejection got.'
              properties:
                conditions:
                  description: 'Conditions of the reclaim; see docs/reasons.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        type: string
                      message:
                        description: 'Why, in words, with names and numbers.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'The generation of the spec that the condition is about.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Why, in one word that a program may match on.'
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
                        description: 'What the condition is about.'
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
                nodeName:
                  description: 'The machine''s Kubernetes node.'
                  maxLength: 253
                  type: string
                observedGeneration:
                  description: 'The generation of the spec that the status is about.'
                  format: int64
                  type: integer
                phase:
                  description: 'Ejecting, Held or Returning.'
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
              rule: 'self.metadata.name == self.spec.slotRef.name'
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
    homelab-autoscaler.dev/schema: '1'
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
      - homelab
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
        - description: 'What the slot reports.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'What is known of the machine: On, OnNotReady, Silent, Off, NoNode or Unknown.'
          jsonPath: '.status.conditions[?(@.type=="Observed")].reason'
          name: Power
          type: string
        - description: 'The pool.'
          jsonPath: '.metadata.labels.infra\.homecluster\.dev/group'
          name: Group
          type: string
        - description: 'The live claim that wants the machine.'
          jsonPath: '.status.claim'
          name: Claim
          type: string
        - description: 'Time since the phase changed.'
          jsonPath: '.status.lastTransitionTime'
          name: Since
          type: date
        - description: 'Boots in the last 24 hours.'
          jsonPath: '.status.activationsLast24H'
          name: '24h'
          type: integer
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
        - description: 'Why the machine cannot take work, if it cannot.'
          jsonPath: '.status.conditions[?(@.type=="Usable")].message'
          name: Usable
          priority: 1
          type: string
        - description: 'Name of the machine''s Kubernetes node.'
          jsonPath: '.spec.kubernetesNodeName'
          name: Node
          priority: 1
          type: string
        - description: 'The claim that ended last.'
          jsonPath: '.status.lastClaim.name'
          name: Last-Claim
          priority: 1
          type: string
        - description: 'Why that claim ended.'
          jsonPath: '.status.lastClaim.reason'
          name: Reason
          priority: 1
          type: string
      name: v2alpha1
      schema:
        openAPIV3Schema:
          description: 'A slot: the configuration of one machine. What the machine''s kubelet registers is the core `Node`.'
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
              description: 'The machine and how it is switched.'
              properties:
                allowControlPlane:
                  description: 'The machine may be switched off though it has a control-plane role or hosts the only manager.'
                  type: boolean
                capacity:
                  additionalProperties:
                    maxLength: 32
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                        messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                        rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                  description: 'Resources of this machine, where they differ from the pool''s template.'
                  maxProperties: 32
                  type: object
                  x-kubernetes-validations:
                    - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                circuit:
                  description: 'The electrical circuit of the machine, to have few machines draw their starting current at once.'
                  properties:
                    maxBooting:
                      default: 1
                      description: 'How many of its machines may boot at once. Where its slots say different numbers, the smallest counts.'
                      format: int64
                      maximum: 1000
                      minimum: 1
                      type: integer
                    name:
                      description: 'Its name; slots of any pool that give the same one hang on it together.'
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
                killIfCommands:
                  description: 'When a process of the machine''s owner matches one of these, the machine is given back at once (opt-in).'
                  items:
                    maxLength: 256
                    minLength: 1
                    type: string
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: set
                kubernetesNodeName:
                  description: 'Name that the machine''s kubelet registers with. It cannot change while a claim is live.'
                  maxLength: 253
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                      rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                nodeLabels:
                  additionalProperties:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                      - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                        messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                        rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                  description: 'Labels put on this machine''s node, besides the pool''s.'
                  maxProperties: 64
                  type: object
                  x-kubernetes-validations:
                    - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                      messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                      rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                nodeTaints:
                  description: 'Taints put on this machine''s node, besides the pool''s.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'The taint''s key, NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      value:
                        description: 'An optional value; it is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                  description: 'No new claims are offered for this slot; what runs goes on.'
                  type: boolean
                power:
                  description: 'What switches the machine, by a driver: nobody has to write a script.'
                  properties:
                    ipmi:
                      description: 'A BMC that speaks IPMI, for on and off.'
                      properties:
                        address:
                          description: 'Name or address of the BMC.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                              rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                        cipher:
                          description: 'Cipher suite; by default 17, then 3.'
                          format: int64
                          type: integer
                          x-kubernetes-validations:
                            - message: 'only the cipher suites 17 and 3 keep the password secret: leave it out, or name one'
                              rule: 'self in [3, 17]'
                        hardAfterSeconds:
                          description: 'Cut the machine if it is still on so long after it took the request to go. Absent: it is never cut.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Cut it at once if the device does not know how to ask.'
                          type: boolean
                        port:
                          default: 623
                          description: 'Its UDP port.'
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
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                      required:
                        - address
                        - secretName
                      type: object
                    proxmox:
                      description: 'A virtual machine of Proxmox VE, for on and off.'
                      properties:
                        address:
                          description: 'Where the device answers, like `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'an address holds no credentials and no query: put user and password into the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not an address: write it as https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        caSecretName:
                          description: 'Secret whose `ca.crt` signed the device''s certificate.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed itself.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        hardAfterSeconds:
                          description: 'Cut the machine if it is still on so long after it took the request to go. Absent: it is never cut.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Cut it at once if the device does not know how to ask.'
                          type: boolean
                        insecureSkipVerify:
                          description: '`true` takes any certificate: whoever is on the way can read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                              rule: self
                        node:
                          description: 'Name of the Proxmox node.'
                          maxLength: 253
                          minLength: 1
                          type: string
                        secretName:
                          description: 'Secret with `tokenId` (USER@REALM!NAME) and `token`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        vmid:
                          description: 'Number of the virtual machine.'
                          format: int64
                          maximum: 999999999
                          minimum: 100
                          type: integer
                      required:
                        - address
                        - node
                        - vmid
                        - secretName
                      type: object
                      x-kubernetes-validations:
                        - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                    redfish:
                      description: 'A BMC that speaks Redfish, for on and off.'
                      properties:
                        address:
                          description: 'Where the device answers, like `https://10.0.0.21`.'
                          maxLength: 512
                          minLength: 8
                          type: string
                          x-kubernetes-validations:
                            - message: 'an address holds no credentials and no query: put user and password into the Secret'
                              rule: '!self.contains(''@'') && !self.contains(''?'')'
                            - message: 'this is not an address: write it as https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                              rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                        caSecretName:
                          description: 'Secret whose `ca.crt` signed the device''s certificate.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        certificateSha256:
                          description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed itself.'
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                            - message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
                              rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                        hardAfterSeconds:
                          description: 'Cut the machine if it is still on so long after it took the request to go. Absent: it is never cut.'
                          format: int64
                          maximum: 3600
                          minimum: 10
                          type: integer
                        hardIfNoSoft:
                          description: 'Cut it at once if the device does not know how to ask.'
                          type: boolean
                        insecureSkipVerify:
                          description: '`true` takes any certificate: whoever is on the way can read the password.'
                          type: boolean
                          x-kubernetes-validations:
                            - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                              rule: self
                        secretName:
                          description: 'Secret with `username` and `password`.'
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                              rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                        system:
                          description: 'Id of the system, where the BMC has several.'
                          maxLength: 256
                          minLength: 1
                          type: string
                      required:
                        - address
                        - secretName
                      type: object
                      x-kubernetes-validations:
                        - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                          rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                    shutdown:
                      description: 'What switches the machine off; instead of `shutdownPodSpec`.'
                      properties:
                        before:
                          description: 'A step of one''s own that runs before the driver switches: unmount, tell Home Assistant.'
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
                              description: 'The command, instead of the image''s entrypoint.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            env:
                              description: 'Environment variables; secrets belong into `volumes`.'
                              items:
                                properties:
                                  name:
                                    description: 'Name of the variable.'
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  value:
                                    description: 'Its value, as it is.'
                                    maxLength: 32768
                                    type: string
                                required:
                                  - name
                                type: object
                                x-kubernetes-validations:
                                  - message: 'not a name of an environment variable: use letters, digits and underscores'
                                    messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use letters, digits and underscores'''
                                    rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                            image:
                              description: 'The container''s image.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not an image: use no spaces'
                                  messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                                  rule: '!self.matches(''[[:space:]]'')'
                            volumes:
                              description: 'Secrets and ConfigMaps to mount.'
                              items:
                                properties:
                                  configMapName:
                                    description: 'The ConfigMap to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  mountPath:
                                    description: 'Where its files appear, read-only.'
                                    maxLength: 512
                                    minLength: 2
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a path to mount at: begin with / and use no colon'
                                        messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use no colon'''
                                        rule: 'self.startsWith(''/'') && !self.contains('':'')'
                                  name:
                                    description: 'Name of the volume in the pod.'
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                                  secretName:
                                    description: 'The Secret to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                                - message: 'two volumes have the same mountPath: choose another one for one of them'
                                  rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                          required:
                            - image
                          type: object
                          x-kubernetes-validations:
                            - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                              rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                        ipmi:
                          description: 'A BMC that speaks IPMI.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            cipher:
                              format: int64
                              type: integer
                              x-kubernetes-validations:
                                - message: 'only the cipher suites 17 and 3 keep the password secret: leave it out, or name one'
                                  rule: 'self in [3, 17]'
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
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                        mqtt:
                          description: 'A plug behind an MQTT broker, which cuts the machine.'
                          properties:
                            broker:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST or mqtt://HOST'''
                                  rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            commandTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                            cutRunning:
                              type: boolean
                            idleBelowWatts:
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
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
                            queryPayload:
                              default: '{"state": "", "power": ""}'
                              maxLength: 512
                              type: string
                            queryTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateField:
                              default: state
                              maxLength: 256
                              type: string
                            stateTopic:
                              maxLength: 512
                              minLength: 1
                              type: string
                          required:
                            - broker
                            - commandTopic
                            - stateTopic
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                        nodeSelector:
                          additionalProperties:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                          description: 'Labels of the nodes that may run the Job: those that reach the device.'
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                        plug:
                          description: 'A plug, which cuts the machine.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            insecureSkipVerify:
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            kind:
                              enum:
                                - shelly
                                - tasmota
                                - homeassistant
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
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - kind
                          type: object
                          x-kubernetes-validations:
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'homeassistant needs entity and secretName'
                              rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                        proxmox:
                          description: 'A virtual machine of Proxmox VE.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            node:
                              maxLength: 253
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            vmid:
                              format: int64
                              maximum: 999999999
                              minimum: 100
                              type: integer
                          required:
                            - address
                            - node
                            - vmid
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        redfish:
                          description: 'A BMC that speaks Redfish.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        sequence:
                          description: 'Steps in their order, like `ssh` and then `plug`. A step whose end holds already is skipped.'
                          items:
                            properties:
                              ipmi:
                                description: 'A BMC that speaks IPMI.'
                                properties:
                                  address:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  cipher:
                                    format: int64
                                    type: integer
                                    x-kubernetes-validations:
                                      - message: 'only the cipher suites 17 and 3 keep the password secret: leave it out, or name one'
                                        rule: 'self in [3, 17]'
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
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - address
                                  - secretName
                                type: object
                              mqtt:
                                description: 'A plug behind an MQTT broker.'
                                properties:
                                  broker:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST or mqtt://HOST'''
                                        rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  commandTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                  cutRunning:
                                    type: boolean
                                  idleBelowWatts:
                                    format: int64
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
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
                                  queryPayload:
                                    default: '{"state": "", "power": ""}'
                                    maxLength: 512
                                    type: string
                                  queryTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  stateField:
                                    default: state
                                    maxLength: 256
                                    type: string
                                  stateTopic:
                                    maxLength: 512
                                    minLength: 1
                                    type: string
                                required:
                                  - broker
                                  - commandTopic
                                  - stateTopic
                                type: object
                                x-kubernetes-validations:
                                  - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                              plug:
                                description: 'A plug.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                    format: int64
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
                                  insecureSkipVerify:
                                    type: boolean
                                    x-kubernetes-validations:
                                      - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                        rule: self
                                  kind:
                                    enum:
                                      - shelly
                                      - tasmota
                                      - homeassistant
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
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - address
                                  - kind
                                type: object
                                x-kubernetes-validations:
                                  - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                  - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                  - message: 'homeassistant needs entity and secretName'
                                    rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                              proxmox:
                                description: 'A virtual machine of Proxmox VE.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                      - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                        rule: self
                                  node:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  vmid:
                                    format: int64
                                    maximum: 999999999
                                    minimum: 100
                                    type: integer
                                required:
                                  - address
                                  - node
                                  - vmid
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                              redfish:
                                description: 'A BMC that speaks Redfish.'
                                properties:
                                  address:
                                    maxLength: 512
                                    minLength: 8
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                        rule: '!self.contains(''@'') && !self.contains(''?'')'
                                      - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                        rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                                  caSecretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  certificateSha256:
                                    maxLength: 1024
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                      - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                        rule: self
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                                  - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                                    rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                              snmp:
                                description: 'An outlet of a power distribution unit.'
                                properties:
                                  address:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  cutRunning:
                                    type: boolean
                                  idleBelowWatts:
                                    format: int64
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
                                  outlet:
                                    format: int64
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
                                  port:
                                    default: 161
                                    format: int64
                                    maximum: 65535
                                    minimum: 1
                                    type: integer
                                  profile:
                                    default: apc
                                    enum:
                                      - apc
                                      - cyberpower
                                      - eaton
                                      - raritan
                                    type: string
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - address
                                  - outlet
                                  - secretName
                                type: object
                                x-kubernetes-validations:
                                  - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                                    rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                              ssh:
                                description: 'A command over SSH.'
                                properties:
                                  command:
                                    maxLength: 4096
                                    type: string
                                  host:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  hostKey:
                                    maxLength: 2048
                                    minLength: 16
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a public key: copy the line that `homelab-autoscaler power hostkey HOST` prints'''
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
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                                    message: 'otherHost needs a command: the default one would switch that host off'
                                    rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                              talos:
                                description: 'The Machine API of Talos Linux.'
                                properties:
                                  endpoints:
                                    items:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                          messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                          rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                    maxItems: 8
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  node:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                        rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                                  secretName:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                required:
                                  - node
                                  - secretName
                                type: object
                              thenWaitSeconds:
                                description: 'Pause before the next step.'
                                format: int64
                                maximum: 120
                                minimum: 0
                                type: integer
                            type: object
                            x-kubernetes-validations:
                              - message: 'name exactly one of ssh, ipmi, redfish, plug, mqtt, proxmox, talos, snmp'
                                rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.talos), has(self.snmp)].filter(one, one).size() == 1'
                              - fieldPath: '.plug'
                                message: 'plug needs idleBelowWatts, to cut only a machine that has gone, or cutRunning: true'
                                rule: '!has(self.plug) || has(self.plug.idleBelowWatts) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                              - fieldPath: '.mqtt'
                                message: 'mqtt needs idleBelowWatts, to cut only a machine that has gone, or cutRunning: true'
                                rule: '!has(self.mqtt) || has(self.mqtt.idleBelowWatts) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                              - fieldPath: '.snmp'
                                message: 'snmp needs idleBelowWatts, to cut only a machine that has gone, or cutRunning: true'
                                rule: '!has(self.snmp) || has(self.snmp.idleBelowWatts) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                          maxItems: 4
                          minItems: 2
                          type: array
                          x-kubernetes-list-type: atomic
                        snmp:
                          description: 'An outlet of a power distribution unit, which cuts the machine.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            cutRunning:
                              type: boolean
                            idleBelowWatts:
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            outlet:
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            port:
                              default: 161
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            profile:
                              default: apc
                              enum:
                                - apc
                                - cyberpower
                                - eaton
                                - raritan
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - outlet
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                        ssh:
                          description: 'A command over SSH; by default the system is powered off.'
                          properties:
                            command:
                              maxLength: 4096
                              type: string
                            host:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hostKey:
                              maxLength: 2048
                              minLength: 16
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a public key: copy the line that `homelab-autoscaler power hostkey HOST` prints'''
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
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                              message: 'otherHost needs a command: the default one would switch that host off'
                              rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                        talos:
                          description: 'The Machine API of Talos Linux.'
                          properties:
                            endpoints:
                              description: 'Machines that pass the call on, like control planes; by default the node itself.'
                              items:
                                maxLength: 253
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                    messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                              maxItems: 8
                              type: array
                              x-kubernetes-list-type: atomic
                            node:
                              description: 'Name or address of the machine.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            secretName:
                              description: 'Secret with `ca.crt`, `tls.crt` and `tls.key` of a talosconfig with the role os:operator.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - node
                            - secretName
                          type: object
                        timeoutSeconds:
                          default: 300
                          description: 'How long switching may take. What exceeds 300 is added to the claim''s deadline.'
                          format: int64
                          maximum: 3600
                          minimum: 30
                          type: integer
                        tolerations:
                          description: 'Tolerations, besides those for control-plane nodes that every lifecycle pod has.'
                          items:
                            properties:
                              effect:
                                description: 'The taint''s effect; none for all.'
                                enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                                type: string
                              key:
                                description: 'The taint''s key; none with operator Exists tolerates everything.'
                                maxLength: 316
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                    messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                              operator:
                                description: 'Exists, or Equal to compare `value` as well.'
                                enum:
                                  - Exists
                                  - Equal
                                type: string
                              tolerationSeconds:
                                description: 'How long a NoExecute taint is tolerated.'
                                format: int64
                                type: integer
                              value:
                                description: 'The taint''s value.'
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                    rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            type: object
                            x-kubernetes-validations:
                              - fieldPath: '.operator'
                                message: 'without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists'
                                rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                              - fieldPath: '.value'
                                message: 'operator Exists takes no value: leave it out, or use operator Equal'
                                messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists: leave it out, or use operator Equal'''
                                rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                              - fieldPath: '.tolerationSeconds'
                                message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out'
                                rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: 'name exactly one of ssh, ipmi, redfish, plug, mqtt, proxmox, talos, snmp, sequence'
                          rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.talos), has(self.snmp), has(self.sequence)].filter(one, one).size() == 1'
                        - fieldPath: '.timeoutSeconds'
                          message: 'hardAfterSeconds leaves no time to cut the machine: timeoutSeconds must be at least 60 more'
                          rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                        - fieldPath: '.plug'
                          message: 'plug alone cuts the machine while it runs: put it last in a sequence after ssh, or say cutRunning: true'
                          rule: '!has(self.plug) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                        - fieldPath: '.mqtt'
                          message: 'mqtt alone cuts the machine while it runs: put it last in a sequence after ssh, or say cutRunning: true'
                          rule: '!has(self.mqtt) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                        - fieldPath: '.snmp'
                          message: 'snmp alone cuts the machine while it runs: put it last in a sequence after ssh, or say cutRunning: true'
                          rule: '!has(self.snmp) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                    sleep:
                      description: 'Switching off means suspend. `restart`: it restarts its kubelet on waking; `keepNode`: its Node stays.'
                      enum:
                        - restart
                        - keepNode
                      type: string
                    startup:
                      description: 'What switches the machine on; instead of `startupPodSpec`.'
                      properties:
                        after:
                          description: 'A step of one''s own that runs when the machine was switched on: tell Home Assistant.'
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
                              description: 'The command, instead of the image''s entrypoint.'
                              items:
                                maxLength: 32768
                                type: string
                              maxItems: 128
                              type: array
                              x-kubernetes-list-type: atomic
                            env:
                              description: 'Environment variables; secrets belong into `volumes`.'
                              items:
                                properties:
                                  name:
                                    description: 'Name of the variable.'
                                    maxLength: 128
                                    minLength: 1
                                    type: string
                                  value:
                                    description: 'Its value, as it is.'
                                    maxLength: 32768
                                    type: string
                                required:
                                  - name
                                type: object
                                x-kubernetes-validations:
                                  - message: 'not a name of an environment variable: use letters, digits and underscores'
                                    messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use letters, digits and underscores'''
                                    rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                                - name
                              x-kubernetes-list-type: map
                            image:
                              description: 'The container''s image.'
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not an image: use no spaces'
                                  messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                                  rule: '!self.matches(''[[:space:]]'')'
                            volumes:
                              description: 'Secrets and ConfigMaps to mount.'
                              items:
                                properties:
                                  configMapName:
                                    description: 'The ConfigMap to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                                  mountPath:
                                    description: 'Where its files appear, read-only.'
                                    maxLength: 512
                                    minLength: 2
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a path to mount at: begin with / and use no colon'
                                        messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use no colon'''
                                        rule: 'self.startsWith(''/'') && !self.contains('':'')'
                                  name:
                                    description: 'Name of the volume in the pod.'
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                                        rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                                  secretName:
                                    description: 'The Secret to mount, in the slot''s namespace.'
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                        messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                                - message: 'two volumes have the same mountPath: choose another one for one of them'
                                  rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                          required:
                            - image
                          type: object
                          x-kubernetes-validations:
                            - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                              rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                        ipmi:
                          description: 'A BMC that speaks IPMI.'
                          properties:
                            address:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            cipher:
                              format: int64
                              type: integer
                              x-kubernetes-validations:
                                - message: 'only the cipher suites 17 and 3 keep the password secret: leave it out, or name one'
                                  rule: 'self in [3, 17]'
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
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - secretName
                          type: object
                        mqtt:
                          description: 'A plug behind an MQTT broker.'
                          properties:
                            broker:
                              description: 'Where the broker is, like `mqtts://10.0.0.5:8883`.'
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - message: 'this is not a broker: write it as mqtts://HOST or mqtt://HOST'
                                  messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST or mqtt://HOST'''
                                  rule: 'self.matches(''^mqtts?://[^/ ]+$'')'
                            caSecretName:
                              description: 'Secret whose `ca.crt` signed the broker''s certificate; by default the system''s authorities.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            commandTopic:
                              description: 'Where the command is published, like `zigbee2mqtt/rack-1/set`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            cutRunning:
                              description: 'Cut whatever the machine draws. Files that are being written may be lost.'
                              type: boolean
                            idleBelowWatts:
                              description: 'Cut only when the machine draws less than this in every reading of 30 seconds. Needed for switching off.'
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            offPayload:
                              default: 'OFF'
                              description: 'What switches off.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            onPayload:
                              default: 'ON'
                              description: 'What switches on.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            powerField:
                              default: power
                              description: 'Field of the state''s JSON with the watts, dots between levels.'
                              maxLength: 256
                              type: string
                            queryPayload:
                              default: '{"state": "", "power": ""}'
                              description: 'What asks it; the default is for Zigbee2MQTT.'
                              maxLength: 512
                              type: string
                            queryTopic:
                              description: 'Where the plug is asked for its state, like `zigbee2mqtt/rack-1/get`; by default nobody asks.'
                              maxLength: 512
                              minLength: 1
                              type: string
                            secretName:
                              description: 'Secret with `username` and `password`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            stateField:
                              default: state
                              description: 'Field of the state''s JSON that says on or off, dots between levels; "" if the text alone says it.'
                              maxLength: 256
                              type: string
                            stateTopic:
                              description: 'Where the plug tells its state, like `zigbee2mqtt/rack-1`.'
                              maxLength: 512
                              minLength: 1
                              type: string
                          required:
                            - broker
                            - commandTopic
                            - stateTopic
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                        nodeSelector:
                          additionalProperties:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                          description: 'Labels of the nodes that may run the Job: those that reach the device.'
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                        plug:
                          description: 'A plug, for a machine that starts when its power comes back.'
                          properties:
                            address:
                              description: 'Where the device answers, like `https://10.0.0.21`.'
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - message: 'this is not an address: write it as https://HOST or http://HOST'
                                  messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              description: 'Secret whose `ca.crt` signed the device''s certificate.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed itself.'
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'
                                  messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
                                  rule: 'self.matches(''^[0-9A-Fa-f]{64}$'')'
                            cutRunning:
                              description: 'Cut whatever the machine draws. Files that are being written may be lost.'
                              type: boolean
                            energyEntity:
                              description: 'Its sensor of the meter''s total, like `sensor.rack_1_energy`.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            entity:
                              description: 'The switch in Home Assistant, like `switch.rack_1`; elsewhere the number of the relay, by default the first.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            idleBelowWatts:
                              description: 'Cut only when the machine draws less than this in every reading of 30 seconds. Needed for switching off.'
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            insecureSkipVerify:
                              description: '`true` takes any certificate: whoever is on the way can read the password.'
                              type: boolean
                              x-kubernetes-validations:
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            kind:
                              description: 'What answers at the address.'
                              enum:
                                - shelly
                                - tasmota
                                - homeassistant
                              type: string
                            powerEntity:
                              description: 'Home Assistant''s sensor of the watts, like `sensor.rack_1_power`.'
                              maxLength: 255
                              minLength: 1
                              type: string
                            secretName:
                              description: 'Secret with `password`, and `username` if that is not admin; for Home Assistant with `token`.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - kind
                          type: object
                          x-kubernetes-validations:
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                            - message: 'homeassistant needs entity and secretName'
                              rule: 'self.kind != ''homeassistant'' || (has(self.entity) && has(self.secretName))'
                        proxmox:
                          description: 'A virtual machine of Proxmox VE.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            node:
                              maxLength: 253
                              minLength: 1
                              type: string
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            vmid:
                              format: int64
                              maximum: 999999999
                              minimum: 100
                              type: integer
                          required:
                            - address
                            - node
                            - vmid
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        redfish:
                          description: 'A BMC that speaks Redfish.'
                          properties:
                            address:
                              maxLength: 512
                              minLength: 8
                              type: string
                              x-kubernetes-validations:
                                - message: 'an address holds no credentials and no query: put user and password into the Secret'
                                  rule: '!self.contains(''@'') && !self.contains(''?'')'
                                - messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or http://HOST'''
                                  rule: 'self.matches(''^https?://[^/ ]+(/[^ ]*)?$'')'
                            caSecretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            certificateSha256:
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'''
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
                                - message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                  rule: self
                            secretName:
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                            - message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify: true; plain http has no certificate, and takes none'
                              rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one, one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                        snmp:
                          description: 'An outlet of a power distribution unit.'
                          properties:
                            address:
                              description: 'Name or address of the unit.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            cutRunning:
                              description: 'Cut whatever the machine draws. Files that are being written may be lost.'
                              type: boolean
                            idleBelowWatts:
                              description: 'Cut only when the machine draws less than this in every reading of 30 seconds. Needed for switching off.'
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            outlet:
                              description: 'Number of the outlet.'
                              format: int64
                              maximum: 1000
                              minimum: 1
                              type: integer
                            port:
                              default: 161
                              description: 'Its UDP port.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            profile:
                              default: apc
                              description: 'Its make.'
                              enum:
                                - apc
                                - cyberpower
                                - eaton
                                - raritan
                              type: string
                            secretName:
                              description: 'Secret with `community` (version 2c), or with `username`, `authPassword` and `privPassword` (version 3).'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - address
                            - outlet
                            - secretName
                          type: object
                          x-kubernetes-validations:
                            - message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                        ssh:
                          description: 'A command on a host that switches the machine, like a hypervisor. Needs `otherHost: true`.'
                          properties:
                            command:
                              description: 'What is run; by default the system is powered off.'
                              maxLength: 4096
                              type: string
                            host:
                              description: 'Name or address of the machine.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            hostKey:
                              description: 'The host''s public key: nothing is said to another one.'
                              maxLength: 2048
                              minLength: 16
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a public key: copy the line that `homelab-autoscaler power hostkey HOST` prints'
                                  messageExpression: '''"'' + self + ''" is not a public key: copy the line that `homelab-autoscaler power hostkey HOST` prints'''
                                  rule: 'self.matches(''^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$'')'
                            otherHost:
                              description: 'The host is not the machine but one that switches it, like a hypervisor: the command''s success is the proof.'
                              type: boolean
                            port:
                              default: 22
                              description: 'Port of its SSH server.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secretName:
                              description: 'Secret with the private key in `ssh-privatekey`, and its `passphrase` if it has one.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                            user:
                              default: root
                              description: 'Who logs in.'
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
                              message: 'otherHost needs a command: the default one would switch that host off'
                              rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command != '''')'
                        timeoutSeconds:
                          default: 300
                          description: 'How long switching may take. What exceeds 300 is added to the claim''s deadline.'
                          format: int64
                          maximum: 3600
                          minimum: 30
                          type: integer
                        tolerations:
                          description: 'Tolerations, besides those for control-plane nodes that every lifecycle pod has.'
                          items:
                            properties:
                              effect:
                                description: 'The taint''s effect; none for all.'
                                enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                                type: string
                              key:
                                description: 'The taint''s key; none with operator Exists tolerates everything.'
                                maxLength: 316
                                minLength: 1
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                    messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                    rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                              operator:
                                description: 'Exists, or Equal to compare `value` as well.'
                                enum:
                                  - Exists
                                  - Equal
                                type: string
                              tolerationSeconds:
                                description: 'How long a NoExecute taint is tolerated.'
                                format: int64
                                type: integer
                              value:
                                description: 'The taint''s value.'
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                  - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                    rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            type: object
                            x-kubernetes-validations:
                              - fieldPath: '.operator'
                                message: 'without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists'
                                rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                              - fieldPath: '.value'
                                message: 'operator Exists takes no value: leave it out, or use operator Equal'
                                messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists: leave it out, or use operator Equal'''
                                rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                              - fieldPath: '.tolerationSeconds'
                                message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out'
                                rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                        wakeOnLan:
                          description: 'A magic packet to its network card. Needs the component `wake-on-lan`.'
                          properties:
                            broadcast:
                              description: 'Broadcast address to send to; by default that of the machine''s own subnet.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a host: write a name in lower case or an IP address, without scheme, port or user'
                                  messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an IP address, without scheme, port or user'''
                                  rule: 'self.matches(''^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$'')'
                            interface:
                              description: 'Name of the interface to send from; by default every one that leads to the machine''s network.'
                              maxLength: 15
                              minLength: 1
                              type: string
                            lan:
                              default: 'true'
                              description: 'Value of the label `infra.homecluster.dev/wake` on nodes that are on the machine''s network.'
                              maxLength: 63
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                            mac:
                              description: 'Hardware address of the machine''s network card.'
                              maxLength: 17
                              minLength: 17
                              type: string
                              x-kubernetes-validations:
                                - message: 'this is not a hardware address: write six pairs like 52:54:00:12:34:56'
                                  messageExpression: '''"'' + self + ''" is not a hardware address: write six pairs like 52:54:00:12:34:56'''
                                  rule: 'self.matches(''^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$'')'
                            port:
                              default: 9
                              description: 'UDP port that the packet names.'
                              format: int64
                              maximum: 65535
                              minimum: 1
                              type: integer
                            secureOnSecretName:
                              description: 'Secret whose `secureOn` is the card''s password, six pairs like a hardware address.'
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                  rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          required:
                            - mac
                          type: object
                      type: object
                      x-kubernetes-validations:
                        - message: 'name exactly one of wakeOnLan, ssh, ipmi, redfish, plug, mqtt, proxmox, snmp'
                          rule: '[has(self.wakeOnLan), has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug), has(self.mqtt), has(self.proxmox), has(self.snmp)].filter(one, one).size() == 1'
                        - fieldPath: '.ssh'
                          message: 'a machine that is off runs no command: name the host that switches it, and say otherHost: true'
                          rule: '!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)'
                        - fieldPath: '.after'
                          message: 'wakeOnLan runs in the network of a node, where nothing of one''s own may run: leave after out'
                          rule: '!has(self.wakeOnLan) || !has(self.after)'
                    timeoutSeconds:
                      description: 'How long switching may take, where one driver does both; by default 300.'
                      format: int64
                      maximum: 3600
                      minimum: 30
                      type: integer
                  type: object
                  x-kubernetes-validations:
                    - message: 'name at most one of ipmi, redfish, proxmox'
                      rule: '[has(self.ipmi), has(self.redfish), has(self.proxmox)].filter(one, one).size() <= 1'
                    - message: 'ipmi, redfish, proxmox switch on and off: leave startup and shutdown out, or put the driver into them'
                      rule: '[has(self.ipmi), has(self.redfish), has(self.proxmox)].filter(one, one).size() == 0 || (!has(self.startup) && !has(self.shutdown))'
                    - fieldPath: '.timeoutSeconds'
                      message: 'hardAfterSeconds leaves no time to cut the machine: timeoutSeconds must be at least 60 more'
                      rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                    - fieldPath: '.sleep'
                      message: 'a machine that sleeps would lose what it has in memory: leave sleep out, or plugs and hardAfterSeconds'
                      rule: '!has(self.sleep) || !((has(self.ipmi) && has(self.ipmi.hardAfterSeconds)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds)) || (has(self.shutdown) && (has(self.shutdown.plug) || has(self.shutdown.mqtt) || has(self.shutdown.snmp) || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardAfterSeconds)) || (has(self.shutdown.redfish) && has(self.shutdown.redfish.hardAfterSeconds)) || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardAfterSeconds)) || (has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, has(one.plug) || has(one.mqtt) || has(one.snmp) || (has(one.ipmi) && has(one.ipmi.hardAfterSeconds)) || (has(one.redfish) && has(one.redfish.hardAfterSeconds)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds)))))))'
                pricing:
                  description: 'What the machine costs.'
                  properties:
                    hourlyRate:
                      default: '0'
                      description: 'What an hour of the machine costs; the cheapest free machine is switched on first.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a rate: write a decimal number in quotes, like "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like "0.012"'''
                          rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                    podRate:
                      default: '0'
                      description: 'What an hour of a pod on it costs.'
                      maxLength: 16
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a rate: write a decimal number in quotes, like "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like "0.012"'''
                          rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                  type: object
                reclaimPodSpec:
                  description: 'What makes the machine leave the cluster and keep running, when its owner takes it back.'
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
                      description: 'The command, instead of the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables; secrets belong into `volumes`.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Its value, as it is.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a name of an environment variable: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'The container''s image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not an image: use no spaces'
                          messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    resources:
                      description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory as request and limit.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container may use at most.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container is promised. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages are not shared: set the limit to what is requested'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages alone are refused: request cpu or memory beside them'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' stands alone: request cpu or memory beside it'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: |-
                        Service account of the pod; by default one without rights and without a token. The token of another one is
                        mounted if the manager is started with `--allowed-service-account` for it, for the time that the script has.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'How long the command may take. What exceeds 300 is added to the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, besides those for control-plane nodes that every lifecycle pod has.'
                      items:
                        properties:
                          effect:
                            description: 'The taint''s effect; none for all.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'The taint''s key; none with operator Exists tolerates everything.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to compare `value` as well.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'The taint''s value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'operator Exists takes no value: leave it out, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists: leave it out, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'How long the finished Job is kept; at least 600, so that it outlives a restart of the manager.'
                      format: int64
                      maximum: 604800
                      minimum: 600
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'The ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Where its files appear, read-only.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a path to mount at: begin with / and use no colon'
                                messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use no colon'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'The Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                        - message: 'two volumes have the same mountPath: choose another one for one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                shutdownPodSpec:
                  description: 'What switches the machine off, by a script of one''s own.'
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
                      description: 'The command, instead of the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables; secrets belong into `volumes`.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Its value, as it is.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a name of an environment variable: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'The container''s image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not an image: use no spaces'
                          messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    resources:
                      description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory as request and limit.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container may use at most.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container is promised. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages are not shared: set the limit to what is requested'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages alone are refused: request cpu or memory beside them'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' stands alone: request cpu or memory beside it'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: |-
                        Service account of the pod; by default one without rights and without a token. The token of another one is
                        mounted if the manager is started with `--allowed-service-account` for it, for the time that the script has.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'How long the command may take. What exceeds 300 is added to the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, besides those for control-plane nodes that every lifecycle pod has.'
                      items:
                        properties:
                          effect:
                            description: 'The taint''s effect; none for all.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'The taint''s key; none with operator Exists tolerates everything.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to compare `value` as well.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'The taint''s value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'operator Exists takes no value: leave it out, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists: leave it out, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'How long the finished Job is kept; at least 600, so that it outlives a restart of the manager.'
                      format: int64
                      maximum: 604800
                      minimum: 600
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'The ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Where its files appear, read-only.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a path to mount at: begin with / and use no colon'
                                messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use no colon'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'The Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                        - message: 'two volumes have the same mountPath: choose another one for one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                startupPodSpec:
                  description: 'What switches the machine on, by a script of one''s own.'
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
                      description: 'The command, instead of the image''s entrypoint.'
                      items:
                        maxLength: 32768
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    env:
                      description: 'Environment variables; secrets belong into `volumes`.'
                      items:
                        properties:
                          name:
                            description: 'Name of the variable.'
                            maxLength: 128
                            minLength: 1
                            type: string
                          value:
                            description: 'Its value, as it is.'
                            maxLength: 32768
                            type: string
                        required:
                          - name
                        type: object
                        x-kubernetes-validations:
                          - message: 'not a name of an environment variable: use letters, digits and underscores'
                            messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use letters, digits and underscores'''
                            rule: 'self.name.matches(''^[A-Za-z_][A-Za-z0-9_]*$'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    image:
                      description: 'The container''s image.'
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not an image: use no spaces'
                          messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                          rule: '!self.matches(''[[:space:]]'')'
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                      description: 'Labels of the nodes that may run the pod.'
                      maxProperties: 64
                      type: object
                      x-kubernetes-validations:
                        - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                          rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                    resources:
                      description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory as request and limit.'
                      properties:
                        limits:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container may use at most.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                        requests:
                          additionalProperties:
                            maxLength: 32
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'
                                messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix and no space, like "16", "500m" or "32Gi"'''
                                rule: 'self.matches(''^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$'')'
                          description: 'What the container is promised. Devices and huge pages need an equal limit.'
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: 'a key is not NAME or DOMAIN/NAME, like example.com/rack'
                              messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME, like example.com/rack'''
                              rule: 'self.all(key, key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && key.matches(''^([^/]{1,253}/)?[^/]*$''))'
                            - message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME'
                              messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'''
                              rule: 'self.all(key, key in [''cpu'', ''memory'', ''ephemeral-storage''] || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'') && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-'')))'
                            - message: 'a device comes in whole pieces: write a whole number'
                              messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0] + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]] + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                              rule: 'self.all(key, !(key.contains(''/'') && !key.contains(''kubernetes.io/'')) || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$''))'
                            - message: 'huge pages come whole: write a multiple of their size'
                              messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]] + ''" is no multiple of the size of a page: huge pages come whole'''
                              rule: 'self.all(key, !key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0))'
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: '.requests'
                          message: 'a request is above its limit: lower the request or raise the limit'
                          messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower the request or raise the limit'''
                          rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0)'
                        - fieldPath: '.requests'
                          message: 'devices and huge pages are not shared: set the limit to what is requested'
                          messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''" has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                          rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0)))'
                        - message: 'huge pages alone are refused: request cpu or memory beside them'
                          messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + '' stands alone: request cpu or memory beside it'''
                          rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in [''cpu'', ''memory''])'
                    serviceAccount:
                      description: |-
                        Service account of the pod; by default one without rights and without a token. The token of another one is
                        mounted if the manager is started with `--allowed-service-account` for it, for the time that the script has.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                          rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                    timeoutSeconds:
                      default: 300
                      description: 'How long the command may take. What exceeds 300 is added to the claim''s deadline.'
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                    tolerations:
                      description: 'Tolerations, besides those for control-plane nodes that every lifecycle pod has.'
                      items:
                        properties:
                          effect:
                            description: 'The taint''s effect; none for all.'
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            type: string
                          key:
                            description: 'The taint''s key; none with operator Exists tolerates everything.'
                            maxLength: 316
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                                rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                          operator:
                            description: 'Exists, or Equal to compare `value` as well.'
                            enum:
                              - Exists
                              - Equal
                            type: string
                          tolerationSeconds:
                            description: 'How long a NoExecute taint is tolerated.'
                            format: int64
                            type: integer
                          value:
                            description: 'The taint''s value.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'')'
                        type: object
                        x-kubernetes-validations:
                          - fieldPath: '.operator'
                            message: 'without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists'
                            rule: 'has(self.key) || (has(self.operator) && self.operator == ''Exists'')'
                          - fieldPath: '.value'
                            message: 'operator Exists takes no value: leave it out, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists: leave it out, or use operator Equal'''
                            rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value == '''''
                          - fieldPath: '.tolerationSeconds'
                            message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out'
                            rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    ttlSecondsAfterFinished:
                      default: 600
                      description: 'How long the finished Job is kept; at least 600, so that it outlives a restart of the manager.'
                      format: int64
                      maximum: 604800
                      minimum: 600
                      type: integer
                    volumes:
                      description: 'Secrets and ConfigMaps to mount.'
                      items:
                        properties:
                          configMapName:
                            description: 'The ConfigMap to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'')'
                          mountPath:
                            description: 'Where its files appear, read-only.'
                            maxLength: 512
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a path to mount at: begin with / and use no colon'
                                messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use no colon'''
                                rule: 'self.startsWith(''/'') && !self.contains('':'')'
                          name:
                            description: 'Name of the volume in the pod.'
                            maxLength: 63
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits and dashes, beginning and ending with a letter or digit'''
                                rule: 'self.matches(''^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'')'
                          secretName:
                            description: 'The Secret to mount, in the slot''s namespace.'
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending with a letter or digit'''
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
                        - message: 'two volumes have the same mountPath: choose another one for one of them'
                          rule: 'self.all(one, self.exists_one(other, other.mountPath == one.mountPath))'
                  required:
                    - image
                  type: object
                  x-kubernetes-validations:
                    - message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap instead'
                      rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                taintsToRemove:
                  description: 'Taints taken off the node when it is ready.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'The taint''s key, NAME or DOMAIN/NAME.'
                        maxLength: 316
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'''
                            rule: 'self.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'') && self.matches(''^([^/]{1,253}/)?[^/]*$'')'
                      value:
                        description: 'An optional value; it is not part of the taint''s identity.'
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: 'not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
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
                watts:
                  description: 'What the machine draws, for the energy report.'
                  properties:
                    idle:
                      description: 'Watts while nothing runs.'
                      format: int64
                      maximum: 100000
                      minimum: 0
                      type: integer
                    max:
                      description: 'Watts under full load.'
                      format: int64
                      maximum: 100000
                      minimum: 0
                      type: integer
                    standby:
                      description: 'Watts while it is off.'
                      format: int64
                      maximum: 100000
                      minimum: 0
                      type: integer
                  type: object
                  x-kubernetes-validations:
                    - message: 'watts.idle is greater than watts.max: exchange them'
                      rule: '!has(self.idle) || !has(self.max) || self.max == 0 || self.idle <= self.max'
              required:
                - kubernetesNodeName
              type: object
              x-kubernetes-validations:
                - fieldPath: '.startupPodSpec'
                  message: 'exactly one thing switches the machine on: a driver in power, or startupPodSpec'
                  rule: 'has(self.startupPodSpec) != (has(self.power) && (has(self.power.startup) || has(self.power.ipmi) || has(self.power.redfish) || has(self.power.proxmox)))'
                - fieldPath: '.shutdownPodSpec'
                  message: 'exactly one thing switches the machine off: a driver in power, or shutdownPodSpec'
                  rule: 'has(self.shutdownPodSpec) != (has(self.power) && (has(self.power.shutdown) || has(self.power.ipmi) || has(self.power.redfish) || has(self.power.proxmox)))'
            status:
              description: 'Reports. No code reads them to choose an operation; the few readers of lastClaim are listed in a test.'
              properties:
                activationsLast24H:
                  description: 'How often it was booted in the last 24 hours: the length of `recentActivations`.'
                  format: int64
                  type: integer
                activationsTotal:
                  description: 'How often the machine was booted since the slot exists.'
                  format: int64
                  type: integer
                claim:
                  description: 'The live claim that owns the slot, empty without one; shown by `kubectl get`, written with the phase.'
                  maxLength: 253
                  type: string
                conditions:
                  description: 'Conditions of the slot; see docs/reasons.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        type: string
                      message:
                        description: 'Why, in words, with names and numbers.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'The generation of the spec that the condition is about.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Why, in one word that a program may match on.'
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
                        description: 'What the condition is about.'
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
                  description: 'What the machine used. It changes only with phase or power: `homelab-autoscaler energy` adds the time since.'
                  properties:
                    counters:
                      description: 'What the metrics count, without the open stretch. Each manager begins them anew.'
                      properties:
                        costMicros:
                          description: 'Cost, in millionths of the currency.'
                          format: int64
                          minimum: 0
                          type: integer
                        declaredJoules:
                          description: 'Energy by declared watts.'
                          format: int64
                          minimum: 0
                          type: integer
                        measuredJoules:
                          description: 'Energy by a meter.'
                          format: int64
                          minimum: 0
                          type: integer
                        onSeconds:
                          description: 'Time on.'
                          format: int64
                          minimum: 0
                          type: integer
                        savedJoules:
                          description: 'Energy saved.'
                          format: int64
                          minimum: 0
                          type: integer
                        since:
                          description: 'When that manager began.'
                          format: date-time
                          type: string
                      required:
                        - since
                      type: object
                    days:
                      description: 'The last 31 days, oldest first.'
                      items:
                        properties:
                          date:
                            description: 'The day, like `2026-03-29`.'
                            maxLength: 10
                            minLength: 10
                            type: string
                          joules:
                            description: 'Its energy, on and off.'
                            format: int64
                            minimum: 0
                            type: integer
                          measured:
                            description: 'Whether all of `joules` comes from a meter.'
                            type: boolean
                          measuredJoules:
                            description: 'How much of `joules` comes from a meter.'
                            format: int64
                            minimum: 0
                            type: integer
                          onSeconds:
                            description: 'How long the machine was on.'
                            format: int64
                            minimum: 0
                            type: integer
                          savedJoules:
                            description: 'What it would have used more, had it idled instead of being off.'
                            format: int64
                            minimum: 0
                            type: integer
                          unknownSeconds:
                            description: 'How long nobody knew whether it was on.'
                            format: int64
                            minimum: 0
                            type: integer
                          unratedSeconds:
                            description: 'The part of `onSeconds` with neither a meter nor `watts.idle`: its energy is not in `joules`.'
                            format: int64
                            minimum: 0
                            type: integer
                        required:
                          - date
                          - onSeconds
                          - joules
                          - measured
                        type: object
                      maxItems: 31
                      type: array
                      x-kubernetes-list-type: atomic
                    lastSession:
                      description: 'The last time on that is over; a claim''s energy is taken from it.'
                      properties:
                        from:
                          description: 'When it went on.'
                          format: date-time
                          type: string
                        measuredJoules:
                          description: 'The difference of the meter''s totals; absent unless both were read.'
                          format: int64
                          minimum: 0
                          type: integer
                        until:
                          description: 'When that ended.'
                          format: date-time
                          type: string
                        watts:
                          description: 'What the slot declared for it.'
                          format: int64
                          minimum: 0
                          type: integer
                      required:
                        - from
                        - until
                      type: object
                    open:
                      description: 'The time since the last change, which is in no day yet.'
                      properties:
                        from:
                          description: 'When it began.'
                          format: date-time
                          type: string
                        meterJoules:
                          description: 'The meter''s total, as the startup Job read it.'
                          format: int64
                          minimum: 0
                          type: integer
                        pricePerKWh:
                          description: 'The pool''s price when it began, for the counter of cost.'
                          maxLength: 16
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: 'not a rate: write a decimal number in quotes, like "0.012"'
                              messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like "0.012"'''
                              rule: 'self.matches(''^[0-9]+([.][0-9]+)?$'')'
                        savedWatts:
                          description: 'How much less that is than `watts.idle`.'
                          format: int64
                          minimum: 0
                          type: integer
                        source:
                          description: 'How it will be counted when it ends; absent during a boot, until the startup Job has told.'
                          enum:
                            - measured
                            - declared
                            - mixed
                          type: string
                        state:
                          description: 'What it counts as.'
                          enum:
                            - 'on'
                            - 'off'
                            - unknown
                          type: string
                        watts:
                          description: 'What the slot declared for this state; absent if it declared nothing.'
                          format: int64
                          minimum: 0
                          type: integer
                      required:
                        - from
                        - state
                      type: object
                    since:
                      description: 'When the record began.'
                      format: date-time
                      type: string
                    totalJoules:
                      description: 'Energy since the record began, without the open stretch. It never falls.'
                      format: int64
                      minimum: 0
                      type: integer
                  required:
                    - since
                    - open
                  type: object
                lastClaim:
                  description: 'Digest of the claim that ended last.'
                  properties:
                    attempt:
                      description: 'Which consecutive attempt it was.'
                      format: int64
                      type: integer
                    call:
                      description: 'Who had asked for the machine.'
                      enum:
                        - IncreaseSize
                        - Manual
                        - Schedule
                        - Adopt
                      type: string
                    deadlineAt:
                      description: 'When its boot had to be done, if that never happened.'
                      format: date-time
                      type: string
                    energy:
                      description: 'What the machine used for it.'
                      properties:
                        joules:
                          description: 'Its energy; absent with neither a meter nor `watts.idle`.'
                          format: int64
                          minimum: 0
                          type: integer
                        onSeconds:
                          description: 'How long the machine was on for it.'
                          format: int64
                          minimum: 0
                          type: integer
                        source:
                          description: 'Where `joules` comes from.'
                          enum:
                            - measured
                            - declared
                            - mixed
                          type: string
                      type: object
                    finishedAt:
                      description: 'When it ended.'
                      format: date-time
                      type: string
                    group:
                      description: 'The pool that it was asked for.'
                      maxLength: 253
                      type: string
                    name:
                      description: 'Name of the claim.'
                      maxLength: 253
                      type: string
                    phase:
                      description: 'How it ended.'
                      enum:
                        - pending
                        - booting
                        - ready
                        - failed
                        - completed
                      type: string
                    reachedReady:
                      description: 'Whether its machine ever took work.'
                      type: boolean
                    reason:
                      description: 'Why it ended.'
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
                      type: string
                    requestedAt:
                      description: 'When it was asked for.'
                      format: date-time
                      type: string
                    streakAt:
                      description: 'When the present streak of failed boots last grew.'
                      format: date-time
                      type: string
                    uid:
                      description: 'Identity of the claim.'
                      maxLength: 64
                      type: string
                    withdrawnAt:
                      description: 'When somebody withdrew it; absent if it ended without that.'
                      format: date-time
                      type: string
                  required:
                    - name
                    - phase
                  type: object
                lastTransitionTime:
                  description: 'When the phase last changed.'
                  format: date-time
                  type: string
                observedGeneration:
                  description: 'The generation of the spec that the report is about.'
                  format: int64
                  type: integer
                phase:
                  description: 'What the slot reports; computed from claim, power and usability, and input to nothing.'
                  enum:
                    - 'off'
                    - pending
                    - booting
                    - ready
                    - draining
                    - reclaimed
                  type: string
                powerState:
                  description: 'Observed power: on iff the node''s Ready condition is True. The condition Observed says what is known.'
                  enum:
                    - 'on'
                    - 'off'
                  type: string
                previousPhase:
                  description: 'The phase before this one.'
                  enum:
                    - 'off'
                    - pending
                    - booting
                    - ready
                    - draining
                    - reclaimed
                  type: string
                recentActivations:
                  description: 'When the machine booted, in the last 24 hours; at most 512.'
                  items:
                    format: date-time
                    type: string
                  maxItems: 4096
                  type: array
                  x-kubernetes-list-type: atomic
                recentTransitions:
                  description: 'The last changes of the phase, in the order they were written; at most 32 of the last 24 hours.'
                  items:
                    properties:
                      at:
                        description: 'When it was written.'
                        format: date-time
                        type: string
                      claim:
                        description: 'The claim that owned the slot.'
                        maxLength: 253
                        type: string
                      from:
                        description: 'The phase before; absent for a slot''s first.'
                        enum:
                          - 'off'
                          - pending
                          - booting
                          - ready
                          - draining
                          - reclaimed
                        type: string
                      reason:
                        description: 'Why, in a word.'
                        maxLength: 256
                        type: string
                      to:
                        description: 'The phase from then on.'
                        enum:
                          - 'off'
                          - pending
                          - booting
                          - ready
                          - draining
                          - reclaimed
                        type: string
                    required:
                      - at
                      - to
                    type: object
                  maxItems: 512
                  type: array
                  x-kubernetes-list-type: atomic
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: 'metadata.name is longer than 40 characters: claims and Jobs are named after a slot, choose a shorter one'
              messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 40 characters: claims and Jobs are named after a slot, choose a shorter one'''
              rule: 'self.metadata.name.size() <= 40'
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
    homelab-autoscaler.dev/schema: '1'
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
      - homelab
    kind: ScheduledMachine
    listKind: ScheduledMachineList
    plural: scheduledmachines
    shortNames:
      - sm
    singular: scheduledmachine
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: 'What the machine does.'
          jsonPath: '.status.phase'
          name: Phase
          type: string
        - description: 'Whether a window is open.'
          jsonPath: '.status.inSchedule'
          name: InSchedule
          type: boolean
        - description: 'Whether the schedule is followed.'
          jsonPath: '.spec.schedule.enabled'
          name: Enabled
          type: boolean
        - description: 'Days of the schedule.'
          jsonPath: '.spec.schedule.daysOfWeek'
          name: 'Schedule Days'
          type: string
        - description: 'Hours of the schedule.'
          jsonPath: '.spec.schedule.hoursOfDay'
          name: 'Schedule Hours'
          type: string
        - description: 'Whether the machine is kept away.'
          jsonPath: '.spec.killSwitch'
          name: KillSwitch
          type: boolean
        - description: 'What comes next, and when.'
          jsonPath: '.status.conditions[?(@.type=="Scheduled")].message'
          name: Next
          type: string
        - description: 'Time since the object was created.'
          jsonPath: '.metadata.creationTimestamp'
          name: Age
          type: date
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: 'A machine that serves by the clock.'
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
              description: 'Which machine, when, and how it leaves.'
              properties:
                bootstrapSpec:
                  description: 'What prepares the machine for its cluster.'
                  properties:
                    apiVersion:
                      description: 'Its group and version, like `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      type: string
                    kind:
                      description: 'Its kind.'
                      type: string
                    spec:
                      description: 'Its spec, passed on as it is.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                    - spec
                  type: object
                clusterName:
                  description: 'The Cluster API cluster that the machine joins.'
                  maxLength: 63
                  minLength: 1
                  type: string
                gracefulShutdownTimeout:
                  default: '5m'
                  description: 'How long the machine serves on after its window, so that work can end.'
                  type: string
                infrastructureSpec:
                  description: 'What reaches the machine.'
                  properties:
                    apiVersion:
                      description: 'Its group and version, like `infrastructure.cluster.x-k8s.io/v1beta1`.'
                      type: string
                    kind:
                      description: 'Its kind.'
                      type: string
                    spec:
                      description: 'Its spec, passed on as it is.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                    - apiVersion
                    - kind
                    - spec
                  type: object
                killIfCommands:
                  description: 'When a process of the machine''s owner matches one of these, the machine is given back at once (opt-in).'
                  items:
                    maxLength: 256
                    minLength: 1
                    type: string
                  maxItems: 100
                  type: array
                  x-kubernetes-list-type: atomic
                killSwitch:
                  default: false
                  description: 'The machine leaves at once, without grace and drain, and stays away until this is off.'
                  type: boolean
                machineTemplate:
                  description: 'Labels and annotations of the Machine.'
                  nullable: true
                  properties:
                    annotations:
                      additionalProperties:
                        type: string
                      description: 'Its annotations.'
                      type: object
                    labels:
                      additionalProperties:
                        type: string
                      description: 'Its labels.'
                      type: object
                  type: object
                mode:
                  default: Always
                  description: 'For a slot: whether an open window claims the machine, or only lets others claim it.'
                  enum:
                    - Always
                    - OnDemand
                  type: string
                nodeDrainTimeout:
                  default: '5m'
                  description: 'How long its pods may take to leave after that.'
                  type: string
                nodeTaints:
                  description: 'Taints that the machine''s node carries while it serves.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Its key.'
                        type: string
                      value:
                        description: 'Its value; an empty one is none.'
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                priority:
                  default: 50
                  description: 'Kept for manifests that have it; without effect.'
                  format: int64
                  maximum: 255
                  minimum: 0
                  type: integer
                schedule:
                  description: 'When it serves.'
                  properties:
                    daysOfWeek:
                      description: 'Days like `mon`, or ranges like `fri-mon`; commas join them.'
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    enabled:
                      default: true
                      description: 'Whether the schedule is followed. Leave it out of Git: a reclaim switches it off.'
                      type: boolean
                    exceptions:
                      description: 'Days on which no window is open.'
                      items:
                        properties:
                          from:
                            description: 'First day, like `"2026-12-24"`.'
                            maxLength: 16
                            type: string
                          reason:
                            description: 'Why, for people.'
                            maxLength: 256
                            type: string
                          to:
                            description: 'Last day; absent: the first is the only one.'
                            maxLength: 16
                            type: string
                        required:
                          - from
                        type: object
                      maxItems: 512
                      type: array
                      x-kubernetes-list-type: atomic
                    hoursOfDay:
                      description: 'Whole hours like `9`, or ranges like `9-17`, both ends included; commas join them.'
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    timezone:
                      default: UTC
                      description: 'Name of the time zone whose clocks count, like `Europe/Berlin`.'
                      maxLength: 64
                      type: string
                    windows:
                      description: 'Spans to the minute, beside the hours above.'
                      items:
                        properties:
                          days:
                            description: 'Days on which the window begins, like `mon-fri`; none means every day.'
                            items:
                              maxLength: 316
                              type: string
                            maxItems: 7
                            type: array
                            x-kubernetes-list-type: atomic
                          from:
                            description: 'First minute, like `"22:30"`.'
                            maxLength: 16
                            type: string
                          to:
                            description: 'The minute at which it ends, `"24:00"` for midnight; one before `from` is on the next day.'
                            maxLength: 16
                            type: string
                        required:
                          - from
                          - to
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                slotRef:
                  description: 'The slot whose machine serves by this schedule. Immutable; without it the machine is one of Cluster API.'
                  properties:
                    name:
                      description: 'Name of a `nodes.infra.homecluster.dev` object.'
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'
                          messageExpression: '''"'' + self + ''" is not a name of a slot: at most 40 lower-case letters, digits, dashes and dots'''
                          rule: 'self.size() <= 40 && self.matches(''^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'')'
                  required:
                    - name
                  type: object
              required:
                - schedule
              type: object
              x-kubernetes-validations:
                - message: 'name a slot in slotRef, or set clusterName, bootstrapSpec and infrastructureSpec'
                  reason: FieldValueRequired
                  rule: 'has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))'
                - message: 'clusterName, bootstrapSpec, infrastructureSpec, machineTemplate and nodeTaints are for Cluster API: take them out, or take slotRef out'
                  reason: FieldValueForbidden
                  rule: '!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec) || has(self.machineTemplate) || has(self.nodeTaints))'
                - message: 'slotRef is immutable: delete this ScheduledMachine and make a new one'
                  reason: FieldValueForbidden
                  rule: 'has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)'
            status:
              description: 'Reports, and the few instants that must outlast a manager; `schedule.law` lists which of them decide.'
              properties:
                appliedNodeTaints:
                  description: 'Taints that were put on the node.'
                  items:
                    properties:
                      effect:
                        description: 'What it does to pods that do not tolerate it.'
                        enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        type: string
                      key:
                        description: 'Its key.'
                        type: string
                      value:
                        description: 'Its value; an empty one is none.'
                        nullable: true
                        type: string
                    required:
                      - key
                      - effect
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                bootstrapRef:
                  description: 'What prepares it.'
                  properties:
                    apiVersion:
                      description: 'Its group and version.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Its kind.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Its name.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Its namespace, empty for the ScheduledMachine''s own.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'Its identity.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                claimRef:
                  description: 'The live claim of the slot.'
                  properties:
                    call:
                      description: 'Who asked for it.'
                      enum:
                        - IncreaseSize
                        - Manual
                        - Schedule
                        - Adopt
                      type: string
                    name:
                      description: 'Its name.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'Its identity.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                    - uid
                  type: object
                conditions:
                  description: 'Conditions of the machine; see docs/reasons.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: 'When `status` last changed.'
                        format: date-time
                        type: string
                      message:
                        description: 'Why, in words, with names and numbers.'
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: 'The generation of the spec that the condition is about.'
                        format: int64
                        type: integer
                      reason:
                        description: 'Why, in one word that a program may match on.'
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
                        description: 'What the condition is about.'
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
                  description: 'What reaches it.'
                  properties:
                    apiVersion:
                      description: 'Its group and version.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Its kind.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Its name.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Its namespace, empty for the ScheduledMachine''s own.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'Its identity.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                lastScheduledTime:
                  description: 'When its machine was last asked for.'
                  format: date-time
                  type: string
                machineRef:
                  description: 'The Machine of Cluster API.'
                  properties:
                    apiVersion:
                      description: 'Its group and version.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Its kind.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Its name.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Its namespace, empty for the ScheduledMachine''s own.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'Its identity.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                message:
                  description: 'Why, in words.'
                  maxLength: 32768
                  type: string
                nextActivation:
                  description: 'When the next window opens.'
                  format: date-time
                  type: string
                nextCleanup:
                  description: 'When the present window closes; during a grace: when it ends.'
                  format: date-time
                  type: string
                nodeRef:
                  description: 'The machine''s node.'
                  properties:
                    apiVersion:
                      description: 'Its group and version.'
                      maxLength: 316
                      type: string
                    kind:
                      description: 'Its kind.'
                      maxLength: 316
                      type: string
                    name:
                      description: 'Its name.'
                      maxLength: 316
                      type: string
                    namespace:
                      description: 'Its namespace, empty for the ScheduledMachine''s own.'
                      maxLength: 316
                      type: string
                    uid:
                      description: 'Its identity.'
                      maxLength: 316
                      type: string
                  required:
                    - name
                  type: object
                observedGeneration:
                  description: 'The generation of the spec that the status is about.'
                  format: int64
                  type: integer
                phase:
                  description: 'What the machine does.'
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
                  description: 'The machine''s provider id.'
                  maxLength: 1024
                  type: string
                reclaim:
                  description: 'The last emergency reclaim.'
                  properties:
                    byHand:
                      description: 'A person took this machine of Cluster API: enabling the schedule does not bring it back.'
                      type: boolean
                    disabledGeneration:
                      description: 'The first generation that was seen after the schedule was switched off for it.'
                      format: int64
                      type: integer
                    handledAt:
                      description: 'When it was done.'
                      format: date-time
                      type: string
                    nodeName:
                      description: 'The node that left.'
                      maxLength: 316
                      type: string
                    nodeUid:
                      description: 'Its identity; with `requestedAt` that of the request.'
                      maxLength: 316
                      type: string
                    reason:
                      description: 'Why, as it was asked for.'
                      maxLength: 1024
                      type: string
                    requestedAt:
                      description: 'The instant that the request stated: text, compared for equality only.'
                      maxLength: 316
                      type: string
                    returnedAt:
                      description: 'When its schedule took the machine back: from then on this return is among `returns`.'
                      format: date-time
                      type: string
                    returns:
                      description: 'How often the machine came back since, in short succession.'
                      format: int64
                      type: integer
                  type: object
                shutdownStartedAt:
                  description: 'When the present grace began.'
                  format: date-time
                  type: string
                skipUntil:
                  description: 'Until when an open window claims no machine, because somebody ended its claim by hand.'
                  format: date-time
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
