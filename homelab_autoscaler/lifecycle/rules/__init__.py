"""Decisions that guards and operations share, such as whether a machine is wanted. Nothing here writes.

Start with `requests`. See docs/design/claims.md.
"""
