"""Reporting a machine's power state to users. The decision table reads none of it.

`wording` describes what the Node shows. `probes` queries power devices, and `condition` reports their answers.
"""
