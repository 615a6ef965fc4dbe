# Generated from homelab_autoscaler/install/agent.py by hack/generate_rbac.py. Do not edit.
# That file explains the design.
---
apiVersion: v1
kind: Namespace
metadata:
  name: homelab-autoscaler-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
  namespace: homelab-autoscaler-agent
automountServiceAccountToken: false
