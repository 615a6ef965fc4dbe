# The simulated autoscaler sets taints with a patch. Cluster Autoscaler uses an update, so its role lacks this verb.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: simulated-autoscaler
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: simulated-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: simulated-autoscaler
subjects:
  - kind: ServiceAccount
    name: homelab-cluster-autoscaler
    namespace: homelab-autoscaler-system
