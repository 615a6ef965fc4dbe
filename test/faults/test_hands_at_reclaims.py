"""Hands that take apart what holds a machine for its owner: the NodeReclaim, its finalizer, the Job that it runs."""

import pytest
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults
LEAVE = {"image": "power", "command": ["leave", "m"]}


def held(cluster, **slot):
    """A machine that served, and that its owner took by hand."""
    cluster.machine(slot=slot)
    claim = cluster.ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "mine"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    return claim


def is_held(cluster):
    found = cluster.get(NodeReclaim, "m")
    return found is not None and found.status.phase == "Held"


def strip(cluster):
    """The finalizer goes by hand; what is being deleted is gone with it."""
    cluster.client.patch(NodeReclaim, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))


def closed_for_its_owner(cluster):
    return any(taint.key == names.TAINT_RECLAIMED for taint in cluster.node().spec.taints)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-51")
@pytest.mark.parametrize("slot", [{}, {"killIfCommands": ["steam"]}], ids=["anybody's", "somebody's"])
def test_who_deletes_the_reclaim_finalizer_and_all_gives_the_machine_back_as_anybody_else(cluster, slot):
    held(cluster, **slot)
    cluster.until("held", lambda: is_held(cluster), within=60)
    cluster.client.delete(NodeReclaim, "m", "lab")
    strip(cluster)
    assert cluster.get(NodeReclaim, "m") is None
    cluster.run(300)
    assert cluster.commands() == ["on"]  # nobody's screen goes dark at their hand
    assert not closed_for_its_owner(cluster)
    claim = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
    assert not [taint for taint in cluster.node().spec.taints if taint.key.startswith(names.GROUP)]
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("RECLAIM-37")
def test_a_reclaim_that_lost_its_finalizer_has_it_again_and_holds(cluster):
    held(cluster)
    cluster.until("held", lambda: is_held(cluster), within=60)
    strip(cluster)
    cluster.run(60)
    assert cluster.get(NodeReclaim, "m").metadata.finalizers == [names.FINALIZER_RECLAIM]
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-37")
def test_a_held_machine_whose_node_object_is_deleted_stays_its_owners(cluster):
    held(cluster)
    cluster.until("held", lambda: is_held(cluster), within=60)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(900)
    assert is_held(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("RECLAIM-52")
def test_a_job_that_was_to_take_the_machine_out_of_its_cluster_is_not_in_the_way_of_its_return(cluster):
    """The manager dies when it has made the Job and not let it run, and the owner gives the machine back."""
    cluster.script("leave", "m", sends=0, code=0)
    held(cluster, reclaimPodSpec=LEAVE)
    strike = RequestHook(
        cluster, is_job_creation, action=lambda: cluster.client.delete(NodeReclaim, "m", "lab"), kills=True
    )
    cluster.until("its Job is made", lambda: strike.triggered, within=60)
    cluster.restart()
    claim = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900)
    assert "leave" not in [run[0] for run in cluster.scripts.runs]
    assert not [job.name for job in cluster.jobs() if not job.finished]
    assert cluster.commands() == ["on"]
