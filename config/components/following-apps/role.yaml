# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-following-apps
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - apps
  resources:
  - deployments
  - statefulsets
  verbs:
  - list
  - patch
  - watch
- apiGroups:
  - ''
  resources:
  - events
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: homelab-autoscaler-following-apps
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-following-apps
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
