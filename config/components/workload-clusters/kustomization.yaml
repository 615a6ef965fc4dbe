# Lets the operator manage the nodes of Cluster API machines in other clusters. Requires the component cluster-api.
# The operator can read no Secret until you replace `resourceNames` of the ClusterRole homelab-autoscaler-kubeconfigs,
# as docs/integrations/workload-clusters.md shows.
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
        value: --workload-clusters
