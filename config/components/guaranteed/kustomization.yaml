# The manager in the class Guaranteed, which the kernel kills last. That takes a limit of CPU: keep it at 500m or more,
# or a busy leader is throttled until it loses its Lease.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/cpu
        value: 500m
      - op: add
        path: /spec/template/spec/containers/0/resources/limits/cpu
        value: 500m
