"""Tests of a Cluster API Machine across schedule windows, with provider faults, PDBs and manual changes."""

import pytest
from capi.backend_harness import NAMESPACE
from virtual.cluster import run_sync

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, ANNOTATION_MACHINE_UID, ScheduledMachine
from homelab_autoscaler.runtime import MergePatch, TransportError
from homelab_autoscaler.schedule.backend.capi.objects import DRAIN_HOOK, SKIP_DETACH, SKIP_DRAIN
from kube_sandbox.apimachinery import resources

TEN_MINUTES = 600
FAST = {"bootSeconds": 1, "stopSeconds": 1}
both_versions = pytest.mark.parametrize("world", ["v1beta1", "v1beta2"], indirect=True)


def skip_annotations(machine):
    return {SKIP_DRAIN, SKIP_DETACH} & set(machine["metadata"].get("annotations") or {})


def reconcile_and_get_delay(world):
    """Reconcile now and return the seconds until the next reconcile."""
    world.reconciler.wake()
    world.run(0)
    return (world.reconciler.due - world.time.now()).total_seconds()


def statuses(world):
    return {entry.type: entry.status for entry in world.read().status.conditions}


def remove_control_plane(world):
    """Make Cluster API skip its drain, so that the operator drains the node."""
    world.patch(world.capi.kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})


@pytest.mark.exhaustive
@both_versions
def test_window_creates_machine_and_closing_removes_all_objects(world):
    world.define()
    world.wait_until_ready()
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    assert world.read().status.node_ref.uid == world.node().uid
    assert world.read().status.provider_id == world.node().spec.provider_id
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.run(10)
    status = world.read().status
    assert (status.machine_ref, status.bootstrap_ref, status.infrastructure_ref, status.node_ref) == (None,) * 4
    assert world.node() is None
    world.set_window(is_open=True)
    world.wait_until_ready()
    assert not world.reconciler.errors


def test_references_are_recorded_before_objects_are_created(world):
    world.define()
    world.wait_until_ready()
    writes = world.log()
    recorded = next(n for n, write in enumerate(writes) if (write.after.get("status") or {}).get("machineRef"))
    made = [n for n, write in enumerate(writes) if write.verb == "create"]
    assert recorded < min(made)
    assert [writes[n].resource for n in made] == ["simulatedbootstraps", "simulatedchassis", "machines"]


@pytest.mark.exhaustive
@both_versions
def test_machine_has_uid_annotation_and_labels(world):
    template = {"labels": {"rack": "3"}, "annotations": {"note": "mine"}}
    made = world.define(machineTemplate=template)
    world.wait_until_ready()
    machine = world.machine
    assert "ownerReferences" not in machine["metadata"]
    assert machine["metadata"]["annotations"] == {"note": "mine", ANNOTATION_MACHINE_UID: made.uid}
    assert machine["metadata"]["labels"] == {
        "rack": "3",
        "5spot.finos.org/scheduled-machine": "web",
        "cluster.x-k8s.io/cluster-name": "home",
        "app.kubernetes.io/managed-by": "homelab-autoscaler",
    }


@pytest.mark.exhaustive
def test_infrastructure_is_deleted_only_after_its_machine(world):
    """Cluster API deletes the objects that a Machine owns. The operator deletes only leftovers."""
    world.define()
    world.wait_until_ready()
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    assert [target for verb, target in world.writes() if verb == "delete"] == ["machines/web"]

    world.set_window(is_open=True)
    world.wait_until_ready()
    kinds = world.capi.kinds
    for kind in (kinds.bootstrap, kinds.chassis):
        world.patch(kind, "web", {"metadata": {"ownerReferences": None}})
    world.patch(kinds.machine, "web", {"metadata": {"finalizers": None}})
    world.delete_object(kinds.machine)
    world.run(1)
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    deleted = [target for verb, target in world.writes() if verb == "delete"]
    assert deleted == ["machines/web", "simulatedbootstraps/web", "simulatedchassis/web"]


@pytest.mark.exhaustive
@both_versions
def test_kill_switch_skips_drain(world):
    world.define()
    world.wait_until_ready()
    world.create_pod("kept", app="db")
    world.run(5)
    world.create_pdb("db", app="db")
    world.edit(killSwitch=True)
    world.run(0)
    assert skip_annotations(world.machine) == {SKIP_DRAIN, SKIP_DETACH}
    assert world.machine["metadata"]["deletionTimestamp"]
    assert world.node().spec.unschedulable
    assert world.until("gone", lambda: not world.capi_objects) < 60


