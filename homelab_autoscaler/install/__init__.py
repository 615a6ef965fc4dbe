"""Generates installation manifests: RBAC, admission policies, the agent, new pools and migrations.

Start with `permissions.py`, which lists the operator's API calls, and `roles.py`, which turns that list into roles.
"""
