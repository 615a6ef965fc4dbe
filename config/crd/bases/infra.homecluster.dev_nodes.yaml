# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodes.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '1'
spec:
  group: infra.homecluster.dev
  names:
    kind: Node
    listKind: NodeList
    plural: nodes
    singular: node
    shortNames:
    - slot
    - slots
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
        description: 'A slot: the configuration of one machine. What the machine''s kubelet registers is the core
          `Node`.'
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40
          message: 'metadata.name is longer than 40 characters: claims and Jobs are named after a slot, choose a
            shorter one'
          messageExpression: '''metadata.name "'' + self.metadata.name + ''" is longer than 40 characters: claims
            and Jobs are named after a slot, choose a shorter one'''
        properties:
          apiVersion:
            type: string
            description: '`infra.homecluster.dev/v2alpha1`.'
          kind:
            type: string
            description: '`Node`.'
          metadata:
            type: object
          spec:
            description: The machine and how it is switched.
            type: object
            properties:
              kubernetesNodeName:
                description: Name that the machine's kubelet registers with. It cannot change while a claim is live.
                type: string
                maxLength: 253
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and ending
                    with a letter or digit'
                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes
                    and dots, beginning and ending with a letter or digit'''
              power:
                description: 'What switches the machine, by a driver: nobody has to write a script.'
                type: object
                properties:
                  sleep:
                    description: 'Switching off means suspend. `restart`: it restarts its kubelet on waking; `keepNode`:
                      its Node stays.'
                    type: string
                    enum:
                    - restart
                    - keepNode
                  ipmi:
                    description: A BMC that speaks IPMI, for on and off.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Cut the machine if it is still on so long after it took the request to go.
                          Absent: it is never cut.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Cut it at once if the device does not know how to ask.
                        type: boolean
                      address:
                        description: Name or address of the BMC.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                          message: 'this is not a host: write a name in lower case or an IP address, without scheme,
                            port or user'
                          messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or an
                            IP address, without scheme, port or user'''
                      port:
                        description: Its UDP port.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 65535
                        default: 623
                      cipher:
                        description: Cipher suite; by default 17, then 3.
                        type: integer
                        format: int64
                        x-kubernetes-validations:
                        - rule: self in [3, 17]
                          message: 'only the cipher suites 17 and 3 keep the password secret: leave it out, or name
                            one'
                      secretName:
                        description: Secret with `username` and `password`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                            and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, beginning and ending with a letter or digit'''
                    required:
                    - address
                    - secretName
                  redfish:
                    description: A BMC that speaks Redfish, for on and off.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Cut the machine if it is still on so long after it took the request to go.
                          Absent: it is never cut.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Cut it at once if the device does not know how to ask.
                        type: boolean
                      address:
                        description: Where the device answers, like `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'an address holds no credentials and no query: put user and password into the
                            Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not an address: write it as https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or
                            http://HOST'''
                      caSecretName:
                        description: Secret whose `ca.crt` signed the device's certificate.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                            and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, beginning and ending with a letter or digit'''
                      certificateSha256:
                        description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed
                          itself.'
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: '`true` takes any certificate: whoever is on the way can read the password.'
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'false says nothing: name caSecretName or certificateSha256 instead'
                      system:
                        description: Id of the system, where the BMC has several.
                        type: string
                        maxLength: 256
                        minLength: 1
                      secretName:
                        description: Secret with `username` and `password`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                            and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, beginning and ending with a letter or digit'''
                    required:
                    - address
                    - secretName
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; plain http has no certificate, and takes none'
                  proxmox:
                    description: A virtual machine of Proxmox VE, for on and off.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Cut the machine if it is still on so long after it took the request to go.
                          Absent: it is never cut.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Cut it at once if the device does not know how to ask.
                        type: boolean
                      address:
                        description: Where the device answers, like `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'an address holds no credentials and no query: put user and password into the
                            Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not an address: write it as https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST or
                            http://HOST'''
                      caSecretName:
                        description: Secret whose `ca.crt` signed the device's certificate.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                            and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, beginning and ending with a letter or digit'''
                      certificateSha256:
                        description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed
                          itself.'
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: '`true` takes any certificate: whoever is on the way can read the password.'
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'false says nothing: name caSecretName or certificateSha256 instead'
                      node:
                        description: Name of the Proxmox node.
                        type: string
                        maxLength: 253
                        minLength: 1
                      vmid:
                        description: Number of the virtual machine.
                        type: integer
                        format: int64
                        minimum: 100
                        maximum: 999999999
                      secretName:
                        description: Secret with `tokenId` (USER@REALM!NAME) and `token`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                            and ending with a letter or digit'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, beginning and ending with a letter or digit'''
                    required:
                    - address
                    - node
                    - vmid
                    - secretName
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; plain http has no certificate, and takes none'
                  timeoutSeconds:
                    description: How long switching may take, where one driver does both; by default 300.
                    type: integer
                    format: int64
                    minimum: 30
                    maximum: 3600
                  startup:
                    description: What switches the machine on; instead of `startupPodSpec`.
                    type: object
                    properties:
                      timeoutSeconds:
                        description: How long switching may take. What exceeds 300 is added to the claim's deadline.
                        type: integer
                        format: int64
                        minimum: 30
                        maximum: 3600
                        default: 300
                      nodeSelector:
                        description: 'Labels of the nodes that may run the Job: those that reach the device.'
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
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
                      tolerations:
                        description: Tolerations, besides those for control-plane nodes that every lifecycle pod
                          has.
                        type: array
                        items:
                          type: object
                          properties:
                            key:
                              description: The taint's key; none with operator Exists tolerates everything.
                              type: string
                              maxLength: 316
                              minLength: 1
                              x-kubernetes-validations:
                              - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  && self.matches('^([^/]{1,253}/)?[^/]*$')
                                message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                                  like example.com/gpu'''
                            operator:
                              description: Exists, or Equal to compare `value` as well.
                              type: string
                              enum:
                              - Exists
                              - Equal
                            value:
                              description: The taint's value.
                              type: string
                              maxLength: 63
                              x-kubernetes-validations:
                              - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                  beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                  digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            effect:
                              description: The taint's effect; none for all.
                              type: string
                              enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            tolerationSeconds:
                              description: How long a NoExecute taint is tolerated.
                              type: integer
                              format: int64
                          x-kubernetes-validations:
                          - rule: has(self.key) || (has(self.operator) && self.operator == 'Exists')
                            message: 'without a key the operator must be Exists, which tolerates every taint: name
                              a key, or use Exists'
                            fieldPath: .operator
                          - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                              == '''''
                            message: 'operator Exists takes no value: leave it out, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists:
                              leave it out, or use operator Equal'''
                            fieldPath: .value
                          - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                            message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds
                              out'
                            fieldPath: .tolerationSeconds
                        x-kubernetes-list-type: atomic
                        maxItems: 32
                      wakeOnLan:
                        description: A magic packet to its network card. Needs the component `wake-on-lan`.
                        type: object
                        properties:
                          mac:
                            description: Hardware address of the machine's network card.
                            type: string
                            maxLength: 17
                            minLength: 17
                            x-kubernetes-validations:
                            - rule: self.matches('^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$')
                              message: 'this is not a hardware address: write six pairs like 52:54:00:12:34:56'
                              messageExpression: '''"'' + self + ''" is not a hardware address: write six pairs
                                like 52:54:00:12:34:56'''
                          broadcast:
                            description: Broadcast address to send to; by default that of the machine's own subnet.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'this is not a host: write a name in lower case or an IP address, without
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            description: UDP port that the packet names.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 9
                          secureOnSecretName:
                            description: Secret whose `secureOn` is the card's password, six pairs like a hardware
                              address.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          interface:
                            description: Name of the interface to send from; by default every one that leads to
                              the machine's network.
                            type: string
                            maxLength: 15
                            minLength: 1
                          lan:
                            description: Value of the label `infra.homecluster.dev/wake` on nodes that are on the
                              machine's network.
                            type: string
                            maxLength: 63
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                              message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                beginning and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                                dashes, dots and underscores, beginning and ending with a letter or digit'''
                            default: 'true'
                        required:
                        - mac
                      ssh:
                        description: 'A command on a host that switches the machine, like a hypervisor. Needs `otherHost:
                          true`.'
                        type: object
                        properties:
                          host:
                            description: Name or address of the machine.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'this is not a host: write a name in lower case or an IP address, without
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            description: Port of its SSH server.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 22
                          user:
                            description: Who logs in.
                            type: string
                            maxLength: 64
                            minLength: 1
                            default: root
                          secretName:
                            description: Secret with the private key in `ssh-privatekey`, and its `passphrase` if
                              it has one.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          hostKey:
                            description: 'The host''s public key: nothing is said to another one.'
                            type: string
                            maxLength: 2048
                            minLength: 16
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                              message: 'this is not a public key: copy the line that `homelab-autoscaler power hostkey
                                HOST` prints'
                              messageExpression: '''"'' + self + ''" is not a public key: copy the line that `homelab-autoscaler
                                power hostkey HOST` prints'''
                          command:
                            description: What is run; by default the system is powered off.
                            type: string
                            maxLength: 4096
                          otherHost:
                            description: 'The host is not the machine but one that switches it, like a hypervisor:
                              the command''s success is the proof.'
                            type: boolean
                        required:
                        - host
                        - secretName
                        - hostKey
                        x-kubernetes-validations:
                        - rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command !=
                            '''')'
                          message: 'otherHost needs a command: the default one would switch that host off'
                          fieldPath: .command
                      ipmi:
                        description: A BMC that speaks IPMI.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 623
                          cipher:
                            type: integer
                            format: int64
                            x-kubernetes-validations:
                            - rule: self in [3, 17]
                              message: 'only the cipher suites 17 and 3 keep the password secret: leave it out,
                                or name one'
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - secretName
                      redfish:
                        description: A BMC that speaks Redfish.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          system:
                            type: string
                            maxLength: 256
                            minLength: 1
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                      plug:
                        description: A plug, for a machine that starts when its power comes back.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Cut only when the machine draws less than this in every reading of 30 seconds.
                              Needed for switching off.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Cut whatever the machine draws. Files that are being written may be lost.
                            type: boolean
                          address:
                            description: Where the device answers, like `https://10.0.0.21`.
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              message: 'this is not an address: write it as https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            description: Secret whose `ca.crt` signed the device's certificate.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            description: 'SHA-256 fingerprint of the device''s own certificate: for one that signed
                              itself.'
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              message: 'this is not a SHA-256 fingerprint: write its 64 hexadecimal digits without
                                colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            description: '`true` takes any certificate: whoever is on the way can read the password.'
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          kind:
                            description: What answers at the address.
                            type: string
                            enum:
                            - shelly
                            - tasmota
                            - homeassistant
                          entity:
                            description: The switch in Home Assistant, like `switch.rack_1`; elsewhere the number
                              of the relay, by default the first.
                            type: string
                            maxLength: 255
                            minLength: 1
                          powerEntity:
                            description: Home Assistant's sensor of the watts, like `sensor.rack_1_power`.
                            type: string
                            maxLength: 255
                            minLength: 1
                          energyEntity:
                            description: Its sensor of the meter's total, like `sensor.rack_1_energy`.
                            type: string
                            maxLength: 255
                            minLength: 1
                          secretName:
                            description: Secret with `password`, and `username` if that is not admin; for Home Assistant
                              with `token`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - kind
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                        - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                          message: homeassistant needs entity and secretName
                      mqtt:
                        description: A plug behind an MQTT broker.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Cut only when the machine draws less than this in every reading of 30 seconds.
                              Needed for switching off.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Cut whatever the machine draws. Files that are being written may be lost.
                            type: boolean
                          broker:
                            description: Where the broker is, like `mqtts://10.0.0.5:8883`.
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^mqtts?://[^/ ]+$')
                              message: 'this is not a broker: write it as mqtts://HOST or mqtt://HOST'
                              messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST or
                                mqtt://HOST'''
                          secretName:
                            description: Secret with `username` and `password`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          caSecretName:
                            description: Secret whose `ca.crt` signed the broker's certificate; by default the system's
                              authorities.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          commandTopic:
                            description: Where the command is published, like `zigbee2mqtt/rack-1/set`.
                            type: string
                            maxLength: 512
                            minLength: 1
                          stateTopic:
                            description: Where the plug tells its state, like `zigbee2mqtt/rack-1`.
                            type: string
                            maxLength: 512
                            minLength: 1
                          queryTopic:
                            description: Where the plug is asked for its state, like `zigbee2mqtt/rack-1/get`; by
                              default nobody asks.
                            type: string
                            maxLength: 512
                            minLength: 1
                          queryPayload:
                            description: What asks it; the default is for Zigbee2MQTT.
                            type: string
                            maxLength: 512
                            default: '{"state": "", "power": ""}'
                          onPayload:
                            description: What switches on.
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'ON'
                          offPayload:
                            description: What switches off.
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'OFF'
                          stateField:
                            description: Field of the state's JSON that says on or off, dots between levels; ""
                              if the text alone says it.
                            type: string
                            maxLength: 256
                            default: state
                          powerField:
                            description: Field of the state's JSON with the watts, dots between levels.
                            type: string
                            maxLength: 256
                            default: power
                        required:
                        - broker
                        - commandTopic
                        - stateTopic
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                      proxmox:
                        description: A virtual machine of Proxmox VE.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          node:
                            type: string
                            maxLength: 253
                            minLength: 1
                          vmid:
                            type: integer
                            format: int64
                            minimum: 100
                            maximum: 999999999
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - node
                        - vmid
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                      snmp:
                        description: An outlet of a power distribution unit.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Cut only when the machine draws less than this in every reading of 30 seconds.
                              Needed for switching off.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Cut whatever the machine draws. Files that are being written may be lost.
                            type: boolean
                          address:
                            description: Name or address of the unit.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'this is not a host: write a name in lower case or an IP address, without
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            description: Its UDP port.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 161
                          outlet:
                            description: Number of the outlet.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          profile:
                            description: Its make.
                            type: string
                            enum:
                            - apc
                            - cyberpower
                            - eaton
                            - raritan
                            default: apc
                          secretName:
                            description: Secret with `community` (version 2c), or with `username`, `authPassword`
                              and `privPassword` (version 3).
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - outlet
                        - secretName
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                      after:
                        description: 'A step of one''s own that runs when the machine was switched on: tell Home
                          Assistant.'
                        type: object
                        properties:
                          image:
                            description: The container's image.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.matches(''[[:space:]]'')'
                              message: 'not an image: use no spaces'
                              messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                          command:
                            description: The command, instead of the image's entrypoint.
                            type: array
                            items:
                              type: string
                              maxLength: 32768
                            x-kubernetes-list-type: atomic
                            maxItems: 128
                          args:
                            description: Arguments of the command.
                            type: array
                            items:
                              type: string
                              maxLength: 32768
                            x-kubernetes-list-type: atomic
                            maxItems: 128
                          env:
                            description: Environment variables; secrets belong into `volumes`.
                            type: array
                            items:
                              type: object
                              properties:
                                name:
                                  description: Name of the variable.
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                value:
                                  description: Its value, as it is.
                                  type: string
                                  maxLength: 32768
                              required:
                              - name
                              x-kubernetes-validations:
                              - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                                message: 'not a name of an environment variable: use letters, digits and underscores'
                                messageExpression: '''"'' + self.name + ''" is not a name of an environment variable:
                                  use letters, digits and underscores'''
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys:
                            - name
                            maxItems: 64
                          volumes:
                            description: Secrets and ConfigMaps to mount.
                            type: array
                            items:
                              type: object
                              properties:
                                name:
                                  description: Name of the volume in the pod.
                                  type: string
                                  maxLength: 63
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                                    message: 'not a valid name: use lower-case letters, digits and dashes, beginning
                                      and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits and dashes, beginning and ending with a letter or digit'''
                                mountPath:
                                  description: Where its files appear, read-only.
                                  type: string
                                  maxLength: 512
                                  minLength: 2
                                  x-kubernetes-validations:
                                  - rule: self.startsWith('/') && !self.contains(':')
                                    message: 'not a path to mount at: begin with / and use no colon'
                                    messageExpression: '''"'' + self + ''" is not a path to mount at: begin with
                                      / and use no colon'''
                                secretName:
                                  description: The Secret to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                configMapName:
                                  description: The ConfigMap to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - name
                              - mountPath
                              x-kubernetes-validations:
                              - rule: has(self.secretName) != has(self.configMapName)
                                message: exactly one of secretName and configMapName must be set
                                messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName
                                  and configMapName'''
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys:
                            - name
                            maxItems: 16
                            x-kubernetes-validations:
                            - rule: self.all(one, self.exists_one(other, other.mountPath == one.mountPath))
                              message: 'two volumes have the same mountPath: choose another one for one of them'
                        required:
                        - image
                        x-kubernetes-validations:
                        - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args)
                            ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry,
                            has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                          message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                            instead'
                    x-kubernetes-validations:
                    - rule: '[has(self.wakeOnLan), has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug),
                        has(self.mqtt), has(self.proxmox), has(self.snmp)].filter(one, one).size() == 1'
                      message: name exactly one of wakeOnLan, ssh, ipmi, redfish, plug, mqtt, proxmox, snmp
                    - rule: '!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)'
                      message: 'a machine that is off runs no command: name the host that switches it, and say otherHost:
                        true'
                      fieldPath: .ssh
                    - rule: '!has(self.wakeOnLan) || !has(self.after)'
                      message: 'wakeOnLan runs in the network of a node, where nothing of one''s own may run: leave
                        after out'
                      fieldPath: .after
                  shutdown:
                    description: What switches the machine off; instead of `shutdownPodSpec`.
                    type: object
                    properties:
                      timeoutSeconds:
                        description: How long switching may take. What exceeds 300 is added to the claim's deadline.
                        type: integer
                        format: int64
                        minimum: 30
                        maximum: 3600
                        default: 300
                      nodeSelector:
                        description: 'Labels of the nodes that may run the Job: those that reach the device.'
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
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
                      tolerations:
                        description: Tolerations, besides those for control-plane nodes that every lifecycle pod
                          has.
                        type: array
                        items:
                          type: object
                          properties:
                            key:
                              description: The taint's key; none with operator Exists tolerates everything.
                              type: string
                              maxLength: 316
                              minLength: 1
                              x-kubernetes-validations:
                              - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  && self.matches('^([^/]{1,253}/)?[^/]*$')
                                message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                                messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                                  like example.com/gpu'''
                            operator:
                              description: Exists, or Equal to compare `value` as well.
                              type: string
                              enum:
                              - Exists
                              - Equal
                            value:
                              description: The taint's value.
                              type: string
                              maxLength: 63
                              x-kubernetes-validations:
                              - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                  beginning and ending with a letter or digit'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                  digits, dashes, dots and underscores, beginning and ending with a letter or digit'''
                            effect:
                              description: The taint's effect; none for all.
                              type: string
                              enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            tolerationSeconds:
                              description: How long a NoExecute taint is tolerated.
                              type: integer
                              format: int64
                          x-kubernetes-validations:
                          - rule: has(self.key) || (has(self.operator) && self.operator == 'Exists')
                            message: 'without a key the operator must be Exists, which tolerates every taint: name
                              a key, or use Exists'
                            fieldPath: .operator
                          - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                              == '''''
                            message: 'operator Exists takes no value: leave it out, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists:
                              leave it out, or use operator Equal'''
                            fieldPath: .value
                          - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                            message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds
                              out'
                            fieldPath: .tolerationSeconds
                        x-kubernetes-list-type: atomic
                        maxItems: 32
                      ssh:
                        description: A command over SSH; by default the system is powered off.
                        type: object
                        properties:
                          host:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 22
                          user:
                            type: string
                            maxLength: 64
                            minLength: 1
                            default: root
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          hostKey:
                            type: string
                            maxLength: 2048
                            minLength: 16
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                              messageExpression: '''"'' + self + ''" is not a public key: copy the line that `homelab-autoscaler
                                power hostkey HOST` prints'''
                          command:
                            type: string
                            maxLength: 4096
                          otherHost:
                            type: boolean
                        required:
                        - host
                        - secretName
                        - hostKey
                        x-kubernetes-validations:
                        - rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command !=
                            '''')'
                          message: 'otherHost needs a command: the default one would switch that host off'
                          fieldPath: .command
                      ipmi:
                        description: A BMC that speaks IPMI.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 623
                          cipher:
                            type: integer
                            format: int64
                            x-kubernetes-validations:
                            - rule: self in [3, 17]
                              message: 'only the cipher suites 17 and 3 keep the password secret: leave it out,
                                or name one'
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - secretName
                      redfish:
                        description: A BMC that speaks Redfish.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          system:
                            type: string
                            maxLength: 256
                            minLength: 1
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                      plug:
                        description: A plug, which cuts the machine.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            type: boolean
                          address:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          kind:
                            type: string
                            enum:
                            - shelly
                            - tasmota
                            - homeassistant
                          entity:
                            type: string
                            maxLength: 255
                            minLength: 1
                          powerEntity:
                            type: string
                            maxLength: 255
                            minLength: 1
                          energyEntity:
                            type: string
                            maxLength: 255
                            minLength: 1
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - kind
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                        - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                          message: homeassistant needs entity and secretName
                      mqtt:
                        description: A plug behind an MQTT broker, which cuts the machine.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            type: boolean
                          broker:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^mqtts?://[^/ ]+$')
                              messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST or
                                mqtt://HOST'''
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          commandTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                          stateTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                          queryTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                          queryPayload:
                            type: string
                            maxLength: 512
                            default: '{"state": "", "power": ""}'
                          onPayload:
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'ON'
                          offPayload:
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'OFF'
                          stateField:
                            type: string
                            maxLength: 256
                            default: state
                          powerField:
                            type: string
                            maxLength: 256
                            default: power
                        required:
                        - broker
                        - commandTopic
                        - stateTopic
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                      proxmox:
                        description: A virtual machine of Proxmox VE.
                        type: object
                        properties:
                          hardAfterSeconds:
                            type: integer
                            format: int64
                            minimum: 10
                            maximum: 3600
                          hardIfNoSoft:
                            type: boolean
                          address:
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'an address holds no credentials and no query: put user and password into
                                the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its 64
                                hexadecimal digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'false says nothing: name caSecretName or certificateSha256 instead'
                          node:
                            type: string
                            maxLength: 253
                            minLength: 1
                          vmid:
                            type: integer
                            format: int64
                            minimum: 100
                            maximum: 999999999
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - node
                        - vmid
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; plain http has no certificate, and takes none'
                      talos:
                        description: The Machine API of Talos Linux.
                        type: object
                        properties:
                          endpoints:
                            description: Machines that pass the call on, like control planes; by default the node
                              itself.
                            type: array
                            items:
                              type: string
                              maxLength: 253
                              minLength: 1
                              x-kubernetes-validations:
                              - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                message: 'this is not a host: write a name in lower case or an IP address, without
                                  scheme, port or user'
                                messageExpression: '''"'' + self + ''" is not a host: write a name in lower case
                                  or an IP address, without scheme, port or user'''
                            x-kubernetes-list-type: atomic
                            maxItems: 8
                          node:
                            description: Name or address of the machine.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'this is not a host: write a name in lower case or an IP address, without
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          secretName:
                            description: Secret with `ca.crt`, `tls.crt` and `tls.key` of a talosconfig with the
                              role os:operator.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                                and ending with a letter or digit'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - node
                        - secretName
                      snmp:
                        description: An outlet of a power distribution unit, which cuts the machine.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            type: boolean
                          address:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              messageExpression: '''"'' + self + ''" is not a host: write a name in lower case or
                                an IP address, without scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 161
                          outlet:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000
                          profile:
                            type: string
                            enum:
                            - apc
                            - cyberpower
                            - eaton
                            - raritan
                            default: apc
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, beginning and ending with a letter or digit'''
                        required:
                        - address
                        - outlet
                        - secretName
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                      sequence:
                        description: Steps in their order, like `ssh` and then `plug`. A step whose end holds already
                          is skipped.
                        type: array
                        items:
                          type: object
                          properties:
                            ssh:
                              description: A command over SSH.
                              type: object
                              properties:
                                host:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a host: write a name in lower
                                      case or an IP address, without scheme, port or user'''
                                port:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 65535
                                  default: 22
                                user:
                                  type: string
                                  maxLength: 64
                                  minLength: 1
                                  default: root
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                hostKey:
                                  type: string
                                  maxLength: 2048
                                  minLength: 16
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                                    messageExpression: '''"'' + self + ''" is not a public key: copy the line that
                                      `homelab-autoscaler power hostkey HOST` prints'''
                                command:
                                  type: string
                                  maxLength: 4096
                                otherHost:
                                  type: boolean
                              required:
                              - host
                              - secretName
                              - hostKey
                              x-kubernetes-validations:
                              - rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command
                                  != '''')'
                                message: 'otherHost needs a command: the default one would switch that host off'
                                fieldPath: .command
                            ipmi:
                              description: A BMC that speaks IPMI.
                              type: object
                              properties:
                                hardAfterSeconds:
                                  type: integer
                                  format: int64
                                  minimum: 10
                                  maximum: 3600
                                hardIfNoSoft:
                                  type: boolean
                                address:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a host: write a name in lower
                                      case or an IP address, without scheme, port or user'''
                                port:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 65535
                                  default: 623
                                cipher:
                                  type: integer
                                  format: int64
                                  x-kubernetes-validations:
                                  - rule: self in [3, 17]
                                    message: 'only the cipher suites 17 and 3 keep the password secret: leave it
                                      out, or name one'
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - address
                              - secretName
                            redfish:
                              description: A BMC that speaks Redfish.
                              type: object
                              properties:
                                hardAfterSeconds:
                                  type: integer
                                  format: int64
                                  minimum: 10
                                  maximum: 3600
                                hardIfNoSoft:
                                  type: boolean
                                address:
                                  type: string
                                  maxLength: 512
                                  minLength: 8
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''@'') && !self.contains(''?'')'
                                    message: 'an address holds no credentials and no query: put user and password
                                      into the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its
                                      64 hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                system:
                                  type: string
                                  maxLength: 256
                                  minLength: 1
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - address
                              - secretName
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; plain http has no certificate, and takes none'
                            plug:
                              description: A plug.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 1000
                                cutRunning:
                                  type: boolean
                                address:
                                  type: string
                                  maxLength: 512
                                  minLength: 8
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''@'') && !self.contains(''?'')'
                                    message: 'an address holds no credentials and no query: put user and password
                                      into the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its
                                      64 hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                kind:
                                  type: string
                                  enum:
                                  - shelly
                                  - tasmota
                                  - homeassistant
                                entity:
                                  type: string
                                  maxLength: 255
                                  minLength: 1
                                powerEntity:
                                  type: string
                                  maxLength: 255
                                  minLength: 1
                                energyEntity:
                                  type: string
                                  maxLength: 255
                                  minLength: 1
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - address
                              - kind
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; plain http has no certificate, and takes none'
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                              - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                                message: homeassistant needs entity and secretName
                            mqtt:
                              description: A plug behind an MQTT broker.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 1000
                                cutRunning:
                                  type: boolean
                                broker:
                                  type: string
                                  maxLength: 512
                                  minLength: 8
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''@'') && !self.contains(''?'')'
                                    message: 'an address holds no credentials and no query: put user and password
                                      into the Secret'
                                  - rule: self.matches('^mqtts?://[^/ ]+$')
                                    messageExpression: '''"'' + self + ''" is not a broker: write it as mqtts://HOST
                                      or mqtt://HOST'''
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                commandTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                stateTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                queryTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                queryPayload:
                                  type: string
                                  maxLength: 512
                                  default: '{"state": "", "power": ""}'
                                onPayload:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  default: 'ON'
                                offPayload:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  default: 'OFF'
                                stateField:
                                  type: string
                                  maxLength: 256
                                  default: state
                                powerField:
                                  type: string
                                  maxLength: 256
                                  default: power
                              required:
                              - broker
                              - commandTopic
                              - stateTopic
                              x-kubernetes-validations:
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                            proxmox:
                              description: A virtual machine of Proxmox VE.
                              type: object
                              properties:
                                hardAfterSeconds:
                                  type: integer
                                  format: int64
                                  minimum: 10
                                  maximum: 3600
                                hardIfNoSoft:
                                  type: boolean
                                address:
                                  type: string
                                  maxLength: 512
                                  minLength: 8
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''@'') && !self.contains(''?'')'
                                    message: 'an address holds no credentials and no query: put user and password
                                      into the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not an address: write it as https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: write its
                                      64 hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'false says nothing: name caSecretName or certificateSha256 instead'
                                node:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                vmid:
                                  type: integer
                                  format: int64
                                  minimum: 100
                                  maximum: 999999999
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - address
                              - node
                              - vmid
                              - secretName
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'https needs exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; plain http has no certificate, and takes none'
                            talos:
                              description: The Machine API of Talos Linux.
                              type: object
                              properties:
                                endpoints:
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                    minLength: 1
                                    x-kubernetes-validations:
                                    - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                      message: 'this is not a host: write a name in lower case or an IP address,
                                        without scheme, port or user'
                                      messageExpression: '''"'' + self + ''" is not a host: write a name in lower
                                        case or an IP address, without scheme, port or user'''
                                  x-kubernetes-list-type: atomic
                                  maxItems: 8
                                node:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a host: write a name in lower
                                      case or an IP address, without scheme, port or user'''
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - node
                              - secretName
                            snmp:
                              description: An outlet of a power distribution unit.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 1000
                                cutRunning:
                                  type: boolean
                                address:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a host: write a name in lower
                                      case or an IP address, without scheme, port or user'''
                                port:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 65535
                                  default: 161
                                outlet:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 1000
                                profile:
                                  type: string
                                  enum:
                                  - apc
                                  - cyberpower
                                  - eaton
                                  - raritan
                                  default: apc
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - address
                              - outlet
                              - secretName
                              x-kubernetes-validations:
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning contradict each other: leave one out'
                            thenWaitSeconds:
                              description: Pause before the next step.
                              type: integer
                              format: int64
                              minimum: 0
                              maximum: 120
                          x-kubernetes-validations:
                          - rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug), has(self.mqtt),
                              has(self.proxmox), has(self.talos), has(self.snmp)].filter(one, one).size() == 1'
                            message: name exactly one of ssh, ipmi, redfish, plug, mqtt, proxmox, talos, snmp
                          - rule: '!has(self.plug) || has(self.plug.idleBelowWatts) || (has(self.plug.cutRunning)
                              && self.plug.cutRunning)'
                            message: 'plug needs idleBelowWatts, to cut only a machine that has gone, or cutRunning:
                              true'
                            fieldPath: .plug
                          - rule: '!has(self.mqtt) || has(self.mqtt.idleBelowWatts) || (has(self.mqtt.cutRunning)
                              && self.mqtt.cutRunning)'
                            message: 'mqtt needs idleBelowWatts, to cut only a machine that has gone, or cutRunning:
                              true'
                            fieldPath: .mqtt
                          - rule: '!has(self.snmp) || has(self.snmp.idleBelowWatts) || (has(self.snmp.cutRunning)
                              && self.snmp.cutRunning)'
                            message: 'snmp needs idleBelowWatts, to cut only a machine that has gone, or cutRunning:
                              true'
                            fieldPath: .snmp
                        x-kubernetes-list-type: atomic
                        minItems: 2
                        maxItems: 4
                      before:
                        description: 'A step of one''s own that runs before the driver switches: unmount, tell Home
                          Assistant.'
                        type: object
                        properties:
                          image:
                            description: The container's image.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.matches(''[[:space:]]'')'
                              message: 'not an image: use no spaces'
                              messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                          command:
                            description: The command, instead of the image's entrypoint.
                            type: array
                            items:
                              type: string
                              maxLength: 32768
                            x-kubernetes-list-type: atomic
                            maxItems: 128
                          args:
                            description: Arguments of the command.
                            type: array
                            items:
                              type: string
                              maxLength: 32768
                            x-kubernetes-list-type: atomic
                            maxItems: 128
                          env:
                            description: Environment variables; secrets belong into `volumes`.
                            type: array
                            items:
                              type: object
                              properties:
                                name:
                                  description: Name of the variable.
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                value:
                                  description: Its value, as it is.
                                  type: string
                                  maxLength: 32768
                              required:
                              - name
                              x-kubernetes-validations:
                              - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                                message: 'not a name of an environment variable: use letters, digits and underscores'
                                messageExpression: '''"'' + self.name + ''" is not a name of an environment variable:
                                  use letters, digits and underscores'''
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys:
                            - name
                            maxItems: 64
                          volumes:
                            description: Secrets and ConfigMaps to mount.
                            type: array
                            items:
                              type: object
                              properties:
                                name:
                                  description: Name of the volume in the pod.
                                  type: string
                                  maxLength: 63
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                                    message: 'not a valid name: use lower-case letters, digits and dashes, beginning
                                      and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits and dashes, beginning and ending with a letter or digit'''
                                mountPath:
                                  description: Where its files appear, read-only.
                                  type: string
                                  maxLength: 512
                                  minLength: 2
                                  x-kubernetes-validations:
                                  - rule: self.startsWith('/') && !self.contains(':')
                                    message: 'not a path to mount at: begin with / and use no colon'
                                    messageExpression: '''"'' + self + ''" is not a path to mount at: begin with
                                      / and use no colon'''
                                secretName:
                                  description: The Secret to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                                configMapName:
                                  description: The ConfigMap to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      beginning and ending with a letter or digit'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, beginning and ending with a letter or digit'''
                              required:
                              - name
                              - mountPath
                              x-kubernetes-validations:
                              - rule: has(self.secretName) != has(self.configMapName)
                                message: exactly one of secretName and configMapName must be set
                                messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName
                                  and configMapName'''
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys:
                            - name
                            maxItems: 16
                            x-kubernetes-validations:
                            - rule: self.all(one, self.exists_one(other, other.mountPath == one.mountPath))
                              message: 'two volumes have the same mountPath: choose another one for one of them'
                        required:
                        - image
                        x-kubernetes-validations:
                        - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args)
                            ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry,
                            has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                          message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                            instead'
                    x-kubernetes-validations:
                    - rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.plug), has(self.mqtt),
                        has(self.proxmox), has(self.talos), has(self.snmp), has(self.sequence)].filter(one, one).size()
                        == 1'
                      message: name exactly one of ssh, ipmi, redfish, plug, mqtt, proxmox, talos, snmp, sequence
                    - rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds
                        + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) &&
                        has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds)
                        ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds)
                        && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds
                        : 300)))'
                      message: 'hardAfterSeconds leaves no time to cut the machine: timeoutSeconds must be at least
                        60 more'
                      fieldPath: .timeoutSeconds
                    - rule: '!has(self.plug) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                      message: 'plug alone cuts the machine while it runs: put it last in a sequence after ssh,
                        or say cutRunning: true'
                      fieldPath: .plug
                    - rule: '!has(self.mqtt) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                      message: 'mqtt alone cuts the machine while it runs: put it last in a sequence after ssh,
                        or say cutRunning: true'
                      fieldPath: .mqtt
                    - rule: '!has(self.snmp) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                      message: 'snmp alone cuts the machine while it runs: put it last in a sequence after ssh,
                        or say cutRunning: true'
                      fieldPath: .snmp
                x-kubernetes-validations:
                - rule: '[has(self.ipmi), has(self.redfish), has(self.proxmox)].filter(one, one).size() <= 1'
                  message: name at most one of ipmi, redfish, proxmox
                - rule: '[has(self.ipmi), has(self.redfish), has(self.proxmox)].filter(one, one).size() == 0 ||
                    (!has(self.startup) && !has(self.shutdown))'
                  message: 'ipmi, redfish, proxmox switch on and off: leave startup and shutdown out, or put the
                    driver into them'
                - rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60
                    > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds)
                    && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300))
                    || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds
                    + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                  message: 'hardAfterSeconds leaves no time to cut the machine: timeoutSeconds must be at least
                    60 more'
                  fieldPath: .timeoutSeconds
                - rule: '!has(self.sleep) || !((has(self.ipmi) && has(self.ipmi.hardAfterSeconds)) || (has(self.redfish)
                    && has(self.redfish.hardAfterSeconds)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds))
                    || (has(self.shutdown) && (has(self.shutdown.plug) || has(self.shutdown.mqtt) || has(self.shutdown.snmp)
                    || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardAfterSeconds)) || (has(self.shutdown.redfish)
                    && has(self.shutdown.redfish.hardAfterSeconds)) || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardAfterSeconds))
                    || (has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, has(one.plug) || has(one.mqtt)
                    || has(one.snmp) || (has(one.ipmi) && has(one.ipmi.hardAfterSeconds)) || (has(one.redfish) &&
                    has(one.redfish.hardAfterSeconds)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds)))))))'
                  message: 'a machine that sleeps would lose what it has in memory: leave sleep out, or plugs and
                    hardAfterSeconds'
                  fieldPath: .sleep
              startupPodSpec:
                description: What switches the machine on, by a script of one's own.
                type: object
                properties:
                  image:
                    description: The container's image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not an image: use no spaces'
                      messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                  command:
                    description: The command, instead of the image's entrypoint.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  args:
                    description: Arguments of the command.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  env:
                    description: Environment variables; secrets belong into `volumes`.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the variable.
                          type: string
                          maxLength: 128
                          minLength: 1
                        value:
                          description: Its value, as it is.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a name of an environment variable: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use
                          letters, digits and underscores'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 64
                  volumes:
                    description: Secrets and ConfigMaps to mount.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the volume in the pod.
                          type: string
                          maxLength: 63
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            message: 'not a valid name: use lower-case letters, digits and dashes, beginning and
                              ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, beginning and ending with a letter or digit'''
                        mountPath:
                          description: Where its files appear, read-only.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a path to mount at: begin with / and use no colon'
                            messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use
                              no colon'''
                        secretName:
                          description: The Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                        configMapName:
                          description: The ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                      required:
                      - name
                      - mountPath
                      x-kubernetes-validations:
                      - rule: has(self.secretName) != has(self.configMapName)
                        message: exactly one of secretName and configMapName must be set
                        messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and
                          configMapName'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 16
                    x-kubernetes-validations:
                    - rule: self.all(one, self.exists_one(other, other.mountPath == one.mountPath))
                      message: 'two volumes have the same mountPath: choose another one for one of them'
                  serviceAccount:
                    description: 'Service account of the pod; by default one without rights and without a token.
                      The token of another one is

                      mounted if the manager is started with `--allowed-service-account` for it, for the time that
                      the script has.'
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and
                        ending with a letter or digit'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, beginning and ending with a letter or digit'''
                  ttlSecondsAfterFinished:
                    description: How long the finished Job is kept; at least 600, so that it outlives a restart
                      of the manager.
                    type: integer
                    format: int64
                    minimum: 600
                    maximum: 604800
                    default: 600
                  timeoutSeconds:
                    description: How long the command may take. What exceeds 300 is added to the claim's deadline.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 86400
                    default: 300
                  nodeSelector:
                    description: Labels of the nodes that may run the pod.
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
                  tolerations:
                    description: Tolerations, besides those for control-plane nodes that every lifecycle pod has.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: The taint's key; none with operator Exists tolerates everything.
                          type: string
                          maxLength: 316
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                              && self.matches('^([^/]{1,253}/)?[^/]*$')
                            message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                              like example.com/gpu'''
                        operator:
                          description: Exists, or Equal to compare `value` as well.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: The taint's value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, beginning and ending with a letter or digit'''
                        effect:
                          description: The taint's effect; none for all.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        tolerationSeconds:
                          description: How long a NoExecute taint is tolerated.
                          type: integer
                          format: int64
                      x-kubernetes-validations:
                      - rule: has(self.key) || (has(self.operator) && self.operator == 'Exists')
                        message: 'without a key the operator must be Exists, which tolerates every taint: name a
                          key, or use Exists'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'operator Exists takes no value: leave it out, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists:
                          leave it out, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds
                          out'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory
                      as request and limit.'
                    type: object
                    properties:
                      requests:
                        description: What the container is promised. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                      limits:
                        description: What the container may use at most.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                    x-kubernetes-validations:
                    - rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits)
                        || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0)'
                      message: 'a request is above its limit: lower the request or raise the limit'
                      messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) ||
                        !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key
                        in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) ||
                        quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower
                        the request or raise the limit'''
                      fieldPath: .requests
                    - rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0)))'
                      message: 'devices and huge pages are not shared: set the limit to what is requested'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages alone are refused: request cpu or memory beside them'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        stands alone: request cpu or memory beside it'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              shutdownPodSpec:
                description: What switches the machine off, by a script of one's own.
                type: object
                properties:
                  image:
                    description: The container's image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not an image: use no spaces'
                      messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                  command:
                    description: The command, instead of the image's entrypoint.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  args:
                    description: Arguments of the command.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  env:
                    description: Environment variables; secrets belong into `volumes`.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the variable.
                          type: string
                          maxLength: 128
                          minLength: 1
                        value:
                          description: Its value, as it is.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a name of an environment variable: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use
                          letters, digits and underscores'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 64
                  volumes:
                    description: Secrets and ConfigMaps to mount.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the volume in the pod.
                          type: string
                          maxLength: 63
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            message: 'not a valid name: use lower-case letters, digits and dashes, beginning and
                              ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, beginning and ending with a letter or digit'''
                        mountPath:
                          description: Where its files appear, read-only.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a path to mount at: begin with / and use no colon'
                            messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use
                              no colon'''
                        secretName:
                          description: The Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                        configMapName:
                          description: The ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                      required:
                      - name
                      - mountPath
                      x-kubernetes-validations:
                      - rule: has(self.secretName) != has(self.configMapName)
                        message: exactly one of secretName and configMapName must be set
                        messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and
                          configMapName'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 16
                    x-kubernetes-validations:
                    - rule: self.all(one, self.exists_one(other, other.mountPath == one.mountPath))
                      message: 'two volumes have the same mountPath: choose another one for one of them'
                  serviceAccount:
                    description: 'Service account of the pod; by default one without rights and without a token.
                      The token of another one is

                      mounted if the manager is started with `--allowed-service-account` for it, for the time that
                      the script has.'
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and
                        ending with a letter or digit'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, beginning and ending with a letter or digit'''
                  ttlSecondsAfterFinished:
                    description: How long the finished Job is kept; at least 600, so that it outlives a restart
                      of the manager.
                    type: integer
                    format: int64
                    minimum: 600
                    maximum: 604800
                    default: 600
                  timeoutSeconds:
                    description: How long the command may take. What exceeds 300 is added to the claim's deadline.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 86400
                    default: 300
                  nodeSelector:
                    description: Labels of the nodes that may run the pod.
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
                  tolerations:
                    description: Tolerations, besides those for control-plane nodes that every lifecycle pod has.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: The taint's key; none with operator Exists tolerates everything.
                          type: string
                          maxLength: 316
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                              && self.matches('^([^/]{1,253}/)?[^/]*$')
                            message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                              like example.com/gpu'''
                        operator:
                          description: Exists, or Equal to compare `value` as well.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: The taint's value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, beginning and ending with a letter or digit'''
                        effect:
                          description: The taint's effect; none for all.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        tolerationSeconds:
                          description: How long a NoExecute taint is tolerated.
                          type: integer
                          format: int64
                      x-kubernetes-validations:
                      - rule: has(self.key) || (has(self.operator) && self.operator == 'Exists')
                        message: 'without a key the operator must be Exists, which tolerates every taint: name a
                          key, or use Exists'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'operator Exists takes no value: leave it out, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists:
                          leave it out, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds
                          out'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory
                      as request and limit.'
                    type: object
                    properties:
                      requests:
                        description: What the container is promised. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                      limits:
                        description: What the container may use at most.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                    x-kubernetes-validations:
                    - rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits)
                        || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0)'
                      message: 'a request is above its limit: lower the request or raise the limit'
                      messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) ||
                        !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key
                        in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) ||
                        quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower
                        the request or raise the limit'''
                      fieldPath: .requests
                    - rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0)))'
                      message: 'devices and huge pages are not shared: set the limit to what is requested'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages alone are refused: request cpu or memory beside them'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        stands alone: request cpu or memory beside it'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              reclaimPodSpec:
                description: What makes the machine leave the cluster and keep running, when its owner takes it
                  back.
                type: object
                properties:
                  image:
                    description: The container's image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not an image: use no spaces'
                      messageExpression: '''"'' + self + ''" is not an image: use no spaces'''
                  command:
                    description: The command, instead of the image's entrypoint.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  args:
                    description: Arguments of the command.
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                    x-kubernetes-list-type: atomic
                    maxItems: 128
                  env:
                    description: Environment variables; secrets belong into `volumes`.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the variable.
                          type: string
                          maxLength: 128
                          minLength: 1
                        value:
                          description: Its value, as it is.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a name of an environment variable: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a name of an environment variable: use
                          letters, digits and underscores'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 64
                  volumes:
                    description: Secrets and ConfigMaps to mount.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the volume in the pod.
                          type: string
                          maxLength: 63
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            message: 'not a valid name: use lower-case letters, digits and dashes, beginning and
                              ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, beginning and ending with a letter or digit'''
                        mountPath:
                          description: Where its files appear, read-only.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a path to mount at: begin with / and use no colon'
                            messageExpression: '''"'' + self + ''" is not a path to mount at: begin with / and use
                              no colon'''
                        secretName:
                          description: The Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                        configMapName:
                          description: The ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning
                              and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, beginning and ending with a letter or digit'''
                      required:
                      - name
                      - mountPath
                      x-kubernetes-validations:
                      - rule: has(self.secretName) != has(self.configMapName)
                        message: exactly one of secretName and configMapName must be set
                        messageExpression: '''volume "'' + self.name + ''" must set exactly one of secretName and
                          configMapName'''
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                    maxItems: 16
                    x-kubernetes-validations:
                    - rule: self.all(one, self.exists_one(other, other.mountPath == one.mountPath))
                      message: 'two volumes have the same mountPath: choose another one for one of them'
                  serviceAccount:
                    description: 'Service account of the pod; by default one without rights and without a token.
                      The token of another one is

                      mounted if the manager is started with `--allowed-service-account` for it, for the time that
                      the script has.'
                    type: string
                    maxLength: 253
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, beginning and
                        ending with a letter or digit'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, beginning and ending with a letter or digit'''
                  ttlSecondsAfterFinished:
                    description: How long the finished Job is kept; at least 600, so that it outlives a restart
                      of the manager.
                    type: integer
                    format: int64
                    minimum: 600
                    maximum: 604800
                    default: 600
                  timeoutSeconds:
                    description: How long the command may take. What exceeds 300 is added to the claim's deadline.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 86400
                    default: 300
                  nodeSelector:
                    description: Labels of the nodes that may run the pod.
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
                  tolerations:
                    description: Tolerations, besides those for control-plane nodes that every lifecycle pod has.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: The taint's key; none with operator Exists tolerates everything.
                          type: string
                          maxLength: 316
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                              && self.matches('^([^/]{1,253}/)?[^/]*$')
                            message: 'not a valid key: write NAME or DOMAIN/NAME, like example.com/gpu'
                            messageExpression: '''"'' + self + ''" is not a valid key: write NAME or DOMAIN/NAME,
                              like example.com/gpu'''
                        operator:
                          description: Exists, or Equal to compare `value` as well.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: The taint's value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              beginning and ending with a letter or digit'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, beginning and ending with a letter or digit'''
                        effect:
                          description: The taint's effect; none for all.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        tolerationSeconds:
                          description: How long a NoExecute taint is tolerated.
                          type: integer
                          format: int64
                      x-kubernetes-validations:
                      - rule: has(self.key) || (has(self.operator) && self.operator == 'Exists')
                        message: 'without a key the operator must be Exists, which tolerates every taint: name a
                          key, or use Exists'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'operator Exists takes no value: leave it out, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" cannot stand beside operator Exists:
                          leave it out, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds
                          out'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: 'Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory
                      as request and limit.'
                    type: object
                    properties:
                      requests:
                        description: What the container is promised. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                      limits:
                        description: What the container may use at most.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: write a number with at most one suffix and no space, like
                              "16", "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most
                              one suffix and no space, like "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                            like example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi, or a
                            device as DOMAIN/NAME, like example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'a device comes in whole pieces: write a whole number'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not a whole number: a device comes in whole pieces, write one like "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'huge pages come whole: write a multiple of their size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is no multiple of the size of a page: huge pages come whole'''
                    x-kubernetes-validations:
                    - rule: '!(has(self.requests) && has(self.limits)) || self.requests.all(key, !(key in self.limits)
                        || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0)'
                      message: 'a request is above its limit: lower the request or raise the limit'
                      messageExpression: 'self.requests.filter(key, !(!(key in self.limits) || !(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0] + '' "'' + self.requests[self.requests.filter(key, !(!(key in self.limits) ||
                        !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        <= 0))[0]] + ''" is above its limit "'' + self.limits[self.requests.filter(key, !(!(key
                        in self.limits) || !(isQuantity(self.requests[key]) && isQuantity(self.limits[key])) ||
                        quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0))[0]] + ''": lower
                        the request or raise the limit'''
                      fieldPath: .requests
                    - rule: '!has(self.requests) || self.requests.all(key, !((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0)))'
                      message: 'devices and huge pages are not shared: set the limit to what is requested'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        has no equal limit: devices and huge pages are not shared, set the limit to what is requested'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages alone are refused: request cpu or memory beside them'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        stands alone: request cpu or memory beside it'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              pricing:
                description: What the machine costs.
                type: object
                properties:
                  hourlyRate:
                    description: What an hour of the machine costs; the cheapest free machine is switched on first.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                      message: 'not a rate: write a decimal number in quotes, like "0.012"'
                      messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like
                        "0.012"'''
                    default: '0'
                  podRate:
                    description: What an hour of a pod on it costs.
                    type: string
                    maxLength: 16
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                      message: 'not a rate: write a decimal number in quotes, like "0.012"'
                      messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes, like
                        "0.012"'''
                    default: '0'
              watts:
                description: What the machine draws, for the energy report.
                type: object
                properties:
                  idle:
                    description: Watts while nothing runs.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100000
                  max:
                    description: Watts under full load.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100000
                  standby:
                    description: Watts while it is off.
                    type: integer
                    format: int64
                    minimum: 0
                    maximum: 100000
                x-kubernetes-validations:
                - rule: '!has(self.idle) || !has(self.max) || self.max == 0 || self.idle <= self.max'
                  message: 'watts.idle is greater than watts.max: exchange them'
              circuit:
                description: The electrical circuit of the machine, to have few machines draw their starting current
                  at once.
                type: object
                properties:
                  name:
                    description: Its name; slots of any pool that give the same one hang on it together.
                    type: string
                    maxLength: 63
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      message: 'not a valid name: use lower-case letters, digits and dashes, beginning and ending
                        with a letter or digit'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits
                        and dashes, beginning and ending with a letter or digit'''
                  maxBooting:
                    description: How many of its machines may boot at once. Where its slots say different numbers,
                      the smallest counts.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 1000
                    default: 1
                required:
                - name
              capacity:
                description: Resources of this machine, where they differ from the pool's template.
                type: object
                additionalProperties:
                  type: string
                  maxLength: 32
                  minLength: 1
                  x-kubernetes-validations:
                  - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                    message: 'not a quantity: write a number with at most one suffix and no space, like "16", "500m"
                      or "32Gi"'
                    messageExpression: '''"'' + self + ''" is not a quantity: write a number with at most one suffix
                      and no space, like "16", "500m" or "32Gi"'''
                maxProperties: 32
                x-kubernetes-validations:
                - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                    && key.matches('^([^/]{1,253}/)?[^/]*$'))
                  message: a key is not NAME or DOMAIN/NAME, like example.com/rack
                  messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                    && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a key: write NAME or DOMAIN/NAME,
                    like example.com/rack'''
              nodeLabels:
                description: Labels put on this machine's node, besides the pool's.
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
              nodeTaints:
                description: Taints put on this machine's node, besides the pool's.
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
              taintsToRemove:
                description: Taints taken off the node when it is ready.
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
              killIfCommands:
                description: When a process of the machine's owner matches one of these, the machine is given back
                  at once (opt-in).
                type: array
                items:
                  type: string
                  maxLength: 256
                  minLength: 1
                x-kubernetes-list-type: set
                maxItems: 64
              paused:
                description: No new claims are offered for this slot; what runs goes on.
                type: boolean
              allowControlPlane:
                description: The machine may be switched off though it has a control-plane role or hosts the only
                  manager.
                type: boolean
            required:
            - kubernetesNodeName
            x-kubernetes-validations:
            - rule: has(self.startupPodSpec) != (has(self.power) && (has(self.power.startup) || has(self.power.ipmi)
                || has(self.power.redfish) || has(self.power.proxmox)))
              message: 'exactly one thing switches the machine on: a driver in power, or startupPodSpec'
              fieldPath: .startupPodSpec
            - rule: has(self.shutdownPodSpec) != (has(self.power) && (has(self.power.shutdown) || has(self.power.ipmi)
                || has(self.power.redfish) || has(self.power.proxmox)))
              message: 'exactly one thing switches the machine off: a driver in power, or shutdownPodSpec'
              fieldPath: .shutdownPodSpec
          status:
            type: object
            description: Reports. No code reads them to choose an operation; the few readers of lastClaim are listed
              in a test.
            properties:
              powerState:
                description: 'Observed power: on iff the node''s Ready condition is True. The condition Observed
                  says what is known.'
                type: string
                enum:
                - 'on'
                - 'off'
              phase:
                description: What the slot reports; computed from claim, power and usability, and input to nothing.
                type: string
                enum:
                - 'off'
                - pending
                - booting
                - ready
                - draining
                - reclaimed
              claim:
                description: The live claim that owns the slot, empty without one; shown by `kubectl get`, written
                  with the phase.
                type: string
                maxLength: 253
              lastClaim:
                description: Digest of the claim that ended last.
                type: object
                properties:
                  name:
                    description: Name of the claim.
                    type: string
                    maxLength: 253
                  uid:
                    description: Identity of the claim.
                    type: string
                    maxLength: 64
                  phase:
                    description: How it ended.
                    type: string
                    enum:
                    - pending
                    - booting
                    - ready
                    - failed
                    - completed
                  attempt:
                    description: Which consecutive attempt it was.
                    type: integer
                    format: int64
                  call:
                    description: Who had asked for the machine.
                    type: string
                    enum:
                    - IncreaseSize
                    - Manual
                    - Schedule
                    - Adopt
                  group:
                    description: The pool that it was asked for.
                    type: string
                    maxLength: 253
                  reason:
                    description: Why it ended.
                    type: string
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
                  requestedAt:
                    description: When it was asked for.
                    type: string
                    format: date-time
                  deadlineAt:
                    description: When its boot had to be done, if that never happened.
                    type: string
                    format: date-time
                  finishedAt:
                    description: When it ended.
                    type: string
                    format: date-time
                  withdrawnAt:
                    description: When somebody withdrew it; absent if it ended without that.
                    type: string
                    format: date-time
                  reachedReady:
                    description: Whether its machine ever took work.
                    type: boolean
                  streakAt:
                    description: When the present streak of failed boots last grew.
                    type: string
                    format: date-time
                  energy:
                    description: What the machine used for it.
                    type: object
                    properties:
                      onSeconds:
                        description: How long the machine was on for it.
                        type: integer
                        format: int64
                        minimum: 0
                      joules:
                        description: Its energy; absent with neither a meter nor `watts.idle`.
                        type: integer
                        format: int64
                        minimum: 0
                      source:
                        description: Where `joules` comes from.
                        type: string
                        enum:
                        - measured
                        - declared
                        - mixed
                required:
                - name
                - phase
              lastTransitionTime:
                description: When the phase last changed.
                type: string
                format: date-time
              previousPhase:
                description: The phase before this one.
                type: string
                enum:
                - 'off'
                - pending
                - booting
                - ready
                - draining
                - reclaimed
              recentTransitions:
                description: The last changes of the phase, in the order they were written; at most 32 of the last
                  24 hours.
                type: array
                items:
                  type: object
                  properties:
                    at:
                      description: When it was written.
                      type: string
                      format: date-time
                    from:
                      description: The phase before; absent for a slot's first.
                      type: string
                      enum:
                      - 'off'
                      - pending
                      - booting
                      - ready
                      - draining
                      - reclaimed
                    to:
                      description: The phase from then on.
                      type: string
                      enum:
                      - 'off'
                      - pending
                      - booting
                      - ready
                      - draining
                      - reclaimed
                    claim:
                      description: The claim that owned the slot.
                      type: string
                      maxLength: 253
                    reason:
                      description: Why, in a word.
                      type: string
                      maxLength: 256
                  required:
                  - at
                  - to
                x-kubernetes-list-type: atomic
                maxItems: 512
              recentActivations:
                description: When the machine booted, in the last 24 hours; at most 512.
                type: array
                items:
                  type: string
                  format: date-time
                x-kubernetes-list-type: atomic
                maxItems: 4096
              activationsTotal:
                description: How often the machine was booted since the slot exists.
                type: integer
                format: int64
              activationsLast24H:
                description: 'How often it was booted in the last 24 hours: the length of `recentActivations`.'
                type: integer
                format: int64
              energy:
                description: 'What the machine used. It changes only with phase or power: `homelab-autoscaler energy`
                  adds the time since.'
                type: object
                properties:
                  since:
                    description: When the record began.
                    type: string
                    format: date-time
                  open:
                    description: The time since the last change, which is in no day yet.
                    type: object
                    properties:
                      from:
                        description: When it began.
                        type: string
                        format: date-time
                      state:
                        description: What it counts as.
                        type: string
                        enum:
                        - 'on'
                        - 'off'
                        - unknown
                      watts:
                        description: What the slot declared for this state; absent if it declared nothing.
                        type: integer
                        format: int64
                        minimum: 0
                      savedWatts:
                        description: How much less that is than `watts.idle`.
                        type: integer
                        format: int64
                        minimum: 0
                      source:
                        description: How it will be counted when it ends; absent during a boot, until the startup
                          Job has told.
                        type: string
                        enum:
                        - measured
                        - declared
                        - mixed
                      meterJoules:
                        description: The meter's total, as the startup Job read it.
                        type: integer
                        format: int64
                        minimum: 0
                      pricePerKWh:
                        description: The pool's price when it began, for the counter of cost.
                        type: string
                        maxLength: 16
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9]+([.][0-9]+)?$')
                          message: 'not a rate: write a decimal number in quotes, like "0.012"'
                          messageExpression: '''"'' + self + ''" is not a rate: write a decimal number in quotes,
                            like "0.012"'''
                    required:
                    - from
                    - state
                  days:
                    description: The last 31 days, oldest first.
                    type: array
                    items:
                      type: object
                      properties:
                        date:
                          description: The day, like `2026-03-29`.
                          type: string
                          maxLength: 10
                          minLength: 10
                        onSeconds:
                          description: How long the machine was on.
                          type: integer
                          format: int64
                          minimum: 0
                        joules:
                          description: Its energy, on and off.
                          type: integer
                          format: int64
                          minimum: 0
                        measured:
                          description: Whether all of `joules` comes from a meter.
                          type: boolean
                        measuredJoules:
                          description: How much of `joules` comes from a meter.
                          type: integer
                          format: int64
                          minimum: 0
                        savedJoules:
                          description: What it would have used more, had it idled instead of being off.
                          type: integer
                          format: int64
                          minimum: 0
                        unknownSeconds:
                          description: How long nobody knew whether it was on.
                          type: integer
                          format: int64
                          minimum: 0
                        unratedSeconds:
                          description: 'The part of `onSeconds` with neither a meter nor `watts.idle`: its energy
                            is not in `joules`.'
                          type: integer
                          format: int64
                          minimum: 0
                      required:
                      - date
                      - onSeconds
                      - joules
                      - measured
                    x-kubernetes-list-type: atomic
                    maxItems: 31
                  totalJoules:
                    description: Energy since the record began, without the open stretch. It never falls.
                    type: integer
                    format: int64
                    minimum: 0
                  lastSession:
                    description: The last time on that is over; a claim's energy is taken from it.
                    type: object
                    properties:
                      from:
                        description: When it went on.
                        type: string
                        format: date-time
                      until:
                        description: When that ended.
                        type: string
                        format: date-time
                      watts:
                        description: What the slot declared for it.
                        type: integer
                        format: int64
                        minimum: 0
                      measuredJoules:
                        description: The difference of the meter's totals; absent unless both were read.
                        type: integer
                        format: int64
                        minimum: 0
                    required:
                    - from
                    - until
                  counters:
                    description: What the metrics count, without the open stretch. Each manager begins them anew.
                    type: object
                    properties:
                      since:
                        description: When that manager began.
                        type: string
                        format: date-time
                      onSeconds:
                        description: Time on.
                        type: integer
                        format: int64
                        minimum: 0
                      measuredJoules:
                        description: Energy by a meter.
                        type: integer
                        format: int64
                        minimum: 0
                      declaredJoules:
                        description: Energy by declared watts.
                        type: integer
                        format: int64
                        minimum: 0
                      savedJoules:
                        description: Energy saved.
                        type: integer
                        format: int64
                        minimum: 0
                      costMicros:
                        description: Cost, in millionths of the currency.
                        type: integer
                        format: int64
                        minimum: 0
                    required:
                    - since
                required:
                - since
                - open
              conditions:
                description: Conditions of the slot; see docs/reasons.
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
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: What the slot reports.
    - name: Power
      type: string
      jsonPath: .status.conditions[?(@.type=="Observed")].reason
      description: 'What is known of the machine: On, OnNotReady, Silent, Off, NoNode or Unknown.'
    - name: Group
      type: string
      jsonPath: .metadata.labels.infra\.homecluster\.dev/group
      description: The pool.
    - name: Claim
      type: string
      jsonPath: .status.claim
      description: The live claim that wants the machine.
    - name: Since
      type: date
      jsonPath: .status.lastTransitionTime
      description: Time since the phase changed.
    - name: 24h
      type: integer
      jsonPath: .status.activationsLast24H
      description: Boots in the last 24 hours.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: Usable
      type: string
      jsonPath: .status.conditions[?(@.type=="Usable")].message
      description: Why the machine cannot take work, if it cannot.
      priority: 1
    - name: Node
      type: string
      jsonPath: .spec.kubernetesNodeName
      description: Name of the machine's Kubernetes node.
      priority: 1
    - name: Last-Claim
      type: string
      jsonPath: .status.lastClaim.name
      description: The claim that ended last.
      priority: 1
    - name: Reason
      type: string
      jsonPath: .status.lastClaim.reason
      description: Why that claim ended.
      priority: 1
