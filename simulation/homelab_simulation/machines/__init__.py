"""Simulated physical machines, each with a power state, a slow or faulty BMC, and a kubelet.

Start reading at `machine.py`. See docs/contributing/architecture.md.
"""
