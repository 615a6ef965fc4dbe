"""Reading and changing the Kubernetes Node of a slot's machine.

`patches` has the changes to labels, taints and the cordon. `writer` applies them. `retention` decides whether the Node
is kept while its machine is off, and `memory` restores its metadata otherwise.
"""
