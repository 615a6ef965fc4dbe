# Generated from config/ by hack/generate_chart.py. Do not edit.
apiVersion: v2
type: application
name: homelab-autoscaler
description: 'Power physical machines on and off for Cluster Autoscaler: claims decide, observation reports, nothing is stranded.'
keywords:
- kubernetes
- operator
- cluster-autoscaler
- bare-metal
- homelab
version: 0.1.0
appVersion: 0.1.0
kubeVersion: '>=1.30.0-0'
annotations:
  homelab-autoscaler.dev/schema: '7'
