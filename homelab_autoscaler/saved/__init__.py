"""Keeps modes, freezes and schedule overrides when their object is replaced or created again.

Start with `keeper.py`. See docs/design/saved-settings.md.
"""
