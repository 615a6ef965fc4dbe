"""The watcher: a sleep proxy that answers ARP for machines that are down, and reports who connects to them.

`proxy` and `series` make all decisions, without I/O. `frames` and `packet_filter` translate to and from bytes, `link`
and `host` use the node's network, `reporter` writes to the operator, and `runner` connects them.

The process must stay small, so this package imports neither the Kubernetes library nor the API types.
"""
