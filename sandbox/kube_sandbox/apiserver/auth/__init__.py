"""Authentication, RBAC authorization, ServiceAccount tokens and the review APIs.

The pipeline passes each request to `authentication.py` and then to `rbac.py`.
"""
