# Shows the pools of all namespaces in Home Assistant. List it after home-assistant, and also use all-namespaces.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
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
