"""`spec.nodeTaints` on a real node object: whose a taint is decides what becomes of it."""

import json

import pytest

from homelab_api.fivespot.v1alpha1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID
from kube_sandbox.apimachinery import resources
from kube_sandbox.apimachinery.types import ResourceInfo

NIGHT = {"key": "example.com/night", "value": "yes", "effect": "NoSchedule"}
SCHEDULED = ResourceInfo("5spot.finos.org", "v1alpha1", "ScheduledMachine", "scheduledmachines")
GPU = {"key": "example.com/gpu", "effect": "NoExecute"}


def taints(world):
    """Taints of the node, as `key=value`; those that Kubernetes sets are not among them."""
    found = world.node().spec.taints
    return sorted(f"{taint.key}={taint.value or ''}" for taint in found if taint.key.startswith("example.com/"))


def others_taint(world, *wanted):
    """Somebody else puts taints on the node, in the place of all that are there."""
    world.patch(resources.NODES, "web", {"spec": {"taints": list(wanted)}})


@pytest.fixture
def served(world):
    world.define(nodeTaints=[NIGHT])
    world.until("tainted", lambda: world.reported("NodeTainted")[0] == "Applied")
    return world


def test_taints_come_change_and_go_with_the_spec(served):
    assert taints(served) == ["example.com/night=yes"]
    assert [entry.key for entry in served.read().status.applied_node_taints] == [NIGHT["key"]]
    served.edit(nodeTaints=[{**NIGHT, "value": "no"}, GPU])
    served.run(1)
    assert taints(served) == ["example.com/gpu=", "example.com/night=no"]
    served.edit(nodeTaints=[])
    served.run(1)
    assert taints(served) == []
    assert ANNOTATION_APPLIED_TAINTS not in served.node().metadata.annotations
    assert served.read().status.applied_node_taints == []


@pytest.mark.requirement("SCHEDULE-61")
def test_a_taint_of_somebody_else_is_never_taken_and_keeps_nothing_of_the_rest_from_being_done(served):
    others_taint(served, {**GPU, "value": "a100"}, NIGHT)
    served.edit(nodeTaints=[NIGHT, GPU, {"key": "example.com/day", "effect": "NoSchedule"}])
    served.run(1)
    reason, message = served.reported("NodeTainted")
    assert reason == "TaintOwnershipConflict"
    assert [entry.status for entry in served.read().status.conditions if entry.type == "NodeTainted"] == ["False"]
    assert "example.com/gpu=a100:NoExecute is somebody else's" in message
    assert taints(served) == ["example.com/day=", "example.com/gpu=a100", "example.com/night=yes"]
    served.edit(nodeTaints=[])
    served.run(1)
    assert taints(served) == ["example.com/gpu=a100"]


@pytest.mark.requirement("SCHEDULE-60")
def test_an_equal_taint_of_somebody_else_stays_theirs(served):
    others_taint(served, GPU, NIGHT)
    served.edit(nodeTaints=[NIGHT, GPU])
    served.run(1)
    assert served.reported("NodeTainted")[0] == "Applied"
    assert [entry["key"] for entry in json.loads(served.node().metadata.annotations[ANNOTATION_APPLIED_TAINTS])] == [
        NIGHT["key"]
    ]
    served.edit(nodeTaints=[])
    served.run(1)
    assert taints(served) == ["example.com/gpu="]


def test_a_new_node_object_starts_anew(served):
    """The same machine registers again; a taint that it brings along is not ours, whatever was recorded before."""
    before = served.node()
    served.delete_object(resources.NODES)
    provider_id = before.spec.provider_id
    body = {"metadata": {"name": "web"}, "spec": {"providerID": provider_id, "taints": [{**NIGHT, "value": "other"}]}}
    served.create(resources.NODES, body)
    served.status(resources.NODES, "web", {"conditions": [{"type": "Ready", "status": "True"}]})
    served.sm.wake()
    served.run(5)
    assert served.node().uid != before.uid
    assert served.reported("NodeTainted")[0] == "TaintOwnershipConflict"
    assert taints(served) == ["example.com/night=other"]
    assert served.read().status.applied_node_taints == []


@pytest.mark.requirement("SCHEDULE-59")
def test_a_taint_that_somebody_adds_at_the_same_moment_is_not_lost(served):
    """The node changes between the look and the write: the write is refused, and decided anew."""
    look = served.backend.observe

    def late(machine, now):
        seen = look(machine, now)
        served.backend.observe = look
        others_taint(served, NIGHT, {"key": "example.com/disk", "effect": "NoSchedule"})
        return seen

    served.backend.observe = late
    served.edit(nodeTaints=[NIGHT, GPU])
    served.run(5)
    assert [type(error).__name__ for error in served.sm.errors] == ["ConflictError"]
    assert taints(served) == ["example.com/disk=", "example.com/gpu=", "example.com/night=yes"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-62")
def test_a_node_that_outlives_its_machine_is_closed_between_windows_and_loses_every_mark_with_its_schedule(served):
    """Cluster API deletes no node of a Cluster whose control plane it does not know; its kubelet may go on."""
    served.patch(served.capi.kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    for _ in range(2):
        served.set_window(is_open=False)
        served.until("gone", lambda: not served.capi_objects)
        served.run(60)
        assert served.node().spec.unschedulable
        assert served.reported() == ("NoMachine", "there is no Machine; its node web is left behind")
        served.set_window(is_open=True)
        served.ready()
        assert not served.node().spec.unschedulable
    served.delete()
    served.until("gone", lambda: served.read() is None)
    node = served.node()
    assert not node.spec.unschedulable
    assert taints(served) == []
    assert not [key for key in node.metadata.annotations if "5spot" in key or "homecluster" in key]


def test_a_machine_that_comes_back_under_another_name_leaves_no_mark_on_its_old_node(served):
    served.patch(served.capi.kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    served.set_window(is_open=False)
    served.until("gone", lambda: not served.capi_objects)
    left = served.raw(resources.NODES)
    metadata = {"name": "old", "annotations": left["metadata"]["annotations"]}
    spec = {"unschedulable": True, "taints": left["spec"]["taints"]}
    served.delete_object(resources.NODES)
    served.create(resources.NODES, {"metadata": metadata, "spec": spec})
    served.status(SCHEDULED, "web", {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "old"}})
    served.set_window(is_open=True)
    served.ready()
    old = served.node("old")
    assert not old.spec.unschedulable
    assert ANNOTATION_MACHINE_UID not in old.metadata.annotations


@pytest.mark.slow
def test_a_cordon_of_ours_ends_when_the_window_opens_again_and_one_of_a_person_stays(served):
    served.pod("kept", app="db")
    served.run(5)
    served.create_pdb("db", app="db")
    served.set_window(is_open=False)
    served.run(5)
    served.set_window(is_open=True)
    served.run(1)
    assert not served.node().spec.unschedulable
    served.patch(resources.NODES, "web", {"spec": {"unschedulable": True}})
    served.run(120)
    assert served.node().spec.unschedulable


def test_denied_taint_is_reported(served):
    served.deny("nodes", methods=("PATCH",))
    served.edit(nodeTaints=[GPU])
    served.run(0)
    [found] = [entry for entry in served.read().status.conditions if entry.type == "NodeTainted"]
    assert (found.status, found.reason, found.message) == ("False", "PatchFailed", "node web: no")
