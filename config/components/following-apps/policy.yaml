# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-operator-apps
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
      - apps
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - deployments
      - statefulsets
      scope: '*'
  matchConditions:
  - name: is-operator
    expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'
  variables:
  - name: before
    expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
  - name: after
    expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
  - name: wasSaved
    expression: '''infra.homecluster.dev/stopped-replicas'' in variables.before'
  - name: isSaved
    expression: '''infra.homecluster.dev/stopped-replicas'' in variables.after'
  - name: keepsReplicas
    expression: object.spec.replicas == oldObject.spec.replicas
  - name: stops
    expression: '!variables.wasSaved && variables.isSaved && oldObject.spec.replicas > 0 && object.spec.replicas
      == 0 && variables.after[''infra.homecluster.dev/stopped-replicas''] == string(oldObject.spec.replicas)'
  - name: restores
    expression: variables.wasSaved && !variables.isSaved && oldObject.spec.replicas == 0 && variables.before['infra.homecluster.dev/stopped-replicas'].matches('^0*'
      + string(object.spec.replicas) + '$')
  - name: givesUp
    expression: variables.isSaved && variables.keepsReplicas && object.spec.replicas > 0 && variables.after['infra.homecluster.dev/stopped-replicas']
      == 'overridden'
  - name: cleansUp
    expression: variables.wasSaved && !variables.isSaved && variables.keepsReplicas
  validations:
  - expression: '''infra.homecluster.dev/follows-machine'' in variables.before || variables.wasSaved'
    message: the operator can change only workloads with the annotation infra.homecluster.dev/follows-machine
    reason: Forbidden
  - expression: dyn(object.spec).all(key, key in ['replicas'] || key in dyn(oldObject.spec) && dyn(oldObject.spec)[key]
      == dyn(object.spec)[key]) && dyn(oldObject.spec).all(key, key in ['replicas'] || key in dyn(object.spec))
      && dyn(object.metadata).all(key, key in ['annotations', 'generation', 'managedFields', 'resourceVersion']
      || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key,
      key in ['annotations', 'generation', 'managedFields', 'resourceVersion'] || key in dyn(object.metadata)) &&
      variables.after.all(key, key in ['infra.homecluster.dev/stopped-replicas'] || key in variables.before && variables.before[key]
      == variables.after[key]) && variables.before.all(key, key in ['infra.homecluster.dev/stopped-replicas'] ||
      key in variables.after)
    message: the operator can change only spec.replicas and the annotation infra.homecluster.dev/stopped-replicas
    reason: Forbidden
  - expression: variables.stops || variables.restores || variables.givesUp || variables.cleansUp
    message: the operator can scale a workload only to zero, while it saves the count in the annotation infra.homecluster.dev/stopped-replicas,
      and back to that count
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-operator-apps
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-operator-apps
  validationActions:
  - Deny
