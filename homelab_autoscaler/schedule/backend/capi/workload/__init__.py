"""Access to workload clusters: the clusters that Cluster API machines join, unless the operator runs there.

The kubeconfig and every response of such a cluster are untrusted. See docs/guides/workload-clusters.md.
"""
