# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-watcher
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
      - UPDATE
      resources:
      - configmaps
      scope: '*'
  matchConditions:
  - name: is-watcher
    expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-watcher:watcher'
  variables:
  - name: nodes
    expression: 'has(request.userInfo.extra) && ''authentication.kubernetes.io/node-name'' in request.userInfo.extra
      ? request.userInfo.extra[''authentication.kubernetes.io/node-name''] : []'
  - name: before
    expression: '(has(oldObject.data) ? oldObject.data : {})'
  - name: after
    expression: '(has(object.data) ? object.data : {})'
  validations:
  - expression: dyn(object).all(key, key in ['data', 'metadata'] || key in dyn(oldObject) && dyn(oldObject)[key]
      == dyn(object)[key]) && dyn(oldObject).all(key, key in ['data', 'metadata'] || key in dyn(object)) && dyn(object.metadata).all(key,
      key in ['generation', 'managedFields', 'resourceVersion'] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key]
      == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in ['generation', 'managedFields', 'resourceVersion']
      || key in dyn(object.metadata))
    message: the watcher can change only the data of its ConfigMap
    reason: Forbidden
  - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before)
      || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key,
      key in variables.nodes)'
    message: the watcher can change only the report of the node that its token is bound to
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-watcher
  validationActions:
  - Deny
