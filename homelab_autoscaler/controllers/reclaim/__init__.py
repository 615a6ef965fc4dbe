"""The controllers that let a machine's owner take it out of the cluster.

`agent` enables the reclaim agent on a node. `request` turns the agent's node annotations into a NodeReclaim, and
`controller` carries the NodeReclaim out. See docs/design/reclaim.md.
"""
