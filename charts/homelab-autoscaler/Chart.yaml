# Generated from config/ by hack/generate_chart.py. Do not edit.
apiVersion: v2
type: application
name: homelab-autoscaler
description: A Kubernetes operator that powers physical machines on when the cluster needs them, and off when they are idle.
keywords:
- kubernetes
- operator
- cluster-autoscaler
- bare-metal
- homelab
version: 0.7.0
appVersion: 0.7.0
kubeVersion: '>=1.30.0-0'
annotations:
  homelab-autoscaler.dev/schema: '24'
