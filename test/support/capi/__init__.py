"""Test support for ScheduledMachines that use Cluster API, on virtual time.

`backend_harness` tests the Cluster API backend alone. `cluster` runs the whole operator, and `scenarios` defines its
fault injection scenarios.
"""
