# Values for the operator's chart, if you keep them in Git. See docs/use-cases/nas.md.
wakeOnLan:
  enabled: true
wakeOnConnection:
  enabled: true
probes:
  allowed: [192.0.2.51]  # your NAS, and every address that is already allowed
followingApps:
  enabled: false  # set it to true if apps in the cluster mount the NAS all day
