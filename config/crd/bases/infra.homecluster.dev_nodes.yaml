# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nodes.infra.homecluster.dev
  annotations:
    homelab-autoscaler.dev/schema: '24'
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
    - homelab-autoscaler
  scope: Namespaced
  versions:
  - name: v2alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: A slot, which describes one physical machine. It is not the Kubernetes Node that the kubelet
          registers.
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
            description: '`Node`.'
          metadata:
            type: object
          spec:
            description: The machine and how to power it on and off.
            type: object
            properties:
              kubernetesNodeName:
                description: Node name that the machine's kubelet registers. It cannot change while a claim is active.
                type: string
                maxLength: 253
                minLength: 1
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or
                    digit at each end'
                  messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits, dashes
                    and dots, with a letter or digit at each end'''
              probe:
                description: 'For a machine that is not a Kubernetes node: how the operator sees that it is on.
                  Its shutdown is optional.'
                type: object
                properties:
                  tcpSocket:
                    description: Succeeds if a connection can be opened.
                    type: object
                    properties:
                      host:
                        description: Host name or IP address of the machine.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                          message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                            scheme, port or user'
                          messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name
                            or an IP address, without brackets, scheme, port or user'''
                      port:
                        description: Port number.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 65535
                    required:
                    - host
                    - port
                  httpGet:
                    description: Succeeds if the status is from 200 to 399. Redirects are not followed.
                    type: object
                    properties:
                      host:
                        description: Host name or IP address of the machine.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                          message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                            scheme, port or user'
                          messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name
                            or an IP address, without brackets, scheme, port or user'''
                      port:
                        description: Port number.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 65535
                      path:
                        description: Path of the request.
                        type: string
                        maxLength: 256
                        x-kubernetes-validations:
                        - rule: self.matches('^/[!-~]*$')
                          message: 'not a path: begin with a slash and use no spaces'
                          messageExpression: '''"'' + self + ''" is not a path: begin with a slash and use no spaces'''
                        default: /
                      scheme:
                        description: As in Kubernetes, the certificate of an HTTPS server is not verified.
                        type: string
                        enum:
                        - HTTP
                        - HTTPS
                        default: HTTP
                    required:
                    - host
                    - port
                  timeoutSeconds:
                    description: Timeout of one attempt.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 10
                    default: 1
                  readiness:
                    description: A second probe, for the machine's service. A claim becomes ready when both probes
                      succeed.
                    type: object
                    properties:
                      tcpSocket:
                        description: Succeeds if a connection can be opened.
                        type: object
                        properties:
                          host:
                            description: Host name or IP address of the machine.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            description: Port number.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                        required:
                        - host
                        - port
                      httpGet:
                        description: Succeeds if the status is from 200 to 399. Redirects are not followed.
                        type: object
                        properties:
                          host:
                            description: Host name or IP address of the machine.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            description: Port number.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                          path:
                            description: Path of the request.
                            type: string
                            maxLength: 256
                            x-kubernetes-validations:
                            - rule: self.matches('^/[!-~]*$')
                              message: 'not a path: begin with a slash and use no spaces'
                              messageExpression: '''"'' + self + ''" is not a path: begin with a slash and use no
                                spaces'''
                            default: /
                          scheme:
                            description: As in Kubernetes, the certificate of an HTTPS server is not verified.
                            type: string
                            enum:
                            - HTTP
                            - HTTPS
                            default: HTTP
                        required:
                        - host
                        - port
                      timeoutSeconds:
                        description: Timeout of one attempt.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 10
                        default: 1
                    x-kubernetes-validations:
                    - rule: has(self.tcpSocket) != has(self.httpGet)
                      message: set exactly one of tcpSocket, httpGet
                  aliases:
                    description: Other names and addresses of the machine that volumes use. They are not probed.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      minLength: 1
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                        message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                          scheme, port or user'
                        messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name or
                          an IP address, without brackets, scheme, port or user'''
                    x-kubernetes-list-type: set
                    maxItems: 16
                x-kubernetes-validations:
                - rule: has(self.tcpSocket) != has(self.httpGet)
                  message: set exactly one of tcpSocket, httpGet
              wakeOnConnection:
                description: Wakes a machine with a probe when a client connects to it. Needs the Helm value `wakeOnConnection.enabled`.
                type: object
                properties:
                  ports:
                    description: A connection to one of these ports wakes the machine, for example 445 for SMB.
                    type: array
                    items:
                      type: integer
                      format: int64
                      x-kubernetes-validations:
                      - rule: self >= 1 && self <= 65535
                        message: 'not a port: use a number from 1 to 65535'
                    x-kubernetes-list-type: set
                    minItems: 1
                    maxItems: 16
                  ignoreClients:
                    description: IPv4 addresses and CIDR ranges whose connections never wake the machine.
                    type: array
                    items:
                      type: string
                      maxLength: 64
                      x-kubernetes-validations:
                      - rule: self.matches('^((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?$')
                        message: 'not an IPv4 address or range: write it like 192.168.1.9 or 192.168.1.0/28'
                        messageExpression: '''"'' + self + ''" is not an IPv4 address or range: write it like 192.168.1.9
                          or 192.168.1.0/28'''
                    x-kubernetes-list-type: set
                    maxItems: 32
                required:
                - ports
                nullable: true
              dependsOn:
                description: Slots in this namespace whose machines must be on while this one is, for example its
                  hypervisor.
                type: array
                items:
                  type: string
                  maxLength: 253
                  minLength: 1
                  x-kubernetes-validations:
                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter or
                      digit at each end'
                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                      dashes and dots, with a letter or digit at each end'''
                x-kubernetes-list-type: set
                maxItems: 8
              power:
                description: Built-in power drivers. Power-on and power-off each need either a driver or a custom
                  pod.
                type: object
                properties:
                  sleep:
                    description: 'Set if the shutdown suspends or hibernates the machine. Its Node object is then
                      kept.


                      Use `restart` if it restarts its kubelet on resume. Otherwise use `keepNode`, which overrides
                      `nodeObjects: Delete`.'
                    type: string
                    enum:
                    - restart
                    - keepNode
                  ipmi:
                    description: Power on and off through a BMC with IPMI.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Force power off if the machine is still on this long after a graceful shutdown
                          request. Default: never.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Force power off immediately if the device does not support graceful shutdown.
                        type: boolean
                      address:
                        description: Host name or IP address of the BMC.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                          message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                            scheme, port or user'
                          messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name
                            or an IP address, without brackets, scheme, port or user'''
                      port:
                        description: UDP port of the BMC.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 65535
                        default: 623
                      secretName:
                        description: Secret with `username` and `password`.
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
                    - secretName
                  redfish:
                    description: Power on and off through a BMC with Redfish.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Force power off if the machine is still on this long after a graceful shutdown
                          request. Default: never.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Force power off immediately if the device does not support graceful shutdown.
                        type: boolean
                      address:
                        description: URL of the device, for example `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'the address must not contain credentials or a query: put the username and password
                            in the Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not a valid URL: use https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                      caSecretName:
                        description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                          or `insecureSkipVerify`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      certificateSha256:
                        description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed certificate.
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: Accept any certificate. An attacker on the network can then read the password.
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                      legacyTls:
                        description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                          small keys and unsafe renegotiation.'
                        type: boolean
                      system:
                        description: ID of the system, if the BMC manages several.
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
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                    required:
                    - address
                    - secretName
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; for http, set none of them'
                  amt:
                    description: Power on and off through Intel AMT.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Force power off if the machine is still on this long after a graceful shutdown
                          request. Default: never.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Force power off immediately if the device does not support graceful shutdown.
                        type: boolean
                      address:
                        description: URL of the device, for example `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'the address must not contain credentials or a query: put the username and password
                            in the Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not a valid URL: use https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                      caSecretName:
                        description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                          or `insecureSkipVerify`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      certificateSha256:
                        description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed certificate.
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: Accept any certificate. An attacker on the network can then read the password.
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                      legacyTls:
                        description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                          small keys and unsafe renegotiation.'
                        type: boolean
                      secretName:
                        description: Secret with `username` and `password`.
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
                    - secretName
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; for http, set none of them'
                  proxmox:
                    description: Power a Proxmox VE virtual machine on and off.
                    type: object
                    properties:
                      hardAfterSeconds:
                        description: 'Force power off if the machine is still on this long after a graceful shutdown
                          request. Default: never.'
                        type: integer
                        format: int64
                        minimum: 10
                        maximum: 3600
                      hardIfNoSoft:
                        description: Force power off immediately if the device does not support graceful shutdown.
                        type: boolean
                      address:
                        description: URL of the device, for example `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'the address must not contain credentials or a query: put the username and password
                            in the Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not a valid URL: use https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                      caSecretName:
                        description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                          or `insecureSkipVerify`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      certificateSha256:
                        description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed certificate.
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: Accept any certificate. An attacker on the network can then read the password.
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                      legacyTls:
                        description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                          small keys and unsafe renegotiation.'
                        type: boolean
                      node:
                        description: Proxmox node to try first. The guest is found on any node of the cluster.
                        type: string
                        maxLength: 253
                        minLength: 1
                      vmid:
                        description: ID of the virtual machine or container.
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
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                    required:
                    - address
                    - vmid
                    - secretName
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; for http, set none of them'
                  timeoutSeconds:
                    description: Timeout of a power operation if one driver handles both directions. Defaults to
                      300.
                    type: integer
                    format: int64
                    minimum: 30
                    maximum: 3600
                  startup:
                    description: How to power the machine on. Set exactly one driver.
                    type: object
                    properties:
                      timeoutSeconds:
                        description: Timeout of the Job. For a startup, any time above 300 extends the claim's deadline.
                        type: integer
                        format: int64
                        minimum: 30
                        maximum: 3600
                        default: 300
                      nodeSelector:
                        description: Labels of the nodes that may run the Job. Select nodes that can reach the device.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        maxProperties: 64
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                      tolerations:
                        description: Tolerations, in addition to the default ones for control plane nodes.
                        type: array
                        items:
                          type: object
                          properties:
                            key:
                              description: Taint key. Omit it with operator Exists to tolerate all taints.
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
                              description: Exists, or Equal to also compare `value`.
                              type: string
                              enum:
                              - Exists
                              - Equal
                            value:
                              description: Taint value.
                              type: string
                              maxLength: 63
                              x-kubernetes-validations:
                              - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                  with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                  digits, dashes, dots and underscores, with a letter or digit at each end'''
                            effect:
                              description: Taint effect. Omit it to match all effects.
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
                            message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate
                              every taint'
                            fieldPath: .operator
                          - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                              == '''''
                            message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists:
                              remove it, or use operator Equal'''
                            fieldPath: .value
                          - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                            message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                            fieldPath: .tolerationSeconds
                        x-kubernetes-list-type: atomic
                        maxItems: 32
                      wakeOnLan:
                        description: Send a Wake-on-LAN packet. Requires the Helm value `wakeOnLan.enabled=true`.
                        type: object
                        properties:
                          mac:
                            description: MAC address of the machine's network card.
                            type: string
                            maxLength: 32
                            x-kubernetes-validations:
                            - rule: self.matches('^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$')
                              message: 'this is not a MAC address: use the form 52:54:00:12:34:56'
                              messageExpression: '''"'' + self + ''" is not a MAC address: use the form 52:54:00:12:34:56'''
                          broadcast:
                            description: Broadcast address to send to. Defaults to that of the machine's subnet.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            description: UDP destination port of the packet.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 9
                          secureOnSecretName:
                            description: Secret with the SecureOn password in `secureOn`, formatted like a MAC address.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          interface:
                            description: Interface to send from. Defaults to every interface that leads to the machine's
                              network.
                            type: string
                            maxLength: 15
                            minLength: 1
                          lan:
                            description: Value of the label `node-restriction.kubernetes.io/homelab-wake` on the
                              nodes in the machine's network.
                            type: string
                            maxLength: 63
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                              message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                with a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                                dashes, dots and underscores, with a letter or digit at each end'''
                            default: 'true'
                        required:
                        - mac
                      ssh:
                        description: 'Run a command on a host that controls the machine, such as a hypervisor. Requires
                          `otherHost: true`.'
                        type: object
                        properties:
                          host:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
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
                                digits, dashes and dots, with a letter or digit at each end'''
                          hostKey:
                            type: string
                            maxLength: 2048
                            minLength: 16
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                              messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler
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
                          message: 'otherHost requires a command, because the default command would power off that
                            host: set command'
                          fieldPath: .command
                      ipmi:
                        description: Use a BMC with IPMI.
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
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 623
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                      redfish:
                        description: Use a BMC with Redfish.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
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
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      amt:
                        description: Use Intel AMT.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      plug:
                        description: Use a smart plug. The machine must boot when power is restored.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Remove power only after a working meter stays below this value. Required
                              unless `cutRunning` is set.
                            type: number
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Remove power without a meter, unless an earlier step failed to shut down
                              the machine. Data may be lost.
                            type: boolean
                          address:
                            description: URL of the device, for example `https://10.0.0.21`.
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                              or `insecureSkipVerify`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed
                              certificate.
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            description: Accept any certificate. An attacker on the network can then read the password.
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                              small keys and unsafe renegotiation.'
                            type: boolean
                          kind:
                            description: API of the device. A Gen1 Shelly with a password needs `shelly-gen1`, which
                              sends the password unencrypted.
                            type: string
                            enum:
                            - shelly
                            - shelly-gen1
                            - tasmota
                            - homeassistant
                          entity:
                            description: 'Home Assistant switch, button or script. For other kinds, the relay number
                              (default: the first).'
                            type: string
                            maxLength: 255
                            minLength: 1
                          stateEntity:
                            description: Home Assistant entity that is on while the machine is on, for example a
                              binary sensor on its power LED.
                            type: string
                            maxLength: 255
                            minLength: 1
                          toggle:
                            description: 'Triggering `entity` reverses the power state. Default: true for a button
                              or script, false for a switch.'
                            type: boolean
                          offEffect:
                            description: 'Whether `entity` shuts down or removes power. Default for a switch: `cutPower`.
                              Others have no default.'
                            type: string
                            enum:
                            - shutdown
                            - cutPower
                          powerEntity:
                            description: Home Assistant power sensor, for example `sensor.rack_1_power`.
                            type: string
                            maxLength: 255
                            minLength: 1
                          energyEntity:
                            description: Home Assistant total energy sensor, for example `sensor.rack_1_energy`.
                            type: string
                            maxLength: 255
                            minLength: 1
                          secretName:
                            description: 'Secret with `password` and an optional `username` (default: admin). For
                              Home Assistant, with `token`.'
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - kind
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                          message: 'kind homeassistant requires entity and secretName: set both'
                        - rule: self.kind == 'homeassistant' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))
                          message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                        - rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]''))
                            || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                          message: 'a button or script could reverse the power state: set stateEntity, or toggle:
                            false if it cannot'
                        - rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity)
                            && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect)
                            || self.offEffect == ''cutPower'')'
                          message: 'idleBelowWatts requires a switch that removes power: remove it, and set stateEntity'
                      mqtt:
                        description: Use a smart plug through an MQTT broker.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Remove power only after a working meter stays below this value. Required
                              unless `cutRunning` is set.
                            type: number
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Remove power without a meter, unless an earlier step failed to shut down
                              the machine. Data may be lost.
                            type: boolean
                          broker:
                            description: URL of the broker, for example `mqtts://10.0.0.5:8883`.
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^mqtts?://[^/ ]+$')
                              message: 'this is not a valid broker URL: use mqtts://HOST or mqtt://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST
                                or mqtt://HOST'''
                          secretName:
                            description: Secret with `username` and `password`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          caSecretName:
                            description: Secret with the CA of the broker's certificate in `ca.crt`. Defaults to
                              the system CAs.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          commandTopic:
                            description: Topic for commands, for example `zigbee2mqtt/rack-1/set`.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          stateTopic:
                            description: Topic on which the plug reports its state, for example `zigbee2mqtt/rack-1`.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          powerTopic:
                            description: Topic on which the plug reports its power draw. Defaults to `stateTopic`.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          availabilityTopic:
                            description: Topic that shows whether the plug is online, for example `zigbee2mqtt/rack-1/availability`.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          queryTopic:
                            description: Topic for state queries, for example `zigbee2mqtt/rack-1/get`. By default
                              no query is sent.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          queryPayload:
                            description: Payload of a state query. The default works for Zigbee2MQTT.
                            type: string
                            maxLength: 512
                            default: '{"state": ""}'
                          onPayload:
                            description: Payload that powers on.
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'ON'
                          offPayload:
                            description: Payload that powers off.
                            type: string
                            maxLength: 512
                            minLength: 1
                            default: 'OFF'
                          stateField:
                            description: Dotted path to the on/off value in the state JSON. Use "" if the payload
                              is plain text.
                            type: string
                            maxLength: 256
                            default: state
                          powerField:
                            description: Dotted path to the power in watts. A number selects an array element. Use
                              "" if the payload is plain text.
                            type: string
                            maxLength: 256
                            default: power
                        required:
                        - broker
                        - commandTopic
                        - stateTopic
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                          message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName'
                      proxmox:
                        description: Use a Proxmox VE virtual machine.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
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
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - vmid
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      snmp:
                        description: Use a PDU outlet or PoE port over SNMP.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Remove power only after a working meter stays below this value. Required
                              unless `cutRunning` is set.
                            type: number
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Remove power without a meter, unless an earlier step failed to shut down
                              the machine. Data may be lost.
                            type: boolean
                          address:
                            description: Host name or IP address of the PDU or switch.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            description: UDP port of the SNMP agent.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 161
                          outlet:
                            description: Number of the outlet, or index of the PoE port. Required unless the profile
                              is `custom`.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 2147483647
                          group:
                            description: Group index of the PoE port, which is the number of the switch in a stack.
                            type: integer
                            format: int64
                            minimum: 0
                            maximum: 2147483647
                            default: 1
                          profile:
                            description: Vendor of the PDU, `poe` for a PoE port, or `custom` for your own OIDs.
                            type: string
                            enum:
                            - apc
                            - cyberpower
                            - eaton
                            - raritan
                            - poe
                            - custom
                            default: apc
                          secretName:
                            description: Secret with `community` (SNMP v1 and v2c), or with `username`, `authPassword`
                              and `privPassword` (SNMP v3).
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          version:
                            description: SNMP version. Defaults to `v3`, or to `v2c` if the Secret has only a community.
                            type: string
                            enum:
                            - v1
                            - v2c
                            - v3
                          authProtocol:
                            description: SNMP v3 authentication protocol.
                            type: string
                            enum:
                            - MD5
                            - SHA
                            - SHA-224
                            - SHA-256
                            - SHA-384
                            - SHA-512
                            default: SHA
                          privProtocol:
                            description: SNMP v3 privacy protocol. `none` selects authNoPriv. Names that end in
                              `-C` are Cisco's variants.
                            type: string
                            enum:
                            - none
                            - DES
                            - AES
                            - AES-192
                            - AES-256
                            - AES-192-C
                            - AES-256-C
                            default: AES
                          commandOid:
                            description: 'For `custom`: the OID that switches the outlet.'
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          onValue:
                            description: 'For `custom`: the integer that powers on.'
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          offValue:
                            description: 'For `custom`: the integer that powers off.'
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          stateOid:
                            description: 'For `custom`: the OID of the outlet''s state. Defaults to `commandOid`.'
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          stateOnValue:
                            description: 'For `custom`: the state of an outlet that is on. Defaults to `onValue`.'
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          stateOffValue:
                            description: 'For `custom`: the state of an outlet that is off. Defaults to `offValue`.'
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          powerOid:
                            description: OID of the outlet's power draw. It replaces the profile's. `{outlet}` and
                              `{group}` stand for those fields.
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              message: 'this is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          powerDivisor:
                            description: The value of `powerOid` is divided by this number to get watts. Use 1000
                              for milliwatts.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000000
                            default: 1
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: has(self.outlet) || (has(self.profile) && self.profile == 'custom')
                          message: set outlet to the number of the outlet or PoE port
                        - rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid) && has(self.onValue)
                            && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid) || has(self.onValue)
                            || has(self.offValue) || has(self.stateOnValue))'
                          message: profile custom requires commandOid, onValue and offValue, and no other profile
                            uses them or stateOid
                        - rule: has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) ||
                            self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue)
                            || self.onValue != self.offValue)
                          message: 'on and off need different values: check onValue and offValue, and stateOnValue
                            and stateOffValue'
                        - rule: (!has(self.commandOid) || self.commandOid.contains('{outlet}') == has(self.outlet))
                            && (!has(self.stateOid) || self.stateOid.contains('{outlet}') == has(self.outlet)) &&
                            (!has(self.powerOid) || self.powerOid.contains('{outlet}') == has(self.outlet))
                          message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet} for
                            its number in each OID'
                      http:
                        description: Send a request to any HTTP API.
                        type: object
                        properties:
                          idleBelowWatts:
                            description: Remove power only after a working meter stays below this value. Required
                              unless `cutRunning` is set.
                            type: number
                            minimum: 1
                            maximum: 1000
                          cutRunning:
                            description: Remove power without a meter, unless an earlier step failed to shut down
                              the machine. Data may be lost.
                            type: boolean
                          address:
                            description: URL of the device, for example `https://10.0.0.21`.
                            type: string
                            maxLength: 512
                            minLength: 8
                            x-kubernetes-validations:
                            - rule: '!self.contains(''@'') && !self.contains(''?'')'
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              message: 'this is not a valid URL: use https://HOST or http://HOST'
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                              or `insecureSkipVerify`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed
                              certificate.
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            description: Accept any certificate. An attacker on the network can then read the password.
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                              small keys and unsafe renegotiation.'
                            type: boolean
                          secretName:
                            description: Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          auth:
                            description: Log in with the Secret's `username` and `password`, or with its `token`
                              for `bearer`.
                            type: string
                            enum:
                            - basic
                            - digest
                            - bearer
                          powerOn:
                            description: Request that powers on. Required for a startup.
                            type: object
                            properties:
                              method:
                                description: HTTP method.
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                description: Path and query, starting with a slash.
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                description: Additional headers.
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                description: Body. It is JSON unless `headers` has a `Content-Type`.
                                type: string
                                maxLength: 4096
                              expect:
                                description: Regular expression that the response must contain. Use it if the API
                                  reports errors with status 200.
                                type: string
                                maxLength: 256
                                minLength: 1
                            required:
                            - path
                          powerOff:
                            description: Request that powers off. Required for a shutdown.
                            type: object
                            properties:
                              method:
                                description: HTTP method.
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                description: Path and query, starting with a slash.
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                description: Additional headers.
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                description: Body. It is JSON unless `headers` has a `Content-Type`.
                                type: string
                                maxLength: 4096
                              expect:
                                description: Regular expression that the response must contain. Use it if the API
                                  reports errors with status 200.
                                type: string
                                maxLength: 256
                                minLength: 1
                            required:
                            - path
                          offEffect:
                            description: Whether `powerOff` asks the operating system to shut down, or removes power
                              like a smart plug.
                            type: string
                            enum:
                            - shutdown
                            - cutPower
                          toggle:
                            description: The requests reverse the state, like a power button. They are sent once,
                              and only if `status` shows the need.
                            type: boolean
                          status:
                            description: Request that reads the state. It must change nothing. Without it, the result
                              of a command is not confirmed.
                            type: object
                            properties:
                              method:
                                description: HTTP method.
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                description: Path and query, starting with a slash.
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                description: Additional headers.
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                description: Body. It is JSON unless `headers` has a `Content-Type`.
                                type: string
                                maxLength: 4096
                              field:
                                description: Dotted path to the value in a JSON response, for example `relays.0.ison`.
                                type: string
                                maxLength: 256
                                minLength: 1
                              pattern:
                                description: Regular expression that finds the value in the response, or in `field`.
                                  Its first group is the value.
                                type: string
                                maxLength: 256
                                minLength: 1
                              onValues:
                                description: Values that mean on. Case is ignored.
                                type: array
                                items:
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                x-kubernetes-list-type: atomic
                                minItems: 1
                                maxItems: 8
                              offValues:
                                description: Values that mean off. Case is ignored.
                                type: array
                                items:
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                x-kubernetes-list-type: atomic
                                minItems: 1
                                maxItems: 8
                            required:
                            - path
                            - onValues
                            - offValues
                          meter:
                            description: Request that reads the power draw. It must change nothing.
                            type: object
                            properties:
                              method:
                                description: HTTP method.
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                description: Path and query, starting with a slash.
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                description: Additional headers.
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                description: Body. It is JSON unless `headers` has a `Content-Type`.
                                type: string
                                maxLength: 4096
                              field:
                                description: Dotted path to the value in a JSON response, for example `relays.0.ison`.
                                type: string
                                maxLength: 256
                                minLength: 1
                              pattern:
                                description: Regular expression that finds the value in the response, or in `field`.
                                  Its first group is the value.
                                type: string
                                maxLength: 256
                                minLength: 1
                              unit:
                                description: Unit of the value.
                                type: string
                                enum:
                                - W
                                - mW
                                - kW
                                default: W
                            required:
                            - path
                        required:
                        - address
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: '!has(self.powerOff) || has(self.offEffect)'
                          message: set offEffect to shutdown if powerOff asks the operating system to shut down,
                            or else to cutPower
                        - rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) || has(self.powerOff)
                            && has(self.offEffect) && self.offEffect == ''cutPower'''
                          message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                        - rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                          message: 'idleBelowWatts requires status and meter: set both'
                        - rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                          message: 'a toggle is sent only if the state is known: set status'
                        - rule: '!has(self.auth) || has(self.secretName)'
                          message: 'auth requires a Secret: set secretName'
                      after:
                        description: Custom container that runs after power-on, for example to notify Home Assistant.
                        type: object
                        properties:
                          image:
                            description: Container image.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.matches(''[[:space:]]'')'
                              message: 'not a valid image: remove the spaces'
                              messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                          command:
                            description: Command that replaces the image's entrypoint.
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
                            description: Environment variables. Use `volumes` for secrets.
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
                                  description: Literal value of the variable.
                                  type: string
                                  maxLength: 32768
                              required:
                              - name
                              x-kubernetes-validations:
                              - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                                message: 'not a valid environment variable name: use letters, digits and underscores'
                                messageExpression: '''"'' + self.name + ''" is not a valid environment variable
                                  name: use letters, digits and underscores'''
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
                                    message: 'not a valid name: use lower-case letters, digits and dashes, with
                                      a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits and dashes, with a letter or digit at each end'''
                                mountPath:
                                  description: Path of the read-only mount.
                                  type: string
                                  maxLength: 512
                                  minLength: 2
                                  x-kubernetes-validations:
                                  - rule: self.startsWith('/') && !self.contains(':')
                                    message: 'not a valid mount path: use an absolute path without colons'
                                    messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute
                                      path without colons'''
                                secretName:
                                  description: Secret to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                configMapName:
                                  description: ConfigMap to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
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
                              message: 'two volumes have the same mountPath: change one of them'
                        required:
                        - image
                        x-kubernetes-validations:
                        - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args)
                            ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry,
                            has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                          message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                            instead'
                    x-kubernetes-validations:
                    - rule: '[has(self.wakeOnLan), has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt),
                        has(self.plug), has(self.mqtt), has(self.proxmox), has(self.snmp), has(self.http)].filter(one,
                        one).size() == 1'
                      message: set exactly one of wakeOnLan, ssh, ipmi, redfish, amt, plug, mqtt, proxmox, snmp,
                        http
                    - rule: '!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)'
                      message: 'ssh cannot reach a machine that is off: set host to another host that can power
                        it on, and set otherHost: true'
                      fieldPath: .ssh
                    - rule: '!has(self.http) || has(self.http.powerOn)'
                      message: 'http has no request for this operation: set powerOn'
                      fieldPath: .http
                    - rule: '!has(self.wakeOnLan) || !has(self.after)'
                      message: 'custom containers are not allowed with wakeOnLan, whose Job uses hostNetwork: remove
                        the field after'
                      fieldPath: .after
                  shutdown:
                    description: How to power the machine off. Set exactly one driver, or `sequence`. A plug or
                      PDU alone needs `cutRunning`.
                    type: object
                    properties:
                      timeoutSeconds:
                        description: Timeout of the Job. For a startup, any time above 300 extends the claim's deadline.
                        type: integer
                        format: int64
                        minimum: 30
                        maximum: 3600
                        default: 300
                      nodeSelector:
                        description: Labels of the nodes that may run the Job. Select nodes that can reach the device.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        maxProperties: 64
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                      tolerations:
                        description: Tolerations, in addition to the default ones for control plane nodes.
                        type: array
                        items:
                          type: object
                          properties:
                            key:
                              description: Taint key. Omit it with operator Exists to tolerate all taints.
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
                              description: Exists, or Equal to also compare `value`.
                              type: string
                              enum:
                              - Exists
                              - Equal
                            value:
                              description: Taint value.
                              type: string
                              maxLength: 63
                              x-kubernetes-validations:
                              - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                                message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                                  with a letter or digit at each end'
                                messageExpression: '''"'' + self + ''" is not a valid label value: use letters,
                                  digits, dashes, dots and underscores, with a letter or digit at each end'''
                            effect:
                              description: Taint effect. Omit it to match all effects.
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
                            message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate
                              every taint'
                            fieldPath: .operator
                          - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                              == '''''
                            message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                            messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists:
                              remove it, or use operator Equal'''
                            fieldPath: .value
                          - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                            message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                            fieldPath: .tolerationSeconds
                        x-kubernetes-list-type: atomic
                        maxItems: 32
                      ssh:
                        description: Run a command over SSH. The default command powers off the system.
                        type: object
                        properties:
                          host:
                            description: Host name or IP address.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            description: SSH port.
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 22
                          user:
                            description: User to log in as.
                            type: string
                            maxLength: 64
                            minLength: 1
                            default: root
                          secretName:
                            description: Secret with the private key in `ssh-privatekey` and an optional `passphrase`.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          hostKey:
                            description: Public key of the host. The connection is rejected if the key differs.
                            type: string
                            maxLength: 2048
                            minLength: 16
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                              message: 'this is not a public key: use the line that `homelab-autoscaler power hostkey
                                HOST` prints'
                              messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler
                                power hostkey HOST` prints'''
                          command:
                            description: Command to run. Defaults to powering off the system.
                            type: string
                            maxLength: 4096
                          otherHost:
                            description: The host controls the machine, as a hypervisor does. A successful command
                              then confirms the operation.
                            type: boolean
                        required:
                        - host
                        - secretName
                        - hostKey
                        x-kubernetes-validations:
                        - rule: '!has(self.otherHost) || !self.otherHost || (has(self.command) && self.command !=
                            '''')'
                          message: 'otherHost requires a command, because the default command would power off that
                            host: set command'
                          fieldPath: .command
                      ipmi:
                        description: Use a BMC with IPMI.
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
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          port:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 65535
                            default: 623
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                      redfish:
                        description: Use a BMC with Redfish.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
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
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      amt:
                        description: Use Intel AMT.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      plug:
                        description: Remove power with a smart plug.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: number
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
                          kind:
                            type: string
                            enum:
                            - shelly
                            - shelly-gen1
                            - tasmota
                            - homeassistant
                          entity:
                            type: string
                            maxLength: 255
                            minLength: 1
                          stateEntity:
                            type: string
                            maxLength: 255
                            minLength: 1
                          toggle:
                            type: boolean
                          offEffect:
                            type: string
                            enum:
                            - shutdown
                            - cutPower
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
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - kind
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                          message: 'kind homeassistant requires entity and secretName: set both'
                        - rule: self.kind == 'homeassistant' || !(has(self.stateEntity) || has(self.toggle) || has(self.offEffect))
                          message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                        - rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]''))
                            || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                          message: 'a button or script could reverse the power state: set stateEntity, or toggle:
                            false if it cannot'
                        - rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity)
                            && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect)
                            || self.offEffect == ''cutPower'')'
                          message: 'idleBelowWatts requires a switch that removes power: remove it, and set stateEntity'
                      mqtt:
                        description: Remove power with a smart plug through an MQTT broker.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: number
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^mqtts?://[^/ ]+$')
                              messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST
                                or mqtt://HOST'''
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          commandTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          stateTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          powerTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          availabilityTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          queryTopic:
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.contains(''+'') && !self.contains(''#'')'
                              message: 'a topic must belong to one plug: remove the + or #'
                          queryPayload:
                            type: string
                            maxLength: 512
                            default: '{"state": ""}'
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
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                          message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove caSecretName'
                      proxmox:
                        description: Use a Proxmox VE virtual machine.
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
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
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - address
                        - vmid
                        - secretName
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                      talos:
                        description: Use the Talos Linux Machine API.
                        type: object
                        properties:
                          endpoints:
                            description: Control plane nodes that proxy the call. Defaults to the node itself.
                            type: array
                            items:
                              type: string
                              maxLength: 253
                              minLength: 1
                              x-kubernetes-validations:
                              - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                message: 'not a valid host: use a lower-case host name or an IP address, without
                                  brackets, scheme, port or user'
                                messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                  name or an IP address, without brackets, scheme, port or user'''
                            x-kubernetes-list-type: atomic
                            maxItems: 8
                          node:
                            description: Host name or IP address of the machine.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                              message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                                scheme, port or user'
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
                          secretName:
                            description: Secret with a `talosconfig`, or with `ca.crt`, `tls.crt` and `tls.key`.
                              It needs the `os:operator` role.
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: 'not a valid name: use lower-case letters, digits, dashes and dots, with
                                a letter or digit at each end'
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                        required:
                        - node
                        - secretName
                      snmp:
                        description: Remove power at a PDU outlet or PoE port over SNMP.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: number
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
                              messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host
                                name or an IP address, without brackets, scheme, port or user'''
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
                            maximum: 2147483647
                          group:
                            type: integer
                            format: int64
                            minimum: 0
                            maximum: 2147483647
                            default: 1
                          profile:
                            type: string
                            enum:
                            - apc
                            - cyberpower
                            - eaton
                            - raritan
                            - poe
                            - custom
                            default: apc
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          version:
                            type: string
                            enum:
                            - v1
                            - v2c
                            - v3
                          authProtocol:
                            type: string
                            enum:
                            - MD5
                            - SHA
                            - SHA-224
                            - SHA-256
                            - SHA-384
                            - SHA-512
                            default: SHA
                          privProtocol:
                            type: string
                            enum:
                            - none
                            - DES
                            - AES
                            - AES-192
                            - AES-256
                            - AES-192-C
                            - AES-256-C
                            default: AES
                          commandOid:
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          onValue:
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          offValue:
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          stateOid:
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          stateOnValue:
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          stateOffValue:
                            type: integer
                            format: int64
                            minimum: -2147483648
                            maximum: 2147483647
                          powerOid:
                            type: string
                            maxLength: 256
                            minLength: 3
                            x-kubernetes-validations:
                            - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                              messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                          powerDivisor:
                            type: integer
                            format: int64
                            minimum: 1
                            maximum: 1000000
                            default: 1
                        required:
                        - address
                        - secretName
                        x-kubernetes-validations:
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: has(self.outlet) || (has(self.profile) && self.profile == 'custom')
                          message: set outlet to the number of the outlet or PoE port
                        - rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid) && has(self.onValue)
                            && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid) || has(self.onValue)
                            || has(self.offValue) || has(self.stateOnValue))'
                          message: profile custom requires commandOid, onValue and offValue, and no other profile
                            uses them or stateOid
                        - rule: has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue) ||
                            self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue)
                            || self.onValue != self.offValue)
                          message: 'on and off need different values: check onValue and offValue, and stateOnValue
                            and stateOffValue'
                        - rule: (!has(self.commandOid) || self.commandOid.contains('{outlet}') == has(self.outlet))
                            && (!has(self.stateOid) || self.stateOid.contains('{outlet}') == has(self.outlet)) &&
                            (!has(self.powerOid) || self.powerOid.contains('{outlet}') == has(self.outlet))
                          message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet} for
                            its number in each OID'
                      http:
                        description: Send a request to any HTTP API.
                        type: object
                        properties:
                          idleBelowWatts:
                            type: number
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
                              message: 'the address must not contain credentials or a query: put the username and
                                password in the Secret'
                            - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                              messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                          caSecretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          certificateSha256:
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: self.matches('^[0-9A-Fa-f]{64}$')
                              messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                                digits without colons'''
                          insecureSkipVerify:
                            type: boolean
                            x-kubernetes-validations:
                            - rule: self
                              message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or
                                certificateSha256'
                          legacyTls:
                            type: boolean
                          secretName:
                            type: string
                            maxLength: 253
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                digits, dashes and dots, with a letter or digit at each end'''
                          auth:
                            type: string
                            enum:
                            - basic
                            - digest
                            - bearer
                          powerOn:
                            type: object
                            properties:
                              method:
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                type: string
                                maxLength: 4096
                              expect:
                                type: string
                                maxLength: 256
                                minLength: 1
                            required:
                            - path
                          powerOff:
                            type: object
                            properties:
                              method:
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                type: string
                                maxLength: 4096
                              expect:
                                type: string
                                maxLength: 256
                                minLength: 1
                            required:
                            - path
                          offEffect:
                            type: string
                            enum:
                            - shutdown
                            - cutPower
                          toggle:
                            type: boolean
                          status:
                            type: object
                            properties:
                              method:
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                type: string
                                maxLength: 4096
                              field:
                                type: string
                                maxLength: 256
                                minLength: 1
                              pattern:
                                type: string
                                maxLength: 256
                                minLength: 1
                              onValues:
                                type: array
                                items:
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                x-kubernetes-list-type: atomic
                                minItems: 1
                                maxItems: 8
                              offValues:
                                type: array
                                items:
                                  type: string
                                  maxLength: 128
                                  minLength: 1
                                x-kubernetes-list-type: atomic
                                minItems: 1
                                maxItems: 8
                            required:
                            - path
                            - onValues
                            - offValues
                          meter:
                            type: object
                            properties:
                              method:
                                type: string
                                enum:
                                - GET
                                - POST
                                - PUT
                                - PATCH
                                - DELETE
                                default: GET
                              path:
                                type: string
                                maxLength: 1024
                                minLength: 1
                              headers:
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 1024
                                maxProperties: 16
                              body:
                                type: string
                                maxLength: 4096
                              field:
                                type: string
                                maxLength: 256
                                minLength: 1
                              pattern:
                                type: string
                                maxLength: 256
                                minLength: 1
                              unit:
                                type: string
                                enum:
                                - W
                                - mW
                                - kW
                                default: W
                            required:
                            - path
                        required:
                        - address
                        x-kubernetes-validations:
                        - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                            one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                          message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                            true; for http, set none of them'
                        - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                          message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                        - rule: '!has(self.powerOff) || has(self.offEffect)'
                          message: set offEffect to shutdown if powerOff asks the operating system to shut down,
                            or else to cutPower
                        - rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) || has(self.powerOff)
                            && has(self.offEffect) && self.offEffect == ''cutPower'''
                          message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                        - rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                          message: 'idleBelowWatts requires status and meter: set both'
                        - rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                          message: 'a toggle is sent only if the state is known: set status'
                        - rule: '!has(self.auth) || has(self.secretName)'
                          message: 'auth requires a Secret: set secretName'
                      sequence:
                        description: Steps to run in order, for example `ssh` and then `plug`. A step is skipped
                          if its result already holds.
                        type: array
                        items:
                          type: object
                          properties:
                            ssh:
                              description: Run a command over SSH.
                              type: object
                              properties:
                                host:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case
                                      host name or an IP address, without brackets, scheme, port or user'''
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
                                      digits, dashes and dots, with a letter or digit at each end'''
                                hostKey:
                                  type: string
                                  maxLength: 2048
                                  minLength: 16
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                                    messageExpression: '''"'' + self + ''" is not a public key: use the line that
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
                                message: 'otherHost requires a command, because the default command would power
                                  off that host: set command'
                                fieldPath: .command
                            ipmi:
                              description: Use a BMC with IPMI.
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
                                    messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case
                                      host name or an IP address, without brackets, scheme, port or user'''
                                port:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 65535
                                  default: 623
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - address
                              - secretName
                            redfish:
                              description: Use a BMC with Redfish.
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64
                                      hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'insecureSkipVerify can only be true: remove it, and set caSecretName
                                      or certificateSha256'
                                legacyTls:
                                  type: boolean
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
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - address
                              - secretName
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; for http, set none of them'
                            amt:
                              description: Use Intel AMT.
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64
                                      hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'insecureSkipVerify can only be true: remove it, and set caSecretName
                                      or certificateSha256'
                                legacyTls:
                                  type: boolean
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - address
                              - secretName
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; for http, set none of them'
                            plug:
                              description: Use a smart plug.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: number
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64
                                      hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'insecureSkipVerify can only be true: remove it, and set caSecretName
                                      or certificateSha256'
                                legacyTls:
                                  type: boolean
                                kind:
                                  type: string
                                  enum:
                                  - shelly
                                  - shelly-gen1
                                  - tasmota
                                  - homeassistant
                                entity:
                                  type: string
                                  maxLength: 255
                                  minLength: 1
                                stateEntity:
                                  type: string
                                  maxLength: 255
                                  minLength: 1
                                toggle:
                                  type: boolean
                                offEffect:
                                  type: string
                                  enum:
                                  - shutdown
                                  - cutPower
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
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - address
                              - kind
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; for http, set none of them'
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              - rule: self.kind != 'homeassistant' || (has(self.entity) && has(self.secretName))
                                message: 'kind homeassistant requires entity and secretName: set both'
                              - rule: self.kind == 'homeassistant' || !(has(self.stateEntity) || has(self.toggle)
                                  || has(self.offEffect))
                                message: 'stateEntity, toggle and offEffect require kind homeassistant: remove them'
                              - rule: '!(has(self.toggle) && self.toggle || has(self.entity) && self.entity.matches(''^(button|input_button|script)[.]''))
                                  || has(self.stateEntity) || has(self.toggle) && !self.toggle'
                                message: 'a button or script could reverse the power state: set stateEntity, or
                                  toggle: false if it cannot'
                              - rule: '!has(self.idleBelowWatts) || !(has(self.toggle) && self.toggle || has(self.entity)
                                  && self.entity.matches(''^(button|input_button|script)[.]'')) && (!has(self.offEffect)
                                  || self.offEffect == ''cutPower'')'
                                message: 'idleBelowWatts requires a switch that removes power: remove it, and set
                                  stateEntity'
                            mqtt:
                              description: Use a smart plug through an MQTT broker.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: number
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^mqtts?://[^/ ]+$')
                                    messageExpression: '''"'' + self + ''" is not a valid broker URL: use mqtts://HOST
                                      or mqtt://HOST'''
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                commandTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''+'') && !self.contains(''#'')'
                                    message: 'a topic must belong to one plug: remove the + or #'
                                stateTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''+'') && !self.contains(''#'')'
                                    message: 'a topic must belong to one plug: remove the + or #'
                                powerTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''+'') && !self.contains(''#'')'
                                    message: 'a topic must belong to one plug: remove the + or #'
                                availabilityTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''+'') && !self.contains(''#'')'
                                    message: 'a topic must belong to one plug: remove the + or #'
                                queryTopic:
                                  type: string
                                  maxLength: 512
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: '!self.contains(''+'') && !self.contains(''#'')'
                                    message: 'a topic must belong to one plug: remove the + or #'
                                queryPayload:
                                  type: string
                                  maxLength: 512
                                  default: '{"state": ""}'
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
                                message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              - rule: '!has(self.caSecretName) || self.broker.startsWith(''mqtts:'')'
                                message: 'caSecretName has no effect without TLS: use mqtts:// in broker, or remove
                                  caSecretName'
                            proxmox:
                              description: Use a Proxmox VE virtual machine.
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64
                                      hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'insecureSkipVerify can only be true: remove it, and set caSecretName
                                      or certificateSha256'
                                legacyTls:
                                  type: boolean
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
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - address
                              - vmid
                              - secretName
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; for http, set none of them'
                            talos:
                              description: Use the Talos Linux Machine API.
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
                                      message: 'not a valid host: use a lower-case host name or an IP address, without
                                        brackets, scheme, port or user'
                                      messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case
                                        host name or an IP address, without brackets, scheme, port or user'''
                                  x-kubernetes-list-type: atomic
                                  maxItems: 8
                                node:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                                    messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case
                                      host name or an IP address, without brackets, scheme, port or user'''
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                              required:
                              - node
                              - secretName
                            snmp:
                              description: Use a PDU outlet or PoE port over SNMP.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: number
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
                                    messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case
                                      host name or an IP address, without brackets, scheme, port or user'''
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
                                  maximum: 2147483647
                                group:
                                  type: integer
                                  format: int64
                                  minimum: 0
                                  maximum: 2147483647
                                  default: 1
                                profile:
                                  type: string
                                  enum:
                                  - apc
                                  - cyberpower
                                  - eaton
                                  - raritan
                                  - poe
                                  - custom
                                  default: apc
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                version:
                                  type: string
                                  enum:
                                  - v1
                                  - v2c
                                  - v3
                                authProtocol:
                                  type: string
                                  enum:
                                  - MD5
                                  - SHA
                                  - SHA-224
                                  - SHA-256
                                  - SHA-384
                                  - SHA-512
                                  default: SHA
                                privProtocol:
                                  type: string
                                  enum:
                                  - none
                                  - DES
                                  - AES
                                  - AES-192
                                  - AES-256
                                  - AES-192-C
                                  - AES-256-C
                                  default: AES
                                commandOid:
                                  type: string
                                  maxLength: 256
                                  minLength: 3
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                                    messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                onValue:
                                  type: integer
                                  format: int64
                                  minimum: -2147483648
                                  maximum: 2147483647
                                offValue:
                                  type: integer
                                  format: int64
                                  minimum: -2147483648
                                  maximum: 2147483647
                                stateOid:
                                  type: string
                                  maxLength: 256
                                  minLength: 3
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                                    messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                stateOnValue:
                                  type: integer
                                  format: int64
                                  minimum: -2147483648
                                  maximum: 2147483647
                                stateOffValue:
                                  type: integer
                                  format: int64
                                  minimum: -2147483648
                                  maximum: 2147483647
                                powerOid:
                                  type: string
                                  maxLength: 256
                                  minLength: 3
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[.]?1[.][0-9]([.]([0-9]{1,10}|[{](outlet|group)[}]))+$')
                                    messageExpression: '''"'' + self + ''" is not a numeric OID: use the form 1.3.6.1.4.1.9.{outlet}'''
                                powerDivisor:
                                  type: integer
                                  format: int64
                                  minimum: 1
                                  maximum: 1000000
                                  default: 1
                              required:
                              - address
                              - secretName
                              x-kubernetes-validations:
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              - rule: has(self.outlet) || (has(self.profile) && self.profile == 'custom')
                                message: set outlet to the number of the outlet or PoE port
                              - rule: '(has(self.profile) && self.profile == ''custom'') ? has(self.commandOid)
                                  && has(self.onValue) && has(self.offValue) : !(has(self.commandOid) || has(self.stateOid)
                                  || has(self.onValue) || has(self.offValue) || has(self.stateOnValue))'
                                message: profile custom requires commandOid, onValue and offValue, and no other
                                  profile uses them or stateOid
                              - rule: has(self.stateOnValue) == has(self.stateOffValue) && (!has(self.stateOnValue)
                                  || self.stateOnValue != self.stateOffValue) && (!has(self.onValue) || !has(self.offValue)
                                  || self.onValue != self.offValue)
                                message: 'on and off need different values: check onValue and offValue, and stateOnValue
                                  and stateOffValue'
                              - rule: (!has(self.commandOid) || self.commandOid.contains('{outlet}') == has(self.outlet))
                                  && (!has(self.stateOid) || self.stateOid.contains('{outlet}') == has(self.outlet))
                                  && (!has(self.powerOid) || self.powerOid.contains('{outlet}') == has(self.outlet))
                                message: 'all OIDs must belong to the same outlet: set outlet, and write {outlet}
                                  for its number in each OID'
                            http:
                              description: Send a request to any HTTP API.
                              type: object
                              properties:
                                idleBelowWatts:
                                  type: number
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
                                    message: 'the address must not contain credentials or a query: put the username
                                      and password in the Secret'
                                  - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                                    messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST
                                      or http://HOST'''
                                caSecretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                certificateSha256:
                                  type: string
                                  maxLength: 1024
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[0-9A-Fa-f]{64}$')
                                    messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64
                                      hexadecimal digits without colons'''
                                insecureSkipVerify:
                                  type: boolean
                                  x-kubernetes-validations:
                                  - rule: self
                                    message: 'insecureSkipVerify can only be true: remove it, and set caSecretName
                                      or certificateSha256'
                                legacyTls:
                                  type: boolean
                                secretName:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                auth:
                                  type: string
                                  enum:
                                  - basic
                                  - digest
                                  - bearer
                                powerOn:
                                  type: object
                                  properties:
                                    method:
                                      type: string
                                      enum:
                                      - GET
                                      - POST
                                      - PUT
                                      - PATCH
                                      - DELETE
                                      default: GET
                                    path:
                                      type: string
                                      maxLength: 1024
                                      minLength: 1
                                    headers:
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 1024
                                      maxProperties: 16
                                    body:
                                      type: string
                                      maxLength: 4096
                                    expect:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                  required:
                                  - path
                                powerOff:
                                  type: object
                                  properties:
                                    method:
                                      type: string
                                      enum:
                                      - GET
                                      - POST
                                      - PUT
                                      - PATCH
                                      - DELETE
                                      default: GET
                                    path:
                                      type: string
                                      maxLength: 1024
                                      minLength: 1
                                    headers:
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 1024
                                      maxProperties: 16
                                    body:
                                      type: string
                                      maxLength: 4096
                                    expect:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                  required:
                                  - path
                                offEffect:
                                  type: string
                                  enum:
                                  - shutdown
                                  - cutPower
                                toggle:
                                  type: boolean
                                status:
                                  type: object
                                  properties:
                                    method:
                                      type: string
                                      enum:
                                      - GET
                                      - POST
                                      - PUT
                                      - PATCH
                                      - DELETE
                                      default: GET
                                    path:
                                      type: string
                                      maxLength: 1024
                                      minLength: 1
                                    headers:
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 1024
                                      maxProperties: 16
                                    body:
                                      type: string
                                      maxLength: 4096
                                    field:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                    pattern:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                    onValues:
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 128
                                        minLength: 1
                                      x-kubernetes-list-type: atomic
                                      minItems: 1
                                      maxItems: 8
                                    offValues:
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 128
                                        minLength: 1
                                      x-kubernetes-list-type: atomic
                                      minItems: 1
                                      maxItems: 8
                                  required:
                                  - path
                                  - onValues
                                  - offValues
                                meter:
                                  type: object
                                  properties:
                                    method:
                                      type: string
                                      enum:
                                      - GET
                                      - POST
                                      - PUT
                                      - PATCH
                                      - DELETE
                                      default: GET
                                    path:
                                      type: string
                                      maxLength: 1024
                                      minLength: 1
                                    headers:
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 1024
                                      maxProperties: 16
                                    body:
                                      type: string
                                      maxLength: 4096
                                    field:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                    pattern:
                                      type: string
                                      maxLength: 256
                                      minLength: 1
                                    unit:
                                      type: string
                                      enum:
                                      - W
                                      - mW
                                      - kW
                                      default: W
                                  required:
                                  - path
                              required:
                              - address
                              x-kubernetes-validations:
                              - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                                  one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                                message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                                  true; for http, set none of them'
                              - rule: '!(has(self.idleBelowWatts) && has(self.cutRunning) && self.cutRunning)'
                                message: 'idleBelowWatts and cutRunning are mutually exclusive: remove one of them'
                              - rule: '!has(self.powerOff) || has(self.offEffect)'
                                message: set offEffect to shutdown if powerOff asks the operating system to shut
                                  down, or else to cutPower
                              - rule: '!(has(self.idleBelowWatts) || has(self.cutRunning) && self.cutRunning) ||
                                  has(self.powerOff) && has(self.offEffect) && self.offEffect == ''cutPower'''
                                message: 'idleBelowWatts and cutRunning require powerOff and offEffect: cutPower'
                              - rule: '!has(self.idleBelowWatts) || has(self.status) && has(self.meter)'
                                message: 'idleBelowWatts requires status and meter: set both'
                              - rule: '!has(self.toggle) || !self.toggle || has(self.status)'
                                message: 'a toggle is sent only if the state is known: set status'
                              - rule: '!has(self.auth) || has(self.secretName)'
                                message: 'auth requires a Secret: set secretName'
                            thenWaitSeconds:
                              description: Delay before the next step.
                              type: integer
                              format: int64
                              minimum: 0
                              maximum: 120
                          x-kubernetes-validations:
                          - rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt), has(self.plug),
                              has(self.mqtt), has(self.proxmox), has(self.talos), has(self.snmp), has(self.http)].filter(one,
                              one).size() == 1'
                            message: set exactly one of ssh, ipmi, redfish, amt, plug, mqtt, proxmox, talos, snmp,
                              http
                          - rule: '!has(self.http) || has(self.http.powerOff)'
                            message: 'http has no request for this operation: set powerOff'
                            fieldPath: .http
                          - rule: '!has(self.plug) || has(self.plug.offEffect) || !(has(self.plug.toggle) && self.plug.toggle
                              || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))'
                            message: set offEffect to shutdown if the button or script asks the operating system
                              to shut down, or else to cutPower
                            fieldPath: .plug
                          - rule: '!(has(self.plug) && (has(self.plug.offEffect) ? self.plug.offEffect == ''cutPower''
                              : !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))))
                              || has(self.plug.idleBelowWatts) || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                            message: 'plug could remove power from a running machine: set idleBelowWatts to wait
                              for the shutdown, or set cutRunning: true'
                            fieldPath: .plug
                          - rule: '!has(self.mqtt) || has(self.mqtt.idleBelowWatts) || (has(self.mqtt.cutRunning)
                              && self.mqtt.cutRunning)'
                            message: 'mqtt could remove power from a running machine: set idleBelowWatts to wait
                              for the shutdown, or set cutRunning: true'
                            fieldPath: .mqtt
                          - rule: '!has(self.snmp) || has(self.snmp.idleBelowWatts) || (has(self.snmp.cutRunning)
                              && self.snmp.cutRunning)'
                            message: 'snmp could remove power from a running machine: set idleBelowWatts to wait
                              for the shutdown, or set cutRunning: true'
                            fieldPath: .snmp
                          - rule: '!(has(self.http) && (has(self.http.offEffect) && self.http.offEffect == ''cutPower''))
                              || has(self.http.idleBelowWatts) || (has(self.http.cutRunning) && self.http.cutRunning)'
                            message: 'http could remove power from a running machine: set idleBelowWatts to wait
                              for the shutdown, or set cutRunning: true'
                            fieldPath: .http
                        x-kubernetes-list-type: atomic
                        minItems: 2
                        maxItems: 4
                      before:
                        description: Custom container that runs before the driver, for example to stop a service.
                        type: object
                        properties:
                          image:
                            description: Container image.
                            type: string
                            maxLength: 512
                            minLength: 1
                            x-kubernetes-validations:
                            - rule: '!self.matches(''[[:space:]]'')'
                              message: 'not a valid image: remove the spaces'
                              messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                          command:
                            description: Command that replaces the image's entrypoint.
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
                            description: Environment variables. Use `volumes` for secrets.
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
                                  description: Literal value of the variable.
                                  type: string
                                  maxLength: 32768
                              required:
                              - name
                              x-kubernetes-validations:
                              - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                                message: 'not a valid environment variable name: use letters, digits and underscores'
                                messageExpression: '''"'' + self.name + ''" is not a valid environment variable
                                  name: use letters, digits and underscores'''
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
                                    message: 'not a valid name: use lower-case letters, digits and dashes, with
                                      a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits and dashes, with a letter or digit at each end'''
                                mountPath:
                                  description: Path of the read-only mount.
                                  type: string
                                  maxLength: 512
                                  minLength: 2
                                  x-kubernetes-validations:
                                  - rule: self.startsWith('/') && !self.contains(':')
                                    message: 'not a valid mount path: use an absolute path without colons'
                                    messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute
                                      path without colons'''
                                secretName:
                                  description: Secret to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
                                configMapName:
                                  description: ConfigMap to mount, in the slot's namespace.
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                                  x-kubernetes-validations:
                                  - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: 'not a valid name: use lower-case letters, digits, dashes and dots,
                                      with a letter or digit at each end'
                                    messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                                      digits, dashes and dots, with a letter or digit at each end'''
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
                              message: 'two volumes have the same mountPath: change one of them'
                        required:
                        - image
                        x-kubernetes-validations:
                        - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args)
                            ? self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry,
                            has(entry.value) ? entry.value.size() : 0).sum() : 0) <= 262144'
                          message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                            instead'
                    x-kubernetes-validations:
                    - rule: '[has(self.ssh), has(self.ipmi), has(self.redfish), has(self.amt), has(self.plug), has(self.mqtt),
                        has(self.proxmox), has(self.talos), has(self.snmp), has(self.http), has(self.sequence)].filter(one,
                        one).size() == 1'
                      message: set exactly one of ssh, ipmi, redfish, amt, plug, mqtt, proxmox, talos, snmp, http,
                        sequence
                    - rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds
                        + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) &&
                        has(self.redfish.hardAfterSeconds) && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds)
                        ? self.timeoutSeconds : 300)) || (has(self.amt) && has(self.amt.hardAfterSeconds) && self.amt.hardAfterSeconds
                        + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.proxmox) &&
                        has(self.proxmox.hardAfterSeconds) && self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds)
                        ? self.timeoutSeconds : 300)))'
                      message: 'the Job would time out before it forces power off: set timeoutSeconds to at least
                        hardAfterSeconds + 60'
                      fieldPath: .timeoutSeconds
                    - rule: '!has(self.sequence) || !self.sequence.exists(one, (has(one.ipmi) && has(one.ipmi.hardAfterSeconds)
                        && one.ipmi.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds
                        : 300)) || (has(one.redfish) && has(one.redfish.hardAfterSeconds) && one.redfish.hardAfterSeconds
                        + 60 * self.sequence.size() > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) ||
                        (has(one.amt) && has(one.amt.hardAfterSeconds) && one.amt.hardAfterSeconds + 60 * self.sequence.size()
                        > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds)
                        && one.proxmox.hardAfterSeconds + 60 * self.sequence.size() > (has(self.timeoutSeconds)
                        ? self.timeoutSeconds : 300)))'
                      message: 'the Job would time out before it forces power off: set timeoutSeconds to at least
                        hardAfterSeconds + 60 for each step of the sequence'
                      fieldPath: .timeoutSeconds
                    - rule: '!has(self.http) || has(self.http.powerOff)'
                      message: 'http has no request for this operation: set powerOff'
                      fieldPath: .http
                    - rule: '!has(self.plug) || has(self.plug.offEffect) || !(has(self.plug.toggle) && self.plug.toggle
                        || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))'
                      message: set offEffect to shutdown if the button or script asks the operating system to shut
                        down, or else to cutPower
                      fieldPath: .plug
                    - rule: '!(has(self.plug) && (has(self.plug.offEffect) ? self.plug.offEffect == ''cutPower''
                        : !(has(self.plug.toggle) && self.plug.toggle || has(self.plug.entity) && self.plug.entity.matches(''^(button|input_button|script)[.]''))))
                        || (has(self.plug.cutRunning) && self.plug.cutRunning)'
                      message: 'plug alone removes power from a running machine: put it last in a sequence after
                        ssh, or set cutRunning: true'
                      fieldPath: .plug
                    - rule: '!has(self.mqtt) || (has(self.mqtt.cutRunning) && self.mqtt.cutRunning)'
                      message: 'mqtt alone removes power from a running machine: put it last in a sequence after
                        ssh, or set cutRunning: true'
                      fieldPath: .mqtt
                    - rule: '!has(self.snmp) || (has(self.snmp.cutRunning) && self.snmp.cutRunning)'
                      message: 'snmp alone removes power from a running machine: put it last in a sequence after
                        ssh, or set cutRunning: true'
                      fieldPath: .snmp
                    - rule: '!(has(self.http) && (has(self.http.offEffect) && self.http.offEffect == ''cutPower''))
                        || (has(self.http.cutRunning) && self.http.cutRunning)'
                      message: 'http alone removes power from a running machine: put it last in a sequence after
                        ssh, or set cutRunning: true'
                      fieldPath: .http
                x-kubernetes-validations:
                - rule: '[has(self.ipmi), has(self.redfish), has(self.amt), has(self.proxmox)].filter(one, one).size()
                    <= 1'
                  message: set at most one of ipmi, redfish, amt, proxmox
                - rule: '[has(self.ipmi), has(self.redfish), has(self.amt), has(self.proxmox)].filter(one, one).size()
                    == 0 || (!has(self.startup) && !has(self.shutdown))'
                  message: 'ipmi, redfish, amt, proxmox handle both power-on and power-off: remove startup and shutdown,
                    or move the driver into them'
                - rule: '!((has(self.ipmi) && has(self.ipmi.hardAfterSeconds) && self.ipmi.hardAfterSeconds + 60
                    > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)) || (has(self.redfish) && has(self.redfish.hardAfterSeconds)
                    && self.redfish.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300))
                    || (has(self.amt) && has(self.amt.hardAfterSeconds) && self.amt.hardAfterSeconds + 60 > (has(self.timeoutSeconds)
                    ? self.timeoutSeconds : 300)) || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds) &&
                    self.proxmox.hardAfterSeconds + 60 > (has(self.timeoutSeconds) ? self.timeoutSeconds : 300)))'
                  message: 'the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds
                    + 60'
                  fieldPath: .timeoutSeconds
                - rule: '!has(self.sleep) || !((has(self.ipmi) && has(self.ipmi.hardAfterSeconds)) || (has(self.redfish)
                    && has(self.redfish.hardAfterSeconds)) || (has(self.amt) && has(self.amt.hardAfterSeconds))
                    || (has(self.proxmox) && has(self.proxmox.hardAfterSeconds)) || (has(self.ipmi) && has(self.ipmi.hardIfNoSoft)
                    && self.ipmi.hardIfNoSoft) || (has(self.redfish) && has(self.redfish.hardIfNoSoft) && self.redfish.hardIfNoSoft)
                    || (has(self.amt) && has(self.amt.hardIfNoSoft) && self.amt.hardIfNoSoft) || (has(self.proxmox)
                    && has(self.proxmox.hardIfNoSoft) && self.proxmox.hardIfNoSoft) || (has(self.shutdown) && ((has(self.shutdown.plug)
                    && (has(self.shutdown.plug.offEffect) ? self.shutdown.plug.offEffect == ''cutPower'' : !(has(self.shutdown.plug.toggle)
                    && self.shutdown.plug.toggle || has(self.shutdown.plug.entity) && self.shutdown.plug.entity.matches(''^(button|input_button|script)[.]''))))
                    || has(self.shutdown.mqtt) || has(self.shutdown.snmp) || (has(self.shutdown.http) && (has(self.shutdown.http.offEffect)
                    && self.shutdown.http.offEffect == ''cutPower'')) || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardAfterSeconds))
                    || (has(self.shutdown.redfish) && has(self.shutdown.redfish.hardAfterSeconds)) || (has(self.shutdown.amt)
                    && has(self.shutdown.amt.hardAfterSeconds)) || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardAfterSeconds))
                    || (has(self.shutdown.ipmi) && has(self.shutdown.ipmi.hardIfNoSoft) && self.shutdown.ipmi.hardIfNoSoft)
                    || (has(self.shutdown.redfish) && has(self.shutdown.redfish.hardIfNoSoft) && self.shutdown.redfish.hardIfNoSoft)
                    || (has(self.shutdown.amt) && has(self.shutdown.amt.hardIfNoSoft) && self.shutdown.amt.hardIfNoSoft)
                    || (has(self.shutdown.proxmox) && has(self.shutdown.proxmox.hardIfNoSoft) && self.shutdown.proxmox.hardIfNoSoft)
                    || (has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, (has(one.plug) && (has(one.plug.offEffect)
                    ? one.plug.offEffect == ''cutPower'' : !(has(one.plug.toggle) && one.plug.toggle || has(one.plug.entity)
                    && one.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(one.mqtt) || has(one.snmp)
                    || (has(one.http) && (has(one.http.offEffect) && one.http.offEffect == ''cutPower'')) || (has(one.ipmi)
                    && has(one.ipmi.hardAfterSeconds)) || (has(one.redfish) && has(one.redfish.hardAfterSeconds))
                    || (has(one.amt) && has(one.amt.hardAfterSeconds)) || (has(one.proxmox) && has(one.proxmox.hardAfterSeconds))
                    || (has(one.ipmi) && has(one.ipmi.hardIfNoSoft) && one.ipmi.hardIfNoSoft) || (has(one.redfish)
                    && has(one.redfish.hardIfNoSoft) && one.redfish.hardIfNoSoft) || (has(one.amt) && has(one.amt.hardIfNoSoft)
                    && one.amt.hardIfNoSoft) || (has(one.proxmox) && has(one.proxmox.hardIfNoSoft) && one.proxmox.hardIfNoSoft)))))
                    || (has(self.startup) && ((has(self.startup.plug) && (has(self.startup.plug.offEffect) ? self.startup.plug.offEffect
                    == ''cutPower'' : !(has(self.startup.plug.toggle) && self.startup.plug.toggle || has(self.startup.plug.entity)
                    && self.startup.plug.entity.matches(''^(button|input_button|script)[.]'')))) || has(self.startup.mqtt)
                    || has(self.startup.snmp) || (has(self.startup.http) && (has(self.startup.http.offEffect) &&
                    self.startup.http.offEffect == ''cutPower'')))))'
                  message: 'a sleeping machine loses its memory if power is removed: remove sleep, or remove hardAfterSeconds,
                    hardIfNoSoft and any plug or PDU'
                  fieldPath: .sleep
              startupPodSpec:
                description: Custom pod that powers the machine on.
                type: object
                properties:
                  image:
                    description: Container image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not a valid image: remove the spaces'
                      messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                  command:
                    description: Command that replaces the image's entrypoint.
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
                    description: Environment variables. Use `volumes` for secrets.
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
                          description: Literal value of the variable.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a valid environment variable name: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use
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
                            message: 'not a valid name: use lower-case letters, digits and dashes, with a letter
                              or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, with a letter or digit at each end'''
                        mountPath:
                          description: Path of the read-only mount.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a valid mount path: use an absolute path without colons'
                            messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path
                              without colons'''
                        secretName:
                          description: Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
                        configMapName:
                          description: ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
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
                      message: 'two volumes have the same mountPath: change one of them'
                  serviceAccount:
                    description: ServiceAccount of the pod. It only gets a token if the operator's `--allowed-service-account`
                      flag names it.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  priorityClassName:
                    description: PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  ttlSecondsAfterFinished:
                    description: Seconds to keep the finished Job. It is kept for at least 600 seconds, so that
                      its result is not lost.
                    type: integer
                    format: int64
                    maximum: 2147483647
                    default: 600
                  timeoutSeconds:
                    description: Timeout of the Job. For a startup, any time above 300 extends the claim's deadline.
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
                  tolerations:
                    description: Tolerations, in addition to the default ones for control plane nodes.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: Taint key. Omit it with operator Exists to tolerate all taints.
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
                          description: Exists, or Equal to also compare `value`.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: Taint value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        effect:
                          description: Taint effect. Omit it to match all effects.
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
                        message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate
                          every taint'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists:
                          remove it, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: Requests and limits. Defaults to a request of 10m CPU and a request and limit of
                      256Mi memory.
                    type: object
                    properties:
                      requests:
                        description: Resource requests. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                      limits:
                        description: Resource limits.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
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
                      message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        cannot be overcommitted: set the limit equal to the request'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages require cpu or memory: request one of them too'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        requires cpu or memory: request one of them too'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              shutdownPodSpec:
                description: Custom pod that powers the machine off.
                type: object
                properties:
                  image:
                    description: Container image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not a valid image: remove the spaces'
                      messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                  command:
                    description: Command that replaces the image's entrypoint.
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
                    description: Environment variables. Use `volumes` for secrets.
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
                          description: Literal value of the variable.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a valid environment variable name: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use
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
                            message: 'not a valid name: use lower-case letters, digits and dashes, with a letter
                              or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, with a letter or digit at each end'''
                        mountPath:
                          description: Path of the read-only mount.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a valid mount path: use an absolute path without colons'
                            messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path
                              without colons'''
                        secretName:
                          description: Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
                        configMapName:
                          description: ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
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
                      message: 'two volumes have the same mountPath: change one of them'
                  serviceAccount:
                    description: ServiceAccount of the pod. It only gets a token if the operator's `--allowed-service-account`
                      flag names it.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  priorityClassName:
                    description: PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  ttlSecondsAfterFinished:
                    description: Seconds to keep the finished Job. It is kept for at least 600 seconds, so that
                      its result is not lost.
                    type: integer
                    format: int64
                    maximum: 2147483647
                    default: 600
                  timeoutSeconds:
                    description: Timeout of the Job. For a startup, any time above 300 extends the claim's deadline.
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
                  tolerations:
                    description: Tolerations, in addition to the default ones for control plane nodes.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: Taint key. Omit it with operator Exists to tolerate all taints.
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
                          description: Exists, or Equal to also compare `value`.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: Taint value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        effect:
                          description: Taint effect. Omit it to match all effects.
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
                        message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate
                          every taint'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists:
                          remove it, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: Requests and limits. Defaults to a request of 10m CPU and a request and limit of
                      256Mi memory.
                    type: object
                    properties:
                      requests:
                        description: Resource requests. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                      limits:
                        description: Resource limits.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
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
                      message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        cannot be overcommitted: set the limit equal to the request'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages require cpu or memory: request one of them too'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        requires cpu or memory: request one of them too'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              reclaimPodSpec:
                description: Custom pod that makes a reclaimed machine leave the cluster without powering it off.
                type: object
                properties:
                  image:
                    description: Container image.
                    type: string
                    maxLength: 512
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: '!self.matches(''[[:space:]]'')'
                      message: 'not a valid image: remove the spaces'
                      messageExpression: '''"'' + self + ''" is not a valid image: remove the spaces'''
                  command:
                    description: Command that replaces the image's entrypoint.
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
                    description: Environment variables. Use `volumes` for secrets.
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
                          description: Literal value of the variable.
                          type: string
                          maxLength: 32768
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        message: 'not a valid environment variable name: use letters, digits and underscores'
                        messageExpression: '''"'' + self.name + ''" is not a valid environment variable name: use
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
                            message: 'not a valid name: use lower-case letters, digits and dashes, with a letter
                              or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits and dashes, with a letter or digit at each end'''
                        mountPath:
                          description: Path of the read-only mount.
                          type: string
                          maxLength: 512
                          minLength: 2
                          x-kubernetes-validations:
                          - rule: self.startsWith('/') && !self.contains(':')
                            message: 'not a valid mount path: use an absolute path without colons'
                            messageExpression: '''"'' + self + ''" is not a valid mount path: use an absolute path
                              without colons'''
                        secretName:
                          description: Secret to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
                        configMapName:
                          description: ConfigMap to mount, in the slot's namespace.
                          type: string
                          maxLength: 253
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a
                              letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters,
                              digits, dashes and dots, with a letter or digit at each end'''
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
                      message: 'two volumes have the same mountPath: change one of them'
                  serviceAccount:
                    description: ServiceAccount of the pod. It only gets a token if the operator's `--allowed-service-account`
                      flag names it.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  priorityClassName:
                    description: PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')
                      message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                        or digit at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                        dashes and dots, with a letter or digit at each end'''
                  ttlSecondsAfterFinished:
                    description: Seconds to keep the finished Job. It is kept for at least 600 seconds, so that
                      its result is not lost.
                    type: integer
                    format: int64
                    maximum: 2147483647
                    default: 600
                  timeoutSeconds:
                    description: Timeout of the Job. For a startup, any time above 300 extends the claim's deadline.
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
                  tolerations:
                    description: Tolerations, in addition to the default ones for control plane nodes.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: Taint key. Omit it with operator Exists to tolerate all taints.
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
                          description: Exists, or Equal to also compare `value`.
                          type: string
                          enum:
                          - Exists
                          - Equal
                        value:
                          description: Taint value.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                            message: 'not a valid label value: use letters, digits, dashes, dots and underscores,
                              with a letter or digit at each end'
                            messageExpression: '''"'' + self + ''" is not a valid label value: use letters, digits,
                              dashes, dots and underscores, with a letter or digit at each end'''
                        effect:
                          description: Taint effect. Omit it to match all effects.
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
                        message: 'operator must be Exists if key is empty: set a key, or use Exists to tolerate
                          every taint'
                        fieldPath: .operator
                      - rule: '!has(self.operator) || self.operator != ''Exists'' || !has(self.value) || self.value
                          == '''''
                        message: 'value is not allowed with operator Exists: remove it, or use operator Equal'
                        messageExpression: '''value "'' + self.value + ''" is not allowed with operator Exists:
                          remove it, or use operator Equal'''
                        fieldPath: .value
                      - rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                        message: 'tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds'
                        fieldPath: .tolerationSeconds
                    x-kubernetes-list-type: atomic
                    maxItems: 32
                  resources:
                    description: Requests and limits. Defaults to a request of 10m CPU and a request and limit of
                      256Mi memory.
                    type: object
                    properties:
                      requests:
                        description: Resource requests. Devices and huge pages need an equal limit.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
                      limits:
                        description: Resource limits.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 32
                          minLength: 1
                          x-kubernetes-validations:
                          - rule: self.matches('^[+]?([0-9]+([.][0-9]*)?|[.][0-9]+)([eE][+-]?[0-9]{1,2}|[numkMGTPE]|[KMGTPE]i)?$')
                            message: 'not a quantity: use a number with an optional unit and no space, such as "16",
                              "500m" or "32Gi"'
                            messageExpression: '''"'' + self + ''" is not a quantity: use a number with an optional
                              unit and no space, such as "16", "500m" or "32Gi"'''
                        maxProperties: 32
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                            && key.matches('^([^/]{1,253}/)?[^/]*$'))
                          message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                          messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                            && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or
                            DOMAIN/NAME, such as example.com/rack'''
                        - rule: self.all(key, key in ['cpu', 'memory', 'ephemeral-storage'] || key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')
                            || (key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-')))
                          message: 'not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi
                            or DOMAIN/NAME'
                          messageExpression: '''"'' + self.filter(key, !(key in [''cpu'', ''memory'', ''ephemeral-storage'']
                            || key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || (key.matches(''^[^/]{1,244}/'')
                            && !key.startsWith(''requests.'') && !key.startsWith(''hugepages-''))))[0] + ''" is
                            not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME
                            for a device, such as example.com/gpu'''
                        - rule: self.all(key, !(key.contains('/') && !key.contains('kubernetes.io/')) || self[key].matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'))
                          message: 'device counts must be integers: use a value such as 1'
                          messageExpression: 'self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]
                            + '' "'' + self[self.filter(key, !(!(key.contains(''/'') && !key.contains(''kubernetes.io/''))
                            || self[key].matches(''^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$'')))[0]]
                            + ''" is not an integer: use a device count such as "1"'''
                        - rule: self.all(key, !key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$') || !isQuantity(self[key])
                            || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger()
                            == 0))
                          message: 'invalid amount of huge pages: use a multiple of the page size'
                          messageExpression: 'self.filter(key, !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'')
                            || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && quantity(self[key]).asInteger()
                            % quantity(key.substring(10)).asInteger() == 0)))[0] + '' "'' + self[self.filter(key,
                            !(!key.matches(''^hugepages-[1-9][0-9]{0,5}[KMG]i$'') || !isQuantity(self[key]) || (quantity(self[key]).isInteger()
                            && quantity(self[key]).asInteger() % quantity(key.substring(10)).asInteger() == 0)))[0]]
                            + ''" is not a valid amount of huge pages: use a multiple of the page size'''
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
                      message: 'devices and huge pages cannot be overcommitted: set the limit equal to the request'
                      messageExpression: 'self.requests.filter(key, !(!((key.contains(''/'') && !key.contains(''kubernetes.io/''))
                        || key.startsWith(''hugepages-'')) || (has(self.limits) && key in self.limits && (!(isQuantity(self.requests[key])
                        && isQuantity(self.limits[key])) || quantity(self.requests[key]).compareTo(quantity(self.limits[key]))
                        == 0))))[0] + '' "'' + self.requests[self.requests.filter(key, !(!((key.contains(''/'')
                        && !key.contains(''kubernetes.io/'')) || key.startsWith(''hugepages-'')) || (has(self.limits)
                        && key in self.limits && (!(isQuantity(self.requests[key]) && isQuantity(self.limits[key]))
                        || quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))))[0]] + ''"
                        cannot be overcommitted: set the limit equal to the request'''
                      fieldPath: .requests
                    - rule: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key,
                        key) : [])).all(key, !key.startsWith(''hugepages-'')) || ((has(self.limits) ? self.limits.map(key,
                        key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])).exists(key, key in
                        [''cpu'', ''memory''])'
                      message: 'huge pages require cpu or memory: request one of them too'
                      messageExpression: '((has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests)
                        ? self.requests.map(key, key) : [])).filter(key, key.startsWith(''hugepages-''))[0] + ''
                        requires cpu or memory: request one of them too'''
                required:
                - image
                x-kubernetes-validations:
                - rule: '(has(self.command) ? self.command.map(word, word.size()).sum() : 0) + (has(self.args) ?
                    self.args.map(word, word.size()).sum() : 0) + (has(self.env) ? self.env.map(entry, has(entry.value)
                    ? entry.value.size() : 0).sum() : 0) <= 262144'
                  message: 'command, args and env are longer than 262144 characters together: mount a ConfigMap
                    instead'
              activityCheck:
                description: Asks the machine before each power-off whether a person or a program is using it. If
                  so, it stays on.
                type: object
                properties:
                  ssh:
                    description: Run a command over SSH.
                    type: object
                    properties:
                      host:
                        description: Host name or IP address.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([-a-z0-9._]*[a-z0-9])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$')
                          message: 'not a valid host: use a lower-case host name or an IP address, without brackets,
                            scheme, port or user'
                          messageExpression: '''"'' + self + ''" is not a valid host: use a lower-case host name
                            or an IP address, without brackets, scheme, port or user'''
                      port:
                        description: SSH port.
                        type: integer
                        format: int64
                        minimum: 1
                        maximum: 65535
                        default: 22
                      user:
                        description: User to log in as.
                        type: string
                        maxLength: 64
                        minLength: 1
                        default: homelab-check
                      secretName:
                        description: Secret with the private key in `ssh-privatekey` and an optional `passphrase`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      hostKey:
                        description: Public key of the host. The connection is rejected if the key differs.
                        type: string
                        maxLength: 2048
                        minLength: 16
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9@.-]+ [A-Za-z0-9+/=]+( .*)?$')
                          message: 'this is not a public key: use the line that `homelab-autoscaler power hostkey
                            HOST` prints'
                          messageExpression: '''"'' + self + ''" is not a public key: use the line that `homelab-autoscaler
                            power hostkey HOST` prints'''
                      command:
                        description: 'Command that prints `idle`, `in use: REASON` or `guest: REASON`. Defaults
                          to the script that `init` installs.'
                        type: string
                        maxLength: 4096
                      allowSharedUser:
                        description: Allow the user of the shutdown. First make sure that sshd has no `ForceCommand`
                          for that user.
                        type: boolean
                    required:
                    - host
                    - secretName
                    - hostKey
                  http:
                    description: Send an HTTP request.
                    type: object
                    properties:
                      address:
                        description: URL of the device, for example `https://10.0.0.21`.
                        type: string
                        maxLength: 512
                        minLength: 8
                        x-kubernetes-validations:
                        - rule: '!self.contains(''@'') && !self.contains(''?'')'
                          message: 'the address must not contain credentials or a query: put the username and password
                            in the Secret'
                        - rule: self.matches('^https?://[^/ ]+(/[^ ]*)?$')
                          message: 'this is not a valid URL: use https://HOST or http://HOST'
                          messageExpression: '''"'' + self + ''" is not a valid URL: use https://HOST or http://HOST'''
                      caSecretName:
                        description: Secret with the device's CA in `ca.crt`. HTTPS needs this, `certificateSha256`
                          or `insecureSkipVerify`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      certificateSha256:
                        description: SHA-256 fingerprint of the device's certificate. Use it for a self-signed certificate.
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9A-Fa-f]{64}$')
                          message: 'this is not a SHA-256 fingerprint: use 64 hexadecimal digits without colons'
                          messageExpression: '''"'' + self + ''" is not a SHA-256 fingerprint: use 64 hexadecimal
                            digits without colons'''
                      insecureSkipVerify:
                        description: Accept any certificate. An attacker on the network can then read the password.
                        type: boolean
                        x-kubernetes-validations:
                        - rule: self
                          message: 'insecureSkipVerify can only be true: remove it, and set caSecretName or certificateSha256'
                      legacyTls:
                        description: 'For HTTPS on old firmware: also accept TLS 1.0 and 1.1, RSA key exchange,
                          small keys and unsafe renegotiation.'
                        type: boolean
                      secretName:
                        description: Secret with the credentials for `auth`, and with the values for `$(secret.KEY)`.
                        type: string
                        maxLength: 253
                        minLength: 1
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: 'not a valid name: use lower-case letters, digits, dashes and dots, with a letter
                            or digit at each end'
                          messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits,
                            dashes and dots, with a letter or digit at each end'''
                      auth:
                        description: Log in with the Secret's `username` and `password`, or with its `token` for
                          `bearer`.
                        type: string
                        enum:
                        - basic
                        - digest
                        - bearer
                      request:
                        description: Request that reads the value. It must change nothing.
                        type: object
                        properties:
                          method:
                            description: HTTP method.
                            type: string
                            enum:
                            - GET
                            - POST
                            - PUT
                            - PATCH
                            - DELETE
                            default: GET
                          path:
                            description: Path and query, starting with a slash.
                            type: string
                            maxLength: 1024
                            minLength: 1
                          headers:
                            description: Additional headers.
                            type: object
                            additionalProperties:
                              type: string
                              maxLength: 1024
                            maxProperties: 16
                          body:
                            description: Body. It is JSON unless `headers` has a `Content-Type`.
                            type: string
                            maxLength: 4096
                          field:
                            description: Dotted path to the value in a JSON response, for example `relays.0.ison`.
                            type: string
                            maxLength: 256
                            minLength: 1
                          pattern:
                            description: Regular expression that finds the value in the response, or in `field`.
                              Its first group is the value.
                            type: string
                            maxLength: 256
                            minLength: 1
                        required:
                        - path
                      inUseValues:
                        description: Values that mean in use. Case is ignored.
                        type: array
                        items:
                          type: string
                          maxLength: 128
                          minLength: 1
                        x-kubernetes-list-type: atomic
                        minItems: 1
                        maxItems: 8
                      idleValues:
                        description: Values that mean idle. Case is ignored.
                        type: array
                        items:
                          type: string
                          maxLength: 128
                          minLength: 1
                        x-kubernetes-list-type: atomic
                        minItems: 1
                        maxItems: 8
                      reasonField:
                        description: Dotted path to the reason in a JSON response, for example `attributes.friendly_name`.
                        type: string
                        maxLength: 256
                        minLength: 1
                    required:
                    - address
                    - request
                    - inUseValues
                    - idleValues
                    x-kubernetes-validations:
                    - rule: '[has(self.caSecretName), has(self.certificateSha256), has(self.insecureSkipVerify)].filter(one,
                        one).size() == (self.address.startsWith(''https:'') ? 1 : 0)'
                      message: 'for https, set exactly one of caSecretName, certificateSha256 and insecureSkipVerify:
                        true; for http, set none of them'
                    - rule: '!has(self.auth) || has(self.secretName)'
                      message: 'auth requires a Secret: set secretName'
                    - rule: self.request.path.startsWith('/') && !self.request.path.contains('#')
                      message: 'start the path with a slash, and write # as %23'
                      fieldPath: .request.path
                    - rule: '!self.idleValues.exists(idle, self.inUseValues.exists(used, used.lowerAscii() == idle.lowerAscii()))'
                      message: 'inUseValues and idleValues have a value in common: remove it from one list'
                      fieldPath: .idleValues
                nullable: true
                x-kubernetes-validations:
                - rule: '[has(self.ssh), has(self.http)].filter(one, one).size() == 1'
                  message: set exactly one of ssh, http
              pricing:
                description: Cost of the machine.
                type: object
                properties:
                  hourlyRate:
                    description: Hourly cost of the machine. The cheapest free machine is powered on first.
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
                    pattern: ^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5
                      or 0.012
                    default: '0'
                  podRate:
                    description: Hourly cost of a pod on the machine.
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
                    pattern: ^(([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,2})?)?$|$ use a number such as 0.5
                      or 0.012
                    default: '0'
              watts:
                description: Estimated power consumption, for the energy report.
                type: object
                properties:
                  idle:
                    description: Watts when idle.
                    type: number
                    minimum: 0
                    maximum: 100000
                  max:
                    description: Watts under full load.
                    type: number
                    minimum: 0
                    maximum: 100000
                  standby:
                    description: Watts when powered off.
                    type: number
                    minimum: 0
                    maximum: 100000
                x-kubernetes-validations:
                - rule: '!has(self.idle) || !has(self.max) || self.max == 0.0 || self.idle <= self.max'
                  message: 'watts.idle is greater than watts.max: lower idle or raise max'
              circuit:
                description: Electrical circuit of the machine. Limits simultaneous startups to reduce inrush current.
                type: object
                properties:
                  name:
                    description: Name of the circuit. Slots with the same name share it, even across pools.
                    type: string
                    maxLength: 63
                    minLength: 1
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      message: 'not a valid name: use lower-case letters, digits and dashes, with a letter or digit
                        at each end'
                      messageExpression: '''"'' + self + ''" is not a valid name: use lower-case letters, digits
                        and dashes, with a letter or digit at each end'''
                  maxBooting:
                    description: Maximum number of machines on the circuit that boot at once. If slots differ, the
                      smallest value applies.
                    type: integer
                    format: int64
                    minimum: 1
                    maximum: 1000
                    default: 1
                required:
                - name
              minOffTime:
                description: How long the machine stays off before the next startup, for example `30s`. Some boards
                  hang if it is sooner.
                x-kubernetes-int-or-string: true
                maxLength: 32
                x-kubernetes-validations:
                - rule: type(self) == string && self.matches('^(([0-9]*[.])?[0-9]+([nuµm]?s|[mhd]))+$') && 24 *
                    duration(self.replace('µ', 'u').replace('d', 'h')).getSeconds() - 23 * duration(self.replace('µ',
                    'u').replace('d', 'ns')).getSeconds() <= 300
                  message: 'not a duration of at most 5m: use the units s, m, h and d, such as 90s, 1h30m or 14d'
                  messageExpression: '''"'' + string(self) + ''" is not a duration of at most 5m: use the units
                    s, m, h and d, such as 90s, 1h30m or 14d'''
              nodeCapacity:
                description: Allocatable resources of this machine. Each one overrides what its node reports in
                  the pool's template.
                type: object
                additionalProperties:
                  maxLength: 32
                  x-kubernetes-int-or-string: true
                  x-kubernetes-validations:
                  - rule: 'type(self) in [int] ? self >= 0 : isQuantity(self) && (self < ''-'' || self >= ''.'')'
                    message: 'not a quantity: use a number with an optional unit and no space, such as "16", "500m"
                      or "32Gi"'
                    messageExpression: '''"'' + string(self) + ''" is not a quantity: use a number with an optional
                      unit and no space, such as "16", "500m" or "32Gi"'''
                maxProperties: 30
                x-kubernetes-validations:
                - rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                    && key.matches('^([^/]{1,253}/)?[^/]*$'))
                  message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                  messageExpression: '''"'' + self.filter(key, !(key.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                    && key.matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME or DOMAIN/NAME,
                    such as example.com/rack'''
              nodeLabels:
                description: Labels kept on this machine's node, in addition to the pool's.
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
              nodeAnnotations:
                description: Annotations kept on this machine's node.
                type: object
                additionalProperties:
                  type: string
                  maxLength: 131072
                maxProperties: 64
                x-kubernetes-validations:
                - rule: self.all(key, key.lowerAscii().matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                    && key.lowerAscii().matches('^([^/]{1,253}/)?[^/]*$'))
                  message: keys must be NAME or DOMAIN/NAME, such as example.com/rack
                  messageExpression: '''"'' + self.filter(key, !(key.lowerAscii().matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'')
                    && key.lowerAscii().matches(''^([^/]{1,253}/)?[^/]*$'')))[0] + ''" is not a valid key: use NAME
                    or DOMAIN/NAME, such as example.com/rack'''
                - rule: self.map(key, size(key) + size(self[key])).sum() <= 131072
                  message: 'the annotations exceed 128 KiB: shorten or remove some'
              nodeTaints:
                description: Taints kept on this machine's node, in addition to the pool's.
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
              taintsToRemove:
                description: 'Taints to leave out of the pool''s template, by key. This changes only the template:
                  they stay on the node.'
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
              killIfCommands:
                description: Programs that trigger a reclaim when they start on the machine. Requires the reclaim
                  agent.
                type: array
                items:
                  type: string
                  maxLength: 256
                  minLength: 1
                x-kubernetes-list-type: set
                maxItems: 64
              allowControlPlane:
                description: Manage the node even if it has a control plane role or runs the operator. The installation
                  must allow this.
                type: boolean
              paused:
                description: Retired. Only an upgrade reads this field.
                type: boolean
            x-kubernetes-validations:
            - rule: has(self.kubernetesNodeName) != has(self.probe)
              message: set exactly one of kubernetesNodeName, for a Kubernetes node, and probe, for any other machine
              fieldPath: .kubernetesNodeName
            - rule: has(self.startupPodSpec) != (has(self.power) && (has(self.power.startup) || has(self.power.ipmi)
                || has(self.power.redfish) || has(self.power.amt) || has(self.power.proxmox)))
              message: 'exactly one way to power on the machine is required: set either a driver in spec.power or
                spec.startupPodSpec'
              fieldPath: .startupPodSpec
            - rule: has(self.shutdownPodSpec) != (has(self.power) && (has(self.power.shutdown) || has(self.power.ipmi)
                || has(self.power.redfish) || has(self.power.amt) || has(self.power.proxmox))) || has(self.probe)
                && !has(self.shutdownPodSpec)
              message: 'exactly one way to power off the machine is required: set either a driver in spec.power
                or spec.shutdownPodSpec'
              fieldPath: .shutdownPodSpec
            - rule: '!has(self.probe) || !has(self.nodeCapacity) || size(self.nodeCapacity) == 0'
              message: 'nodeCapacity needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .nodeCapacity
            - rule: '!has(self.probe) || !has(self.nodeLabels) || size(self.nodeLabels) == 0'
              message: 'nodeLabels needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .nodeLabels
            - rule: '!has(self.probe) || !has(self.nodeAnnotations) || size(self.nodeAnnotations) == 0'
              message: 'nodeAnnotations needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .nodeAnnotations
            - rule: '!has(self.probe) || !has(self.nodeTaints) || size(self.nodeTaints) == 0'
              message: 'nodeTaints needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .nodeTaints
            - rule: '!has(self.probe) || !has(self.taintsToRemove) || size(self.taintsToRemove) == 0'
              message: 'taintsToRemove needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .taintsToRemove
            - rule: '!has(self.probe) || !has(self.killIfCommands) || size(self.killIfCommands) == 0'
              message: 'killIfCommands needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .killIfCommands
            - rule: '!has(self.probe) || !has(self.reclaimPodSpec) || false'
              message: 'reclaimPodSpec needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .reclaimPodSpec
            - rule: '!has(self.probe) || !has(self.allowControlPlane) || !self.allowControlPlane'
              message: 'allowControlPlane needs a Kubernetes node: remove it from a slot that has a probe'
              fieldPath: .allowControlPlane
            - rule: '!has(self.wakeOnConnection) || has(self.probe)'
              message: 'wakeOnConnection needs a standalone machine: remove it from a slot that has kubernetesNodeName'
              fieldPath: .wakeOnConnection
            - rule: '!has(self.paused) || has(oldSelf.paused) && self.paused == oldSelf.paused'
              message: 'spec.paused is retired and cannot be set: remove it, and run `homelab-autoscaler off` or
                `freeze` instead'
          status:
            type: object
            description: Observed state of a slot. Only `probe` chooses an operation. A test lists the readers of
              `lastClaim`.
            properties:
              displayStatus:
                description: What is happening to the machine, as shown in the STATUS column. The Ready condition
                  has the reason.
                type: string
                maxLength: 1024
              displayStatusSince:
                description: When `displayStatus` last changed.
                type: string
                format: date-time
                maxLength: 64
              displayStatusHistory:
                description: Up to 64 recent changes of `displayStatus`, oldest first. The timeline in the web UI
                  shows them.
                type: array
                items:
                  type: object
                  properties:
                    at:
                      description: When the change was recorded.
                      type: string
                      format: date-time
                      maxLength: 64
                    to:
                      description: New display status.
                      type: string
                      maxLength: 1024
                  required:
                  - at
                  - to
                x-kubernetes-list-type: atomic
                maxItems: 1024
              powerState:
                description: '`on` if the node is Ready or the probe succeeds, otherwise `off`. The Observed condition
                  has details.'
                type: string
                enum:
                - 'on'
                - 'off'
              health:
                description: '`healthy` if the node is Ready, `unknown` with the condition PowerUnknown, otherwise
                  `offline`.'
                type: string
                enum:
                - healthy
                - offline
                - unknown
              lastStartupTime:
                description: When the machine last became ready after a startup.
                type: string
                format: date-time
                maxLength: 64
              lastShutdownTime:
                description: When the phase last became `off` after the machine had been powered on.
                type: string
                format: date-time
                maxLength: 64
              phase:
                description: Lifecycle phase of the slot. Users see `displayStatus` instead.
                type: string
                enum:
                - 'off'
                - pending
                - booting
                - ready
                - draining
                - reclaimed
              claim:
                description: Name of the active claim, if any.
                type: string
                maxLength: 253
              requests:
                description: All requests for the machine, including those that are overruled.
                type: array
                items:
                  type: object
                  properties:
                    source:
                      description: One of the values of a claim's `spec.request.call`.
                      type: string
                      maxLength: 1024
                    requester:
                      description: Who or what requests the machine, for example `a user (alice)`.
                      type: string
                      maxLength: 1024
                    until:
                      description: When the request ends, if that is known.
                      type: string
                      format: date-time
                      maxLength: 64
                    end:
                      description: What ends a request without `until`, for example `until the command exits`.
                      type: string
                      maxLength: 1024
                    wakes:
                      description: Whether the request powers the machine on. Otherwise it only keeps a running
                        machine on.
                      type: boolean
                    overruledBy:
                      description: Why the request does not count now, for example a power cut.
                      type: string
                      maxLength: 1024
                x-kubernetes-list-type: atomic
                maxItems: 256
              powerOffDelays:
                description: Everything that delays the power-off. Empty unless a power-off is due.
                type: array
                items:
                  type: object
                  properties:
                    reason:
                      description: The reason in CamelCase, as in the condition `Waiting`.
                      type: string
                      maxLength: 1024
                    message:
                      description: The explanation, usually with a fix.
                      type: string
                      maxLength: 1024
                x-kubernetes-list-type: atomic
                maxItems: 32
              obstacles:
                description: What forbids power commands, such as a protected node. It is listed even if no command
                  is due.
                type: array
                items:
                  type: object
                  properties:
                    reason:
                      description: The reason in CamelCase.
                      type: string
                      maxLength: 1024
                    message:
                      description: The explanation, usually with a fix.
                      type: string
                      maxLength: 1024
                    blocksPowerOn:
                      description: Whether the operator would not power the machine on either.
                      type: boolean
                x-kubernetes-list-type: atomic
                maxItems: 32
              lastClaim:
                description: Summary of the most recently finished claim.
                type: object
                properties:
                  name:
                    description: Name of the claim.
                    type: string
                    maxLength: 253
                  uid:
                    description: UID of the claim.
                    type: string
                    maxLength: 64
                  phase:
                    description: Final phase of the claim.
                    type: string
                    enum:
                    - pending
                    - booting
                    - ready
                    - failed
                    - completed
                  attempt:
                    description: Number of this consecutive startup attempt.
                    type: integer
                    format: int64
                  call:
                    description: Source of the claim.
                    type: string
                    maxLength: 1024
                  group:
                    description: Pool that the claim was created for.
                    type: string
                    maxLength: 253
                  reason:
                    description: Why the claim ended.
                    type: string
                    maxLength: 1024
                  requestedAt:
                    description: When the machine was requested.
                    type: string
                    format: date-time
                    maxLength: 64
                  deadlineAt:
                    description: Startup deadline, if the machine never became ready.
                    type: string
                    format: date-time
                    maxLength: 64
                  finishedAt:
                    description: When the claim ended.
                    type: string
                    format: date-time
                    maxLength: 64
                  scaledDownAt:
                    description: When the claim was deleted. Absent if it ended without being deleted.
                    type: string
                    format: date-time
                    maxLength: 64
                  shutdownAttempts:
                    description: Number of shutdown attempts when the claim ended.
                    type: integer
                    format: int64
                  lastShutdownAttemptAt:
                    description: When the last of those attempts was made.
                    type: string
                    format: date-time
                    maxLength: 64
                  reachedReady:
                    description: Whether the machine became ready.
                    type: boolean
                  lastFailureAt:
                    description: When a startup last failed. Absent if no consecutive failures are counted.
                    type: string
                    format: date-time
                    maxLength: 64
                  energy:
                    description: Energy used for the claim.
                    type: object
                    properties:
                      onSeconds:
                        description: How long the machine was on for the claim.
                        type: integer
                        format: int64
                        minimum: 0
                      joules:
                        description: Energy used. Absent if the slot has neither a meter nor `watts.idle`.
                        type: integer
                        format: int64
                        minimum: 0
                      source:
                        description: How `joules` was obtained.
                        type: string
                        enum:
                        - measured
                        - estimated
                        - mixed
              lastTransitionTime:
                description: When the phase last changed.
                type: string
                format: date-time
                maxLength: 64
              previousPhase:
                description: The previous phase.
                type: string
                enum:
                - ''
                - 'off'
                - pending
                - booting
                - ready
                - draining
                - reclaimed
              recentTransitions:
                description: Up to 32 phase changes of the last 24 hours, oldest first.
                type: array
                items:
                  type: object
                  properties:
                    at:
                      description: When the change was recorded.
                      type: string
                      format: date-time
                      maxLength: 64
                    from:
                      description: Previous phase. Absent for the slot's first phase.
                      type: string
                      enum:
                      - ''
                      - 'off'
                      - pending
                      - booting
                      - ready
                      - draining
                      - reclaimed
                    to:
                      description: New phase.
                      type: string
                      enum:
                      - 'off'
                      - pending
                      - booting
                      - ready
                      - draining
                      - reclaimed
                    claim:
                      description: The claim at that time.
                      type: string
                      maxLength: 253
                    reason:
                      description: Reason for the change.
                      type: string
                      maxLength: 320
                  required:
                  - to
                x-kubernetes-list-type: atomic
                maxItems: 512
              recentActivations:
                description: Times of up to 512 boots in the last 24 hours.
                type: array
                items:
                  type: string
                  format: date-time
                  maxLength: 64
                x-kubernetes-list-type: atomic
                maxItems: 4096
              activationsTotal:
                description: Number of boots since the slot was created.
                type: integer
                format: int64
              activationsLast24H:
                description: Number of boots in the last 24 hours.
                type: integer
                format: int64
              energy:
                description: Energy use up to the last phase or power change. `homelab-autoscaler energy` adds the
                  time since then.
                type: object
                properties:
                  since:
                    description: Start of the record.
                    type: string
                    format: date-time
                    maxLength: 64
                  openInterval:
                    description: The interval since the last state change. It is not yet included in `days`.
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
                  days:
                    description: The last 31 days, oldest first.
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
                    maxItems: 31
                  totalJoules:
                    description: Energy since the start of the record, excluding `openInterval`.
                    type: integer
                    format: int64
                    minimum: 0
                  lastSession:
                    description: The last finished period in which the machine was on. Used to compute a claim's
                      energy.
                    type: object
                    properties:
                      from:
                        description: Start of the period.
                        type: string
                        format: date-time
                        maxLength: 64
                      until:
                        description: End of the period.
                        type: string
                        format: date-time
                        maxLength: 64
                      watts:
                        description: Estimated power, from the slot's `watts`.
                        type: number
                        minimum: 0
                      measuredJoules:
                        description: Difference between the meter totals at the start and end. Absent unless both
                          were read.
                        type: integer
                        format: int64
                        minimum: 0
                    required:
                    - from
                    - until
                  counters:
                    description: Counters for the metrics. They reset when the operator restarts.
                    type: object
                    properties:
                      since:
                        description: When the operator started counting.
                        type: string
                        format: date-time
                        maxLength: 64
                      onSeconds:
                        description: Time that the machine was on.
                        type: integer
                        format: int64
                        minimum: 0
                      measuredJoules:
                        description: Energy measured by a meter.
                        type: integer
                        format: int64
                        minimum: 0
                      estimatedJoules:
                        description: Energy estimated from `watts`.
                        type: integer
                        format: int64
                        minimum: 0
                      savedJoules:
                        description: Energy saved.
                        type: integer
                        format: int64
                        minimum: 0
                      costMicros:
                        description: Cost in millionths of the currency unit.
                        type: integer
                        format: int64
                        minimum: 0
                    required:
                    - since
                required:
                - since
                - openInterval
              probe:
                description: The latest result of `spec.probe`.
                type: object
                properties:
                  state:
                    description: The result.
                    type: string
                    enum:
                    - Ready
                    - NotReady
                    - NoResponse
                    - NotAllowed
                  message:
                    description: Why a probe fails. It contains nothing from a response except the HTTP status.
                    type: string
                    maxLength: 1024
                  address:
                    description: The IP address at which the machine last responded.
                    type: string
                    maxLength: 64
                  since:
                    description: When the machine began or ceased to respond.
                    type: string
                    format: date-time
                    maxLength: 64
                required:
                - state
              meters:
                description: The power meters that a Job may trust before it removes power.
                type: object
                properties:
                  verified:
                    description: For each meter that has read `idleBelowWatts` or more, a hash of its device's settings.
                    type: array
                    items:
                      type: string
                      maxLength: 16
                    x-kubernetes-list-type: atomic
                    maxItems: 8
                  resetAt:
                    description: When `verified` was last cleared, because a meter contradicted the state of the
                      machine.
                    type: string
                    format: date-time
                    maxLength: 64
              conditions:
                description: Conditions of the slot.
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
    - name: Status
      type: string
      jsonPath: .status.displayStatus
      description: What is happening to the machine.
    - name: Phase
      type: string
      jsonPath: .status.phase
      description: Phase of the slot.
    - name: Group
      type: string
      jsonPath: .metadata.labels['infra\.homecluster\.dev/group','group']
      description: The pool.
    - name: Claim
      type: string
      jsonPath: .status.claim
      description: The active claim for the machine.
    - name: Since
      type: date
      jsonPath: .status.displayStatusSince
      description: Time since the status changed.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Time since the object was created.
    - name: Powerstate
      type: string
      jsonPath: .status.powerState
      description: '`on` while the node is Ready.'
      priority: 1
    - name: Zone
      type: string
      jsonPath: .spec.nodeLabels.topology\.kubernetes\.io/zone
      description: The node's zone.
      priority: 1
    - name: On24h
      type: integer
      jsonPath: .status.activationsLast24H
      description: Boots in 24 hours.
      priority: 1
    - name: Observed
      type: string
      jsonPath: .status.conditions[?(@.type=="Observed")].reason
      description: 'Observed state of the machine: On, OnNotReady, NoHeartbeat, Off, NoNode or Unknown.'
      priority: 1
    - name: Usable
      type: string
      jsonPath: .status.conditions[?(@.type=="Usable")].message
      description: Why the node cannot accept pods, if it cannot.
      priority: 1
    - name: Node
      type: string
      jsonPath: .spec.kubernetesNodeName
      description: Name of the machine's Kubernetes node.
      priority: 1
    - name: Last-Claim
      type: string
      jsonPath: .status.lastClaim.name
      description: The most recently finished claim.
      priority: 1
    - name: Last-Reason
      type: string
      jsonPath: .status.lastClaim.reason
      description: Why that claim ended.
      priority: 1
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      description: Why the machine has its status.
