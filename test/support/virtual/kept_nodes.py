"""A pool whose machines are off, and whose kept Nodes have the pods of a DaemonSet."""

from homelab_api.v2alpha1 import Call
from kube_sandbox.kubelet.runtime import READY_SECONDS
from virtual.daemon_sets import DaemonSet
from virtual.pending_pods import CAPACITY

ON_DEMAND = {"wakeOnDemand": {"idleTimeout": "1h"}}
NEVER_READY = {READY_SECONDS: "-1"}


def sleeping_pool(cluster, machines="m", pool=ON_DEMAND, *, graceful=False, slot=None, **daemon_set):
    """Run a DaemonSet on the node "small" and on the machines, and power the machines off. Return the DaemonSet."""
    cluster.apply_group(**{"nodeObjects": "Keep", "template": {"capacity": CAPACITY}, **pool})
    cluster.add_machine("small", on=True, create_slot=False, boot_seconds=1)
    agent = DaemonSet(cluster, **daemon_set)
    for name in machines:
        cluster.add_machine(name, slot=slot, boot_seconds=20, announce_shutdown=graceful)
    claims = [cluster.create_claim(name, Call.MANUAL) for name in machines]
    cluster.run(40)
    assert agent.is_rolled_out()
    assert all(cluster.phase(claim) == "ready" for claim in claims)
    for claim in claims:
        cluster.delete_claim(claim, "DeletedByHand")
    wait_until_off(cluster)
    return agent


def wait_until_off(cluster, within=400):
    seconds = cluster.until("off", lambda: not any(claim.active for claim in cluster.claims()), within, step=5)
    cluster.run(15)
    return seconds


def boots(cluster, machine="m"):
    """Return the number of boots since `sleeping_pool`."""
    return cluster.commands(machine).count("on") - 1


def sources(cluster):
    return [entry.source for claim in cluster.claims() if claim.wants_machine for entry in claim.status.requests]
