"""Devices for the power driver tests: real servers where they can be installed, and small simulators otherwise.

Start with `base`. Each device controls one simulated machine and provides the slot settings and Secret to reach it.
"""
