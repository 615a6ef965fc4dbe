"""API types and constants of the Homelab Autoscaler.

Start with `v2alpha1`, which defines Group, Node (slot), NodeClaim and NodeReclaim. `fivespot` defines ScheduledMachine,
`spotschedules` the schedule providers, `core` has partial models of built-in kinds, and `meta` has the base classes.
The types depend only on pydantic, so any program can import them to build or read these objects.
`bounded_json` reads objects of any size from a stream.
"""
