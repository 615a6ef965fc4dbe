"""Schedules: the logic behind ScheduledMachine, which keeps a machine in the cluster during time windows.

Start with `table`, the decision table. `parser` parses the spec, `window` does the time calculations, and `backend`
acts on a slot or on Cluster API. The first three do no I/O. See docs/design/schedules.md.
"""
