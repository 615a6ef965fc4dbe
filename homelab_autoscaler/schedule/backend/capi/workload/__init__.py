"""Access to workload clusters, which Cluster API machines join and in which the operator does not run.

The kubeconfig and every response of such a cluster are untrusted. See docs/integrations/workload-clusters.md.
"""
