{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.agent.enabled }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-agent
{{- end }}
{{- if .Values.agent.enabled }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: reclaim-agent
  namespace: homelab-autoscaler-agent
automountServiceAccountToken: false
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
  namespace: default
rules:
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - create
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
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
  name: homelab-autoscaler-agents
  namespace: homelab-autoscaler-agent
rules:
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - create
      - delete
      - get
      - patch
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
  namespace: homelab-autoscaler-agent
rules:
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - get
      - list
      - watch
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
rules:
  - apiGroups:
      - ''
    resources:
      - nodes
    verbs:
      - get
      - patch
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-reclaim-agent
subjects:
  - kind: ServiceAccount
    name: reclaim-agent
    namespace: homelab-autoscaler-agent
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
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
  name: homelab-autoscaler-agents
  namespace: homelab-autoscaler-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-agents
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
  namespace: homelab-autoscaler-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-reclaim-agent
subjects:
  - kind: ServiceAccount
    name: reclaim-agent
    namespace: homelab-autoscaler-agent
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-reclaim-agent
subjects:
  - kind: ServiceAccount
    name: reclaim-agent
    namespace: homelab-autoscaler-agent
{{- end }}
{{- end }}
{{- if .Values.agent.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:homelab-autoscaler-agent:reclaim-agent'''
      name: is-agent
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
          - '*'
        resources:
          - nodes
          - 'nodes/*'
        scope: '*'
  validations:
    - expression: 'request.operation == ''UPDATE'''
      message: 'the agent cannot create or delete nodes'
      reason: Forbidden
    - expression: 'variables.nodes == [request.name]'
      message: 'the agent can change only the node that its token is bound to'
      reason: Forbidden
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key, key in [''5spot.finos.org/reclaim-requested'', ''5spot.finos.org/reclaim-reason'', ''5spot.finos.org/reclaim-requested-at''])'
      message: 'the agent can change only the annotations 5spot.finos.org/reclaim-requested, 5spot.finos.org/reclaim-reason, 5spot.finos.org/reclaim-requested-at'
      reason: Forbidden
    - expression: '(variables.before == variables.after ? [] : variables.after.filter(key, !(key in variables.before) || variables.before[key] != variables.after[key]) + variables.before.filter(key, !(key in variables.after))).all(key, !(key in variables.after) || size(variables.after[key]) <= 1024)'
      message: 'the agent cannot write an annotation that is longer than 1024 characters'
      reason: Forbidden
    - expression: 'has(object.metadata.labels) == has(oldObject.metadata.labels) && (!has(object.metadata.labels) || object.metadata.labels == oldObject.metadata.labels)'
      message: 'the agent cannot change metadata.labels of its node'
      reason: Forbidden
    - expression: 'has(object.metadata.finalizers) == has(oldObject.metadata.finalizers) && (!has(object.metadata.finalizers) || object.metadata.finalizers == oldObject.metadata.finalizers)'
      message: 'the agent cannot change metadata.finalizers of its node'
      reason: Forbidden
    - expression: 'has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences) && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences)'
      message: 'the agent cannot change metadata.ownerReferences of its node'
      reason: Forbidden
    - expression: 'has(object.metadata.generateName) == has(oldObject.metadata.generateName) && (!has(object.metadata.generateName) || object.metadata.generateName == oldObject.metadata.generateName)'
      message: 'the agent cannot change metadata.generateName of its node'
      reason: Forbidden
    - expression: 'has(object.spec) == has(oldObject.spec) && (!has(object.spec) || object.spec == oldObject.spec)'
      message: 'the agent cannot change spec of its node'
      reason: Forbidden
    - expression: 'has(object.status) == has(oldObject.status) && (!has(object.status) || object.status == oldObject.status)'
      message: 'the agent cannot change status of its node'
      reason: Forbidden
  variables:
    - expression: 'has(request.userInfo.extra) && ''authentication.kubernetes.io/node-name'' in request.userInfo.extra ? request.userInfo.extra[''authentication.kubernetes.io/node-name''] : []'
      name: nodes
    - expression: '(oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {})'
      name: before
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: after
{{- end }}
{{- if .Values.agent.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-reclaim-agent
spec:
  policyName: homelab-autoscaler-reclaim-agent
  validationActions:
    - Deny
{{- end }}
{{- if .Values.agent.enabled }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  labels:
    app.kubernetes.io/component: reclaim-agent
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: reclaim-agent
  namespace: homelab-autoscaler-agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/component: reclaim-agent
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  template:
    metadata:
      labels:
        app.kubernetes.io/component: reclaim-agent
        app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
        {{- with merge (dict) (.Values.agent.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.agent.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: true
      containers:
        - args:
            - agent
            - --alive-file=/run/reclaim-agent/alive
            - --machine-id-path=/host/etc/machine-id
            {{- with .Values.agent.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          image: {{ include "homelab-autoscaler.image" . | quote }}
          name: agent
          readinessProbe:
            exec:
              command:
                - sh
                - '-c'
                - 'test $(($(date +%s) - $(stat -c %Y /run/reclaim-agent/alive))) -lt 150'
            initialDelaySeconds: 20
            periodSeconds: 30
            timeoutSeconds: 10
          {{- with .Values.agent.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
              {{- if .Values.agent.olderKernels }}
              add:
                - NET_ADMIN
              {{- end }}
            readOnlyRootFilesystem: true
          volumeMounts:
            - mountPath: /host/etc/machine-id
              name: machine-id
              readOnly: true
            - mountPath: /run/reclaim-agent
              name: run
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      hostNetwork: true
      hostPID: true
      {{- with .Values.agent.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      priorityClassName: {{ .Values.agent.priorityClassName | quote }}
      securityContext:
        {{- if .Values.agent.olderKernels }}
        fsGroup: 0
        {{- else }}
        fsGroup: 65532
        {{- end }}
        {{- if .Values.agent.olderKernels }}
        runAsGroup: 0
        {{- else }}
        runAsGroup: 65532
        {{- end }}
        {{- if .Values.agent.olderKernels }}
        runAsNonRoot: false
        {{- else }}
        runAsNonRoot: true
        {{- end }}
        {{- if .Values.agent.olderKernels }}
        runAsUser: 0
        {{- else }}
        runAsUser: 65532
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: reclaim-agent
      terminationGracePeriodSeconds: 5
      {{- with .Values.agent.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumes:
        - hostPath:
            path: /etc/machine-id
            type: File
          name: machine-id
        - emptyDir:
            medium: Memory
            sizeLimit: '1Mi'
          name: run
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.agent.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
