"""A Kubernetes control plane in one Python process: API server, controllers, scheduler and simulated nodes.

Start reading at `cluster/control_plane.py`, which wires the parts together. See docs/contributing/architecture.md.
"""
