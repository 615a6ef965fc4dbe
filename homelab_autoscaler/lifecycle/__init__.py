"""Power operations: starting a machine, shutting it down, and recovering both after a crash.

Start with `fsm`. Its table lists every step of a startup and a shutdown, and the steps are in the `startup` and
`shutdown` packages. `guards` lists everything that can block an operation, and `snapshot` is what one reconcile knows
about a slot.

See docs/design/state-machine.md and docs/design/crash-safety.md.
"""
