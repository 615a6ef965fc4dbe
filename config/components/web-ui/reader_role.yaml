# Can read all namespaces in the web UI and its JSON API, but nothing with kubectl.
# Not bound by default. Use a ClusterRoleBinding, because URL paths are not namespaced.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-web-ui-reader
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
  - nonResourceURLs: [/dashboard, /api/v1/*]
    verbs: [get]
