"""Tests of reclaiming a Cluster API machine and returning it to the cluster."""

from datetime import timedelta

import pytest
from capi.backend_harness import NAMESPACE

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources


def request_reclaim(world, at="2031-01-01T00:00:00Z", node="web"):
    annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REASON: "process-match: java",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: at,
    }
    world.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": annotations}}))
    world.reconciler.wake()


def is_reclaim_handled(world):
    reclaim = world.read().status.reclaim
    return reclaim is not None and reclaim.handled_at is not None


@pytest.mark.exhaustive
def test_reclaim_deletes_pods_then_disables_schedule_then_deletes_machine(world):
    world.define(killIfCommands=["java"])
    world.wait_until_ready()
    world.create_pod("a", app="a")
    world.create_pdb("never", app="a")
    request_reclaim(world)
    world.until("handled", lambda: is_reclaim_handled(world), within=120)
    assert not world.read().spec.schedule.enabled
    assert world.capi_objects == []
    written = [f"{write.verb} {write.resource}{'/status' if write.subresource else ''}" for write in world.log()]
    reclaim_start = next(n for n, write in enumerate(world.log()) if (write.after.get("status") or {}).get("reclaim"))
    order = [
        written.index(entry, reclaim_start) for entry in ("delete pods", "patch scheduledmachines", "delete machines")
    ]
    assert order == sorted(order)
    world.run(3600)
    assert world.capi_objects == []


@pytest.mark.exhaustive
def test_reenabled_schedule_returns_machine_with_growing_delay(world):
    world.define()
    world.wait_until_ready()
    waits = []
    for number in range(3):
        request_reclaim(world, f"2026-03-04T10:0{number}:00Z")
        world.until("handled", lambda: is_reclaim_handled(world) and not world.capi_objects, within=300)
        world.edit(schedule={"enabled": True})
        waits.append(world.until("the Machine is recreated", lambda: "machine" in world.capi_objects, within=600))
        world.wait_until_ready()
    assert waits[0] < 30
    assert waits[0] < waits[1] < waits[2]
    request_reclaim(world, "2026-03-04T10:03:00Z")
    world.until("handled", lambda: is_reclaim_handled(world) and not world.capi_objects, within=300)
    world.annotate(**{ANNOTATION_RECLAIM_DISABLED: None})  # Removing the annotation skips the return delay.
    world.edit(schedule={"enabled": True})
    assert world.until("the Machine is recreated", lambda: "machine" in world.capi_objects, within=600) < 30


@pytest.mark.exhaustive
@pytest.mark.parametrize("write", range(1, 4))
def test_return_is_counted_once_despite_crash(world, write):
    world.define()
    world.wait_until_ready()
    request_reclaim(world)
    world.until("handled", lambda: is_reclaim_handled(world) and not world.capi_objects, within=300)
    world.crash_after_write = world.write_count + write
    world.edit(schedule={"enabled": True})
    world.until("the Machine is recreated", lambda: "machine" in world.capi_objects, within=600)
    world.wait_until_ready()
    assert world.crash_after_write is None
    assert world.read().status.reclaim.returns == 1


@pytest.mark.slow
@pytest.mark.parametrize("world", ["v1beta1", "v1beta2"], indirect=True)
def test_forged_node_ref_cannot_reclaim_another_node(world):
    world.define(killIfCommands=["java"])
    world.wait_until_ready()
    world.client.create_json(CoreNode, {"metadata": {"name": "other"}, "spec": {}}, None)
    world.create_pod("theirs", node="other")
    forged = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "other"}}}
    for number in range(5):
        world.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch(forged), subresource="status")
        request_reclaim(world, f"2026-03-04T10:0{number}:00Z", node="other")
        world.run(5)
    assert not world.node("other").spec.unschedulable
    assert world.raw(resources.PODS, "theirs") is not None
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    assert world.read().spec.schedule.enabled


@pytest.mark.parametrize(("world", "seconds_late"), [("v1beta1", 0), ("v1beta2", 1)], indirect=["world"])
@pytest.mark.matrix
def test_second_return_after_a_reclaim_waits_one_minute(world, seconds_late):
    world.define({"bootSeconds": 1, "stopSeconds": 1})
    for minute in range(2):
        world.wait_until_ready()
        request_reclaim(world, f"2026-03-04T10:0{minute}:00Z")
        world.run(0)
        world.until("handled", lambda: is_reclaim_handled(world), within=60)
        assert world.capi_objects == []
        world.edit(schedule={"enabled": True})
        world.run(0)
    assert (world.reconciler.due - world.read().status.reclaim.handled_at).total_seconds() == 60
    assert world.capi_objects == []
    assert world.reported("Scheduled")[0] == "ReturnBackoff"
    world.reconciler.due += timedelta(seconds=seconds_late)
    world.run(60 + seconds_late)
    assert len(world.capi_objects) == 3
    assert world.read().status.reclaim.returns == 2
