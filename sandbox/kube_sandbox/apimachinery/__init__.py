"""Helpers for Kubernetes objects as plain JSON: field accessors, URL paths, Status errors, quantities and taints.

Nothing in this package does I/O. Both the API server and its clients use it.
"""
