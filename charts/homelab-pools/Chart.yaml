apiVersion: v2
type: application
name: homelab-pools
description: Pools, machines and schedules for Homelab Autoscaler. Install the homelab-autoscaler chart first.
version: 0.7.0
kubeVersion: ">=1.30.0-0"
