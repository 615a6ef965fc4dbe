"""Powering a machine on, from a pending claim to a Node that can accept pods.

Start with `launch`, then read `monitor` and `readiness`. `throttle` limits concurrent boots, `earlier_boot` waits for
the boot of a claim that a new claim has replaced, and `cancel` stops a startup that is no longer needed. `already_on`
handles a claim whose machine is running already.
"""
