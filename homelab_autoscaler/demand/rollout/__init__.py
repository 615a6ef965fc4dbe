"""Wakes a machine whose kept Node would block a rollout. See docs/design/wake-on-demand.md.

`detect` finds the rollouts on a Node, `plan` stores those that need the machine on its slot, and `requests` turns that
record into a claim.
"""
