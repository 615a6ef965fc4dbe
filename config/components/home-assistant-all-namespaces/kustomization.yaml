# Shows the pools of all namespaces in Home Assistant. List it after the other home-assistant components, and also
# use all-namespaces.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler-home-assistant
    patch: |-
      - op: test
        path: /spec/template/spec/containers/0/args/1
        value: --namespace=homelab-pools
      - op: replace
        path: /spec/template/spec/containers/0/args/1
        value: --all-namespaces
  - target:
      kind: Role
      name: homelab-autoscaler-home-assistant-.*
    options: {allowKindChange: true}
    patch: |-
      - {op: replace, path: /kind, value: ClusterRole}
      - {op: remove, path: /metadata/namespace}
  - target:
      kind: RoleBinding
      name: homelab-autoscaler-home-assistant-.*
    options: {allowKindChange: true}
    patch: |-
      - {op: replace, path: /kind, value: ClusterRoleBinding}
      - {op: replace, path: /roleRef/kind, value: ClusterRole}
      - {op: remove, path: /metadata/namespace}
