"""Implements `homelab-autoscaler demo`, which runs scripted scenarios with simulated machines on your computer.

Start reading at `runner.py`. The scenarios are in `scenarios/`.
"""