@pytest.mark.exhaustive
@both_versions
def test_manually_deleted_machine_is_drained_and_recreated(world):
    world.define()
    world.wait_until_ready()
    world.create_pod("kept", app="db")
    world.run(5)
    world.create_pdb("db", app="db")
    before = world.machine["metadata"]["uid"]
    world.delete_object(world.capi.kinds.machine)
    world.until("timed out", lambda: world.reported()[0] == "DrainTimedOut")
    run_sync(world.admin.delete(resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE, "db")))
    world.until("made again", lambda: (world.machine or {"metadata": {"uid": before}})["metadata"]["uid"] != before)
    world.wait_until_ready()
    assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"] * 2


@pytest.mark.exhaustive
def test_leftover_infrastructure_is_not_reused(world):
    """The Machine is force-deleted in an open window, and its infrastructure is slow to stop."""
    world.define({"stopSeconds": 200})
    world.wait_until_ready()
    before = world.chassis["metadata"]["uid"]
    kind = world.capi.kinds.machine
    world.patch(kind, "web", {"metadata": {"finalizers": None}})
    world.delete_object(kind)
    world.until("made again", lambda: world.machine is not None and world.reconciler.outcome.done)
    assert world.chassis["metadata"]["uid"] != before
    assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"] * 2


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("world", "fault", "message_suffix"),
    [
        ("v1beta1", "Fails", ": the chassis does not respond)"),
        ("v1beta2", "Fails", ": the chassis does not respond)"),
        ("v1beta1", "Hangs", " (Provisioning)"),
        ("v1beta2", "NoNode", " (Provisioned)"),
    ],
    indirect=["world"],
)
def test_machine_without_node_reports_reason_and_is_deleted_promptly(world, fault, message_suffix):
    world.define({"fault": fault}, gracefulShutdownTimeout="5m")
    world.run(120)
    reason, message = world.reported()
    assert reason == "MachineNotReady"
    assert message.startswith('Machine "web" has no node yet (')
    assert message.endswith(message_suffix)
    world.set_window(is_open=False)
    assert world.until("gone", lambda: not world.capi_objects) < 60


@pytest.mark.exhaustive
def test_stuck_deletion_is_reported_and_can_be_abandoned(world):
    made = world.define({"fault": "NeverStops"})
    world.wait_until_ready()
    world.delete()
    world.run(500)
    assert world.reported()[0] == "MachineNotReady"
    world.run(TEN_MINUTES)
    reason, message = world.reported()
    assert reason == "DeletionStuck"
    assert f"{ANNOTATION_ABANDON}={made.uid}" in message
    world.annotate(**{ANNOTATION_ABANDON: "another uid"})
    world.run(60)
    assert world.read() is not None
    world.annotate(**{ANNOTATION_ABANDON: made.uid})
    world.run(1)
    assert world.read() is None
    assert "chassis" in world.capi_objects


def test_only_the_kill_switch_deletes_a_machine_whose_patch_is_denied(world):
    world.define()
    world.wait_until_ready()
    world.deny("machines", methods=("PATCH",))
    world.set_window(is_open=False)
    world.run(60)
    assert world.reported()[0] == "DeletionStuck"
    world.edit(killSwitch=True)
    world.until("gone", lambda: not world.capi_objects)


def test_denied_deletion_is_reported_and_can_be_abandoned(world):
    made = world.define()
    world.wait_until_ready()
    world.deny("machines", methods=("DELETE",))
    world.delete()
    world.run(60)
    reason, message = world.reported()
    assert reason == "DeletionStuck"
    assert message.startswith("the API server denied the removal of the machine: no")
    assert reconcile_and_get_delay(world) == 60
    assert statuses(world) == {"MachineReady": "False"}
    world.annotate(**{ANNOTATION_ABANDON: made.uid})
    world.run(1)
    assert world.read() is None


@pytest.mark.exhaustive
def test_foreground_deletion_still_waits_for_drain(world):
    """Argo CD uses foreground deletion, which immediately deletes all dependents."""
    world.define()
    world.wait_until_ready()
    world.create_pod("kept", app="db")
    world.run(5)
    world.create_pdb("db", app="db")
    path = f"/apis/5spot.finos.org/v1beta1/namespaces/{NAMESPACE}/scheduledmachines/web"
    run_sync(world.admin.delete(path, {"propagationPolicy": "Foreground"}))
    world.reconciler.wake()
    world.run(60)
    for part in (world.bootstrap, world.chassis):
        assert part["metadata"].get("deletionTimestamp") is None
    run_sync(world.admin.delete(resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE, "db")))
    world.until("gone", lambda: world.read() is None)
    assert world.capi_objects == []


