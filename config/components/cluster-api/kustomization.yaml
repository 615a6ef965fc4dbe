# Allows ScheduledMachines in all namespaces to create and delete Cluster API Machines. Requires Cluster API and its
# providers. A user who can write a ScheduledMachine can then create or delete any provider object in its namespace.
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
        value: --cluster-api
