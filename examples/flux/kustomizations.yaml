# Applies the operator, and then your pools. See docs/guides/gitops.md.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: homelab-autoscaler
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./homelab/operator
  interval: 30m
  wait: true
  timeout: 10m
  prune: false
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: homelab-pools
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./homelab/pools
  interval: 30m
  wait: true
  timeout: 15m  # must outlast a boot
  prune: false  # deleting a schedule powers its machine off
  dependsOn:
    - name: homelab-autoscaler
