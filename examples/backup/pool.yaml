# The pool of the backup machine. See docs/use-cases/backup.md.
# For a backup that runs outside Kubernetes, use: homelab-autoscaler run NODE -- COMMAND
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: backup
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  wakeOnDemand:
    idleTimeout: 5m  # starts when the backup has finished
  nodeTaints:
    - {key: dedicated, value: backup, effect: NoSchedule}  # keeps other pods off the machine
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: backup-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: backup}
spec:
  kubernetesNodeName: backup-1
  watts: {idle: 55, standby: 2}
  nodeCapacity: {cpu: "4", memory: 8Gi}  # optional once the node has been ready
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:31"}
    shutdown:
      ssh:
        host: 192.0.2.31
        user: autoscaler
        secretName: backup-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMXOkxq72oXmd8Mm2sYitWU/UTkVV1KfujZkDmNVMym/
