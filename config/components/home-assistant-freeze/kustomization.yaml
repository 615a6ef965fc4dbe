# Offers the switch that freezes a pool in Home Assistant. List it after home-assistant.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler-home-assistant
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --control=freeze
