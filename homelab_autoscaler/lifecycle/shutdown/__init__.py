"""Powering a machine off. `launch` runs the drain and then the shutdown Job, and `monitor` records its result."""
