"""Runs the whole operator deterministically on virtual time, so that an hour passes in a moment.

The API server, Job controller, kubelets and machines come from the sandbox and use its manual clock. The operator's
real controllers run in a single thread. A test can delay their watch events, kill the operator between two writes and
restart it. Start with `cluster.VirtualCluster`.
"""
