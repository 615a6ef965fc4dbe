# Generated from homelab_autoscaler/install/policies by hack/generate_rbac.py. Do not edit.
# That package explains the design.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: homelab-autoscaler-kubeconfigs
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
      - 5spot.finos.org
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - scheduledmachines
      - scheduledmachines/status
      scope: '*'
  matchConditions:
  - name: not-the-manager
    expression: '!(request.userInfo.username == ''system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler'')'
  variables:
  - name: selected
    expression: 'has(object.spec.kubeconfigSecretRef) ? object.spec.kubeconfigSecretRef.name : has(object.spec.clusterName)
      ? object.spec.clusterName + ''-kubeconfig'' : '''''
  - name: recorded
    expression: '(object != null && has(object.status) && has(object.status.workloadCluster) ? object.status.workloadCluster.secretName
      : '''')'
  validations:
  - expression: variables.selected == '' || oldObject != null && has(object.spec.kubeconfigSecretRef) == has(oldObject.spec.kubeconfigSecretRef)
      && (!has(object.spec.kubeconfigSecretRef) || object.spec.kubeconfigSecretRef == oldObject.spec.kubeconfigSecretRef)
      && has(object.spec.clusterName) == has(oldObject.spec.clusterName) && (!has(object.spec.clusterName) || object.spec.clusterName
      == oldObject.spec.clusterName) || authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.selected).check('get').allowed()
    message: you are not allowed to read the kubeconfig Secret, so you cannot set spec.kubeconfigSecretRef or spec.clusterName.
      Ask an administrator for the RBAC verb "get" on that Secret
    reason: Forbidden
    messageExpression: '''you are not allowed to read the Secret "'' + variables.selected + ''", so you cannot set
      spec.kubeconfigSecretRef or spec.clusterName. Ask an administrator for the RBAC verb "get" on that Secret'''
  - expression: 'variables.recorded == '''' || variables.recorded == (oldObject != null && has(oldObject.status)
      && has(oldObject.status.workloadCluster) ? oldObject.status.workloadCluster.secretName : '''') || authorizer.group('''').resource(''secrets'').namespace(request.namespace).name(variables.recorded).check(''get'').allowed()'
    message: you are not allowed to read the kubeconfig Secret, so you cannot set status.workloadCluster. Ask an
      administrator for the RBAC verb "get" on that Secret
    reason: Forbidden
    messageExpression: '''you are not allowed to read the Secret "'' + variables.recorded + ''", so you cannot set
      status.workloadCluster. Ask an administrator for the RBAC verb "get" on that Secret'''
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: homelab-autoscaler-kubeconfigs
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  policyName: homelab-autoscaler-kubeconfigs
  validationActions:
  - Deny
