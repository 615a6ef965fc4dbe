# Helm values for `make e2e-vm`. By default, the operator pauses a machine's shutdowns after six in an hour.
extraArgs:
  - --flapping-limit=100
  - --activity-interval=20
probes:
  allowed: [10.89.0.200]  # the guest
