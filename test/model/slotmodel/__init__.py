"""Explicit-state model checker that runs the real controllers against a small model of one slot.

Terms:
    tick: One step of model time.
    intent: A normal user action, for example creating or deleting a claim.
    fault: A failure, for example a crash, a pause or a failing script.
    manual change: An edit of objects or metadata that the operator manages, for example with kubectl.
    budget: How many intents, faults or manual changes a run may still contain.
    committed: A claim that has the operator's finalizer, because its machine may have been powered on.
    heartbeat memory: What an operator process remembers about the kubelet's Lease. It is lost in a crash.

Object kinds are the names of the Python models: "Node" is the slot and "CoreNode" is the Kubernetes Node.

Suggested reading order:

1. object_store.py, fake_api.py, schedule_clock.py: the objects, API server and clock that the controllers see.
2. system_under_test.py, reconcile_cache.py: how the controllers are run.
3. state.py, objects.py, scenarios.py: states and initial states.
4. world.py, schedules.py, owner.py, workload.py, opt_in.py, chaos.py: the possible steps.
5. invariants.py, schedule_invariants.py, dry_run.py: what must always hold.
6. search.py: the exploration.
7. mutations.py, reclaim_mutations.py, opt_in_mutations.py: disabled safety checks that the search must detect.
"""
