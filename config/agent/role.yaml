# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  verbs:
  - get
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-reclaim-agent
subjects:
- kind: ServiceAccount
  name: reclaim-agent
  namespace: homelab-autoscaler-agent
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-reclaim-agent
  namespace: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
rules:
- apiGroups:
  - ''
  resources:
  - configmaps
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-reclaim-agent
  namespace: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-reclaim-agent
subjects:
- kind: ServiceAccount
  name: reclaim-agent
  namespace: homelab-autoscaler-agent
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-reclaim-agent
  namespace: default
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
rules:
- apiGroups:
  - ''
  resources:
  - events
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-reclaim-agent
  namespace: default
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-reclaim-agent
subjects:
- kind: ServiceAccount
  name: reclaim-agent
  namespace: homelab-autoscaler-agent
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-agents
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
  name: homelab-autoscaler-agents
  namespace: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-agents
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
