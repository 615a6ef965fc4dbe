# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-home-assistant-mode-off
  namespace: homelab-pools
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
kind: RoleBinding
metadata:
  name: homelab-autoscaler-home-assistant-mode-off
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-home-assistant-mode-off
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
