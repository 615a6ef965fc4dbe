# Three machines with a BMC that speaks Redfish. Each needs a Secret "bmc-<slot>" with "username" and "password"; the
# authority that signed the BMCs' certificates is "ca.crt" of "bmc-authority". Other devices: docs/power. Where none of
# them fits, startupPodSpec and shutdownPodSpec run a script of your own.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node
metadata:
  name: rack-1
  labels:
    infra.homecluster.dev/group: rack
spec:
  # The name that the machine's kubelet registers with.
  kubernetesNodeName: rack-1
  power:
    redfish:
      address: https://bmc-rack-1.example
      secretName: bmc-rack-1
      caSecretName: bmc-authority
  # The cheapest free machine is switched on first.
  pricing:
    hourlyRate: "0.010"
  watts:
    idle: 18
    max: 65
    standby: 4
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node
metadata:
  name: rack-2
  labels:
    infra.homecluster.dev/group: rack
spec:
  # The name that the machine's kubelet registers with.
  kubernetesNodeName: rack-2
  power:
    redfish:
      address: https://bmc-rack-2.example
      secretName: bmc-rack-2
      caSecretName: bmc-authority
  # The cheapest free machine is switched on first.
  pricing:
    hourlyRate: "0.010"
  watts:
    idle: 18
    max: 65
    standby: 4
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node
metadata:
  name: rack-3
  labels:
    infra.homecluster.dev/group: rack
spec:
  # The name that the machine's kubelet registers with.
  kubernetesNodeName: rack-3
  power:
    redfish:
      address: https://bmc-rack-3.example
      secretName: bmc-rack-3
      caSecretName: bmc-authority
  # The cheapest free machine is switched on first.
  pricing:
    hourlyRate: "0.024"
  watts:
    idle: 60
    max: 220
    standby: 7
  # Added to the pool's labels on this machine's node.
  nodeLabels:
    example.com/disk: large
