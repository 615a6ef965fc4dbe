"""A home network that consists of Linux namespaces, for the tests and the benchmark of the watcher. It needs root.

The switch is a bridge in a namespace of its own, and no host has a link to anything else. So no frame can leave.
"""
