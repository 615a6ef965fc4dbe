# Helm values for the cluster in cluster.yaml, whose kubelets renew their Leases every 2 seconds instead of every 10.
extraArgs:
  - --lease-silence=10s
