# Values for the operator's chart, if you keep them in Git. See docs/use-cases/hypervisor.md.
wakeOnLan:
  enabled: true
probes:
  allowed: [192.0.2.61]  # your host, and every address that is already allowed
