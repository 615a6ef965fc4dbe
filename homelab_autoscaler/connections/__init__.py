"""Wakes a standalone machine when a client connects to it. See docs/design/wake-on-connection.md.

`watcher` is a separate process that reports the connections, and `messages` is all that it shares with the operator.
The other modules hold the operator's decisions. `controllers/connections.py` stores them.
"""
