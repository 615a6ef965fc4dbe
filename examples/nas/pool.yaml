# A NAS that is not a Kubernetes node. See docs/use-cases/nas.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: storage
  namespace: homelab-pools
spec:
  wakeOnDemand:
    idleTimeout: 10m  # starts at a boot, and when the last pod that mounts a share has finished
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: nas
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: storage}
spec:
  probe:
    tcpSocket: {host: 192.0.2.51, port: 445}  # not SSH, which firewalls often limit
    aliases: [nas.example.com]  # other names that volumes use for the NAS
  wakeOnConnection:
    ports: [22, 445, 8096]  # SSH, SMB and Jellyfin
  minOffTime: 30s  # some boards do not boot right after a power-off
  watts: {idle: 45, standby: 2}
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:51"}
    shutdown:
      ssh:
        host: 192.0.2.51
        user: autoscaler
        secretName: storage-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMXOkxq72oXmd8Mm2sYitWU/UTkVV1KfujZkDmNVMym/
  activityCheck:  # without it, the NAS stays on after the backup
    ssh:
      host: 192.0.2.51
      secretName: storage-activity-check
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMXOkxq72oXmd8Mm2sYitWU/UTkVV1KfujZkDmNVMym/
