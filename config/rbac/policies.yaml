# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-slot-annotations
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
      - nodes
      scope: '*'
  matchConditions:
  - name: not-the-manager
    expression: '!(request.userInfo.username == ''system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'')'
  variables:
  - name: before
    expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
  - name: after
    expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
  validations:
  - expression: '!(''infra.homecluster.dev/manual-request'' in variables.after) || ''infra.homecluster.dev/manual-request''
      in variables.before && variables.before[''infra.homecluster.dev/manual-request''] == variables.after[''infra.homecluster.dev/manual-request'']'
    message: only the operator can set or change the annotation infra.homecluster.dev/manual-request. Remove it
      from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide
    reason: Forbidden
  - expression: '!(''infra.homecluster.dev/remembered-node'' in variables.after) || ''infra.homecluster.dev/remembered-node''
      in variables.before && variables.before[''infra.homecluster.dev/remembered-node''] == variables.after[''infra.homecluster.dev/remembered-node'']'
    message: only the operator can set or change the annotation infra.homecluster.dev/remembered-node. Remove it
      from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-slot-annotations
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-slot-annotations
  validationActions:
  - Deny
