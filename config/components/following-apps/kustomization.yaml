# Lets the operator stop annotated Deployments and StatefulSets while their machine is off. Before you remove this
# component, see docs/guides/following-apps.md#turn-it-off.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
  - policy.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --following-apps
