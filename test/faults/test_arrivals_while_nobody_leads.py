"""The operator dies at each write of a shutdown, and while nobody leads a pod lands on the node.

Whatever the successor finds, a pod that is there before the power command has been asked to go before it.
"""

from dataclasses import dataclass

import pytest
from virtual.cluster import VirtualCluster
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import MergePatch, NotFoundError

pytestmark = [pytest.mark.faults, pytest.mark.timeout(600), pytest.mark.slow]


@dataclass
class Dying:
    """Ends the operator's life at its n-th write from now on."""

    cluster: VirtualCluster
    at: int
    before: bool
    seen: int = 0
    struck: bool = False

    def __post_init__(self):
        wire = self.cluster.operator.client.transport
        if self.before:
            wire.before = self._count
        else:
            wire.after = self._count

    def _count(self, method, target, body):
        if method == "GET" or "/leases/" in target:
            return
        self.seen += 1
        if self.seen == self.at:
            self.struck = True
            raise OperatorKilled


def lands(cluster, *, opened):
    """A pod that is bound past the scheduler, or by it after somebody lifted the cordon."""
    if opened:
        marks = {names.ANNOTATION_CORDONED_BY: None}
        patch = MergePatch({"metadata": {"annotations": marks}, "spec": {"unschedulable": None, "taints": []}})
        try:
            cluster.client.patch(CoreNode, "node-m", None, patch)
        except NotFoundError:
            return
    cluster.pod("late")


def power_commands_over_pods(cluster):
    """Releases of a shutdown Job while the late pod was on a running node and nobody had asked it to go."""
    there, running, found = False, True, []
    for write in cluster.writes():
        asked = "manager" in write.user and write.resource == "pods" and write.verb in {"create", "delete"}
        if write.resource == "pods" and write.name == "late":
            there = (write.verb == "create" and not write.subresource) or (there and not asked)
        if write.resource == "nodes" and write.name == "node-m" and write.after:
            ready = [entry for entry in write.after["status"].get("conditions", ()) if entry["type"] == "Ready"]
            running = bool(ready) and ready[0]["status"] == "True"
        released = write.resource == "jobs" and "-shutdown-" in write.name and write.before and write.after
        if released and write.before["spec"].get("suspend") and not write.after["spec"].get("suspend"):
            found += [write.name] if there and running else []
    return found


def life(at, *, before, opened):
    """One shutdown with a death in it; whether there was a write to die at."""
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.machine()
        claim = cluster.ready()
        cluster.pod("app")
        cluster.run(30)
        dying = Dying(cluster, at, before)
        cluster.delete_claim(claim)
        for _ in range(400):
            if dying.struck or cluster.phase(claim) == "gone":
                break
            cluster.run(1)
        if not dying.struck:
            return False
        cluster.kill()
        if cluster.node() is not None:
            lands(cluster, opened=opened)
        cluster.run(2)
        cluster.start()
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
        cluster.until("free", lambda: is_off_and_idle(cluster))
        place = f"write {at}, {'before' if before else 'after'} it"
        assert power_commands_over_pods(cluster) == [], place
        assert cluster.commands() == ["on", "off"], place
        assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1"], place
    return True


@pytest.mark.requirement("FIELD-150")
@pytest.mark.parametrize("opened", [False, True], ids=["cordoned", "uncordoned"])
@pytest.mark.parametrize("before", [True, False], ids=["before a write", "after a write"])
@pytest.mark.matrix
def test_a_pod_that_lands_while_nobody_leads_is_asked_to_go_before_the_machine_is_switched_off(before, opened):
    at = 1
    while life(at, before=before, opened=opened):
        at += 1
    assert at > 8, "a shutdown has more writes than that"
