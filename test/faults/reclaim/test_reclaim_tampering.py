"""Users delete parts of a reclaim: the NodeReclaim, its finalizer or the Node object."""

import pytest
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults
LEAVE_POD_SPEC = {"image": "power", "command": ["leave", "m"]}


def boot_and_reclaim(cluster, **slot):
    """Boot a machine and reclaim it manually. Return its claim."""
    cluster.add_machine(slot=slot)
    claim = cluster.claim_and_wait_until_ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "mine"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    return claim


def is_reclaimed(cluster):
    reclaim = cluster.get(NodeReclaim, "m")
    return reclaim is not None and reclaim.status.phase == "Held"


def remove_finalizers(cluster):
    """Remove the NodeReclaim's finalizers. If it is being deleted, it disappears immediately."""
    cluster.client.patch(NodeReclaim, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))


def has_reclaimed_taint(cluster):
    return any(taint.key == names.TAINT_RECLAIMED for taint in cluster.node().spec.taints)


@pytest.mark.parametrize(
    "slot", [{}, {"killIfCommands": ["steam"]}], ids=["without killIfCommands", "with killIfCommands"]
)
@pytest.mark.matrix
def test_force_deleting_reclaim_returns_machine_normally(cluster, slot):
    boot_and_reclaim(cluster, **slot)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.client.delete(NodeReclaim, "m", "lab")
    remove_finalizers(cluster)
    assert cluster.get(NodeReclaim, "m") is None
    cluster.run(300)
    assert cluster.commands() == ["on"]  # The machine stays on because the owner may still be using it.
    assert not has_reclaimed_taint(cluster)
    claim = cluster.create_claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
    assert not [taint for taint in cluster.node().spec.taints if taint.key.startswith(names.GROUP)]
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_removed_reclaim_finalizer_is_restored(cluster):
    boot_and_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    remove_finalizers(cluster)
    cluster.run(60)
    assert cluster.get(NodeReclaim, "m").metadata.finalizers == [names.FINALIZER_RECLAIM]
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_suspended_leave_job_does_not_block_return_of_machine(cluster):
    """The operator crashes before it unsuspends the leave Job, and the owner returns the machine."""
    cluster.set_power_script("leave", "m", commands_sent=0, code=0)
    boot_and_reclaim(cluster, reclaimPodSpec=LEAVE_POD_SPEC)
    hook = RequestHook(
        cluster, is_job_creation, action=lambda: cluster.client.delete(NodeReclaim, "m", "lab"), kills_operator=True
    )
    cluster.until("the leave Job is created", lambda: hook.triggered, within=60)
    cluster.restart()
    claim = cluster.create_claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900)
    assert "leave" not in [command for command, _, _ in cluster.scripts.runs]
    assert not [job.name for job in cluster.jobs() if not job.finished]
    assert cluster.commands() == ["on"]
