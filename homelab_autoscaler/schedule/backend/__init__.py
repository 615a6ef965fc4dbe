"""Backends that provide the machine of a ScheduledMachine: a slot (`slot`) or a Cluster API Machine (`capi`).

Start with `base`, which defines the interface.
"""
