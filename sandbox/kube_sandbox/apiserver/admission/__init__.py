"""Validating admission with ValidatingAdmissionPolicies and webhooks. Start reading at `chain.py`.

Mutating admission is not implemented.
"""
