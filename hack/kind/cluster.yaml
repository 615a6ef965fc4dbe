# The cluster of `make e2e`. Its workers are the machines; the manager, its Jobs and Cluster Autoscaler run on the
# control plane, which is never stopped.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
nodes:
  - role: control-plane
  # The kubelet brings the label each time that it registers, so no Job lands on a machine that has just come.
  - role: worker
    labels:
      infra.homecluster.dev/group: e2e
  - role: worker
    labels:
      infra.homecluster.dev/group: e2e
