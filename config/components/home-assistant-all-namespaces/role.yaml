# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant-read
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
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-read
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-read
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant-mode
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
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-mode
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-mode
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant-mode-off
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - infra.homecluster.dev
  resources:
  - nodes
  verbs:
  - keep-off
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-mode-off
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-mode-off
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant-reclaim
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - infra.homecluster.dev
  resources:
  - nodereclaims
  verbs:
  - create
  - delete
  - reclaim
- apiGroups:
  - 5spot.finos.org
  resources:
  - scheduledmachines
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-reclaim
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-reclaim
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-home-assistant-freeze
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - infra.homecluster.dev
  resources:
  - groups
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-freeze
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-home-assistant-freeze
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
