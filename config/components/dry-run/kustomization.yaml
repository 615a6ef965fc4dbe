# Dry run: the operator reports what it would do, but powers no machine on or off.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: ValidatingAdmissionPolicy
      name: homelab-autoscaler-operator-dry-run
    patch: |-
      - op: replace
        path: /spec/matchConditions/0/expression
        value: "true"
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --dry-run
