{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
  namespace: '{{ .Release.Namespace }}'
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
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
  name: homelab-autoscaler-node-events
  namespace: default
rules:
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - create
      - patch
{{- end }}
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
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
rules:
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - homelab-autoscaler
    resources:
      - leases
    verbs:
      - get
      - patch
  - apiGroups:
      - ''
    resources:
      - secrets
    verbs:
      - create
  - apiGroups:
      - ''
    resourceNames:
      - homelab-autoscaler-grpc-ca
      - homelab-autoscaler-grpc-client
      - homelab-autoscaler-grpc-server
      - homelab-autoscaler-webhook
    resources:
      - secrets
    verbs:
      - get
  - apiGroups:
      - ''
    resourceNames:
      - homelab-autoscaler-grpc-client
      - homelab-autoscaler-grpc-server
      - homelab-autoscaler-webhook
    resources:
      - secrets
    verbs:
      - patch
  - apiGroups:
      - ''
    resources:
      - pods
    verbs:
      - patch
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - create
      - delete
      - get
      - list
      - patch
{{- end }}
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
  name: homelab-autoscaler-node-leases
  namespace: kube-node-lease
rules:
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - get
{{- end }}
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
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
rules:
  {{- if not (.Values.certManager.enabled) }}
  - apiGroups:
      - admissionregistration.k8s.io
    resourceNames:
      - homelab-autoscaler
    resources:
      - validatingwebhookconfigurations
    verbs:
      - get
      - patch
  {{- end }}
  - apiGroups:
      - ''
    resources:
      - nodes
    verbs:
      - delete
      - get
      - list
      - patch
      - watch
  - apiGroups:
      - ''
    resources:
      - nodes/status
    verbs:
      - patch
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - '5spot-leader'
      - '1076db86.homecluster.dev'
    resources:
      - leases
    verbs:
      - list
  - apiGroups:
      - ''
    resources:
      - pods
    verbs:
      - delete
      - list
      - watch
  - apiGroups:
      - apiextensions.k8s.io
    resourceNames:
      - groups.infra.homecluster.dev
      - nodeclaims.infra.homecluster.dev
      - nodereclaims.infra.homecluster.dev
      - nodes.infra.homecluster.dev
      - scheduledmachines.5spot.finos.org
      - timebasedspotschedules.spotschedules.5spot.finos.org
      - prometheusspotschedules.spotschedules.5spot.finos.org
    resources:
      - customresourcedefinitions
    verbs:
      - get
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resources:
      - pods/eviction
      - events
    verbs:
      - create
  - apiGroups:
      - storage.k8s.io
    resources:
      - volumeattachments
    verbs:
      - list
  - apiGroups:
      - ''
    resources:
      - persistentvolumes
    verbs:
      - list
      - watch
  - apiGroups:
      - storage.k8s.io
    resources:
      - csinodes
    verbs:
      - get
  - apiGroups:
      - ''
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - storage.k8s.io
    resources:
      - storageclasses
    verbs:
      - list
      - watch
  - apiGroups:
      - apps
    resources:
      - daemonsets
    verbs:
      - list
      - watch
  - apiGroups:
      - resource.k8s.io
    resources:
      - deviceclasses
      - resourceclaims
      - resourceclaimtemplates
      - resourceslices
    verbs:
      - list
      - watch
{{- end }}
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
  name: homelab-autoscaler-admin
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
      - nodeclaims
    verbs:
      - get
      - list
      - watch
      - create
      - update
      - patch
      - delete
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
      - list
      - watch
      - create
      - update
      - patch
      - delete
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - prometheusspotschedules
      - timebasedspotschedules
    verbs:
      - get
      - list
      - watch
      - create
      - update
      - patch
      - delete
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodereclaims
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodehistories
    verbs:
      - get
      - list
      - watch
      - update
      - patch
      - delete
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - keep-off
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodeclaims
    verbs:
      - force
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - force
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes/status
      - nodeclaims/status
    verbs:
      - patch
{{- end }}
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
  name: homelab-autoscaler-liveness
rules:
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - homelab-autoscaler
    resources:
      - leases
    verbs:
      - list
{{- end }}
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
  name: homelab-autoscaler-operator
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
      - nodeclaims
      - nodehistories
      - nodereclaims
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - prometheusspotschedules
      - timebasedspotschedules
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodeclaims
    verbs:
      - create
      - delete
      - patch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - patch
{{- end }}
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
  name: homelab-autoscaler-owner
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
      - nodeclaims
      - nodehistories
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - prometheusspotschedules
      - timebasedspotschedules
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodereclaims
    verbs:
      - get
      - list
      - watch
      - create
      - delete
      - reclaim
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-viewer
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
      - nodeclaims
      - nodehistories
      - nodereclaims
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - prometheusspotschedules
      - timebasedspotschedules
    verbs:
      - get
      - list
      - watch
{{- end }}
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
  name: homelab-autoscaler-node-events
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-node-events
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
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
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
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
  name: homelab-autoscaler-node-leases
  namespace: kube-node-lease
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-node-leases
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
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
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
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
  name: homelab-autoscaler-liveness
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-liveness
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: 'system:authenticated'
{{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-claims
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
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - nodeclaims
          - nodeclaims/status
        scope: '*'
  validations:
    - expression: 'oldObject != null || !(object.spec.request.call in [''Script'', ''Wake'', ''PowerTest'', ''Adopt'', ''ManualPowerOn'', ''Schedule'', ''Connection'', ''Timetable'', ''WakeOnDemand'', ''Dependency'', ''Rollout'', ''Maintenance''])'
      message: 'only the operator can set spec.request.call to one of Script, Wake, PowerTest, Adopt, ManualPowerOn, Schedule, Connection, Timetable, WakeOnDemand, Dependency, Rollout, Maintenance. Use "Manual"'
      reason: Forbidden
    - expression: 'oldObject != null || object.spec.request.call in [''Manual'', ''IncreaseSize''] || variables.mayForce'
      message: 'you are not allowed to write a spec.request.call other than "Manual" or "IncreaseSize". Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: '(oldObject == null ? !has(object.spec.drainTimeout) : has(object.spec.drainTimeout) == has(oldObject.spec.drainTimeout) && (!has(object.spec.drainTimeout) || object.spec.drainTimeout == oldObject.spec.drainTimeout)) || variables.mayForce'
      message: 'you are not allowed to write spec.drainTimeout. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: '(object != null && has(object.metadata.finalizers) && ''infra.homecluster.dev/machine'' in object.metadata.finalizers) == (oldObject != null && has(oldObject.metadata.finalizers) && ''infra.homecluster.dev/machine'' in oldObject.metadata.finalizers) || variables.mayForce'
      message: 'you are not allowed to write the finalizer infra.homecluster.dev/machine. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: '!has(request.subResource) || request.subResource == '''' || variables.mayForce'
      message: 'you are not allowed to write the status. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'variables.mayForce || size(variables.changed) == 0'
      message: 'you are not allowed to write the annotations of the operator. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      messageExpression: '''you are not allowed to write the annotation '' + variables.changed[0] + ''. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'''
      reason: Forbidden
  variables:
    - expression: 'authorizer.group(''infra.homecluster.dev'').resource(''nodeclaims'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''force'').allowed()'
      name: mayForce
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).filter(key, (key.startsWith(''infra.homecluster.dev/'') || key.startsWith(''homelab-autoscaler.dev/'') || key.startsWith(''5spot.finos.org/'')) && !(false))'
      name: changed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubelet-nodes
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username.startsWith(''system:node:'')'
      name: is-kubelet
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
          - CREATE
          - UPDATE
        resources:
          - nodes
          - nodes/status
        scope: '*'
  validations:
    - expression: '!variables.exceedsLimit'
      message: 'a kubelet can give its node at most 2000 labels, 2000 annotations, 500 taints, 500 conditions. Use kubectl'
      reason: Forbidden
    - expression: '!variables.changedAnnotations.exists(key, key in [''infra.homecluster.dev/agent-enabled-by'', ''infra.homecluster.dev/applied-node-annotations'', ''infra.homecluster.dev/applied-node-labels'', ''infra.homecluster.dev/cordoned-by'', ''infra.homecluster.dev/metadata-restored'', ''infra.homecluster.dev/scale-down-disabled-by-operator'', ''5spot.finos.org/applied-taints'', ''5spot.finos.org/scheduled-machine-uid''])'
      message: 'a kubelet cannot change the annotations in which Homelab Autoscaler records its own changes'
      reason: Forbidden
    - expression: '!(oldObject == null || variables.isInPool) || !(''cluster-autoscaler.kubernetes.io/scale-down-disabled'' in variables.changedAnnotations)'
      message: 'a kubelet cannot change the annotation cluster-autoscaler.kubernetes.io/scale-down-disabled of a new node or a node in a pool. Use kubectl'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/cordoned-by'' in variables.annotationsBefore) || !has(oldObject.spec.unschedulable) || has(object.spec.unschedulable)'
      message: 'a kubelet cannot uncordon a node that Homelab Autoscaler has cordoned. Use kubectl'
      reason: Forbidden
    - expression: '!variables.isInPool || !(variables.changedLabels + variables.changedAnnotations).exists(key, key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''k8sd.io/role'', ''kubernetes.io/role'', ''node-role.kubernetes.io/controller'', ''node.k0sproject.io/role'', ''node.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''])'
      message: 'a kubelet cannot change the control plane markers of a node in a pool. Use kubectl'
      reason: Forbidden
  variables:
    - expression: 'size(object != null && has(dyn(object).metadata) && has(dyn(object).metadata.labels) ? dyn(object).metadata.labels : dyn([])) > 2000 && size(object != null && has(dyn(object).metadata) && has(dyn(object).metadata.labels) ? dyn(object).metadata.labels : dyn([])) > size(oldObject != null && has(dyn(oldObject).metadata) && has(dyn(oldObject).metadata.labels) ? dyn(oldObject).metadata.labels : dyn([])) || size(object != null && has(dyn(object).metadata) && has(dyn(object).metadata.annotations) ? dyn(object).metadata.annotations : dyn([])) > 2000 && size(object != null && has(dyn(object).metadata) && has(dyn(object).metadata.annotations) ? dyn(object).metadata.annotations : dyn([])) > size(oldObject != null && has(dyn(oldObject).metadata) && has(dyn(oldObject).metadata.annotations) ? dyn(oldObject).metadata.annotations : dyn([])) || size(object != null && has(dyn(object).spec) && has(dyn(object).spec.taints) ? dyn(object).spec.taints : dyn([])) > 500 && size(object != null && has(dyn(object).spec) && has(dyn(object).spec.taints) ? dyn(object).spec.taints : dyn([])) > size(oldObject != null && has(dyn(oldObject).spec) && has(dyn(oldObject).spec.taints) ? dyn(oldObject).spec.taints : dyn([])) || size(object != null && has(dyn(object).status) && has(dyn(object).status.conditions) ? dyn(object).status.conditions : dyn([])) > 500 && size(object != null && has(dyn(object).status) && has(dyn(object).status.conditions) ? dyn(object).status.conditions : dyn([])) > size(oldObject != null && has(dyn(oldObject).status) && has(dyn(oldObject).status.conditions) ? dyn(oldObject).status.conditions : dyn([]))'
      name: exceedsLimit
    - expression: '(object != null && has(object.metadata.labels) ? object.metadata.labels : {})'
      name: labels
    - expression: '(oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {})'
      name: labelsBefore
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: annotations
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: annotationsBefore
    - expression: 'variables.exceedsLimit ? [] : (variables.labelsBefore == variables.labels ? [] : variables.labels.filter(key, !(key in variables.labelsBefore) || variables.labelsBefore[key] != variables.labels[key]) + variables.labelsBefore.filter(key, !(key in variables.labels)))'
      name: changedLabels
    - expression: 'variables.exceedsLimit ? [] : (variables.annotationsBefore == variables.annotations ? [] : variables.annotations.filter(key, !(key in variables.annotationsBefore) || variables.annotationsBefore[key] != variables.annotations[key]) + variables.annotationsBefore.filter(key, !(key in variables.annotations)))'
      name: changedAnnotations
    - expression: '''node-restriction.kubernetes.io/homelab-namespace'' in variables.labelsBefore'
      name: isInPool
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-mirror-pods
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username.startsWith(''system:node:'')'
      name: is-kubelet
    - expression: 'request.namespace == ''{{ .Release.Namespace }}'''
      name: operator-namespace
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
          - CREATE
        resources:
          - pods
        scope: '*'
  validations:
    - expression: '!(''infra.homecluster.dev/leader'' in variables.labels || ''app.kubernetes.io/name'' in variables.labels && variables.labels[''app.kubernetes.io/name''] == ''{{ include "homelab-autoscaler.name" . }}'')'
      message: 'a static pod in the namespace of Homelab Autoscaler cannot have the labels that its Services select'
      reason: Forbidden
  variables:
    - expression: '(object != null && has(object.metadata.labels) ? object.metadata.labels : {})'
      name: labels
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-fields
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
          - admissionregistration.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - validatingwebhookconfigurations
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - pods
        scope: '*'
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - groups
          - nodes
        scope: '*'
      - apiGroups:
          - '5spot.finos.org'
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - scheduledmachines
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - events
          - serviceaccounts/token
        scope: '*'
  validations:
    - expression: '!(request.resource.resource in [''validatingwebhookconfigurations'']) || (dyn(object.metadata).all(key, key in [''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && has(variables.new.webhooks) && variables.new.webhooks.map(w, w.name) == variables.old.webhooks.map(w, w.name) && variables.new.webhooks.all(hook, variables.new.webhooks.filter(w, w.name == hook.name)[0].all(key, key in [''clientConfig''] || key in variables.old.webhooks.filter(w, w.name == hook.name)[0] && variables.old.webhooks.filter(w, w.name == hook.name)[0][key] == variables.new.webhooks.filter(w, w.name == hook.name)[0][key]) && variables.old.webhooks.filter(w, w.name == hook.name)[0].all(key, key in [''clientConfig''] || key in variables.new.webhooks.filter(w, w.name == hook.name)[0]) && hook.clientConfig.all(key, key in [''caBundle''] || key in variables.old.webhooks.filter(w, w.name == hook.name)[0].clientConfig && variables.old.webhooks.filter(w, w.name == hook.name)[0].clientConfig[key] == hook.clientConfig[key]) && variables.old.webhooks.filter(w, w.name == hook.name)[0].clientConfig.all(key, key in [''caBundle''] || key in hook.clientConfig)))'
      message: 'the operator can change only caBundle in the webhook configuration'
      reason: Forbidden
    - expression: '!(request.resource.resource in [''pods'']) || (variables.new.spec == variables.old.spec && dyn(object.metadata).all(key, key in [''labels'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''labels'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && (object != null && has(object.metadata.labels) ? object.metadata.labels : {}).all(key, key in [''infra.homecluster.dev/leader''] || key in (oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) && (oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {})[key] == (object != null && has(object.metadata.labels) ? object.metadata.labels : {})[key]) && (oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}).all(key, key in [''infra.homecluster.dev/leader''] || key in (object != null && has(object.metadata.labels) ? object.metadata.labels : {})))'
      message: 'the operator can change only the label infra.homecluster.dev/leader of a pod'
      reason: Forbidden
    - expression: '!(request.resource.resource in [''groups'', ''nodes'']) || (variables.new.spec == variables.old.spec && dyn(object.metadata).all(key, key in [''annotations'', ''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)))'
      message: 'the operator can change only the annotations, finalizers and status of a slot or Group'
      reason: Forbidden
    - expression: '!(request.resource.resource in [''scheduledmachines'']) || (dyn(object.metadata).all(key, key in [''annotations'', ''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.old.spec && variables.old.spec[key] == variables.new.spec[key]) && variables.old.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.new.spec) && variables.new.spec.schedule.all(key, key in [''enabled''] || key in variables.old.spec.schedule && variables.old.spec.schedule[key] == variables.new.spec.schedule[key]) && variables.old.spec.schedule.all(key, key in [''enabled''] || key in variables.new.spec.schedule) && (variables.old.spec.enabled || !variables.new.spec.enabled) && (variables.old.spec.schedule.enabled || !variables.new.spec.schedule.enabled))'
      message: 'in the spec of a ScheduledMachine, the operator can only set enabled and schedule.enabled to false'
      reason: Forbidden
    - expression: '!(request.resource.resource in [''events'']) || ([variables.old, variables.new].all(event, event == null || has(event.reportingComponent) && event.reportingComponent == ''homelab-autoscaler''))'
      message: 'the operator can write only its own events'
      reason: Forbidden
    - expression: '!(request.resource.resource in [''serviceaccounts'']) || (variables.new.spec.expirationSeconds <= 600)'
      message: 'the operator can request a token for at most 600 seconds'
      reason: Forbidden
  variables:
    - expression: 'dyn(oldObject)'
      name: old
    - expression: 'dyn(object)'
      name: new
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-jobs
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
          - batch
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
        scope: '*'
  validations:
    - expression: '!(request.namespace in [''kube-system'', ''{{ .Release.Namespace }}'', ''homelab-autoscaler-agent''])'
      message: 'the operator''s Jobs cannot run in the namespaces kube-system, {{ .Release.Namespace }}, homelab-autoscaler-agent. Move the pool to its own namespace'
      reason: Forbidden
    - expression: '!(has(variables.spec.hostPID) ? variables.spec.hostPID : false) && !(has(variables.spec.hostIPC) ? variables.spec.hostIPC : false)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no hostPID and no hostIPC'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.privileged) || !s.privileged)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no privileged container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires allowPrivilegeEscalation: false in each container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.capabilities) && has(s.capabilities.drop) && ''ALL'' in s.capabilities.drop && (!has(s.capabilities.add) || s.capabilities.add.all(added, added == ''NET_BIND_SERVICE'')))'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires capabilities.drop: [ALL] in each container, and no added capability except NET_BIND_SERVICE'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.runAsNonRoot) ? s.runAsNonRoot : has(variables.pod.runAsNonRoot) && variables.pod.runAsNonRoot)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires runAsNonRoot: true for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.runAsUser) || s.runAsUser != 0)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no runAsUser: 0'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.seccompProfile) || has(variables.pod.seccompProfile)) && variables.all.all(s, !has(s.seccompProfile) || s.seccompProfile.type != ''Unconfined'')'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires seccompProfile RuntimeDefault or Localhost for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.appArmorProfile) || s.appArmorProfile.type != ''Unconfined'') && variables.annotations.all(key, !key.startsWith(''container.apparmor.security.beta.kubernetes.io/'') || variables.annotations[key] != ''unconfined'')'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no appArmorProfile Unconfined'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.seLinuxOptions))'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no seLinuxOptions'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.procMount) || s.procMount == ''Default'')'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no procMount'
      reason: Forbidden
    - expression: '!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no sysctls'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || !s.windowsOptions.hostProcess)'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no hostProcess'
      reason: Forbidden
    - expression: 'variables.volumes.all(v, has(v.configMap) || has(v.emptyDir) || has(v.projected) || has(v.secret))'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no volumes except configMap, emptyDir, projected, secret'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no hostPort'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.lifecycle) && !has(c.livenessProbe) && !has(c.readinessProbe) && !has(c.startupProbe))'
      message: 'the operator''s Jobs must meet Pod Security restricted, which requires no probes and no lifecycle hooks'
      reason: Forbidden
    - expression: '!(has(variables.spec.hostNetwork) ? variables.spec.hostNetwork : false) || ''infra.homecluster.dev/wake-on-lan'' in (namespaceObject != null && has(namespaceObject.metadata.labels) ? namespaceObject.metadata.labels : {})'
      message: 'the operator''s Jobs can use hostNetwork only in a namespace with the label infra.homecluster.dev/wake-on-lan. With the Helm value wakeOnLan.enabled=true, run `kubectl label --overwrite namespace NAME infra.homecluster.dev/wake-on-lan=true pod-security.kubernetes.io/enforce=privileged`. Move other workloads out of the namespace first, because the label denies exec and pods that are not `restricted`'
      reason: Forbidden
    - expression: '!has(variables.spec.nodeName) && !has(variables.spec.resourceClaims) && !(has(object.spec.manualSelector) ? object.spec.manualSelector : false)'
      message: 'the operator''s Jobs cannot set nodeName, resourceClaims or manualSelector'
      reason: Forbidden
    - expression: '(has(variables.spec.priorityClassName) ? variables.spec.priorityClassName : '''') != ''system-node-critical'''
      message: 'the operator''s Jobs cannot use the PriorityClass system-node-critical. Use system-cluster-critical'
      reason: Forbidden
    - expression: '!(has(variables.spec.automountServiceAccountToken) ? variables.spec.automountServiceAccountToken : true) && (!variables.projections.exists(sources, sources.exists(s, has(s.serviceAccountToken))) || variables.allowedServiceAccounts.exists(glob, (has(variables.spec.serviceAccountName) ? variables.spec.serviceAccountName : ''default'').matches(''^'' + string(glob).replace(''.'', ''\\.'').replace(''*'', ''.*'').replace(''?'', ''.'').replace(''[!'', ''[^'') + ''$'')))'
      message: 'the operator''s Jobs can mount only the token of an allowed ServiceAccount. Add --allowed-service-account to the Helm value extraArgs. With Kustomize, also set the variable allowedServiceAccounts of this policy'
      reason: Forbidden
    - expression: 'variables.projections.all(sources, sources.all(s, has(s.serviceAccountToken) || has(s.configMap) || has(s.downwardAPI))) && variables.containers.all(c, !has(c.envFrom) && (has(c.env) ? c.env : []).all(e, !has(e.valueFrom) || !has(e.valueFrom.secretKeyRef)))'
      message: 'the operator''s Jobs can read Secrets only through secret volumes'
      reason: Forbidden
    - expression: 'variables.allowedSecrets.size() == 0 || variables.volumes.all(v, !has(v.secret) || variables.allowedSecrets.exists(glob, v.secret.secretName.matches(''^'' + string(glob).replace(''.'', ''\\.'').replace(''*'', ''.*'').replace(''?'', ''.'').replace(''[!'', ''[^'') + ''$'')))'
      message: 'the operator''s Jobs can mount only allowed Secrets. Add --allowed-secret to the Helm value extraArgs. With Kustomize, also set the variable allowedSecrets of this policy'
      reason: Forbidden
  variables:
    - expression: {{ include "homelab-autoscaler.flagValues" (list . "--allowed-service-account") | quote }}
      name: allowedServiceAccounts
    - expression: {{ include "homelab-autoscaler.flagValues" (list . "--allowed-secret") | quote }}
      name: allowedSecrets
    - expression: object.spec.template.spec
      name: spec
    - expression: 'object.spec.template.spec.containers + (has(object.spec.template.spec.initContainers) ? object.spec.template.spec.initContainers : []) + (has(object.spec.template.spec.ephemeralContainers) ? object.spec.template.spec.ephemeralContainers : [])'
      name: containers
    - expression: '(has(object.spec.template.spec.volumes) ? object.spec.template.spec.volumes : [])'
      name: volumes
    - expression: 'has(object.spec.template.metadata) && has(object.spec.template.metadata.annotations) ? object.spec.template.metadata.annotations : {}'
      name: annotations
    - expression: '(has(object.spec.template.spec.securityContext) ? object.spec.template.spec.securityContext : {})'
      name: pod
    - expression: 'variables.containers.map(c, (has(c.securityContext) ? c.securityContext : {}))'
      name: each
    - expression: 'variables.each + [variables.pod]'
      name: all
    - expression: 'variables.volumes.filter(v, has(v.projected)).map(v, v.projected.sources)'
      name: projections
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-names
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'' || request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:homelab-cluster-autoscaler'''
      name: is-operator-or-autoscaler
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
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - configmaps
          - secrets
        scope: '*'
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - CREATE
        resources:
          - leases
        scope: '*'
  validations:
    - expression: 'request.resource.resource != ''secrets'' || variables.name in [''homelab-autoscaler-grpc-ca'', ''homelab-autoscaler-grpc-client'', ''homelab-autoscaler-grpc-server'', ''homelab-autoscaler-webhook'', ''homelab-autoscaler-web-ui''] && variables.subject.type in [''Opaque'', ''kubernetes.io/tls'']'
      message: 'the operator can write only the Secrets with its own certificates'
      reason: Forbidden
    - expression: 'request.resource.resource != ''leases'' || variables.name == (request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'' ? ''homelab-autoscaler'' : ''homelab-cluster-autoscaler'')'
      message: 'the operator and Cluster Autoscaler can create only their own leader election Lease'
      reason: Forbidden
    - expression: 'request.resource.resource != ''configmaps'' || (request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'' ? (request.namespace == ''{{ .Release.Namespace }}'' ? variables.name.startsWith(''homelab-saved-'') : request.namespace == ''homelab-autoscaler-watcher'' ? variables.name in [''reports'', ''targets''] : variables.name.startsWith(''reclaim-agent-'')) : variables.name == ''cluster-autoscaler-status'')'
      message: 'the operator can write only saved settings and the ConfigMaps of the agents and the watcher, and Cluster Autoscaler only its status'
      reason: Forbidden
  variables:
    - expression: 'dyn(object != null ? object : oldObject)'
      name: subject
    - expression: variables.subject.metadata.name
      name: name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-namespace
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
        resources:
          - groups
          - nodes
          - nodeclaims
        scope: '*'
  validations:
    - expression: 'request.namespace != ''{{ .Release.Namespace }}'''
      message: 'metadata.namespace cannot be "{{ .Release.Namespace }}", because power Jobs could read the Secrets of the operator there. Use the namespace of the Helm value pools.namespace, or convert the file with `homelab-autoscaler manifests migrate`'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-nodes
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'' || request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:homelab-cluster-autoscaler'''
      name: is-operator-or-autoscaler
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
          - DELETE
        resources:
          - nodes
          - nodes/status
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - DELETE
        resources:
          - pods
        scope: '*'
  validations:
    - expression: '!(request.resource.resource == ''pods'') || variables.node != '''' && variables.isAllowed || authorizer.group(''batch'').resource(''jobs'').namespace(request.namespace).check(''delete'').allowed()'
      message: 'outside the pools'' namespaces, the operator can delete only pods that run on an allowed node'
      reason: Forbidden
    - expression: '!(request.operation == ''DELETE'') || request.resource.resource == ''pods'' || variables.isAllowed && !variables.isControlPlane'
      message: 'the operator cannot delete a control plane node or a node that the installation does not allow'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || (dyn(object.metadata).all(key, key in [''labels'', ''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''labels'', ''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec.all(key, key in [''providerID'', ''taints'', ''unschedulable''] || key in variables.old.spec && variables.old.spec[key] == variables.new.spec[key]) && variables.old.spec.all(key, key in [''providerID'', ''taints'', ''unschedulable''] || key in variables.new.spec) && (has(variables.new.spec.providerID) == has(variables.old.spec.providerID) && (!has(variables.new.spec.providerID) || variables.new.spec.providerID == variables.old.spec.providerID) || variables.new.spec.providerID.startsWith(''homelab://'')))'
      message: 'the operator can change only the labels, annotations, taints, cordon and providerID of a node'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || (variables.new.status.all(key, key in [''conditions''] || key in variables.old.status && variables.old.status[key] == variables.new.status[key]) && variables.old.status.all(key, key in [''conditions''] || key in variables.new.status) && (has(variables.old.status.conditions) ? variables.old.status.conditions : []).filter(c, c.type != ''Suspended'') == (has(variables.new.status.conditions) ? variables.new.status.conditions : []).filter(c, c.type != ''Suspended''))'
      message: 'the operator can change only the condition Suspended in the status of a node'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || (variables.labels.all(key, key in variables.newLabels || (key == ''5spot.finos.org/reclaim-agent'' || key == ''node.kubernetes.io/exclude-from-external-load-balancers'' && variables.oldLabels[key] == ''homelab-autoscaler'') || key in variables.appliedLabels && !(key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''node-role.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''] || (key + ''='' + variables.oldLabels[key]) in [''k8sd.io/role=control-plane'', ''kubernetes.io/role=master'', ''node.k0sproject.io/role=control-plane'', ''node.kubernetes.io/controller=true''] || key.matches(''^((infra[.]homecluster[.]dev|homelab-autoscaler[.]dev|5spot[.]finos[.]org|cluster-autoscaler[.]kubernetes[.]io|kubernetes[.]io|beta[.]kubernetes[.]io|node[.]kubernetes[.]io|topology[.]kubernetes[.]io)/.*|.*node-restriction[.]kubernetes[.]io/.*)$'') && !key.matches(''^(topology[.]kubernetes[.]io/zone|topology[.]kubernetes[.]io/region)$''))))'
      message: 'the operator can remove only the labels that it has applied'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || (variables.labels.all(key, !(key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'']) && (!key.contains(''node-restriction.kubernetes.io/'') || key in [''node-restriction.kubernetes.io/homelab-namespace'', ''node-restriction.kubernetes.io/homelab-worker''])))'
      message: 'the operator cannot set control plane roles or other node-restriction.kubernetes.io labels'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || ((variables.addedTaints + variables.removedTaints).all(key, !(key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'']) && (!key.startsWith(''node.kubernetes.io/'') || key == ''node.kubernetes.io/role'')))'
      message: 'the operator cannot add or remove control plane taints or taints in node.kubernetes.io'
      reason: Forbidden
    - expression: 'request.operation == ''DELETE'' || (!variables.isProtected || has(variables.new.spec.providerID) == has(variables.old.spec.providerID) && (!has(variables.new.spec.providerID) || variables.new.spec.providerID == variables.old.spec.providerID) && variables.labels.all(key, !(key in variables.newLabels) && (key == ''5spot.finos.org/reclaim-agent'' || key == ''node.kubernetes.io/exclude-from-external-load-balancers'' && variables.oldLabels[key] == ''homelab-autoscaler'')) && variables.annotations.all(key, !(key in variables.newAnnotations) && (key.startsWith(''infra.homecluster.dev/'') || key.startsWith(''5spot.finos.org/''))) && variables.addedTaints.size() == 0 && variables.removedTaints.all(key, (key.startsWith(''infra.homecluster.dev/'') || key.startsWith(''5spot.finos.org/'')) || key in [''ToBeDeletedByClusterAutoscaler'', ''DeletionCandidateOfClusterAutoscaler'', ''startup-taint.cluster-autoscaler.kubernetes.io/homelab-autoscaler''] || ''5spot.finos.org/applied-taints'' in variables.oldAnnotations && variables.oldAnnotations[''5spot.finos.org/applied-taints''].contains(''"'' + key + ''"'')) && ((has(variables.old.spec.unschedulable) ? variables.old.spec.unschedulable : false) == (has(variables.new.spec.unschedulable) ? variables.new.spec.unschedulable : false) || (has(variables.old.spec.unschedulable) ? variables.old.spec.unschedulable : false) && (''infra.homecluster.dev/cordoned-by'' in variables.oldAnnotations || variables.oldTaints.exists(t, t.key == ''ToBeDeletedByClusterAutoscaler''))) && ((has(variables.new.status.conditions) ? variables.new.status.conditions : []) == (has(variables.old.status.conditions) ? variables.old.status.conditions : []) || (has(variables.old.status.conditions) ? variables.old.status.conditions : []).exists(c, c.type == ''Suspended'' && c.status != ''False'') && !(has(variables.new.status.conditions) ? variables.new.status.conditions : []).exists(c, c.type == ''Suspended'' && c.status != ''False'')))'
      message: 'the node is protected, so the operator can only remove its own changes. See the Helm values under nodes'
      reason: Forbidden
    - expression: '!(request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:homelab-cluster-autoscaler'') || variables.labels.size() + variables.annotations.size() == 0 && has(variables.new.spec.providerID) == has(variables.old.spec.providerID) && (!has(variables.new.spec.providerID) || variables.new.spec.providerID == variables.old.spec.providerID) && (variables.addedTaints + variables.removedTaints).all(key, key in [''ToBeDeletedByClusterAutoscaler'', ''DeletionCandidateOfClusterAutoscaler''])'
      message: 'Cluster Autoscaler can change only its own taints and the cordon of a node'
      reason: Forbidden
  variables:
    -
      {{- if .Values.nodes.allowControlPlane }}
      expression: 'true'
      {{- else }}
      expression: 'false'
      {{- end }}
      name: allowControlPlane
    - expression: {{ default list .Values.nodes.allowed | toJson | quote }}
      name: allowedNodes
    - expression: 'dyn(oldObject)'
      name: old
    - expression: 'dyn(object)'
      name: new
    - expression: 'request.resource.resource == ''pods'' ? (has(variables.old.spec.nodeName) ? variables.old.spec.nodeName : '''') : oldObject.metadata.name'
      name: node
    - expression: 'variables.allowedNodes.size() == 0 || variables.allowedNodes.exists(glob, variables.node.matches(''^'' + string(glob).replace(''.'', ''\\.'').replace(''*'', ''.*'').replace(''?'', ''.'').replace(''[!'', ''[^'') + ''$''))'
      name: isAllowed
    - expression: '(oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {})'
      name: oldLabels
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: oldAnnotations
    - expression: '(object != null && has(object.metadata.labels) ? object.metadata.labels : {})'
      name: newLabels
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: newAnnotations
    - expression: '[''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter''].exists(key, key in variables.oldLabels)'
      name: isControlPlane
    - expression: '!variables.isAllowed || variables.isControlPlane && !variables.allowControlPlane'
      name: isProtected
    - expression: '(variables.oldLabels == variables.newLabels ? [] : variables.newLabels.filter(key, !(key in variables.oldLabels) || variables.oldLabels[key] != variables.newLabels[key]) + variables.oldLabels.filter(key, !(key in variables.newLabels)))'
      name: labels
    - expression: '(variables.oldAnnotations == variables.newAnnotations ? [] : variables.newAnnotations.filter(key, !(key in variables.oldAnnotations) || variables.oldAnnotations[key] != variables.newAnnotations[key]) + variables.oldAnnotations.filter(key, !(key in variables.newAnnotations)))'
      name: annotations
    - expression: '''infra.homecluster.dev/applied-node-labels'' in variables.oldAnnotations ? variables.oldAnnotations[''infra.homecluster.dev/applied-node-labels''].split('','') : []'
      name: appliedLabels
    - expression: '(has(variables.old.spec.taints) ? variables.old.spec.taints : [])'
      name: oldTaints
    - expression: '(has(variables.new.spec.taints) ? variables.new.spec.taints : [])'
      name: newTaints
    - expression: 'variables.newTaints.filter(t, !(t in variables.oldTaints) && !variables.oldTaints.exists(o, o.key == t.key && o.effect == t.effect && (has(o.value) ? o.value : '''') == (has(t.value) ? t.value : ''''))).map(t, t.key)'
      name: addedTaints
    - expression: 'variables.oldTaints.filter(t, !(t in variables.newTaints) && !variables.newTaints.exists(o, o.key == t.key && o.effect == t.effect && (has(o.value) ? o.value : '''') == (has(t.value) ? t.value : ''''))).map(t, t.key)'
      name: removedTaints
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-other-controllers
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resourceNames:
          - '5spot-leader'
          - '1076db86.homecluster.dev'
        resources:
          - leases
        scope: '*'
  validations:
    - expression: '(object != null ? object : oldObject).metadata.name != ''5spot-leader'' || authorizer.group(''5spot.finos.org'').resource(''scheduledmachines'').check(''update'').allowed()'
      message: 'a Lease named 5spot-leader pauses all ScheduledMachines, so it needs permission to update them in all namespaces. Use another name'
      reason: Forbidden
    - expression: '(object != null ? object : oldObject).metadata.name != ''1076db86.homecluster.dev'' || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').check(''update'').allowed()'
      message: 'a Lease named 1076db86.homecluster.dev pauses all slots, so it needs permission to update them in all namespaces. Use another name'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-pool-connections
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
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
          - CONNECT
        resources:
          - pods/attach
          - pods/exec
          - pods/portforward
          - pods/proxy
          - services/proxy
        scope: '*'
  validations:
    - expression: 'false'
      message: 'exec, attach, port-forward and proxy are disabled in this namespace, because its pods can use hostNetwork (Helm value wakeOnLan.enabled). Use kubectl logs instead'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-pool-pods
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.operation != ''UPDATE'' || object.spec != oldObject.spec'
      name: spec-changed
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
          - CREATE
          - UPDATE
        resources:
          - pods
          - pods/ephemeralcontainers
        scope: '*'
  validations:
    - expression: '!(has(variables.spec.hostPID) ? variables.spec.hostPID : false) && !(has(variables.spec.hostIPC) ? variables.spec.hostIPC : false)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostPID and no hostIPC'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.privileged) || !s.privileged)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no privileged container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires allowPrivilegeEscalation: false in each container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.capabilities) && has(s.capabilities.drop) && ''ALL'' in s.capabilities.drop && (!has(s.capabilities.add) || s.capabilities.add.all(added, added == ''NET_BIND_SERVICE'')))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires capabilities.drop: [ALL] in each container, and no added capability except NET_BIND_SERVICE'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.runAsNonRoot) ? s.runAsNonRoot : has(variables.pod.runAsNonRoot) && variables.pod.runAsNonRoot)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires runAsNonRoot: true for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.runAsUser) || s.runAsUser != 0)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no runAsUser: 0'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.seccompProfile) || has(variables.pod.seccompProfile)) && variables.all.all(s, !has(s.seccompProfile) || s.seccompProfile.type != ''Unconfined'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires seccompProfile RuntimeDefault or Localhost for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.appArmorProfile) || s.appArmorProfile.type != ''Unconfined'') && variables.annotations.all(key, !key.startsWith(''container.apparmor.security.beta.kubernetes.io/'') || variables.annotations[key] != ''unconfined'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no appArmorProfile Unconfined'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.seLinuxOptions))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no seLinuxOptions'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.procMount) || s.procMount == ''Default'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no procMount'
      reason: Forbidden
    - expression: '!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no sysctls'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || !s.windowsOptions.hostProcess)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostProcess'
      reason: Forbidden
    - expression: 'variables.volumes.all(v, has(v.configMap) || has(v.csi) || has(v.downwardAPI) || has(v.emptyDir) || has(v.ephemeral) || has(v.persistentVolumeClaim) || has(v.projected) || has(v.secret))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no volumes except configMap, csi, downwardAPI, emptyDir, ephemeral, persistentVolumeClaim, projected, secret'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostPort'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.lifecycle) && !has(c.livenessProbe) && !has(c.readinessProbe) && !has(c.startupProbe))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no probes and no lifecycle hooks'
      reason: Forbidden
  variables:
    - expression: object.spec
      name: spec
    - expression: 'object.spec.containers + (has(object.spec.initContainers) ? object.spec.initContainers : []) + (has(object.spec.ephemeralContainers) ? object.spec.ephemeralContainers : [])'
      name: containers
    - expression: '(has(object.spec.volumes) ? object.spec.volumes : [])'
      name: volumes
    - expression: 'has(object.metadata) && has(object.metadata.annotations) ? object.metadata.annotations : {}'
      name: annotations
    - expression: '(has(object.spec.securityContext) ? object.spec.securityContext : {})'
      name: pod
    - expression: 'variables.containers.map(c, (has(c.securityContext) ? c.securityContext : {}))'
      name: each
    - expression: 'variables.each + [variables.pod]'
      name: all
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-power-jobs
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
          - batch
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
        scope: '*'
  validations:
    - expression: '!variables.isPowerJob || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).check(''update'').allowed()'
      message: 'only the operator can create or change a power Job. To run your own Job, remove the label infra.homecluster.dev/node, the variables HOMELAB_JOB_TYPE and HOMELAB_SLOT, and owners of the kind Node. Do not run a power driver with hostNetwork'
      reason: Forbidden
  variables:
    - expression: '''infra.homecluster.dev/node'' in (object != null && has(object.metadata.labels) ? object.metadata.labels : {}) || ''type'' in (object != null && has(object.metadata.labels) ? object.metadata.labels : {}) && (has(object.metadata.ownerReferences) ? object.metadata.ownerReferences : []).exists(owner, owner.kind == ''Node'') || (has(object.spec.template.spec.containers[0].env) ? object.spec.template.spec.containers[0].env : []).exists(entry, entry.name in [''HOMELAB_JOB_TYPE'', ''HOMELAB_SLOT'']) || (has(object.spec.template.spec.hostNetwork) ? object.spec.template.spec.hostNetwork : false) && has(object.spec.template.spec.containers[0].command) && object.spec.template.spec.containers[0].command in [[''homelab-autoscaler'', ''power'', ''run''], [''homelab-autoscaler'', ''power'', ''probe'']] || oldObject != null && (''infra.homecluster.dev/node'' in (oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) || ''type'' in (oldObject != null && has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) && (has(oldObject.metadata.ownerReferences) ? oldObject.metadata.ownerReferences : []).exists(owner, owner.kind == ''Node'') || (has(oldObject.spec.template.spec.containers[0].env) ? oldObject.spec.template.spec.containers[0].env : []).exists(entry, entry.name in [''HOMELAB_JOB_TYPE'', ''HOMELAB_SLOT'']) || (has(oldObject.spec.template.spec.hostNetwork) ? oldObject.spec.template.spec.hostNetwork : false) && has(oldObject.spec.template.spec.containers[0].command) && oldObject.spec.template.spec.containers[0].command in [[''homelab-autoscaler'', ''power'', ''run''], [''homelab-autoscaler'', ''power'', ''probe'']])'
      name: isPowerJob
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaims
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
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - nodereclaims
        scope: '*'
  validations:
    - expression: 'variables.mayReclaim || oldObject != null && variables.mayDeleteSlot'
      message: 'you are not allowed to reclaim or return this machine. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'
      reason: Forbidden
    - expression: 'object == null || (oldObject == null ? object.spec.source == ''Manual'' : has(object.spec.source) == has(oldObject.spec.source) && (!has(object.spec.source) || object.spec.source == oldObject.spec.source)) || variables.mayDeleteSlot'
      message: 'only the operator can set spec.source. Omit it, or use "Manual"'
      reason: Forbidden
    - expression: 'object == null || variables.mayDeleteSlot || size(variables.changed) == 0'
      message: 'you are not allowed to write the annotations of the operator. Remove it from your manifest'
      messageExpression: '''you are not allowed to write the annotation '' + variables.changed[0] + ''. Remove it from your manifest'''
      reason: Forbidden
  variables:
    - expression: 'authorizer.group(''infra.homecluster.dev'').resource(''nodereclaims'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''reclaim'').allowed()'
      name: mayReclaim
    - expression: 'authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''delete'').allowed()'
      name: mayDeleteSlot
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).filter(key, (key.startsWith(''infra.homecluster.dev/'') || key.startsWith(''homelab-autoscaler.dev/'') || key.startsWith(''5spot.finos.org/'')) && !(false))'
      name: changed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-requests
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
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - nodes
        scope: '*'
  validations:
    - expression: 'variables.isAuthor || dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && has(object.spec) == has(oldObject.spec) && (!has(object.spec) || object.spec == oldObject.spec) && (variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key, key == ''infra.homecluster.dev/requests'')'
      message: 'you are not allowed to change this slot, except its annotation infra.homecluster.dev/requests. Grant the RBAC verb "update" on "nodes", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'variables.new == variables.old || !variables.new.matches(''\\\\u00[4-7]'') && (variables.isAuthor || variables.new.substring(size(variables.new.find(''^\\{("adopted":true,?)?("auto":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("claim":"([^"\\\\]|\\\\.)*",?)?("claimExpiresAt":"([^"\\\\]|\\\\.)*",?)?("off":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("on":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("paused":true,?)?("retryAfterClaim":"([^"\\\\]|\\\\.)*",?)?("scripts":\\{("\\w{4,}":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)*\\},?)?("untested":true,?)?("wake":\\{"at":"([^"\\\\]|\\\\.)*"(,"by":"([^"\\\\]|\\\\.)*")?\\},?)?''))) in ['''', ''}'', variables.old.substring(size(variables.old.find(''^\\{("adopted":true,?)?("auto":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("claim":"([^"\\\\]|\\\\.)*",?)?("claimExpiresAt":"([^"\\\\]|\\\\.)*",?)?("off":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("on":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("paused":true,?)?("retryAfterClaim":"([^"\\\\]|\\\\.)*",?)?("scripts":\\{("\\w{4,}":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)*\\},?)?("untested":true,?)?("wake":\\{"at":"([^"\\\\]|\\\\.)*"(,"by":"([^"\\\\]|\\\\.)*")?\\},?)?'')))])'
      message: 'you are not allowed to write the annotation infra.homecluster.dev/requests in this format. Use `homelab-autoscaler on`'
      reason: Forbidden
    - expression: 'oldObject == null || (!variables.new.matches(''"adopted"\\s*:\\s*true'') || variables.old.matches(''"adopted"\\s*:\\s*true''))'
      message: 'only the operator can set "adopted" in the annotation infra.homecluster.dev/requests. Use `homelab-autoscaler on`'
      reason: Forbidden
    - expression: 'variables.isAuthor || (!variables.new.matches(''"untested"\\s*:\\s*true'') || variables.old.matches(''"untested"\\s*:\\s*true''))'
      message: 'you are not allowed to set "untested" in the annotation infra.homecluster.dev/requests. Grant the RBAC verb "update" on "nodes", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'variables.new.findAll(''"forcedAt"\\s*:\\s*("([^"\\\\]|\\\\.)*")?'').all(at, at in variables.old.findAll(''"forcedAt"\\s*:\\s*("([^"\\\\]|\\\\.)*")?'')) || authorizer.group(''infra.homecluster.dev'').resource(''nodeclaims'').namespace(request.namespace).check(''force'').allowed()'
      message: 'you are not allowed to force a shutdown. Grant the RBAC verb "force" on "nodeclaims", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'variables.isAuthor || variables.new.findAll(''"off"\\s*:\\s*\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\}|"paused"\\s*:\\s*true'') == variables.old.findAll(''"off"\\s*:\\s*\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\}|"paused"\\s*:\\s*true'') && variables.new.matches(''^\\{("adopted":true,?)?("auto":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("claim":"([^"\\\\]|\\\\.)*",?)?("claimExpiresAt":"([^"\\\\]|\\\\.)*",?)?("off":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("on":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?"paused":true'') == variables.old.matches(''^\\{("adopted":true,?)?("auto":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("claim":"([^"\\\\]|\\\\.)*",?)?("claimExpiresAt":"([^"\\\\]|\\\\.)*",?)?("off":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?("on":\\{("([^"\\\\]|\\\\.)*"|[^{}"])*\\},?)?"paused":true'') || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''keep-off'').allowed()'
      message: 'you are not allowed to set or replace the mode off. Grant the RBAC verb "keep-off" on "nodes", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'variables.isAuthor || variables.new == variables.old || variables.isRestored || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''keep-off'').allowed()'
      message: 'you are not allowed to change the mode yet, because the operator may have to restore the mode off of this new or replaced slot. Try again when the operator is running'
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '''infra.homecluster.dev/requests'' in variables.before ? string(variables.before[''infra.homecluster.dev/requests'']) : '''''
      name: old
    - expression: '''infra.homecluster.dev/requests'' in variables.after ? string(variables.after[''infra.homecluster.dev/requests'']) : '''''
      name: new
    - expression: '''infra.homecluster.dev/saved'' in variables.before && string(variables.before[''infra.homecluster.dev/saved'']).startsWith(object.metadata.uid + ''/'')'
      name: isRestored
    - expression: 'oldObject == null || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''update'').allowed() || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).check(''create'').allowed()'
      name: isAuthor
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reserved-keys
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
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - groups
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
    - expression: 'size(variables.nodeLabelsRejected) == 0'
      message: 'spec.nodeLabels has a reserved key: use your own domain, topology.kubernetes.io/zone or /region, or a role that is not a control plane role'
      messageExpression: '''spec.nodeLabels: "'' + variables.nodeLabelsRejected[0] + ''" is reserved: '' + "use your own domain, topology.kubernetes.io/zone or /region, or a role that is not a control plane role"'
      reason: Forbidden
    - expression: 'size(variables.nodeAnnotationsRejected) == 0'
      message: 'spec.nodeAnnotations has a reserved key: use your own domain'
      messageExpression: '''spec.nodeAnnotations: "'' + variables.nodeAnnotationsRejected[0] + ''" is reserved: '' + "use your own domain"'
      reason: Forbidden
    - expression: 'size(variables.labelsRejected) == 0'
      message: 'spec.machineTemplate.labels has a reserved key: use your own domain, topology.kubernetes.io, node.kubernetes.io, or a role that is not a control plane role'
      messageExpression: '''spec.machineTemplate.labels: "'' + variables.labelsRejected[0] + ''" is reserved: '' + "use your own domain, topology.kubernetes.io, node.kubernetes.io, or a role that is not a control plane role"'
      reason: Forbidden
    - expression: 'size(variables.nodeTaintsRejected) == 0'
      message: 'spec.nodeTaints has a reserved key: use your own domain, or a role that is not a control plane role'
      messageExpression: '''spec.nodeTaints: "'' + variables.nodeTaintsRejected[0] + ''" is reserved: '' + "use your own domain, or a role that is not a control plane role"'
      reason: Forbidden
  variables:
    - expression: 'object != null && has(dyn(object).spec) && has(dyn(object).spec.nodeLabels) ? dyn(object).spec.nodeLabels : {}'
      name: nodeLabels
    - expression: 'oldObject != null && has(dyn(oldObject).spec) && has(dyn(oldObject).spec.nodeLabels) ? dyn(oldObject).spec.nodeLabels : {}'
      name: nodeLabelsBefore
    - expression: 'variables.nodeLabels.filter(key, (key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''node-role.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''] || (key + ''='' + variables.nodeLabels[key]) in [''k8sd.io/role=control-plane'', ''kubernetes.io/role=master'', ''node.k0sproject.io/role=control-plane'', ''node.kubernetes.io/controller=true''] || key.matches(''^((infra[.]homecluster[.]dev|homelab-autoscaler[.]dev|5spot[.]finos[.]org|cluster-autoscaler[.]kubernetes[.]io|kubernetes[.]io|beta[.]kubernetes[.]io|node[.]kubernetes[.]io|topology[.]kubernetes[.]io)/.*|.*node-restriction[.]kubernetes[.]io/.*)$'') && !key.matches(''^(topology[.]kubernetes[.]io/zone|topology[.]kubernetes[.]io/region)$'')) && !(key in variables.nodeLabelsBefore && variables.nodeLabelsBefore[key] == variables.nodeLabels[key]))'
      name: nodeLabelsRejected
    - expression: 'object != null && has(dyn(object).spec) && has(dyn(object).spec.nodeAnnotations) ? dyn(object).spec.nodeAnnotations : {}'
      name: nodeAnnotations
    - expression: 'oldObject != null && has(dyn(oldObject).spec) && has(dyn(oldObject).spec.nodeAnnotations) ? dyn(oldObject).spec.nodeAnnotations : {}'
      name: nodeAnnotationsBefore
    - expression: 'variables.nodeAnnotations.filter(key, (key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''node-role.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''] || (key + ''='' + variables.nodeAnnotations[key]) in [''k8sd.io/role=control-plane'', ''kubernetes.io/role=master'', ''node.k0sproject.io/role=control-plane'', ''node.kubernetes.io/controller=true''] || key.matches(''^((?i:(infra[.]homecluster[.]dev|homelab-autoscaler[.]dev|5spot[.]finos[.]org|cluster-autoscaler[.]kubernetes[.]io|argocd[.]argoproj[.]io|kubectl[.]kubernetes[.]io)/.*))$'') && !key.matches(''^()$'')) && !(key in variables.nodeAnnotationsBefore && variables.nodeAnnotationsBefore[key] == variables.nodeAnnotations[key]))'
      name: nodeAnnotationsRejected
    - expression: 'object != null && has(dyn(object).spec) && has(dyn(object).spec.machineTemplate) && has(dyn(object).spec.machineTemplate.labels) ? dyn(object).spec.machineTemplate.labels : {}'
      name: labels
    - expression: 'oldObject != null && has(dyn(oldObject).spec) && has(dyn(oldObject).spec.machineTemplate) && has(dyn(oldObject).spec.machineTemplate.labels) ? dyn(oldObject).spec.machineTemplate.labels : {}'
      name: labelsBefore
    - expression: 'variables.labels.filter(key, (key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''node-role.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''] || (key + ''='' + variables.labels[key]) in [''k8sd.io/role=control-plane'', ''kubernetes.io/role=master'', ''node.k0sproject.io/role=control-plane'', ''node.kubernetes.io/controller=true''] || key.matches(''^(([^/]*[.])?(kubernetes[.]io|k8s[.]io|infra[.]homecluster[.]dev|homelab-autoscaler[.]dev|5spot[.]finos[.]org)/.*|ToBeDeletedByClusterAutoscaler|DeletionCandidateOfClusterAutoscaler)$'') && !key.matches(''^(node-role[.]kubernetes[.]io/.*|kubernetes[.]io/role|5spot[.]finos[.]org/target-cluster|([^/]*[.])?(node[.]kubernetes[.]io|topology[.]kubernetes[.]io)/.*)$'')) && !(key in variables.labelsBefore && variables.labelsBefore[key] == variables.labels[key]))'
      name: labelsRejected
    - expression: 'object != null && has(dyn(object).spec) && has(dyn(object).spec.nodeTaints) ? dyn(object).spec.nodeTaints : []'
      name: nodeTaints
    - expression: 'oldObject != null && has(dyn(oldObject).spec) && has(dyn(oldObject).spec.nodeTaints) ? dyn(oldObject).spec.nodeTaints : []'
      name: nodeTaintsBefore
    - expression: 'variables.nodeTaints.filter(taint, (taint.key in [''node-role.kubernetes.io/control-plane'', ''node-role.kubernetes.io/master'', ''node-role.kubernetes.io/controlplane'', ''node-role.kubernetes.io/etcd'', ''node-role.kubernetes.io/arbiter'', ''etcd.k3s.cattle.io/node-name'', ''etcd.rke2.cattle.io/node-name'', ''node-role.kubernetes.io/controller'', ''node.kubernetes.io/microk8s-controlplane''] || (taint.key + ''='' + (has(taint.value) && taint.value != null ? taint.value : '''')) in [''k8sd.io/role=control-plane'', ''kubernetes.io/role=master'', ''node.k0sproject.io/role=control-plane'', ''node.kubernetes.io/controller=true''] || taint.key.matches(''^(([^/]*[.])?(kubernetes[.]io|k8s[.]io|infra[.]homecluster[.]dev|homelab-autoscaler[.]dev|5spot[.]finos[.]org)/.*|ToBeDeletedByClusterAutoscaler|DeletionCandidateOfClusterAutoscaler)$'') && !taint.key.matches(''^(node-role[.]kubernetes[.]io/.*|node[.]kubernetes[.]io/role)$'')) && !(taint in variables.nodeTaintsBefore)).map(taint, taint.key)'
      name: nodeTaintsRejected
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-saved-settings
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: '!(request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'')'
      name: not-the-manager
    - expression: 'request.namespace == ''{{ .Release.Namespace }}'' && [object, oldObject].exists(obj, obj != null && has(obj.metadata.name) && obj.metadata.name.startsWith(''homelab-saved-''))'
      name: is-saved-setting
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
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - configmaps
        scope: '*'
  validations:
    - expression: 'request.operation == ''DELETE'' || oldObject != null && has(oldObject.metadata.deletionTimestamp) && has(object.data) == has(oldObject.data) && (!has(object.data) || object.data == oldObject.data) && dyn(object.metadata).all(key, key in [''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''finalizers'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata))'
      message: 'only the operator can write the ConfigMaps homelab-saved-*. Use `homelab-autoscaler off`, `on`, `auto` or `freeze`'
      reason: Forbidden
    - expression: 'request.operation != ''DELETE'' || has(namespaceObject.metadata.deletionTimestamp) || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').check(''keep-off'').allowed()'
      message: 'you are not allowed to delete a saved setting, which could be the mode off. Ask a user who has the RBAC verb "keep-off" on "nodes" in all namespaces'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-schedule-reclaims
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
          - DELETE
        resources:
          - scheduledmachines
        scope: '*'
  validations:
    - expression: '(object != null && has(object.spec.killIfCommands) ? object.spec.killIfCommands : []) == (oldObject != null && has(oldObject.spec.killIfCommands) ? oldObject.spec.killIfCommands : []) || variables.mayReclaim'
      message: 'you are not allowed to set or remove spec.killIfCommands, which reclaims the machine. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'
      reason: Forbidden
    - expression: 'object == null || size((object != null && has(object.spec.killIfCommands) ? object.spec.killIfCommands : [])) == 0 || (oldObject == null ? !has(object.metadata.ownerReferences) : has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences) && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences)) || variables.mayReclaim'
      message: 'you are not allowed to change the owners of a schedule that has spec.killIfCommands. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'
      reason: Forbidden
    - expression: 'object == null || !(''5spot.finos.org/reclaim-disabled'' in variables.before) || (oldObject.spec.enabled || !object.spec.enabled) && (oldObject.spec.schedule.enabled || !object.spec.schedule.enabled) || variables.mayReclaim'
      message: 'you are not allowed to enable this schedule, which returns the reclaimed machine. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'
      reason: Forbidden
    - expression: 'object == null || variables.mayReclaim || size(variables.changed) == 0'
      message: 'you are not allowed to write the annotations of the operator. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'
      messageExpression: '''you are not allowed to write the annotation '' + variables.changed[0] + ''. Grant the RBAC verb "reclaim" on "nodereclaims", for example with the ClusterRole homelab-autoscaler-owner'''
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).filter(key, (key.startsWith(''infra.homecluster.dev/'') || key.startsWith(''homelab-autoscaler.dev/'') || key.startsWith(''5spot.finos.org/'')) && !(!(key in [''5spot.finos.org/reclaim-disabled'', ''5spot.finos.org/reclaim-disabled-field'', ''5spot.finos.org/return-now''])))'
      name: changed
    - expression: 'authorizer.group(''infra.homecluster.dev'').resource(''nodereclaims'').namespace(request.namespace).name((object != null ? object : oldObject).spec.slotRef.name).check(''reclaim'').allowed() || authorizer.group(''infra.homecluster.dev'').resource(''nodes'').namespace(request.namespace).name((object != null ? object : oldObject).spec.slotRef.name).check(''delete'').allowed()'
      name: ownsSlot
    - expression: 'authorizer.group(''cluster.x-k8s.io'').resource(''machines'').namespace(request.namespace).check(''create'').allowed() || authorizer.group(''cluster.x-k8s.io'').resource(''machines'').namespace(request.namespace).check(''delete'').allowed()'
      name: ownsCapiMachine
    - expression: 'has((object != null ? object : oldObject).spec.slotRef) ? variables.ownsSlot : variables.ownsCapiMachine || authorizer.group(''infra.homecluster.dev'').resource(''nodereclaims'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''reclaim'').allowed()'
      name: mayReclaim
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-schedules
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
        scope: '*'
  validations:
    - expression: '!object.spec.killSwitch || oldObject != null && oldObject.spec.killSwitch || authorizer.group(''5spot.finos.org'').resource(''scheduledmachines'').namespace(request.namespace).name((object != null ? object : oldObject).metadata.name).check(''force'').allowed()'
      message: 'you are not allowed to turn on spec.killSwitch. Grant the RBAC verb "force" on "scheduledmachines", for example with the ClusterRole homelab-autoscaler-admin'
      reason: Forbidden
    - expression: 'has(object.spec.slotRef) || variables.keepsTemplates || authorizer.group(''cluster.x-k8s.io'').resource(''machines'').namespace(request.namespace).check(''create'').allowed()'
      message: 'you are not allowed to create Cluster API Machines in this namespace, so a ScheduledMachine cannot do that for you. Ask an administrator for the RBAC verb "create" on that resource'
      reason: Forbidden
    - expression: 'has(object.spec.slotRef) || variables.keepsTemplates || authorizer.group(object.spec.bootstrapSpec.apiVersion.split(''/'')[0]).resource(object.spec.bootstrapSpec.kind.lowerAscii() + ''s'').namespace(request.namespace).check(''create'').allowed()'
      message: 'you are not allowed to create the kind in spec.bootstrapSpec in this namespace, so a ScheduledMachine cannot do that for you. Ask an administrator for the RBAC verb "create" on that resource'
      reason: Forbidden
    - expression: 'has(object.spec.slotRef) || variables.keepsTemplates || authorizer.group(object.spec.infrastructureSpec.apiVersion.split(''/'')[0]).resource(object.spec.infrastructureSpec.kind.lowerAscii() + ''s'').namespace(request.namespace).check(''create'').allowed()'
      message: 'you are not allowed to create the kind in spec.infrastructureSpec in this namespace, so a ScheduledMachine cannot do that for you. Ask an administrator for the RBAC verb "create" on that resource'
      reason: Forbidden
  variables:
    - expression: '(oldObject == null ? !has(object.spec.clusterName) : has(object.spec.clusterName) == has(oldObject.spec.clusterName) && (!has(object.spec.clusterName) || object.spec.clusterName == oldObject.spec.clusterName)) && (oldObject == null ? !has(object.spec.bootstrapSpec) : has(object.spec.bootstrapSpec) == has(oldObject.spec.bootstrapSpec) && (!has(object.spec.bootstrapSpec) || object.spec.bootstrapSpec == oldObject.spec.bootstrapSpec)) && (oldObject == null ? !has(object.spec.infrastructureSpec) : has(object.spec.infrastructureSpec) == has(oldObject.spec.infrastructureSpec) && (!has(object.spec.infrastructureSpec) || object.spec.infrastructureSpec == oldObject.spec.infrastructureSpec)) && (oldObject == null ? !has(object.spec.machineTemplate) : has(object.spec.machineTemplate) == has(oldObject.spec.machineTemplate) && (!has(object.spec.machineTemplate) || object.spec.machineTemplate == oldObject.spec.machineTemplate)) && (oldObject == null ? !has(object.spec.version) : has(object.spec.version) == has(oldObject.spec.version) && (!has(object.spec.version) || object.spec.version == oldObject.spec.version)) && (oldObject == null ? !has(object.spec.nodeTaints) : has(object.spec.nodeTaints) == has(oldObject.spec.nodeTaints) && (!has(object.spec.nodeTaints) || object.spec.nodeTaints == oldObject.spec.nodeTaints))'
      name: keepsTemplates
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-slot-annotations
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
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - nodes
        scope: '*'
  validations:
    - expression: '!(''infra.homecluster.dev/activity-record'' in variables.after) || ''infra.homecluster.dev/activity-record'' in variables.before && variables.before[''infra.homecluster.dev/activity-record''] == variables.after[''infra.homecluster.dev/activity-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/activity-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/boot'' in variables.after) || ''infra.homecluster.dev/boot'' in variables.before && variables.before[''infra.homecluster.dev/boot''] == variables.after[''infra.homecluster.dev/boot'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/boot. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/connection-record'' in variables.after) || ''infra.homecluster.dev/connection-record'' in variables.before && variables.before[''infra.homecluster.dev/connection-record''] == variables.after[''infra.homecluster.dev/connection-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/connection-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/following-apps'' in variables.after) || ''infra.homecluster.dev/following-apps'' in variables.before && variables.before[''infra.homecluster.dev/following-apps''] == variables.after[''infra.homecluster.dev/following-apps'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/following-apps. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/host-record'' in variables.after) || ''infra.homecluster.dev/host-record'' in variables.before && variables.before[''infra.homecluster.dev/host-record''] == variables.after[''infra.homecluster.dev/host-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/host-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/power-devices'' in variables.after) || ''infra.homecluster.dev/power-devices'' in variables.before && variables.before[''infra.homecluster.dev/power-devices''] == variables.after[''infra.homecluster.dev/power-devices'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/power-devices. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/remembered-node'' in variables.after) || ''infra.homecluster.dev/remembered-node'' in variables.before && variables.before[''infra.homecluster.dev/remembered-node''] == variables.after[''infra.homecluster.dev/remembered-node'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/remembered-node. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/responder'' in variables.after) || ''infra.homecluster.dev/responder'' in variables.before && variables.before[''infra.homecluster.dev/responder''] == variables.after[''infra.homecluster.dev/responder'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/responder. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/rollout-record'' in variables.after) || ''infra.homecluster.dev/rollout-record'' in variables.before && variables.before[''infra.homecluster.dev/rollout-record''] == variables.after[''infra.homecluster.dev/rollout-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/rollout-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/shutdown-progress'' in variables.after) || ''infra.homecluster.dev/shutdown-progress'' in variables.before && variables.before[''infra.homecluster.dev/shutdown-progress''] == variables.after[''infra.homecluster.dev/shutdown-progress'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/shutdown-progress. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/timetable-record'' in variables.after) || ''infra.homecluster.dev/timetable-record'' in variables.before && variables.before[''infra.homecluster.dev/timetable-record''] == variables.after[''infra.homecluster.dev/timetable-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/timetable-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/wake-backoff'' in variables.after) || ''infra.homecluster.dev/wake-backoff'' in variables.before && variables.before[''infra.homecluster.dev/wake-backoff''] == variables.after[''infra.homecluster.dev/wake-backoff'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/wake-backoff. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/local-storage'' in variables.after) || ''infra.homecluster.dev/local-storage'' in variables.before && variables.before[''infra.homecluster.dev/local-storage''] == variables.after[''infra.homecluster.dev/local-storage'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/local-storage. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/machine-identity'' in variables.after) || ''infra.homecluster.dev/machine-identity'' in variables.before && variables.before[''infra.homecluster.dev/machine-identity''] == variables.after[''infra.homecluster.dev/machine-identity'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/machine-identity. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/maintenance-record'' in variables.after) || ''infra.homecluster.dev/maintenance-record'' in variables.before && variables.before[''infra.homecluster.dev/maintenance-record''] == variables.after[''infra.homecluster.dev/maintenance-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/maintenance-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/manual-request'' in variables.after) || ''infra.homecluster.dev/manual-request'' in variables.before && variables.before[''infra.homecluster.dev/manual-request''] == variables.after[''infra.homecluster.dev/manual-request'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/manual-request. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/moved-pods'' in variables.after) || ''infra.homecluster.dev/moved-pods'' in variables.before && variables.before[''infra.homecluster.dev/moved-pods''] == variables.after[''infra.homecluster.dev/moved-pods'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/moved-pods. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/pending-shutdown'' in variables.after) || ''infra.homecluster.dev/pending-shutdown'' in variables.before && variables.before[''infra.homecluster.dev/pending-shutdown''] == variables.after[''infra.homecluster.dev/pending-shutdown'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/pending-shutdown. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/power-on-record'' in variables.after) || ''infra.homecluster.dev/power-on-record'' in variables.before && variables.before[''infra.homecluster.dev/power-on-record''] == variables.after[''infra.homecluster.dev/power-on-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/power-on-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/shared-devices'' in variables.after) || ''infra.homecluster.dev/shared-devices'' in variables.before && variables.before[''infra.homecluster.dev/shared-devices''] == variables.after[''infra.homecluster.dev/shared-devices'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/shared-devices. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/shed-claim'' in variables.after) || ''infra.homecluster.dev/shed-claim'' in variables.before && variables.before[''infra.homecluster.dev/shed-claim''] == variables.after[''infra.homecluster.dev/shed-claim'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/shed-claim. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/shutdown-record'' in variables.after) || ''infra.homecluster.dev/shutdown-record'' in variables.before && variables.before[''infra.homecluster.dev/shutdown-record''] == variables.after[''infra.homecluster.dev/shutdown-record'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/shutdown-record. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/standing-request'' in variables.after) || ''infra.homecluster.dev/standing-request'' in variables.before && variables.before[''infra.homecluster.dev/standing-request''] == variables.after[''infra.homecluster.dev/standing-request'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/standing-request. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/power-off-command'' in variables.after) || ''infra.homecluster.dev/power-off-command'' in variables.before && variables.before[''infra.homecluster.dev/power-off-command''] == variables.after[''infra.homecluster.dev/power-off-command'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/power-off-command. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-unsaved-settings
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
          - UPDATE
        resources:
          - nodes
        scope: '*'
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - groups
        scope: '*'
      - apiGroups:
          - '5spot.finos.org'
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - scheduledmachines
        scope: '*'
  validations:
    - expression: '''infra.homecluster.dev/saved'' in variables.after || !(''infra.homecluster.dev/saved'' in variables.before) || variables.before[''infra.homecluster.dev/saved''] == object.metadata.uid + ''/'' + variables.value || size(variables.value) > 32768'
      message: 'this would drop a mode, freeze or override that the operator has not saved yet. Try again when the operator is running, or use `kubectl apply`'
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
    - expression: '{''nodes'': ''infra.homecluster.dev/requests'', ''groups'': ''infra.homecluster.dev/freeze'', ''scheduledmachines'': ''5spot.finos.org/override''}[request.resource.resource]'
      name: key
    - expression: 'variables.key in variables.before ? string(variables.before[variables.key]) : '''''
      name: value
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-pods
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'has(object.spec.hostNetwork) && object.spec.hostNetwork'
      name: uses-host-network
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
          - CREATE
        resources:
          - pods
        scope: '*'
  validations:
    - expression: 'request.userInfo.username in [''system:serviceaccount:kube-system:job-controller'', ''system:kube-controller-manager''] && has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == ''Job'' && has(o.controller) && o.controller) && has(object.metadata.labels) && ''type'' in object.metadata.labels && object.metadata.labels[''type''] in [''startup'', ''wake'', ''probe'']'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must belong to a startup Job or a probe Job'
      reason: Forbidden
    - expression: 'object.spec.containers.size() == 1 && !has(object.spec.initContainers) && !has(object.spec.ephemeralContainers) && !has(variables.container.ports)'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must have one container, without ports'
      reason: Forbidden
    - expression: 'has(variables.container.command) && variables.container.command in [[''homelab-autoscaler'', ''power'', ''run''], [''homelab-autoscaler'', ''power'', ''probe'']] && !has(variables.container.args) && !has(variables.container.workingDir) && variables.powerRequest.contains(''"driver": "wakeOnLan"'') && variables.powerRequest.split(''"driver"'').size() == 2 && !variables.powerRequest.contains(''\\'')'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must run `homelab-autoscaler power run` with the wakeOnLan driver'
      reason: Forbidden
    - expression: '!(has(object.spec.automountServiceAccountToken) ? object.spec.automountServiceAccountToken : true)'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must not mount a ServiceAccount token'
      reason: Forbidden
    - expression: '(has(object.spec.volumes) ? object.spec.volumes : []).all(v, has(v.secret) && variables.powerRequest.contains(''"secureOnSecretName": "'' + v.secret.secretName + ''"'')) && !has(variables.container.envFrom) && variables.env.all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef))'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must not use any Secret except the one in secureOnSecretName'
      reason: Forbidden
    - expression: '!(has(object.spec.enableServiceLinks) ? object.spec.enableServiceLinks : true) && variables.env.all(e, has(e.valueFrom) ? e.name in variables.fieldPaths && e.valueFrom.fieldRef.fieldPath == variables.fieldPaths[e.name] : e.name in [''HOMELAB_SLOT'', ''HOMELAB_SLOT_UID'', ''HOMELAB_JOB_TYPE'', ''HOMELAB_CLAIM_UID'', ''HOMELAB_CLAIM'', ''HOMELAB_NODE'', ''JOB_NAME'', ''HOMELAB_SECRET_DIRS'', ''HOMELAB_MESSAGE_PATH''])'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must have only the operator''s environment variables'
      reason: Forbidden
    - expression: '(has(variables.container.volumeMounts) ? variables.container.volumeMounts : []).all(m, m.mountPath.matches(''^/var/run/homelab/secrets/[a-z0-9][-.a-z0-9]*$'')) && variables.container.terminationMessagePath == ''/dev/termination-log'''
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must mount files only in /var/run/homelab/secrets'
      reason: Forbidden
  variables:
    - expression: 'object.spec.containers[0]'
      name: container
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: annotations
    - expression: '''infra.homecluster.dev/power-request'' in variables.annotations ? variables.annotations[''infra.homecluster.dev/power-request''] : '''''
      name: powerRequest
    - expression: '(has(variables.container.env) ? variables.container.env : [])'
      name: env
    - expression: '{''HOMELAB_POWER_REQUEST'': "metadata.annotations[''infra.homecluster.dev/power-request'']", ''HOMELAB_UNSUSPEND_TOKEN'': "metadata.annotations[''infra.homecluster.dev/unsuspend-token'']"}'
      name: fieldPaths
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-updates
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.kind.kind == ''Binding'' || (has(dyn(object).spec.hostNetwork) ? dyn(object).spec.hostNetwork : false)'
      name: uses-host-network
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
          - pods
          - pods/ephemeralcontainers
          - pods/status
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - CREATE
        resources:
          - bindings
          - pods/binding
        scope: '*'
  validations:
    - expression: 'request.kind.kind == ''Binding'' ? (object != null && has(object.metadata.annotations) ? object.metadata.annotations : {}).all(key, !key.startsWith(''infra.homecluster.dev/'')) : dyn(object).spec == dyn(oldObject).spec && has(object.metadata.annotations) == has(oldObject.metadata.annotations) && (!has(object.metadata.annotations) || object.metadata.annotations == oldObject.metadata.annotations)'
      message: 'the spec and the annotations of a pod that uses hostNetwork cannot be changed in this namespace'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-claims
spec:
  policyName: homelab-autoscaler-claims
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-kubelet-nodes
spec:
  policyName: homelab-autoscaler-kubelet-nodes
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-mirror-pods
spec:
  policyName: homelab-autoscaler-mirror-pods
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-fields
spec:
  policyName: homelab-autoscaler-operator-fields
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-jobs
spec:
  policyName: homelab-autoscaler-operator-jobs
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-names
spec:
  policyName: homelab-autoscaler-operator-names
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-namespace
spec:
  policyName: homelab-autoscaler-operator-namespace
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-nodes
spec:
  policyName: homelab-autoscaler-operator-nodes
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-other-controllers
spec:
  policyName: homelab-autoscaler-other-controllers
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-pool-connections
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector: {}
  policyName: homelab-autoscaler-pool-connections
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-pool-pods
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector: {}
  policyName: homelab-autoscaler-pool-pods
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-power-jobs
spec:
  policyName: homelab-autoscaler-power-jobs
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaims
spec:
  policyName: homelab-autoscaler-reclaims
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-requests
spec:
  policyName: homelab-autoscaler-requests
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reserved-keys
spec:
  policyName: homelab-autoscaler-reserved-keys
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-saved-settings
spec:
  policyName: homelab-autoscaler-saved-settings
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-schedule-reclaims
spec:
  policyName: homelab-autoscaler-schedule-reclaims
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-schedules
spec:
  policyName: homelab-autoscaler-schedules
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-slot-annotations
spec:
  policyName: homelab-autoscaler-slot-annotations
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-unsaved-settings
spec:
  policyName: homelab-autoscaler-unsaved-settings
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-pods
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector: {}
  policyName: homelab-autoscaler-wake-pods
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-updates
  annotations:
    {{- if .Values.wakeOnLan.enabled }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector: {}
  policyName: homelab-autoscaler-wake-updates
  validationActions:
    - Deny
