# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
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
      - '*'
      resources:
      - nodes
      - nodes/*
      scope: '*'
  matchConditions:
  - name: is-agent
    expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-agent:reclaim-agent'
  variables:
  - name: nodes
    expression: 'has(request.userInfo.extra) && ''authentication.kubernetes.io/node-name'' in request.userInfo.extra
      ? request.userInfo.extra[''authentication.kubernetes.io/node-name''] : []'
  - name: before
    expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
  - name: after
    expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
  validations:
  - expression: request.operation == 'UPDATE'
    message: the agent cannot create or delete nodes
    reason: Forbidden
  - expression: variables.nodes == [request.name]
    message: the agent can change only the node that its token is bound to
    reason: Forbidden
  - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before)
      || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key,
      key in [''5spot.finos.org/reclaim-requested'', ''5spot.finos.org/reclaim-reason'', ''5spot.finos.org/reclaim-requested-at''])'
    message: the agent can change only the annotations 5spot.finos.org/reclaim-requested, 5spot.finos.org/reclaim-reason,
      5spot.finos.org/reclaim-requested-at
    reason: Forbidden
  - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before)
      || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key,
      !(key in variables.after) || size(variables.after[key]) <= 1024)'
    message: the agent cannot write an annotation that is longer than 1024 characters
    reason: Forbidden
  - expression: has(object.metadata.labels) == has(oldObject.metadata.labels) && (!has(object.metadata.labels) ||
      object.metadata.labels == oldObject.metadata.labels)
    message: the agent cannot change metadata.labels of its node
    reason: Forbidden
  - expression: has(object.metadata.finalizers) == has(oldObject.metadata.finalizers) && (!has(object.metadata.finalizers)
      || object.metadata.finalizers == oldObject.metadata.finalizers)
    message: the agent cannot change metadata.finalizers of its node
    reason: Forbidden
  - expression: has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences) && (!has(object.metadata.ownerReferences)
      || object.metadata.ownerReferences == oldObject.metadata.ownerReferences)
    message: the agent cannot change metadata.ownerReferences of its node
    reason: Forbidden
  - expression: has(object.metadata.generateName) == has(oldObject.metadata.generateName) && (!has(object.metadata.generateName)
      || object.metadata.generateName == oldObject.metadata.generateName)
    message: the agent cannot change metadata.generateName of its node
    reason: Forbidden
  - expression: has(object.spec) == has(oldObject.spec) && (!has(object.spec) || object.spec == oldObject.spec)
    message: the agent cannot change spec of its node
    reason: Forbidden
  - expression: has(object.status) == has(oldObject.status) && (!has(object.status) || object.status == oldObject.status)
    message: the agent cannot change status of its node
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
spec:
  policyName: homelab-autoscaler-reclaim-agent
  validationActions:
  - Deny
