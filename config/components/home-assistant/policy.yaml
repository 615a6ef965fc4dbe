# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-home-assistant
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
      - infra.homecluster.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - groups
      - nodes
      - nodereclaims
      scope: '*'
    - apiGroups:
      - 5spot.finos.org
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - scheduledmachines
      scope: '*'
  matchConditions:
  - name: is-the-account
    expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler-home-assistant'
  variables:
  - name: old
    expression: dyn(oldObject)
  - name: new
    expression: dyn(object)
  - name: before
    expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
  - name: after
    expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
  - name: changed
    expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before)
      || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after)))'
  validations:
  - expression: 'request.operation != ''CREATE'' || request.resource.resource != ''nodereclaims'' || (variables.new.spec.source
      == ''Manual'' && (has(variables.new.spec.nodeUid) ? variables.new.spec.nodeUid : '''') == '''' && variables.new.spec.all(key,
      key in [''slotRef'', ''nodeUid'', ''reason'', ''source'']) && variables.new.metadata.all(key, key in [''name'',
      ''namespace'', ''uid'', ''creationTimestamp'', ''generation'', ''managedFields'']))'
    message: the ServiceAccount homelab-autoscaler-home-assistant can set only the slot and the reason of a reclaim
    reason: Forbidden
  - expression: request.operation != 'UPDATE' || request.resource.resource != 'groups' || (dyn(object.metadata).all(key,
      key in ['annotations', 'generation', 'managedFields', 'resourceVersion'] || key in dyn(oldObject.metadata)
      && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in ['annotations',
      'generation', 'managedFields', 'resourceVersion'] || key in dyn(object.metadata)) && variables.new.spec ==
      variables.old.spec && variables.changed.all(key, key in ['infra.homecluster.dev/freeze']))
    message: the ServiceAccount homelab-autoscaler-home-assistant can change only the annotation infra.homecluster.dev/freeze
      of a pool
    reason: Forbidden
  - expression: request.operation != 'UPDATE' || request.resource.resource != 'nodes' || (dyn(object.metadata).all(key,
      key in ['annotations', 'generation', 'managedFields', 'resourceVersion'] || key in dyn(oldObject.metadata)
      && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in ['annotations',
      'generation', 'managedFields', 'resourceVersion'] || key in dyn(object.metadata)) && variables.new.spec ==
      variables.old.spec && variables.changed.all(key, key in ['infra.homecluster.dev/requests']))
    message: the ServiceAccount homelab-autoscaler-home-assistant can change only the annotation infra.homecluster.dev/requests
      of a slot
    reason: Forbidden
  - expression: request.operation != 'UPDATE' || request.resource.resource != 'scheduledmachines' || (dyn(object.metadata).all(key,
      key in ['annotations', 'generation', 'managedFields', 'resourceVersion'] || key in dyn(oldObject.metadata)
      && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in ['annotations',
      'generation', 'managedFields', 'resourceVersion'] || key in dyn(object.metadata)) && (variables.new.spec ==
      variables.old.spec || '5spot.finos.org/reclaim-disabled' in variables.before && variables.new.spec.all(key,
      key in ['enabled', 'schedule'] || key in variables.old.spec && variables.old.spec[key] == variables.new.spec[key])
      && variables.old.spec.all(key, key in ['enabled', 'schedule'] || key in variables.new.spec) && variables.new.spec.schedule.all(key,
      key in ['enabled'] || key in variables.old.spec.schedule && variables.old.spec.schedule[key] == variables.new.spec.schedule[key])
      && variables.old.spec.schedule.all(key, key in ['enabled'] || key in variables.new.spec.schedule) && (!variables.old.spec.enabled
      || variables.new.spec.enabled) && (!variables.old.spec.schedule.enabled || variables.new.spec.schedule.enabled))
      && variables.changed.all(key, key in [] || key in ['5spot.finos.org/reclaim-disabled', '5spot.finos.org/reclaim-disabled-field']
      && !(key in variables.after)))
    message: the ServiceAccount homelab-autoscaler-home-assistant can only enable a schedule that a reclaim disabled
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-home-assistant
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-home-assistant
  validationActions:
  - Deny
