# Generated from homelab_autoscaler/install/roles.py by hack/generate_rbac.py. Do not edit.
# That file explains the design.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-cluster-autoscaler
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
  - volumeattachments
  verbs:
  - get
  - list
  - watch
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-cluster-autoscaler
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-cluster-autoscaler
subjects:
- kind: ServiceAccount
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
  resources:
  - configmaps
  resourceNames:
  - cluster-autoscaler-status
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
  resources:
  - leases
  resourceNames:
  - homelab-cluster-autoscaler
  verbs:
  - get
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-cluster-autoscaler
subjects:
- kind: ServiceAccount
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-flags
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - apps
  resources:
  - deployments
  resourceNames:
  - homelab-cluster-autoscaler
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-flags
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-flags
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
