"""The Home Assistant bridge, which shows machines and pools as MQTT devices with sensors and controls.

`devices` derives the devices from the cluster's objects, `discovery` converts them to MQTT messages, `commands`
executes commands, and `bridge` connects these parts to a `broker`. See docs/guides/home-assistant.md.
"""
