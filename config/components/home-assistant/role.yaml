# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
  resources:
  - namespaces
  resourceNames:
  - kube-system
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-home-assistant-read
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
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
  - 5spot.finos.org
  resources:
  - scheduledmachines
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-read
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-read
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-home-assistant-mode
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - infra.homecluster.dev
  resources:
  - nodes
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-mode
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-mode
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
