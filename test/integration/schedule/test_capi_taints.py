"""Tests of `spec.nodeTaints`. The operator changes only the taints that it applied."""

import json

import pytest

from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID
from kube_sandbox.apimachinery import resources
from kube_sandbox.apimachinery.types import ResourceInfo

NIGHT = {"key": "example.com/night", "value": "yes", "effect": "NoSchedule"}
SCHEDULED = ResourceInfo("5spot.finos.org", "v1beta1", "ScheduledMachine", "scheduledmachines")
GPU = {"key": "example.com/gpu", "effect": "NoExecute"}


def taints(world):
    """Return the node's example.com taints as `key=value`."""
    found = world.node().spec.taints
    return sorted(f"{taint.key}={taint.value or ''}" for taint in found if taint.key.startswith("example.com/"))


def set_taints_externally(world, *new_taints):
    """Replace all taints of the node as another user."""
    world.patch(resources.NODES, "web", {"spec": {"taints": list(new_taints)}})


@pytest.fixture
def tainted_world(world):
    world.define(nodeTaints=[NIGHT])
    world.until("tainted", lambda: world.reported("NodeTainted")[0] == "Applied")
    return world


@pytest.mark.slow
def test_invalid_record_of_applied_taints_is_reported(tainted_world):
    record = json.dumps([{"key": "k" * 2000, "effect": "Other"}])
    tainted_world.patch(resources.NODES, "web", {"metadata": {"annotations": {ANNOTATION_APPLIED_TAINTS: record}}})
    tainted_world.until("reported", lambda: ANNOTATION_APPLIED_TAINTS in tainted_world.reported("NodeTainted")[1])
    assert taints(tainted_world) == ["example.com/night=yes"]


@pytest.mark.exhaustive
def test_taints_follow_the_spec(tainted_world):
    assert taints(tainted_world) == ["example.com/night=yes"]
    assert [entry.key for entry in tainted_world.read().status.applied_node_taints] == [NIGHT["key"]]
    tainted_world.edit(nodeTaints=[{**NIGHT, "value": "no"}, GPU])
    tainted_world.run(1)
    assert taints(tainted_world) == ["example.com/gpu=", "example.com/night=no"]
    tainted_world.edit(nodeTaints=[])
    tainted_world.run(1)
    assert taints(tainted_world) == []
    assert ANNOTATION_APPLIED_TAINTS not in tainted_world.node().metadata.annotations
    assert tainted_world.read().status.applied_node_taints == []


def test_foreign_taint_conflict_is_reported_and_other_taints_are_applied(tainted_world):
    set_taints_externally(tainted_world, {**GPU, "value": "a100"}, NIGHT)
    tainted_world.edit(nodeTaints=[NIGHT, GPU, {"key": "example.com/day", "effect": "NoSchedule"}])
    tainted_world.run(1)
    reason, message = tainted_world.reported("NodeTainted")
    assert reason == "TaintOwnershipConflict"
    assert [entry.status for entry in tainted_world.read().status.conditions if entry.type == "NodeTainted"] == [
        "False"
    ]
    assert "example.com/gpu=a100:NoExecute was set by a user or another controller" in message
    assert taints(tainted_world) == ["example.com/day=", "example.com/gpu=a100", "example.com/night=yes"]
    tainted_world.edit(nodeTaints=[])
    tainted_world.run(1)
    assert taints(tainted_world) == ["example.com/gpu=a100"]


@pytest.mark.exhaustive
def test_identical_foreign_taint_is_not_adopted(tainted_world):
    set_taints_externally(tainted_world, GPU, NIGHT)
    tainted_world.edit(nodeTaints=[NIGHT, GPU])
    tainted_world.run(1)
    assert tainted_world.reported("NodeTainted")[0] == "Applied"
    applied = json.loads(tainted_world.node().metadata.annotations[ANNOTATION_APPLIED_TAINTS])
    assert [entry["key"] for entry in applied] == [NIGHT["key"]]
    tainted_world.edit(nodeTaints=[])
    tainted_world.run(1)
    assert taints(tainted_world) == ["example.com/gpu="]


