"""What the operator remembers about a machine's power. See docs/design/boots.md.

Start with `transitions`, the table of all changes. `record` defines what is stored, `events` what can happen, and
`evidence` when a Node shows a new boot. Nothing in this package reads a clock or writes.
"""

from homelab_autoscaler.slot.boot.record import Boot

__all__ = ["Boot"]
