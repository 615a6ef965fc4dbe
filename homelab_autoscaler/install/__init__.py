"""Generates installation manifests: RBAC, the agent, Wake-on-LAN policies, new pools and migrations.

Start with `permissions.py`, which lists the operator's API calls, and `roles.py`, which turns that list into roles.
"""