@pytest.mark.slow
@pytest.mark.parametrize("world", ["v1beta1", "v1beta2"], indirect=True)
def test_recreated_node_resets_taint_ownership(tainted_world):
    """The machine registers again with its own taint. Ownership recorded for the old Node must not apply."""
    before = tainted_world.node()
    tainted_world.delete_object(resources.NODES)
    provider_id = before.spec.provider_id
    body = {"metadata": {"name": "web"}, "spec": {"providerID": provider_id, "taints": [{**NIGHT, "value": "other"}]}}
    tainted_world.create(resources.NODES, body)
    tainted_world.status(resources.NODES, "web", {"conditions": [{"type": "Ready", "status": "True"}]})
    tainted_world.reconciler.wake()
    tainted_world.run(5)
    assert tainted_world.node().uid != before.uid
    assert tainted_world.reported("NodeTainted")[0] == "TaintOwnershipConflict"
    assert taints(tainted_world) == ["example.com/night=other"]
    assert tainted_world.read().status.applied_node_taints == []


@pytest.mark.exhaustive
def test_concurrently_added_taint_is_kept(tainted_world):
    """The Node changes between read and write, so the write conflicts and is recomputed."""
    original_observe = tainted_world.backend.observe

    def observe_then_add_taint(machine, now):
        seen = original_observe(machine, now)
        tainted_world.backend.observe = original_observe
        set_taints_externally(tainted_world, NIGHT, {"key": "example.com/disk", "effect": "NoSchedule"})
        return seen

    tainted_world.backend.observe = observe_then_add_taint
    tainted_world.edit(nodeTaints=[NIGHT, GPU])
    tainted_world.run(5)
    assert [type(error).__name__ for error in tainted_world.reconciler.errors] == ["ConflictError"]
    assert taints(tainted_world) == ["example.com/disk=", "example.com/gpu=", "example.com/night=yes"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("world", ["v1beta1", "v1beta2"], indirect=True)
def test_leftover_node_is_cordoned_between_windows_and_restored_on_deletion(tainted_world):
    """Cluster API keeps the Node when the Cluster has no control plane reference. The kubelet may keep running."""
    tainted_world.patch(tainted_world.capi.kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    for _ in range(2):
        tainted_world.set_window(is_open=False)
        tainted_world.until("gone", lambda: not tainted_world.capi_objects)
        tainted_world.run(60)
        assert tainted_world.node().spec.unschedulable
        assert tainted_world.reported() == ("NoMachine", "the Machine does not exist, but its node web still exists")
        tainted_world.set_window(is_open=True)
        tainted_world.wait_until_ready()
        assert not tainted_world.node().spec.unschedulable
    tainted_world.delete()
    tainted_world.until("gone", lambda: tainted_world.read() is None)
    node = tainted_world.node()
    assert not node.spec.unschedulable
    assert taints(tainted_world) == []
    assert not [key for key in node.metadata.annotations if "5spot" in key or "homecluster" in key]


@pytest.mark.exhaustive
def test_old_node_is_restored_when_machine_returns_under_new_name(tainted_world):
    tainted_world.patch(tainted_world.capi.kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    tainted_world.set_window(is_open=False)
    tainted_world.until("gone", lambda: not tainted_world.capi_objects)
    leftover_node = tainted_world.raw(resources.NODES)
    metadata = {"name": "old", "annotations": leftover_node["metadata"]["annotations"]}
    spec = {"unschedulable": True, "taints": leftover_node["spec"]["taints"]}
    tainted_world.delete_object(resources.NODES)
    tainted_world.create(resources.NODES, {"metadata": metadata, "spec": spec})
    tainted_world.status(SCHEDULED, "web", {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "old"}})
    tainted_world.set_window(is_open=True)
    tainted_world.wait_until_ready()
    old = tainted_world.node("old")
    assert not old.spec.unschedulable
    assert ANNOTATION_MACHINE_UID not in old.metadata.annotations


@pytest.mark.exhaustive
def test_reopened_window_removes_own_cordon_but_not_manual_cordon(tainted_world):
    tainted_world.deny("machines", methods=("DELETE",))
    tainted_world.set_window(is_open=False)
    tainted_world.until("cordoned", lambda: tainted_world.node().spec.unschedulable)
    tainted_world.set_window(is_open=True)
    tainted_world.run(1)
    assert not tainted_world.node().spec.unschedulable
    tainted_world.patch(resources.NODES, "web", {"spec": {"unschedulable": True}})
    tainted_world.run(120)
    assert tainted_world.node().spec.unschedulable


@pytest.mark.slow
def test_denied_taint_is_reported(tainted_world):
    tainted_world.deny("nodes", methods=("PATCH",))
    tainted_world.edit(nodeTaints=[GPU])
    tainted_world.run(0)
    [found] = [entry for entry in tainted_world.read().status.conditions if entry.type == "NodeTainted"]
    assert (found.status, found.reason, found.message) == ("False", "PatchFailed", "node web: no")
