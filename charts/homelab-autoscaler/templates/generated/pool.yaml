{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.pools.createNamespace }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- if .Values.wakeOnLan.enabled }}
    pod-security.kubernetes.io/enforce: privileged
    {{- else }}
    pod-security.kubernetes.io/enforce: restricted
    {{- end }}
    pod-security.kubernetes.io/warn: restricted
    {{- if .Values.wakeOnLan.enabled }}
    infra.homecluster.dev/wake-on-lan: 'true'
    {{- end }}
    {{- if .Values.wakeOnLan.enabled }}
    pod-security.kubernetes.io/audit: restricted
    {{- end }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: '{{ .Values.pools.namespace }}'
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
{{- end }}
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
  namespace: '{{ .Values.pools.namespace }}'
automountServiceAccountToken: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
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
  name: homelab-autoscaler-pools
  namespace: '{{ .Values.pools.namespace }}'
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
  namespace: '{{ .Values.pools.namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-pools
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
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
  namespace: '{{ .Values.pools.namespace }}'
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
