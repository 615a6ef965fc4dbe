"""Assembles a simulated cluster from the API server, controllers, scheduler and kubelets.

`control_plane.py` runs a whole cluster. `simulators.py` runs everything except the API server.
"""
