# Values for the operator's chart. See docs/use-cases/hypervisor.md.
wakeOnLan:
  enabled: true
probes:
  allowed: [192.0.2.61]  # your host