@both_versions
def test_workload_cluster_node_is_drained_by_cluster_api(world):
    """The management cluster has an unrelated Node with the same name, which must not be modified."""
    world.define({"fault": "NoNode"}, nodeTaints=[{"key": "example.com/night", "effect": "NoSchedule"}])
    world.until("it has a provider id", lambda: world.machine and world.machine["spec"].get("providerID"))
    world.create(resources.NODES, {"metadata": {"name": "far"}, "spec": {"providerID": "other://far"}})
    kind = world.capi.kinds.machine
    node_ref = {"name": "far", **({"uid": "uid-of-far"} if world.capi.kinds.is_v1beta1 else {})}
    world.status(kind, "web", {"nodeRef": node_ref})
    world.run(60)
    assert world.reported()[0] == "WorkloadCluster"
    assert world.reported("NodeTainted")[0] == "NoNodeYet"
    assert reconcile_and_get_delay(world) == 60
    world.set_window(is_open=False)
    world.run(0)
    assert world.machine["metadata"]["deletionTimestamp"]
    assert skip_annotations(world.machine) == set()
    world.until("gone", lambda: not world.capi_objects)
    assert world.writes("nodes") == []


def test_machine_is_polled_every_five_seconds_unless_its_node_is_ready(world):
    world.define(FAST, nodeTaints=[{"key": "example.com/night", "effect": "NoSchedule"}])
    assert reconcile_and_get_delay(world) == 5
    assert statuses(world) == {"MachineReady": "False", "NodeTainted": "Unknown"}
    world.wait_until_ready()
    assert reconcile_and_get_delay(world) == 60
    assert statuses(world) == {"MachineReady": "True", "NodeTainted": "True"}
    world.status(resources.NODES, "web", {"conditions": [{"type": "Ready", "status": "False"}]})
    assert reconcile_and_get_delay(world) == 5
    assert statuses(world) == {"MachineReady": "False", "NodeTainted": "False"}
    assert world.reported("NodeTainted")[0] == "NodeNotReady"
    world.set_window(is_open=False)
    assert reconcile_and_get_delay(world) == 5


@pytest.mark.slow
def test_drain_starts_after_the_grace_period_names_three_blocked_pods_and_reports_its_timeout(world):
    world.define(FAST, gracefulShutdownTimeout="10s", nodeDrainTimeout="10s")
    remove_control_plane(world)
    world.wait_until_ready()
    for name in "abcd":
        world.create_pod(name, app="db")
    world.run(5)
    world.create_pdb("db", app="db")
    world.set_window(is_open=False)
    assert reconcile_and_get_delay(world) == 10
    assert world.until("cordoned", lambda: world.node().spec.unschedulable) == 10
    world.run(5)
    pods = "; ".join(f"lab/{name}: a PodDisruptionBudget blocks its eviction" for name in "abc")
    assert f"draining node web: {pods} and 1 more. The drain times out at " in world.reported()[1]
    run_sync(world.admin.delete(resources.path(resources.PODS, NAMESPACE, "d"), {"gracePeriodSeconds": 0}))
    assert reconcile_and_get_delay(world) == 5
    assert statuses(world) == {"MachineReady": "False"}
    assert f"draining node web: {pods}. The drain times out at " in world.reported()[1]
    assert world.until("timed out", lambda: world.reported()[0] == "DrainTimedOut") == 5
    world.run(60)
    assert world.reported()[0] == "DrainTimedOut"
    assert "a PodDisruptionBudget blocks its eviction" in world.reported()[1]
    assert world.chassis["metadata"].get("deletionTimestamp") is None
    run_sync(world.admin.delete(resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE, "db")))
    world.until("gone", lambda: not world.capi_objects, within=60)


def test_drain_reports_its_timeout_when_pod_lists_keep_failing(world):
    world.define(FAST, nodeDrainTimeout="20s")
    remove_control_plane(world)
    world.wait_until_ready()
    failing = world.deny("pods", methods=("GET",), error=(500, "InternalError"))
    world.delete()
    world.until("timed out", lambda: world.reported()[0] == "DrainTimedOut", within=60)
    assert "draining node web: cannot list its pods: no. The machine stays" in world.reported()[1]
    assert world.chassis["metadata"].get("deletionTimestamp") is None
    failing.clear()
    world.until("gone", lambda: not world.capi_objects)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plural", "method", "message"), [("nodes", "PATCH", "cordon failed: no"), ("pods", "POST", "failed: no")]
)
def test_denied_drain_keeps_the_machine_after_its_timeout(world, plural, method, message):
    world.define(FAST, nodeDrainTimeout="20s")
    remove_control_plane(world)
    world.wait_until_ready()
    world.create_pod("a")
    world.deny(plural, methods=(method,))
    world.delete()
    world.run(30)
    assert message in world.reported()[1]
    assert world.reported()[0] == "DrainTimedOut"
    assert "deletionTimestamp" not in world.chassis["metadata"]


