"""The Cluster API backend for ScheduledMachines without a `slotRef`.

For each window it creates a bootstrap config, an infrastructure object and a Machine (called the parts), and it deletes
them afterwards. Start with `backend`. In this package, `machine` is the ScheduledMachine and `capi_machine` is the
Cluster API Machine. See docs/design/schedules.md.
"""
