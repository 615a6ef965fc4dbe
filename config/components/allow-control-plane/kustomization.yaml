# Lets a slot with `spec.allowControlPlane: true` manage a control plane node or the operator's own node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --allow-control-plane
