# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-wake-image
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - pods
      scope: '*'
  matchConditions:
  - name: uses-host-network
    expression: has(object.spec.hostNetwork) && object.spec.hostNetwork
  validations:
  - expression: params.spec.template.spec.containers.exists(c, c.name == 'manager' && c.image == object.spec.containers[0].image)
    message: only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must use the image of the
      operator's Deployment
    reason: Forbidden
  paramKind:
    apiVersion: apps/v1
    kind: Deployment
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-wake-image
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-wake-image
  validationActions:
  - Deny
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
      - key: infra.homecluster.dev/wake-on-lan
        operator: Exists
    objectSelector:
      matchExpressions:
      - key: type
        operator: In
        values:
        - startup
        - wake
        - probe
  paramRef:
    name: homelab-autoscaler
    namespace: homelab-autoscaler-system
    parameterNotFoundAction: Deny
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
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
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
      scope: '*'
  matchConditions:
  - name: uses-host-network
    expression: has(object.spec.template.spec.hostNetwork) && object.spec.template.spec.hostNetwork
  validations:
  - expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'
      || request.operation == 'UPDATE' && dyn(object.spec).all(key, key in ['suspend'] || key in dyn(oldObject.spec)
      && dyn(oldObject.spec)[key] == dyn(object.spec)[key]) && dyn(oldObject.spec).all(key, key in ['suspend'] ||
      key in dyn(object.spec))
    message: only the operator can create or change Jobs that use hostNetwork in this namespace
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
  validationActions:
  - Deny
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
      - key: infra.homecluster.dev/wake-on-lan
        operator: Exists
    objectSelector: {}
