# A pool of machines.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: rack
spec:
  # Keep a machine on for this long if you power it on manually. Without this setting, it is powered off again at once.
  manualPowerOn:
    keepFor: 2h

  # Power machines on for pending pods, and off when no pod needs them. If Cluster Autoscaler scales this pool, set
  # `pods: Pinned` or remove this setting.
  wakeOnDemand:
    pods: All
    idleTimeout: 10m

  # Boot a machine that has been off for a long time, for upgrades and certificate renewal.
  #   maintenance:
  #     afterOff: 14d
  #     duration: 1h

  # Power the machines off while their UPS is on battery. The Helm value ups.servers must list the address.
  #   ups:
  #     nut: {address: "ups.lan:3493", name: rack}
  #     shedAfter: 2m
  #     resumeAfter: 5m

  minSize: 0
  maxSize: 3

  # Set these options for Cluster Autoscaler only if this pool needs different values from your other pools. Otherwise use
  # its flags. With any of them set, Cluster Autoscaler 1.35 or later can request an extra machine while one is booting.
  #   maxNodeProvisionTime: 15m
  #   scaleDownUnneededTime: 10m
  #   scaleDownUtilizationThreshold: "0.5"

  # A node is not ready for pods while it has one of these taints. The default is Cilium's startup taint. Use an empty
  # list if your network plugin sets no such taint.
  nodeReadinessTaints: []

  # The resources and labels of one machine. Required for machines that have never been on. Put numbers in quotes.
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

  # The electricity price and time zone for `homelab-autoscaler energy` and the web UI.
  energy:
    pricePerKWh: "0.32"
    currency: EUR
    timeZone: Europe/Berlin

  drain:
    timeout: 5m
    onTimeout: Wait
