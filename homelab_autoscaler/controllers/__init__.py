"""The operator's controllers.

A reconciler typically reads a snapshot of a slot, evaluates the decision table in `phase`, and acts through `lifecycle`
and `claim`. Start with `setup`, which registers every controller. Then read `slot.controller`, which powers machines on
and off, and `claim`, which finishes claims.
"""
