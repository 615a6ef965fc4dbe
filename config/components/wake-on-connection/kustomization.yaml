# The watcher, which lets a connection wake a machine. See docs/guides/wake-on-connection.md. In your overlay, add the
# flag --allowed=<address or CIDR> to the watcher for each --allowed-probe flag of the operator.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
  - policy.yaml
  - deployment.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --wake-on-connection
replacements:
  - source:
      kind: Deployment
      name: homelab-autoscaler
      fieldPath: spec.template.spec.containers.0.image
    targets:
      - select:
          kind: Deployment
          name: watcher
        fieldPaths: [spec.template.spec.containers.0.image]
