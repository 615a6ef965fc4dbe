# Values for the operator's chart, if you keep them in Git. See docs/use-cases/ollama-standalone.md.
wakeOnLan:
  enabled: true
wakeOnConnection:
  enabled: true
probes:
  allowed: [192.0.2.71]  # your GPU machine, and every address that is already allowed
