{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.clusterAPI.enabled }}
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
  name: homelab-autoscaler-cluster-api
rules:
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - list
      - patch
      - watch
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - timebasedspotschedules/status
      - prometheusspotschedules/status
    verbs:
      - patch
  - apiGroups:
      - '5spot.finos.org'
    resources:
      - scheduledmachines/status
    verbs:
      - patch
  - apiGroups:
      - spotschedules.5spot.finos.org
    resources:
      - '*'
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - create
      - patch
  - apiGroups:
      - cluster.x-k8s.io
    resources:
      - clusters
    verbs:
      - get
  - apiGroups:
      - controlplane.cluster.x-k8s.io
    resources:
      - '*'
    verbs:
      - get
  - apiGroups:
      - cluster.x-k8s.io
    resources:
      - machines
    verbs:
      - create
      - delete
      - get
      - patch
  - apiGroups:
      - bootstrap.cluster.x-k8s.io
    resources:
      - '*'
    verbs:
      - create
      - delete
      - get
  - apiGroups:
      - infrastructure.cluster.x-k8s.io
    resources:
      - '*'
    verbs:
      - create
      - delete
      - get
  - apiGroups:
      - k0smotron.io
    resources:
      - k0sworkerconfigs
      - remotemachines
    verbs:
      - create
      - delete
      - get
{{- end }}
{{- end }}
{{- if .Values.clusterAPI.enabled }}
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
  name: homelab-autoscaler-cluster-api
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-cluster-api
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.clusterAPI.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-cluster-api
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
  validations:
    - expression: 'has(variables.subject.metadata.namespace) && (variables.allowedNamespaces.size() == 0 || request.namespace in variables.allowedNamespaces)'
      message: 'the operator cannot write Cluster API objects here. Add the namespace to the Helm value clusterAPI.namespaces'
      reason: Forbidden
    - expression: '''5spot.finos.org/scheduled-machine-uid'' in (variables.subject != null && has(variables.subject.metadata.annotations) ? variables.subject.metadata.annotations : {})'
      message: 'the operator can write only the Cluster API objects of a ScheduledMachine'
      reason: Forbidden
    - expression: '[variables.labels, (object != null && has(object.metadata.labels) ? object.metadata.labels : {})].all(labels, !(''cluster.x-k8s.io/control-plane'' in labels))'
      message: 'the operator cannot manage control plane machines. Remove the label cluster.x-k8s.io/control-plane'
      reason: Forbidden
    - expression: '(has(request.subResource) ? request.subResource : '''') == '''''
      message: 'the operator cannot write the status of Cluster API objects'
      reason: Forbidden
  variables:
    - expression: {{ default list .Values.clusterAPI.namespaces | toJson | quote }}
      name: allowedNamespaces
    - expression: 'oldObject != null ? oldObject : object'
      name: subject
    - expression: '(variables.subject != null && has(variables.subject.metadata.labels) ? variables.subject.metadata.labels : {})'
      name: labels
{{- end }}
{{- if .Values.clusterAPI.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-operator-cluster-api
spec:
  policyName: homelab-autoscaler-operator-cluster-api
  validationActions:
    - Deny
{{- end }}
