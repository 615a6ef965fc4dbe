# Two machines that wake for pending pods. See docs/use-cases/ci-runners.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: ci
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  wakeOnDemand:
    idleTimeout: 10m
  maintenance: {afterOff: 14d}  # boot an unused machine for its updates
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: ci-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: ci}
spec:
  kubernetesNodeName: ci-1
  watts: {idle: 45, standby: 2}
  nodeCapacity: {cpu: "8", memory: 32Gi}  # optional once the node has been ready
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:21"}
    shutdown:
      ssh:
        host: 192.0.2.21
        user: autoscaler
        secretName: ci-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIE7JcMYpKWRN4LdH30SKK7QjZ7pVuXRdZiOGaEzHB7US
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: ci-2
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: ci}
spec:
  kubernetesNodeName: ci-2
  watts: {idle: 45, standby: 2}
  nodeCapacity: {cpu: "8", memory: 32Gi}  # optional once the node has been ready
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:22"}
    shutdown:
      ssh:
        host: 192.0.2.22
        user: autoscaler
        secretName: ci-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILjswZXYSbWT2klZWLLvLNMqrvc/qK8JuijLQk5lUxDI
