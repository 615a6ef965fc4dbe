# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-cluster-api
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - 5spot.finos.org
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-cluster-api
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-cluster-api
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
