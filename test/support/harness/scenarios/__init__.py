"""Scenarios for fault injection, and the runner that executes them in real time.

Start with `lifecycle.Scenario`. A scenario's name is the name of its function, and tests and the campaign select
scenarios by that name.
"""
