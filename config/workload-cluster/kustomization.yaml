# Apply this in a workload cluster, not in the operator's cluster. It installs the reclaim agent, and a ServiceAccount
# with only the permissions that the operator needs there. See docs/integrations/workload-clusters.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../agent
  - role.yaml
patches:
  # These are for an operator that runs in the same cluster.
  - target:
      name: homelab-autoscaler-agents
    patch: |-
      $patch: delete
      kind: Role
      metadata:
        name: homelab-autoscaler-agents
