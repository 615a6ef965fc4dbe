# A GPU machine that is not a Kubernetes node. See docs/use-cases/ollama-standalone.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: llm
  namespace: homelab-pools
spec:
  manualPowerOn: {keepFor: 2h}  # after you press the power button
  wakeOnDemand:
    idleTimeout: 2m  # starts when KEDA has deleted the proxy's pod
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node  # a slot, which describes one machine. `init` replaces this sample with yours
metadata:
  name: llm-1
  namespace: homelab-pools
  labels: {infra.homecluster.dev/group: llm}
spec:
  probe:
    tcpSocket: {host: 192.0.2.71, port: 22}
    readiness:
      httpGet: {host: 192.0.2.71, port: 11434}
  wakeOnConnection:
    ports: [22, 11434]  # SSH and Ollama
  watts: {idle: 90, standby: 2}
  power:
    startup:
      wakeOnLan: {mac: "52:54:00:00:02:71"}
    shutdown:
      ssh:
        host: 192.0.2.71
        user: autoscaler
        secretName: llm-ssh
        hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINjOFfyhHM/pJajyPh0GaZZNTAXZN85+3icn0iv9Rvym
  activityCheck:  # without it, the machine stays on after the last request
    ssh:
      host: 192.0.2.71
      secretName: llm-activity-check
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINjOFfyhHM/pJajyPh0GaZZNTAXZN85+3icn0iv9Rvym
