# A PC that runs pods while its owner is away. See docs/use-cases/gaming-pc.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: desktops
  namespace: homelab-pools
spec:
  wakeOnDemand:
    idleTimeout: 10m
  nodeTaints:
    # Keeps other pods away, because a reclaim deletes pods at once. NVIDIA's DaemonSets tolerate this key and value.
    - {key: nvidia.com/gpu, value: present, effect: NoSchedule}
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: gaming-pc
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: desktops}
spec:
  kubernetesNodeName: gaming-pc
  watts: {idle: 80, standby: 2}
  killIfCommands: ["comm:steam"]  # these programs reclaim the PC, and are never killed
  nodeCapacity: {cpu: "16", memory: 32Gi}  # optional once the node has been ready
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:41"}
    shutdown:
      ssh:
        host: 192.0.2.41
        user: autoscaler
        secretName: desktops-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKF4GWIgh+6VVH65oN8rd/86s24rV/KM79fwxGWshre2
  activityCheck:  # keeps the PC on while you use it. Without it, only `off` powers the PC off
    ssh:
      host: 192.0.2.41
      secretName: desktops-activity-check
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKF4GWIgh+6VVH65oN8rd/86s24rV/KM79fwxGWshre2
