{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.wakeOnConnection.enabled }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-watcher
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: watcher
  namespace: homelab-autoscaler-watcher
automountServiceAccountToken: false
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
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
  name: homelab-autoscaler-connections
  namespace: homelab-autoscaler-watcher
rules:
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - create
      - list
      - watch
  - apiGroups:
      - ''
    resourceNames:
      - reports
      - targets
    resources:
      - configmaps
    verbs:
      - patch
{{- end }}
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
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
  name: homelab-autoscaler-watcher
  namespace: homelab-autoscaler-watcher
rules:
  - apiGroups:
      - ''
    resourceNames:
      - targets
    resources:
      - configmaps
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resourceNames:
      - reports
    resources:
      - configmaps
    verbs:
      - patch
{{- end }}
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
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
  name: homelab-autoscaler-connections
  namespace: homelab-autoscaler-watcher
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-connections
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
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
  name: homelab-autoscaler-watcher
  namespace: homelab-autoscaler-watcher
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-watcher
subjects:
  - kind: ServiceAccount
    name: watcher
    namespace: homelab-autoscaler-watcher
{{- end }}
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: watcher
  namespace: homelab-autoscaler-watcher
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-watcher
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler-watcher
        {{- with merge (dict) (.Values.wakeOnConnection.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.wakeOnConnection.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - preference:
                matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
              weight: 100
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: infra.homecluster.dev/group
                    operator: DoesNotExist
                  - key: node-restriction.kubernetes.io/homelab-namespace
                    operator: DoesNotExist
      automountServiceAccountToken: true
      containers:
        - args:
            - watcher
            {{- range .Values.probes.allowed }}
            - '--allowed={{ . }}'
            {{- end }}
            {{- with .Values.wakeOnConnection.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          image: {{ include "homelab-autoscaler.image" . | quote }}
          name: watcher
          {{- with .Values.wakeOnConnection.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              add:
                - NET_ADMIN
                - NET_RAW
              drop:
                - ALL
            readOnlyRootFilesystem: true
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
      dnsPolicy: Default
      enableServiceLinks: false
      hostNetwork: true
      securityContext:
        runAsGroup: 0
        runAsUser: 0
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: watcher
      {{- with .Values.wakeOnConnection.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.wakeOnConnection.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.wakeOnConnection.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-watcher
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:homelab-autoscaler-watcher:watcher'''
      name: is-watcher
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
          - configmaps
        scope: '*'
  validations:
    - expression: 'dyn(object).all(key, key in [''data'', ''metadata''] || key in dyn(oldObject) && dyn(oldObject)[key] == dyn(object)[key]) && dyn(oldObject).all(key, key in [''data'', ''metadata''] || key in dyn(object)) && dyn(object.metadata).all(key, key in [''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata))'
      message: 'the watcher can change only the data of its ConfigMap'
      reason: Forbidden
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key, key in variables.nodes)'
      message: 'the watcher can change only the report of the node that its token is bound to'
      reason: Forbidden
  variables:
    - expression: 'has(request.userInfo.extra) && ''authentication.kubernetes.io/node-name'' in request.userInfo.extra ? request.userInfo.extra[''authentication.kubernetes.io/node-name''] : []'
      name: nodes
    - expression: '(has(oldObject.data) ? oldObject.data : {})'
      name: before
    - expression: '(has(object.data) ? object.data : {})'
      name: after
{{- end }}
{{- if .Values.wakeOnConnection.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-watcher
spec:
  policyName: homelab-autoscaler-watcher
  validationActions:
    - Deny
{{- end }}
