"""Powering a machine on, from a pending claim to a Node that can accept pods.

Start with `launch`, then read `monitor` and `readiness`. `cancel` stops a startup that is no longer needed.
`already_on` handles a claim whose machine is running already.
"""
