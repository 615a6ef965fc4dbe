"""Tests of name conflicts and changing kinds."""

import pytest

from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE
from homelab_autoscaler.runtime import AlreadyExistsError
from kube_sandbox.apimachinery import resources

MINUTE = 60


def kind_of(world, part):
    """Return the kind of a part, which is "machine", "bootstrap" or "chassis"."""
    return getattr(world.capi.kinds, part)


def body_of(world, part, **metadata):
    """Build a Machine, bootstrap or infrastructure object named `web`."""
    spec = {"format": "ignition"} if part == "bootstrap" else {}
    if part == "machine":
        kinds = world.capi.kinds
        spec = {"clusterName": "home", "bootstrap": {}, "infrastructureRef": {"kind": kinds.chassis.kind, "name": "x"}}
        spec["infrastructureRef"] |= {} if kinds.is_v1beta1 else {"apiGroup": kinds.chassis.group}
    return {"metadata": {"name": "web", **metadata}, "spec": spec}


FOREIGN = {
    "no annotation": {},
    "earlier ScheduledMachine": {"annotations": {ANNOTATION_MACHINE_UID: "another uid"}},
    "other owner": {
        "labels": {LABEL_SCHEDULED_MACHINE: "web"},
        "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "n-1", "controller": True}],
    },
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("part", "ownership"),
    [
        ("machine", "earlier ScheduledMachine"),
        ("machine", "other owner"),
        ("bootstrap", "no annotation"),
        ("chassis", "other owner"),
    ],
)
def test_foreign_object_is_never_modified(world, part, ownership):
    kind = kind_of(world, part)
    metadata = dict(FOREIGN[ownership])
    if "ownerReferences" in metadata:
        node = world.create(resources.NODES, {"metadata": {"name": "n"}})
        metadata["ownerReferences"] = [{**metadata["ownerReferences"][0], "uid": node["metadata"]["uid"]}]
    world.create(kind, body_of(world, part, **metadata))
    world.define()
    world.run(MINUTE)
    reason, message = world.reported()
    assert reason == "ForeignObject"
    assert f'{kind.kind} "web"' in message
    assert world.reconciler.outcome.error
    world.set_window(is_open=False)
    world.run(MINUTE)
    world.delete()
    world.run(MINUTE)
    assert world.read() is None
    assert world.capi_objects == [part]
    assert {target for _, target in world.writes()} == {"scheduledmachines/web"}


@pytest.mark.exhaustive
def test_freed_name_is_noticed_within_five_minutes_or_on_spec_change(world):
    kind = world.capi.kinds.bootstrap
    world.create(kind, body_of(world, "bootstrap"))
    world.define()
    world.run(20 * MINUTE)
    world.delete_object(kind)
    assert world.until("the Machine is created", lambda: "machine" in world.capi_objects) <= 5 * MINUTE
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)

    world.create(kind, body_of(world, "bootstrap"))
    world.set_window(is_open=True)
    world.run(20 * MINUTE)
    world.delete_object(kind)
    world.edit(nodeDrainTimeout="1m")
    assert world.until("the Machine is created", lambda: "machine" in world.capi_objects) <= 1


def test_creation_waits_for_terminating_object(world):
    kind = world.capi.kinds.chassis
    world.create(kind, body_of(world, "chassis", finalizers=["example.com/slow"]))
    world.delete_object(kind)
    world.define()
    world.run(MINUTE)
    assert world.reported() == (
        "NoMachine",
        'waiting until the previous SimulatedChassis "web" is deleted',
    )
    assert not world.reconciler.outcome.error
    assert world.read().status.conditions[0].status == "False"
    assert (world.reconciler.due - world.time.now()).seconds == 5
    world.patch(kind, "web", {"metadata": {"finalizers": None}})
    world.wait_until_ready()


def test_changing_kinds_of_running_machine_leaks_no_objects(world):
    world.define()
    world.wait_until_ready()
    version = world.capi.kinds.version
    bootstrap = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": "KubeadmConfig", "spec": {}}
    infrastructure = {"apiVersion": f"infrastructure.cluster.x-k8s.io/{version}", "kind": "Metal3Machine", "spec": {}}
    world.edit(bootstrapSpec=bootstrap, infrastructureSpec=infrastructure)
    world.run(MINUTE)
    assert world.reported()[0] == "MachineReady"
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.set_window(is_open=True)
    world.run(MINUTE)
    assert world.reported()[0] == "KindNotServed"
    assert f"no kind KubeadmConfig in bootstrap.cluster.x-k8s.io/{version}. Install its" in world.reported()[1]


def test_objects_without_machine_are_deleted_after_kind_change(world):
    """The spec's bootstrap kind changes while Machine creation is denied. Then the window closes."""

    def edit():
        other = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{world.capi.kinds.version}", "kind": "Other", "spec": {}}
        world.edit(bootstrapSpec=other)

    world.define()
    denial = world.deny("machines", edit)
    world.run(MINUTE)
    assert world.reported()[0] == "MachineCreationFailed"
    assert world.capi_objects == ["bootstrap", "chassis"]
    denial.clear()
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)


@pytest.mark.slow
def test_denied_machine_creation_is_retried_without_extra_writes(world):
    world.define()
    denial = world.deny("machines")
    world.run(MINUTE)
    before = len(world.log())
    world.run(20 * MINUTE)
    assert len(world.log()) == before
    denial.clear()
    world.until("the Machine is created", lambda: "machine" in world.capi_objects, within=5 * MINUTE)
    assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"]


def test_unserved_version_error_lists_served_versions(world):
    version = world.capi.kinds.version
    unserved = {"apiVersion": "infrastructure.cluster.x-k8s.io/v1alpha4", "kind": "SimulatedChassis", "spec": {}}
    world.define(infrastructureSpec=unserved)
    world.run(1)
    assert world.reported()[0] == "KindNotServed"
    assert world.reported()[1].endswith(f"v1alpha4. Use one of the versions {version}")


def test_kind_outside_cluster_api_groups_is_never_created(world):
    world.define(bootstrapSpec={"apiVersion": "batch/v1", "kind": "Job", "spec": {}})
    world.run(MINUTE)
    assert world.reported()[0] == "InvalidSpec"
    assert {target for _, target in world.writes()} == {"scheduledmachines/web"}


def test_missing_cluster_api_is_reported_until_installed(world):
    crd = f"machines.{world.capi.kinds.machine.group}"
    definition = world.raw(resources.CRDS, crd)
    world.delete_object(resources.CRDS, crd)
    world.run(1)
    world.define()
    world.run(MINUTE)
    assert world.reported()[0] == "BackendNotInstalled"
    assert world.capi_objects == []
    fresh = {"metadata": {"name": crd}, "spec": definition["spec"]}
    world.create(resources.CRDS, fresh)
    world.until("the Machine is created", lambda: "machine" in world.capi_objects, within=6 * MINUTE)


def test_object_created_by_another_user_at_the_same_moment_is_reported_as_foreign(world):
    def create_first():
        world.create(world.capi.kinds.chassis, body_of(world, "chassis"))
        raise AlreadyExistsError("exists", status=409)

    world.deny("simulatedchassis", create_first)
    world.define()
    world.run(0)
    assert world.reported()[0] == "ForeignObject"
    assert world.reconciler.errors == []
    assert world.created() == ["simulatedbootstraps"]
