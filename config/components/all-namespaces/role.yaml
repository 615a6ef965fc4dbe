# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
  - 5spot.finos.org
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
  - 5spot.finos.org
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-pools
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
