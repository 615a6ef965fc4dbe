{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.clusterAPI.workloadClusters.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubeconfigs
rules:
  - apiGroups:
      - ''
    {{- with default (list "NO_SECRET") .Values.clusterAPI.workloadClusters.secretNames }}
    resourceNames:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    resources:
      - secrets
    verbs:
      - get
{{- end }}
{{- end }}
{{- if .Values.clusterAPI.workloadClusters.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubeconfigs
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-kubeconfigs
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.clusterAPI.workloadClusters.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubeconfigs
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: '!(request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'')'
      name: not-the-manager
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - '5spot.finos.org'
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - scheduledmachines
          - scheduledmachines/status
        scope: '*'
  validations:
    - expression: 'variables.selected == '''' || oldObject != null && has(object.spec.kubeconfigSecretRef) == has(oldObject.spec.kubeconfigSecretRef) && (!has(object.spec.kubeconfigSecretRef) || object.spec.kubeconfigSecretRef == oldObject.spec.kubeconfigSecretRef) && has(object.spec.clusterName) == has(oldObject.spec.clusterName) && (!has(object.spec.clusterName) || object.spec.clusterName == oldObject.spec.clusterName) || authorizer.group('''').resource(''secrets'').namespace(request.namespace).name(variables.selected).check(''get'').allowed()'
      message: 'you are not allowed to read the kubeconfig Secret, so you cannot set spec.kubeconfigSecretRef or spec.clusterName. Ask an administrator for the RBAC verb "get" on that Secret'
      messageExpression: '''you are not allowed to read the Secret "'' + variables.selected + ''", so you cannot set spec.kubeconfigSecretRef or spec.clusterName. Ask an administrator for the RBAC verb "get" on that Secret'''
      reason: Forbidden
    - expression: 'variables.recorded == '''' || variables.recorded == (oldObject != null && has(oldObject.status) && has(oldObject.status.workloadCluster) ? oldObject.status.workloadCluster.secretName : '''') || authorizer.group('''').resource(''secrets'').namespace(request.namespace).name(variables.recorded).check(''get'').allowed()'
      message: 'you are not allowed to read the kubeconfig Secret, so you cannot set status.workloadCluster. Ask an administrator for the RBAC verb "get" on that Secret'
      messageExpression: '''you are not allowed to read the Secret "'' + variables.recorded + ''", so you cannot set status.workloadCluster. Ask an administrator for the RBAC verb "get" on that Secret'''
      reason: Forbidden
  variables:
    - expression: 'has(object.spec.kubeconfigSecretRef) ? object.spec.kubeconfigSecretRef.name : has(object.spec.clusterName) ? object.spec.clusterName + ''-kubeconfig'' : '''''
      name: selected
    - expression: '(object != null && has(object.status) && has(object.status.workloadCluster) ? object.status.workloadCluster.secretName : '''')'
      name: recorded
{{- end }}
{{- if .Values.clusterAPI.workloadClusters.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubeconfigs
spec:
  policyName: homelab-autoscaler-kubeconfigs
  validationActions:
    - Deny
{{- end }}
