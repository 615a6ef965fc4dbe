# Generated from homelab_autoscaler/install/wake_on_lan.py by hack/generate_rbac.py. Do not edit.
# That file explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-pool-pods
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - pods
      - pods/ephemeralcontainers
  matchConditions:
  - name: its-spec-is-new
    expression: request.operation != 'UPDATE' || object.spec != oldObject.spec
  variables:
  - name: containers
    expression: 'object.spec.containers + (has(object.spec.initContainers) ? object.spec.initContainers : []) +
      (has(object.spec.ephemeralContainers) ? object.spec.ephemeralContainers : [])'
  - name: pod
    expression: 'has(object.spec.securityContext) ? object.spec.securityContext : {}'
  - name: each
    expression: 'variables.containers.map(c, has(c.securityContext) ? c.securityContext : {})'
  - name: all
    expression: variables.each + [variables.pod]
  - name: annotations
    expression: 'has(object.metadata.annotations) ? object.metadata.annotations : {}'
  validations:
  - expression: '!(has(object.spec.hostPID) && object.spec.hostPID) && !(has(object.spec.hostIPC) && object.spec.hostIPC)'
    message: 'pods of this namespace are held to Pod Security restricted: no hostPID and no hostIPC'
    reason: Forbidden
  - expression: variables.each.all(s, !has(s.privileged) || !s.privileged)
    message: 'pods of this namespace are held to Pod Security restricted: no privileged container'
    reason: Forbidden
  - expression: variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)
    message: 'pods of this namespace are held to Pod Security restricted: allowPrivilegeEscalation: false in each
      container'
    reason: Forbidden
  - expression: variables.each.all(s, has(s.capabilities) && has(s.capabilities.drop) && 'ALL' in s.capabilities.drop
      && (!has(s.capabilities.add) || s.capabilities.add.all(added, added == 'NET_BIND_SERVICE')))
    message: 'pods of this namespace are held to Pod Security restricted: capabilities.drop: [ALL] in each container,
      and none added but NET_BIND_SERVICE'
    reason: Forbidden
  - expression: 'variables.each.all(s, has(s.runAsNonRoot) ? s.runAsNonRoot : has(variables.pod.runAsNonRoot) &&
      variables.pod.runAsNonRoot)'
    message: 'pods of this namespace are held to Pod Security restricted: runAsNonRoot: true for each container'
    reason: Forbidden
  - expression: variables.all.all(s, !has(s.runAsUser) || s.runAsUser != 0)
    message: 'pods of this namespace are held to Pod Security restricted: no runAsUser: 0'
    reason: Forbidden
  - expression: variables.each.all(s, has(s.seccompProfile) || has(variables.pod.seccompProfile)) && variables.all.all(s,
      !has(s.seccompProfile) || s.seccompProfile.type != 'Unconfined')
    message: 'pods of this namespace are held to Pod Security restricted: seccompProfile RuntimeDefault or Localhost
      for each container'
    reason: Forbidden
  - expression: variables.all.all(s, !has(s.appArmorProfile) || s.appArmorProfile.type != 'Unconfined') && variables.annotations.all(key,
      !key.startsWith('container.apparmor.security.beta.kubernetes.io/') || variables.annotations[key] != 'unconfined')
    message: 'pods of this namespace are held to Pod Security restricted: no appArmorProfile Unconfined'
    reason: Forbidden
  - expression: variables.all.all(s, !has(s.seLinuxOptions))
    message: 'pods of this namespace are held to Pod Security restricted: no seLinuxOptions'
    reason: Forbidden
  - expression: variables.each.all(s, !has(s.procMount) || s.procMount == 'Default')
    message: 'pods of this namespace are held to Pod Security restricted: no procMount'
    reason: Forbidden
  - expression: '!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0'
    message: 'pods of this namespace are held to Pod Security restricted: no sysctls'
    reason: Forbidden
  - expression: variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || !s.windowsOptions.hostProcess)
    message: 'pods of this namespace are held to Pod Security restricted: no hostProcess'
    reason: Forbidden
  - expression: '!has(object.spec.volumes) || object.spec.volumes.all(v, has(v.configMap) || has(v.csi) || has(v.downwardAPI)
      || has(v.emptyDir) || has(v.ephemeral) || has(v.persistentVolumeClaim) || has(v.projected) || has(v.secret))'
    message: 'pods of this namespace are held to Pod Security restricted: no volumes but configMap, csi, downwardAPI,
      emptyDir, ephemeral, persistentVolumeClaim, projected, secret'
    reason: Forbidden
  - expression: variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))
    message: 'pods of this namespace are held to Pod Security restricted: no hostPort'
    reason: Forbidden
  - expression: variables.containers.all(c, !has(c.lifecycle) && !has(c.livenessProbe) && !has(c.readinessProbe)
      && !has(c.startupProbe))
    message: 'pods of this namespace are held to Pod Security restricted: no probes and no lifecycle hooks'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-pool-pods
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-pool-pods
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - homelab-pools
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-wake-pods
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - pods
      - pods/ephemeralcontainers
  matchConditions:
  - name: its-spec-is-new
    expression: request.operation != 'UPDATE' || object.spec != oldObject.spec
  - name: in-the-network-of-its-node
    expression: has(object.spec.hostNetwork) && object.spec.hostNetwork
  variables:
  - name: container
    expression: object.spec.containers[0]
  - name: order
    expression: 'has(object.metadata.annotations) && ''infra.homecluster.dev/power-order'' in object.metadata.annotations
      ? object.metadata.annotations[''infra.homecluster.dev/power-order''] : '''''
  - name: env
    expression: 'has(variables.container.env) ? variables.container.env : []'
  - name: volumes
    expression: 'has(object.spec.volumes) ? object.spec.volumes : []'
  validations:
  - expression: request.operation == 'CREATE'
    message: 'only what wakes machines may be in the network of a node: nobody changes it'
    reason: Forbidden
  - expression: request.userInfo.username in ['system:serviceaccount:kube-system:job-controller', 'system:kube-controller-manager']
      && has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == 'Job' && has(o.controller)
      && o.controller) && has(object.metadata.labels) && 'type' in object.metadata.labels && object.metadata.labels['type']
      in ['startup', 'probe']
    message: 'only what wakes machines may be in the network of a node: it comes from a startup Job, or from a probe'
    reason: Forbidden
  - expression: object.spec.containers.size() == 1 && !has(object.spec.initContainers) && !has(object.spec.ephemeralContainers)
      && !has(variables.container.ports)
    message: 'only what wakes machines may be in the network of a node: it has one container, without ports'
    reason: Forbidden
  - expression: 'has(variables.container.command) && variables.container.command in [[''homelab-autoscaler'', ''power'',
      ''run''], [''homelab-autoscaler'', ''power'', ''probe'']] && !has(variables.container.args) && variables.order.contains(''"driver":
      "wakeOnLan"'')'
    message: 'only what wakes machines may be in the network of a node: it runs `homelab-autoscaler power run` and
      sends wake packets, or looks for their card'
    reason: Forbidden
  - expression: has(object.spec.automountServiceAccountToken) && !object.spec.automountServiceAccountToken
    message: 'only what wakes machines may be in the network of a node: it has no token'
    reason: Forbidden
  - expression: 'variables.volumes.all(v, has(v.secret) && variables.order.contains(''"secureOnSecretName": "''
      + v.secret.secretName + ''"'')) && !has(variables.container.envFrom) && variables.env.all(e, !has(e.valueFrom)
      || has(e.valueFrom.fieldRef))'
    message: 'only what wakes machines may be in the network of a node: it has no Secret but that of secureOnSecretName'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-wake-pods
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-wake-pods
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - homelab-pools
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-wake-image
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  paramKind:
    apiVersion: apps/v1
    kind: Deployment
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - pods
  matchConditions:
  - name: in-the-network-of-its-node
    expression: has(object.spec.hostNetwork) && object.spec.hostNetwork
  validations:
  - expression: params.spec.template.spec.containers.exists(c, c.name == 'manager' && (c.image == object.spec.containers[0].image
      || has(c.args) && c.args.exists(flag, flag == '--driver-image=' + object.spec.containers[0].image)))
    message: 'only what wakes machines may be in the network of a node: its image is that of the manager''s Deployment,
      or the one of --driver-image there'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-wake-image
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-wake-image
  paramRef:
    name: homelab-autoscaler
    namespace: homelab-autoscaler-system
    parameterNotFoundAction: Deny
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - homelab-pools
    objectSelector:
      matchLabels:
        type: startup
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-wake-jobs
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - batch
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - jobs
  matchConditions:
  - name: in-the-network-of-its-node
    expression: has(object.spec.template.spec.hostNetwork) && object.spec.template.spec.hostNetwork
  validations:
  - expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'
      || request.operation == 'UPDATE' && object.spec.template == oldObject.spec.template
    message: only the manager makes Jobs whose pods are in the network of a node
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-wake-jobs
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-wake-jobs
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - homelab-pools
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-pool-connections
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - CONNECT
      resources:
      - pods/attach
      - pods/exec
      - pods/portforward
      - pods/proxy
  validations:
  - expression: 'false'
    message: 'a pod here may be in the network of its node, so nobody enters one: read its log'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-pool-connections
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-pool-connections
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - homelab-pools
  validationActions:
  - Deny
