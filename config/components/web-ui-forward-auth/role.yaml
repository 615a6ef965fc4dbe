# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.
# That file gives the reason for each permission.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: homelab-autoscaler-web-actions
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-web-actions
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
- apiGroups:
  - 5spot.finos.org
  resources:
  - scheduledmachines
  verbs:
  - get
  - list
- apiGroups:
  - infra.homecluster.dev
  resources:
  - nodes
  verbs:
  - keep-off
  - patch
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
  name: homelab-autoscaler-web-actions
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-web-actions
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler-web-actions
  namespace: homelab-autoscaler-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: homelab-autoscaler-forward-auth
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
- apiGroups:
  - ''
  resources:
  - serviceaccounts/token
  resourceNames:
  - homelab-autoscaler-web-actions
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: homelab-autoscaler-forward-auth
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-forward-auth
subjects:
- kind: ServiceAccount
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
