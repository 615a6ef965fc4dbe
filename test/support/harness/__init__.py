"""A test harness that runs the whole operator, with real threads, against a control plane with simulated machines.

Start with `cluster.HarnessCluster` and `pool.PoolClient`. `scenarios` defines what happens, `faults` injects failures,
and `monitors` checks the guarantees. The `virtual` package runs the same scenarios on virtual time.
"""
