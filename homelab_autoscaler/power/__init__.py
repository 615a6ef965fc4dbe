"""Power drivers, which a Job uses to power a machine on or off through a device such as a BMC or a smart plug.

The operator uses `request` and `result`, which describe the work and the result of one Job. Inside the Job:

- `run` is the entry point.
- `switching` and `relay` send commands and confirm the result.
- `evidence` decides whether power may be removed.
- `driver` defines the driver interface, `drivers` has one module per kind of device, and `transport` connects to them.
- `replies`, `redaction` and `transcript` read what a device sends and make it safe to show.

See docs/design/power-drivers.md.
"""