@pytest.mark.parametrize("method", ["POST", "PATCH", "DELETE"])
def test_transient_error_on_a_machine_is_retried_without_skipping_a_step(world, method):
    def fail():
        raise TransportError("no reply")

    world.define({"bootSeconds": 1})
    if method != "POST":
        world.wait_until_ready()
        world.set_window(is_open=False)
    outage = world.deny("machines", fail, (method,))
    world.run(0)
    assert [error.message for error in world.reconciler.errors] == ["no reply"]
    outage.clear()
    world.run(1)
    last = next(write for write in world.log()[::-1] if write.resource == "machines" and write.verb != "patch")
    assert (DRAIN_HOOK in last.after["metadata"]["annotations"]) == (method != "POST")


@pytest.mark.parametrize(("plural", "method"), [("machines", "GET"), ("nodes", "PATCH")])
def test_deletion_waits_for_a_denied_cleanup_until_the_machine_is_abandoned(world, plural, method):
    made = world.define(FAST)
    remove_control_plane(world)
    world.wait_until_ready()
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.deny(plural, methods=(method,))
    world.delete()
    assert reconcile_and_get_delay(world) == (5 if plural == "nodes" else 1)
    assert world.node().spec.unschedulable
    world.annotate(**{ANNOTATION_ABANDON: made.uid})
    world.run(0)
    assert world.read() is None


def test_abandon_annotation_does_not_skip_a_deletion_that_makes_progress(world):
    made = world.define(FAST)
    world.wait_until_ready()
    world.annotate(**{ANNOTATION_ABANDON: made.uid})
    world.delete()
    world.until("gone", lambda: world.read() is None)
    assert world.capi_objects == []


@pytest.mark.slow
@pytest.mark.parametrize("evidence", ["status", "deletion"])
def test_leftover_parts_are_deleted_before_the_next_machine_is_created(world, evidence):
    world.define(FAST)
    world.wait_until_ready()
    kinds = world.capi.kinds
    for kind in (kinds.bootstrap, kinds.chassis, kinds.machine):
        world.patch(kind, "web", {"metadata": {"ownerReferences": None, "finalizers": None}})
    world.delete_object(kinds.machine)
    if evidence == "deletion":
        clear_status(world, "machineRef")
        world.patch(kinds.chassis, "web", {"metadata": {"finalizers": ["example.com/slow"]}})
        world.delete_object(kinds.chassis)
    assert reconcile_and_get_delay(world) == 5
    assert world.machine is None
    assert world.bootstrap is None
    world.delete()
    world.run(0)
    assert world.read().deleting is True
    assert world.capi_objects == ["chassis"]


def clear_status(world, *fields):
    patch = MergePatch({"status": dict.fromkeys(fields)})
    world.client.patch(ScheduledMachine, "web", NAMESPACE, patch, subresource="status")


def test_parts_are_found_through_the_machine_when_status_and_spec_no_longer_name_them(world):
    world.define(FAST)
    world.run(0)
    world.edit(bootstrapSpec={"kind": "Other"}, infrastructureSpec={"kind": "Other"})
    clear_status(world, "bootstrapRef", "infrastructureRef")
    world.run(0)
    status = world.read().status
    assert (status.bootstrap_ref.kind, status.infrastructure_ref.kind) == ("SimulatedBootstrap", "SimulatedChassis")


@pytest.mark.exhaustive
@pytest.mark.parametrize(("labels", "cordoned"), [({}, False), ({names.LABEL_NAMESPACE: "m"}, True)])
def test_drain_cordon_is_removed_in_a_window_unless_the_node_belongs_to_a_slot(world, labels, cordoned):
    world.define(FAST)
    world.wait_until_ready()
    metadata = {"labels": labels, "annotations": {names.ANNOTATION_CORDONED_BY: "drain"}}
    world.patch(resources.NODES, "web", {"metadata": metadata, "spec": {"unschedulable": True}})
    reconcile_and_get_delay(world)
    assert world.node().spec.unschedulable == cordoned
