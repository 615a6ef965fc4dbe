"""A simulated kubelet. It registers its node, renews its Lease, posts status and runs the pods bound to the node.

Start reading at `kubelet.py`. Containers are run by a `PodRuntime`, which either simulates them (`runtime.py`) or runs
them as local processes (the `podrunner` package).
"""
