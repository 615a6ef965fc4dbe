"""Reclaim: the owner takes a machine out of the cluster immediately, and it stays powered on.

Start with `eject`, which removes the workloads, and `restore`, which lets the machine rejoin. `auto_return` handles the
machine's schedule. The `agent` package runs on the machine and requests a reclaim when the owner starts a matching
process. See docs/design/reclaim.md.
"""
