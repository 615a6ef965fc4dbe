"""Simplified versions of the kube-controller-manager controllers. Each one is an ordinary API client.

docs/contributing/architecture.md names the main omissions.
"""
