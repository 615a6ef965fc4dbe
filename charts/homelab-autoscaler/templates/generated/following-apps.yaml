{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.followingApps.enabled }}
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
  name: homelab-autoscaler-following-apps
rules:
  - apiGroups:
      - apps
    resources:
      - deployments
      - statefulsets
    verbs:
      - list
      - patch
      - watch
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - patch
{{- end }}
{{- end }}
{{- if .Values.followingApps.enabled }}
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
  name: homelab-autoscaler-following-apps
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-following-apps
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.followingApps.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-apps
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'''
      name: is-operator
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
  validations:
    - expression: '''infra.homecluster.dev/follows-machine'' in variables.before || variables.wasSaved'
      message: 'the operator can change only workloads with the annotation infra.homecluster.dev/follows-machine'
      reason: Forbidden
    - expression: 'dyn(object.spec).all(key, key in [''replicas''] || key in dyn(oldObject.spec) && dyn(oldObject.spec)[key] == dyn(object.spec)[key]) && dyn(oldObject.spec).all(key, key in [''replicas''] || key in dyn(object.spec)) && dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.after.all(key, key in [''infra.homecluster.dev/stopped-replicas''] || key in variables.before && variables.before[key] == variables.after[key]) && variables.before.all(key, key in [''infra.homecluster.dev/stopped-replicas''] || key in variables.after)'
      message: 'the operator can change only spec.replicas and the annotation infra.homecluster.dev/stopped-replicas'
      reason: Forbidden
    - expression: 'variables.stops || variables.restores || variables.givesUp || variables.cleansUp'
      message: 'the operator can scale a workload only to zero, while it saves the count in the annotation infra.homecluster.dev/stopped-replicas, and back to that count'
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '''infra.homecluster.dev/stopped-replicas'' in variables.before'
      name: wasSaved
    - expression: '''infra.homecluster.dev/stopped-replicas'' in variables.after'
      name: isSaved
    - expression: 'object.spec.replicas == oldObject.spec.replicas'
      name: keepsReplicas
    - expression: '!variables.wasSaved && variables.isSaved && oldObject.spec.replicas > 0 && object.spec.replicas == 0 && variables.after[''infra.homecluster.dev/stopped-replicas''] == string(oldObject.spec.replicas)'
      name: stops
    - expression: 'variables.wasSaved && !variables.isSaved && oldObject.spec.replicas == 0 && variables.before[''infra.homecluster.dev/stopped-replicas''].matches(''^0*'' + string(object.spec.replicas) + ''$'')'
      name: restores
    - expression: 'variables.isSaved && variables.keepsReplicas && object.spec.replicas > 0 && variables.after[''infra.homecluster.dev/stopped-replicas''] == ''overridden'''
      name: givesUp
    - expression: 'variables.wasSaved && !variables.isSaved && variables.keepsReplicas'
      name: cleansUp
{{- end }}
{{- if .Values.followingApps.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-apps
spec:
  policyName: homelab-autoscaler-operator-apps
  validationActions:
    - Deny
{{- end }}
