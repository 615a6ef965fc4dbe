{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.homeAssistant.broker }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant
  namespace: '{{ .Release.Namespace }}'
automountServiceAccountToken: false
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.freeze }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-freeze
  namespace: '{{ .Values.pools.namespace }}'
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
    verbs:
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.mode }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode
  namespace: '{{ .Values.pools.namespace }}'
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if (and .Values.homeAssistant.controls.mode .Values.homeAssistant.controls.modeOff) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode-off
  namespace: '{{ .Values.pools.namespace }}'
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - keep-off
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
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
  name: homelab-autoscaler-home-assistant-read
  namespace: '{{ .Values.pools.namespace }}'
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
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.reclaim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-reclaim
  namespace: '{{ .Values.pools.namespace }}'
rules:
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
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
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
  name: homelab-autoscaler-home-assistant
rules:
  - apiGroups:
      - ''
    resources:
      - nodes
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resourceNames:
      - kube-system
    resources:
      - namespaces
    verbs:
      - get
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.freeze }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-freeze
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-freeze
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.mode }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-mode
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if (and .Values.homeAssistant.controls.mode .Values.homeAssistant.controls.modeOff) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode-off
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-mode-off
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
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
  name: homelab-autoscaler-home-assistant-read
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-read
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if not (.Values.allNamespaces.enabled) }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.reclaim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-reclaim
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-reclaim
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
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
  name: homelab-autoscaler-home-assistant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant
  namespace: '{{ .Release.Namespace }}'
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-home-assistant
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler-home-assistant
        {{- with merge (dict) (.Values.homeAssistant.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.homeAssistant.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with .Values.homeAssistant.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      automountServiceAccountToken: true
      containers:
        - args:
            - home-assistant
            {{- if .Values.allNamespaces.enabled }}
            - --all-namespaces
            {{- else }}
            - '--namespace={{ .Values.pools.namespace }}'
            {{- end }}
            - '--broker={{ .Values.homeAssistant.broker }}'
            {{- if .Values.homeAssistant.controls.mode }}
            - --control=mode
            {{- end }}
            {{- if .Values.homeAssistant.controls.mode }}
            - --control=wake
            {{- end }}
            {{- if .Values.homeAssistant.controls.mode }}
            - --control=wake-for
            {{- end }}
            - '--freeze-duration={{ .Values.homeAssistant.freezeDuration }}'
            - '--discovery-prefix={{ .Values.homeAssistant.discoveryPrefix }}'
            - --credentials=/etc/mqtt
            - '--health-address=:8081'
            {{- if .Values.homeAssistant.controls.freeze }}
            - --control=freeze
            {{- end }}
            {{- if (and .Values.homeAssistant.controls.mode .Values.homeAssistant.controls.modeOff) }}
            - --mode-off
            {{- end }}
            {{- if .Values.homeAssistant.controls.reclaim }}
            - --control=reclaim
            {{- end }}
            {{- with .Values.homeAssistant.clusterName }}
            - '--cluster-name={{ . }}'
            {{- end }}
            {{- with .Values.homeAssistant.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          image: {{ include "homelab-autoscaler.image" . | quote }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 20
            timeoutSeconds: 5
          name: bridge
          ports:
            - containerPort: 8081
              name: health
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
          {{- with .Values.homeAssistant.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          startupProbe:
            failureThreshold: 60
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 2
          volumeMounts:
            - mountPath: /etc/mqtt
              name: mqtt
              readOnly: true
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: homelab-autoscaler-home-assistant
      {{- with .Values.homeAssistant.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumes:
        - name: mqtt
          secret:
            defaultMode: 288
            optional: true
            secretName: {{ .Values.homeAssistant.secretName | quote }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.homeAssistant.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.homeAssistant.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:homelab-autoscaler-home-assistant'''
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
      message: 'the ServiceAccount homelab-autoscaler-home-assistant can set only the slot and the reason of a reclaim'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''groups'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec == variables.old.spec && variables.changed.all(key, key in [''infra.homecluster.dev/freeze'']))'
      message: 'the ServiceAccount homelab-autoscaler-home-assistant can change only the annotation infra.homecluster.dev/freeze of a pool'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''nodes'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && variables.new.spec == variables.old.spec && variables.changed.all(key, key in [''infra.homecluster.dev/requests'']))'
      message: 'the ServiceAccount homelab-autoscaler-home-assistant can change only the annotation infra.homecluster.dev/requests of a slot'
      reason: Forbidden
    - expression: 'request.operation != ''UPDATE'' || request.resource.resource != ''scheduledmachines'' || (dyn(object.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(oldObject.metadata) && dyn(oldObject.metadata)[key] == dyn(object.metadata)[key]) && dyn(oldObject.metadata).all(key, key in [''annotations'', ''generation'', ''managedFields'', ''resourceVersion''] || key in dyn(object.metadata)) && (variables.new.spec == variables.old.spec || ''5spot.finos.org/reclaim-disabled'' in variables.before && variables.new.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.old.spec && variables.old.spec[key] == variables.new.spec[key]) && variables.old.spec.all(key, key in [''enabled'', ''schedule''] || key in variables.new.spec) && variables.new.spec.schedule.all(key, key in [''enabled''] || key in variables.old.spec.schedule && variables.old.spec.schedule[key] == variables.new.spec.schedule[key]) && variables.old.spec.schedule.all(key, key in [''enabled''] || key in variables.new.spec.schedule) && (!variables.old.spec.enabled || variables.new.spec.enabled) && (!variables.old.spec.schedule.enabled || variables.new.spec.schedule.enabled)) && variables.changed.all(key, key in [] || key in [''5spot.finos.org/reclaim-disabled'', ''5spot.finos.org/reclaim-disabled-field''] && !(key in variables.after)))'
      message: 'the ServiceAccount homelab-autoscaler-home-assistant can only enable a schedule that a reclaim disabled'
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
{{- if .Values.homeAssistant.broker }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant
spec:
  policyName: homelab-autoscaler-home-assistant
  validationActions:
    - Deny
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant
  namespace: '{{ .Release.Namespace }}'
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-home-assistant
  policyTypes:
    - Ingress
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.freeze }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-freeze
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
    verbs:
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.mode }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if (and .Values.homeAssistant.controls.mode .Values.homeAssistant.controls.modeOff) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode-off
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodes
    verbs:
      - keep-off
      - patch
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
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
  name: homelab-autoscaler-home-assistant-read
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
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.reclaim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-reclaim
rules:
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
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.freeze }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-freeze
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-freeze
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.mode }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-mode
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if (and .Values.homeAssistant.controls.mode .Values.homeAssistant.controls.modeOff) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-mode-off
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-mode-off
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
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
  name: homelab-autoscaler-home-assistant-read
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-read
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.homeAssistant.broker }}
{{- if .Values.allNamespaces.enabled }}
{{- if .Values.rbac.create }}
{{- if .Values.homeAssistant.controls.reclaim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-home-assistant-reclaim
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-reclaim
subjects:
  - kind: ServiceAccount
    name: homelab-autoscaler-home-assistant
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
