{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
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
  name: homelab-autoscaler-pools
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
{{- end }}
{{- end }}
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
  name: homelab-autoscaler-pools
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-pools
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
