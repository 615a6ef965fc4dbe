{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- range $pools := .Values.allNamespaces.namespaces }}
{{- with $ }}
{{- if .Values.pools.createNamespace }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: '{{ $pools }}'
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
{{- end }}
{{- end }}
{{- end }}
{{- range $pools := .Values.allNamespaces.namespaces }}
{{- with $ }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-job
  namespace: '{{ $pools }}'
automountServiceAccountToken: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- range $pools := .Values.allNamespaces.namespaces }}
{{- with $ }}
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
  name: homelab-autoscaler-pools
  namespace: '{{ $pools }}'
rules:
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups
      - nodes
    verbs:
      - get
      - list
      - patch
      - watch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - groups/status
      - nodes/status
      - nodeclaims/status
      - nodereclaims/status
    verbs:
      - patch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodeclaims
      - nodereclaims
    verbs:
      - create
      - delete
      - get
      - list
      - patch
      - watch
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodehistories
    verbs:
      - create
      - get
      - patch
  - apiGroups:
      - batch
    resources:
      - jobs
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
      - '5spot.finos.org'
    resources:
      - scheduledmachines
    verbs:
      - get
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
      - batch
    resources:
      - jobs
    verbs:
      - create
      - delete
      - get
      - patch
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - list
{{- end }}
{{- end }}
{{- end }}
{{- range $pools := .Values.allNamespaces.namespaces }}
{{- with $ }}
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
  name: homelab-autoscaler-pools
  namespace: '{{ $pools }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-pools
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- end }}
{{- range $pools := .Values.allNamespaces.namespaces }}
{{- with $ }}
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
  name: homelab-autoscaler-jobs
  namespace: '{{ $pools }}'
spec:
  egress:
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    {{- with .Values.networkPolicy.jobEgress }}
    - to: {{ toJson . }}
    {{- else }}
    - {}
    {{- end }}
  podSelector: {}
  policyTypes:
    - Ingress
    - Egress
{{- end }}
{{- end }}
{{- end }}
