"""Simulated machines, Cluster Autoscaler and Cluster API, and the demo of the Homelab Autoscaler.

This package depends on the operator and on `kube_sandbox`. Neither of them imports it.
"""
