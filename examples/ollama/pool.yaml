# The pool of the GPU machine. See docs/use-cases/ollama.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: ollama
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  wakeOnDemand:
    idleTimeout: 2m  # starts when KEDA has deleted the pod
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: ollama-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: ollama}
spec:
  kubernetesNodeName: ollama-1
  watts: {idle: 90, standby: 2}
  nodeCapacity: {cpu: "16", memory: 64Gi, nvidia.com/gpu: "1"}  # optional once the node has been ready
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:11"}
    shutdown:
      ssh:
        host: 192.0.2.11
        user: autoscaler
        secretName: ollama-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINjOFfyhHM/pJajyPh0GaZZNTAXZN85+3icn0iv9Rvym
