# Manages pools in all namespaces. The operator can run power Jobs only in a namespace that has the objects of
# config/pool. Cluster Autoscaler sees each pool as <namespace>/<name>.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: test
        path: /spec/template/spec/containers/0/args/1
        value: --namespace=homelab-pools
      - op: replace
        path: /spec/template/spec/containers/0/args/1
        value: --all-namespaces
