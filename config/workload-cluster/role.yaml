# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: homelab-autoscaler-remote
  namespace: homelab-autoscaler-agent
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-remote
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - delete
  - list
- apiGroups:
  - ''
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - storage.k8s.io
  resources:
  - volumeattachments
  verbs:
  - list
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-remote
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-remote
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-remote
  namespace: homelab-autoscaler-agent
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-remote
  namespace: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-remote
  namespace: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-remote
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-remote
  namespace: homelab-autoscaler-agent
