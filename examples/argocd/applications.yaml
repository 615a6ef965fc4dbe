# Installs the chart from a registry, and your pools. See docs/guides/gitops.md.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: homelab-autoscaler
  namespace: argocd
spec:
  project: default
  source:
    repoURL: registry.example/me/charts  # without oci://
    chart: homelab-autoscaler
    targetRevision: 0.7.0
    helm:
      valuesObject:
        wakeOnLan:
          enabled: true
  destination:
    server: https://kubernetes.default.svc
    namespace: homelab-autoscaler-system
  syncPolicy:
    automated: {prune: false}  # deleting the CRDs deletes every slot
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: homelab-pools
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example/me/cluster.git  # your repository
    targetRevision: HEAD
    path: homelab/pools
  destination:
    server: https://kubernetes.default.svc
    namespace: homelab-pools
  syncPolicy:
    automated: {prune: false}  # deleting a schedule powers its machine off
    retry:  # until the operator is installed
      limit: 10
      backoff: {duration: 30s, factor: 2, maxDuration: 3m}
