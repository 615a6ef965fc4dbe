# A pool of machines that Cluster Autoscaler sees as one node group.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: rack
spec:
  # On a live cluster some machines of the pool are usually running when the operator first sees them. Without this
  # line a machine that nobody claimed is an unwanted machine and is switched off. With it, the first look at a slot
  # that was never used makes a claim for a machine that is on (call: Adopt), so that nothing goes dark on the day of
  # the install. From then on the autoscaler decides, as for every other machine.
  adoptRunningMachines: true

  minSize: 0
  maxSize: 3

  # Prefer the autoscaler's own flags (--max-node-provision-time, --scale-down-unneeded-time, …) to options here, unless
  # this pool needs others than the rest: an autoscaler from 1.35 on that is told any of them forgets how long a node
  # may take to start, and may ask for a machine too many while one is registered but not ready.
  #   maxNodeProvisionTime: 15m
  #   scaleDownUnneededTime: 10m
  #   scaleDownUtilizationThreshold: "0.5"

  # A node is not ready for work while it carries one of these. The default is Cilium's; with another network plugin
  # that sets no such taint, an empty list is right.
  nodeReadinessTaints: []

  # What a machine offers before one is running: needed to scale up from zero. Numbers in quotes.
  template:
    capacity:
      cpu: "8"
      memory: 32Gi
      pods: "110"
    allocatable:
      cpu: 7500m
      memory: 30Gi
      pods: "110"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/os: linux

  # For `homelab-autoscaler energy` and the page: what electricity costs, and whose midnight begins a day.
  energy:
    pricePerKWh: "0.32"
    currency: EUR
    timeZone: Europe/Berlin

  drain:
    timeout: 5m
    force: true
