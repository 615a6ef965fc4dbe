# Metrics, a ServiceMonitor and alerts. Requires the Prometheus Operator. Add it to `components:` in your overlay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
  - network_policy.yaml
  - monitor.yaml
  - rules.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --metrics-address=:8080
