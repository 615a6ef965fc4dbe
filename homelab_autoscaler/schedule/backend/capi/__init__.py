"""The Cluster API backend for ScheduledMachines without a `slotRef`.

For each window it creates a bootstrap config, an infrastructure object and a Machine (called the parts), and it deletes
them afterwards. Start with `backend`. See docs/design/schedules.md.
"""
