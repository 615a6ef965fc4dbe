# Values for the operator's chart. See docs/use-cases/ollama-standalone.md.
wakeOnLan:
  enabled: true
probes:
  allowed: [192.0.2.71]  # your GPU machine
