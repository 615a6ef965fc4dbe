# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-watcher
  namespace: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - ''
  resources:
  - configmaps
  resourceNames:
  - targets
  verbs:
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - configmaps
  resourceNames:
  - reports
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-watcher
  namespace: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-watcher
subjects:
- kind: ServiceAccount
  name: watcher
  namespace: homelab-autoscaler-watcher
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-connections
  namespace: homelab-autoscaler-watcher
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
  - reports
  - targets
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-connections
  namespace: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-connections
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
