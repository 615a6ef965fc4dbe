"""Power drivers, which a Job uses to power a machine on or off through a device such as a BMC or a smart plug.

The operator imports only `request`, which describes the work of one Job. Inside the Job, `run` is the entry point,
`switching` retries commands and confirms the result, `driver` defines the driver interface, and `drivers` has one
module per kind of device. See docs/design/power-drivers.md.
"""
