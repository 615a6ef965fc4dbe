{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.webUI.forwardAuth.enabled }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-actions
  namespace: '{{ .Release.Namespace }}'
automountServiceAccountToken: false
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-forward-auth
  namespace: '{{ .Release.Namespace }}'
rules:
  - apiGroups:
      - ''
    resourceNames:
      - homelab-autoscaler-web-actions
    resources:
      - serviceaccounts/token
    verbs:
      - create
{{- end }}
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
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
  name: homelab-autoscaler-web-actions
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
      - nodeclaims
      - nodereclaims
    verbs:
      - get
      - list
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
      - list
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - keep-off
      - patch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodereclaims
    verbs:
      - create
      - delete
      - reclaim
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - patch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
    verbs:
      - patch
{{- end }}
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-forward-auth
  namespace: '{{ .Release.Namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-forward-auth
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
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
  name: homelab-autoscaler-web-actions
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-web-actions
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-web-actions
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-actions
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:homelab-autoscaler-web-actions'''
      name: is-the-account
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
          - '5spot.finos.org'
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - scheduledmachines
        scope: '*'
  validations:
    - expression: 'request.operation != ''CREATE'' || request.resource.resource != ''nodereclaims'' || (variables.new.spec.source == ''Manual'' && (has(variables.new.spec.nodeUid) ? variables.new.spec.nodeUid : '''') == '''' && variables.new.spec.all(key, key in [''slotRef'', ''nodeUid'', ''reason'', ''source'']) && variables.new.metadata.all(key, key in [''name'', ''namespace'', ''uid'', ''creationTimestamp'', ''generation'', ''managedFields'']))'
      message: 'the ServiceAccount homelab-autoscaler-web-actions can set only the slot and the reason of a reclaim'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''groups'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec == variables.old.spec && variables.changed.all(key, key in [''infra.homecluster.dev/freeze'']))'
      message: 'the ServiceAccount homelab-autoscaler-web-actions can change only the annotation infra.homecluster.dev/freeze of a pool'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''nodes'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec == variables.old.spec && variables.changed.all(key, key in [''infra.homecluster.dev/requests'']))'
      message: 'the ServiceAccount homelab-autoscaler-web-actions can change only the annotation infra.homecluster.dev/requests of a slot'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''scheduledmachines'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && (variables.new.spec == variables.old.spec || ''5spot.finos.org/reclaim-disabled'' in variables.before && variables.new.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.old.spec && variables.old.spec[key] == variables.new.spec[key]) && variables.old.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.new.spec) && variables.new.spec.schedule.all(key, key in [''enabled''] || key in variables.old.spec.schedule && variables.old.spec.schedule[key] == variables.new.spec.schedule[key]) && variables.old.spec.schedule.all(key, key in [''enabled''] || key in variables.new.spec.schedule) && (!variables.old.spec.enabled || variables.new.spec.enabled) && (!variables.old.spec.schedule.enabled || variables.new.spec.schedule.enabled)) && variables.changed.all(key, key in [''5spot.finos.org/override''] || key in [''5spot.finos.org/reclaim-disabled'', ''5spot.finos.org/reclaim-disabled-field''] && !(key in variables.after)))'
      message: 'the ServiceAccount homelab-autoscaler-web-actions can only enable a schedule that a reclaim disabled, or override it'
      reason: Forbidden
  variables:
    - expression: 'dyn(oldObject)'
      name: old
    - expression: 'dyn(object)'
      name: new
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after)))'
      name: changed
{{- end }}
{{- if .Values.webUI.forwardAuth.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-actions
spec:
  policyName: homelab-autoscaler-web-actions
  validationActions:
    - Deny
{{- end }}
