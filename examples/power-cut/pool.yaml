# Two pools that stay on, except in a power cut. See docs/use-cases/power-cut.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: compute
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  ups:
    nut: {address: "192.0.2.50:3493", name: rack}
    shedAfter: 30s  # power off after this time on battery
    shedBelowCharge: 60  # or below this percentage
    resumeAfter: 10m  # power on after this time on mains power
    resumeAboveCharge: 80  # and at this percentage
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: storage
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  nodeObjects: Keep  # some storage systems delete the volumes of a deleted node
  ups:
    nut: {address: "192.0.2.50:3493", name: rack}
    shedAfter: 5m
    shedBelowCharge: 40
    resumeAfter: 2m
    resumeAboveCharge: 60
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: compute-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: compute}
spec:
  kubernetesNodeName: compute-1
  watts: {idle: 120, standby: 8}
  power:
    ipmi: {address: 192.0.2.51, secretName: compute-1-ipmi}
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: storage-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: storage}
spec:
  kubernetesNodeName: storage-1
  watts: {idle: 70, standby: 8}
  power:
    ipmi: {address: 192.0.2.52, secretName: storage-1-ipmi}
