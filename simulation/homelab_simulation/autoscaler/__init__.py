"""A simulated Cluster Autoscaler that calls a cloud provider over the externalgrpc protocol.

It reproduces what a provider can observe of the real autoscaler: the calls and their order, the caches, the timers and
the decisions. Everything else is simplified. The speed and the simulated release are configurable.

Start reading at `Autoscaler` in `loop.py`.
"""
