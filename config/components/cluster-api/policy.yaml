# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-operator-cluster-api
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
      - bootstrap.cluster.x-k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: '*'
    - apiGroups:
      - cluster.x-k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: '*'
    - apiGroups:
      - infrastructure.cluster.x-k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: '*'
    - apiGroups:
      - k0smotron.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: '*'
  matchConditions:
  - name: is-operator
    expression: request.userInfo.username == 'system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'
  variables:
  - name: allowedNamespaces
    expression: '[]'
  - name: subject
    expression: 'oldObject != null ? oldObject : object'
  - name: labels
    expression: '(variables.subject != null && has(variables.subject.metadata.labels) ? variables.subject.metadata.labels
      : {})'
  validations:
  - expression: has(variables.subject.metadata.namespace) && (variables.allowedNamespaces.size() == 0 || request.namespace
      in variables.allowedNamespaces)
    message: the operator cannot write Cluster API objects here. Add the namespace to the Helm value clusterAPI.namespaces
    reason: Forbidden
  - expression: '''5spot.finos.org/scheduled-machine-uid'' in (variables.subject != null && has(variables.subject.metadata.annotations)
      ? variables.subject.metadata.annotations : {})'
    message: the operator can write only the Cluster API objects of a ScheduledMachine
    reason: Forbidden
  - expression: '[variables.labels, (object != null && has(object.metadata.labels) ? object.metadata.labels : {})].all(labels,
      !(''cluster.x-k8s.io/control-plane'' in labels))'
    message: the operator cannot manage control plane machines. Remove the label cluster.x-k8s.io/control-plane
    reason: Forbidden
  - expression: '(has(request.subResource) ? request.subResource : '''') == '''''
    message: the operator cannot write the status of Cluster API objects
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-operator-cluster-api
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-operator-cluster-api
  validationActions:
  - Deny
