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
  - apiGroups:
      - apiextensions.k8s.io
    resourceNames:
      - groups.infra.homecluster.dev
      - nodeclaims.infra.homecluster.dev
      - nodereclaims.infra.homecluster.dev
      - nodes.infra.homecluster.dev
      - scheduledmachines.5spot.finos.org
    resources:
      - customresourcedefinitions
    verbs:
      - get
  - apiGroups:
      - ''
    resources:
      - pods/eviction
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
  - apiGroups:
      - authorization.k8s.io
    resources:
      - subjectaccessreviews
    verbs:
      - create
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
  name: homelab-autoscaler-operator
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
      - infra.homecluster.dev
    resources:
      - nodeclaims
    verbs:
      - create
      - delete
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
    - expression: '!(''infra.homecluster.dev/manual-request'' in variables.after) || ''infra.homecluster.dev/manual-request'' in variables.before && variables.before[''infra.homecluster.dev/manual-request''] == variables.after[''infra.homecluster.dev/manual-request'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/manual-request. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
    - expression: '!(''infra.homecluster.dev/remembered-node'' in variables.after) || ''infra.homecluster.dev/remembered-node'' in variables.before && variables.before[''infra.homecluster.dev/remembered-node''] == variables.after[''infra.homecluster.dev/remembered-node'']'
      message: 'only the operator can set or change the annotation infra.homecluster.dev/remembered-node. Remove it from your manifest. To keep it when you restore a backup, see "Back up and restore" in the maintenance guide'
      reason: Forbidden
  variables:
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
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
