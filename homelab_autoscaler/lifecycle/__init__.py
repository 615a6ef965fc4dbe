"""Power operations: starting a machine, shutting it down, and recovering both after a crash.

Start with `snapshot` (what one reconcile knows about a slot) and `fsm` (states and events). Then read `startup.launch`
and `shutdown.launch` for the two operations, and `jobs.unsuspend` for the last check before a power command is sent.
See docs/design/state-machine.md and docs/design/crash-safety.md.
"""
