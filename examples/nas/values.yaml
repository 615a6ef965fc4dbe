# Values for the operator's chart. See docs/use-cases/nas.md.
wakeOnLan:
  enabled: true
probes:
  allowed: [192.0.2.51]  # your NAS
