"""The slot controller, which starts power operations and reports each slot's status.

Start with `controller`. The other modules implement parts of its reconcile.
"""
