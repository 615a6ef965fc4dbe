# Lets a slot with `spec.allowControlPlane: true` manage a control plane node or the operator's own node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: ValidatingAdmissionPolicy
      name: homelab-autoscaler-operator-nodes
    patch: |-
      - op: test
        path: /spec/variables/0/name
        value: allowControlPlane
      - op: replace
        path: /spec/variables/0/expression
        value: "true"
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --allow-control-plane
