# Values for the operator's chart. See docs/use-cases/gaming-pc.md.
wakeOnLan:
  enabled: true
agent:
  enabled: true
homeAssistant:
  broker: mqtt://mqtt.lan:1883
