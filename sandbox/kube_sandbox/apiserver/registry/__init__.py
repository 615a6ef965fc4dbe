"""The served resources and the logic common to all of them: metadata, names and selectors.

Start reading at `resources.py`, which defines `Resource`, `Strategy` and `Registry`.
"""
