"""Runs the operator as it is installed: as a separate process with the ServiceAccount and RBAC from config/.

Start with `cluster.InstalledCluster`.
"""
