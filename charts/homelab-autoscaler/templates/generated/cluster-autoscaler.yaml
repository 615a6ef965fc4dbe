{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.clusterAutoscaler.enabled }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-cluster-autoscaler
  namespace: '{{ .Release.Namespace }}'
automountServiceAccountToken: false
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-autoscaler-flags
  namespace: '{{ .Release.Namespace }}'
rules:
  - apiGroups:
      - apps
    resourceNames:
      - homelab-cluster-autoscaler
    resources:
      - deployments
    verbs:
      - get
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-cluster-autoscaler
  namespace: '{{ .Release.Namespace }}'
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
      - cluster-autoscaler-status
    resources:
      - configmaps
    verbs:
      - delete
      - get
      - update
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - homelab-cluster-autoscaler
    resources:
      - leases
    verbs:
      - get
      - update
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-cluster-autoscaler
rules:
  - apiGroups:
      - ''
    resources:
      - namespaces
      - persistentvolumeclaims
      - persistentvolumes
      - pods
      - replicationcontrollers
      - services
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - apps
    resources:
      - daemonsets
      - replicasets
      - statefulsets
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - batch
    resources:
      - jobs
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - storage.k8s.io
    resources:
      - csidrivers
      - csinodes
      - csistoragecapacities
      - storageclasses
      {{- if ge (include "homelab-autoscaler.clusterAutoscaler.minor" . | int) 32 }}
      - volumeattachments
      {{- end }}
    verbs:
      - get
      - list
      - watch
  {{- if ge (include "homelab-autoscaler.clusterAutoscaler.minor" . | int) 35 }}
  - apiGroups:
      - resource.k8s.io
    resources:
      - deviceclasses
      - resourceclaims
      - resourceslices
    verbs:
      - get
      - list
      - watch
  {{- end }}
  - apiGroups:
      - ''
    resources:
      - nodes
    verbs:
      - get
      - list
      - update
      - watch
  - apiGroups:
      - ''
    resources:
      - pods/eviction
    verbs:
      - create
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - create
      - patch
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-autoscaler-flags
  namespace: '{{ .Release.Namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-flags
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-cluster-autoscaler
  namespace: '{{ .Release.Namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-cluster-autoscaler
subjects:
  - kind: ServiceAccount
    name: homelab-cluster-autoscaler
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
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
  name: homelab-cluster-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-cluster-autoscaler
subjects:
  - kind: ServiceAccount
    name: homelab-cluster-autoscaler
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-cluster-autoscaler
  namespace: '{{ .Release.Namespace }}'
data:
  cloud-config.yaml: |
    address: homelab-autoscaler-grpc.{{ .Release.Namespace }}.svc:50051
    cert: /etc/homelab-autoscaler/tls.crt
    key: /etc/homelab-autoscaler/tls.key
    cacert: /etc/homelab-autoscaler/ca.crt
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-cluster-autoscaler
  namespace: '{{ .Release.Namespace }}'
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: cluster-autoscaler
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cluster-autoscaler
        {{- with merge (dict) (.Values.clusterAutoscaler.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.clusterAutoscaler.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with .Values.clusterAutoscaler.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      automountServiceAccountToken: true
      containers:
        - args:
            - --cloud-provider=externalgrpc
            - --cloud-config=/etc/cluster-autoscaler/cloud-config.yaml
            - '--namespace={{ .Release.Namespace }}'
            - --leader-elect-resource-name=homelab-cluster-autoscaler
            - --node-info-cache-expire-time=1m
            {{- range .Values.clusterAutoscaler.startupTaints }}
            - '--startup-taint={{ . }}'
            {{- end }}
            {{- with .Values.clusterAutoscaler.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          command:
            - /cluster-autoscaler
          image: {{ include "homelab-autoscaler.clusterAutoscaler.image" . | quote }}
          livenessProbe:
            httpGet:
              path: /health-check
              port: http
            periodSeconds: 20
            timeoutSeconds: 5
          name: cluster-autoscaler
          ports:
            - containerPort: 8085
              name: http
              protocol: TCP
          {{- with .Values.clusterAutoscaler.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - mountPath: /etc/cluster-autoscaler
              name: cloud-config
              readOnly: true
            - mountPath: /etc/homelab-autoscaler
              name: client
              readOnly: true
          {{- with .Values.clusterAutoscaler.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
      enableServiceLinks: false
      priorityClassName: {{ .Values.clusterAutoscaler.priorityClassName | quote }}
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: homelab-cluster-autoscaler
      {{- with .Values.clusterAutoscaler.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumes:
        - configMap:
            name: homelab-cluster-autoscaler
          name: cloud-config
        - name: client
          secret:
            defaultMode: 288
            optional: false
            secretName: homelab-autoscaler-grpc-client
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.clusterAutoscaler.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
