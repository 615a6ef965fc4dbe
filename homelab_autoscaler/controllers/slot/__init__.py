"""The slot controller, which starts power operations and reports each slot's status.

Start with `controller`, which lists the steps of a reconcile. The other modules implement the steps.
"""
