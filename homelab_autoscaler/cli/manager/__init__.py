"""Builds and runs the operator for the `manager` command. Start with `run.py`."""
