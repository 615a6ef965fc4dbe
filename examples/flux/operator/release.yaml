# Installs the chart from a registry. See docs/guides/gitops.md.
apiVersion: v1
kind: Namespace
metadata:
  name: homelab-autoscaler-system
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
spec:
  interval: 1h
  url: oci://registry.example/me/charts/homelab-autoscaler  # if the registry is private, add secretRef
  ref:
    tag: 0.7.0
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
spec:
  interval: 1h
  chartRef: {kind: OCIRepository, name: homelab-autoscaler}
  values:
    wakeOnLan:
      enabled: true
