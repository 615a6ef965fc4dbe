# Offers the switch that reclaims a machine in Home Assistant. A reclaim deletes pods immediately.
# List it after home-assistant.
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
        value: --control=reclaim
