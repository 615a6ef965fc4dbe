"""Fault injection between the operator and the API server.

`injector` fails one chosen write, `plans` lists and runs all such faults for a scenario, and `oracle` compares each
result with a clean run. `proxy` delays requests and serves stale reads.
"""
