# A Proxmox VE host, and a virtual machine on it that is a Kubernetes node. See docs/use-cases/hypervisor.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: hypervisors
  namespace: homelab-pools
spec:
  wakeOnDemand: {}
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: pve
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: hypervisors}
spec:
  probe:
    tcpSocket: {host: 192.0.2.61, port: 22}
    readiness:
      tcpSocket: {host: 192.0.2.61, port: 8006}  # the API that starts the virtual machine
  watts: {idle: 70, standby: 3}
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:61"}
    shutdown:
      ssh:
        host: 192.0.2.61
        user: autoscaler
        secretName: hypervisors-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMXOkxq72oXmd8Mm2sYitWU/UTkVV1KfujZkDmNVMym/
  activityCheck:  # reports running guests. Without it, the host is never powered off
    ssh:
      host: 192.0.2.61
      secretName: hypervisors-activity-check
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMXOkxq72oXmd8Mm2sYitWU/UTkVV1KfujZkDmNVMym/
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: vms
  namespace: homelab-pools
spec:
  wakeOnDemand:
    idleTimeout: 10m
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: vm-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: vms}
spec:
  kubernetesNodeName: vm-1
  dependsOn: [pve]
  nodeCapacity: {cpu: "4", memory: 16Gi}  # optional once the node has been ready
  power:
    proxmox:
      address: https://192.0.2.61:8006
      certificateSha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
      vmid: 101
      secretName: proxmox  # keys: tokenId, token
