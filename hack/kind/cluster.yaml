# The cluster of `make e2e`. The workers are the machines. The operator, its Jobs and the autoscaler run on the control
# plane, which is never stopped.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
kubeadmConfigPatches:
  # A stopped node becomes NotReady after 12 seconds instead of 50. With one replica of each component, leader election
  # and fsync only cause restarts on a busy computer.
  - |
    kind: ClusterConfiguration
    controllerManager:
      extraArgs:
        node-monitor-grace-period: 12s
        node-monitor-period: 1s
        leader-elect: "false"
    scheduler:
      extraArgs:
        leader-elect: "false"
    etcd:
      local:
        extraArgs:
          unsafe-no-fsync: "true"
  # The kubelet renews its Lease after a quarter of this duration.
  - |
    kind: KubeletConfiguration
    nodeLeaseDurationSeconds: 8
    nodeStatusUpdateFrequency: 2s
nodes:
  - role: control-plane
  # The kubelet sets the label whenever it registers, so no Job is scheduled on a machine that has just booted.
  - role: worker
    labels:
      infra.homecluster.dev/group: e2e
  - role: worker
    labels:
      infra.homecluster.dev/group: e2e
