"""Power operations: starting a machine, shutting it down, and recovering both after a crash.

Start with `fsm`. Its table lists every step of a startup and a shutdown. Each layer imports only those below it:

| Layer | Purpose |
|---|---|
| `monitor`, `fsm` | The state machine, and the Job monitor that ends its operations. |
| `startup`, `shutdown` | The steps of each operation. |
| `operation` | What both share: the uncached check, the watch of a running Job, and the rollback. |
| `status` | What the slot reports. |
| `guards` | The table of everything that can block an operation. |
| `rules` | Whether a machine is wanted or in use, and how long to wait for it. |
| `drain`, `node` | Changes to the Kubernetes Node and its pods. |
| `observation` | What one reconcile knows about a slot, including its boot. |
| `jobs` | Building, creating and inspecting Jobs. |

See docs/design/state-machine.md and docs/design/crash-safety.md.
"""
