"""Reporting a machine's power state to users. The decision table reads none of it.

`wording` describes what the Node shows. `condition` reports the answers of power devices.
"""
