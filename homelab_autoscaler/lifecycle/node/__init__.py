"""Reading and changing the Kubernetes Node of a slot's machine.

`patches` has the changes to labels, taints and the cordon. `heartbeat` checks whether the kubelet is running, and
`identity` checks whether the Node is the expected physical machine.
"""
