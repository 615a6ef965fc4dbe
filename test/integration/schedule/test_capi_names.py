"""Names that somebody else has, and kinds that change. Nothing of it depends on the version of Cluster API."""

import pytest
from capi.backend_harness import CapiBackendHarness

from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE
from homelab_autoscaler.runtime import AlreadyExistsError
from kube_sandbox.apimachinery import resources

MINUTE = 60


@pytest.fixture
def world():
    with CapiBackendHarness() as made:
        yield made


def kind_of(world, part):
    return {"machine": world.capi.kinds.machine, "bootstrap": world.capi.kinds.bootstrap}.get(
        part, world.capi.kinds.chassis
    )


def body_of(world, part, **metadata):
    """An object that could be a part of `web`."""
    spec = {}
    if part == "machine":
        kinds = world.capi.kinds
        spec = {"clusterName": "home", "bootstrap": {}, "infrastructureRef": {"kind": kinds.chassis.kind, "name": "x"}}
        spec["infrastructureRef"] |= {} if kinds.is_v1beta1 else {"apiGroup": kinds.chassis.group}
    return {"metadata": {"name": "web", **metadata}, "spec": spec}


FOREIGN = {
    "without a mark": {},
    "of an earlier one of that name": {"annotations": {ANNOTATION_MACHINE_UID: "another uid"}},
    "of somebody else": {
        "labels": {LABEL_SCHEDULED_MACHINE: "web"},
        "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "n-1", "controller": True}],
    },
}


@pytest.mark.parametrize("part", ["machine", "bootstrap", "chassis"])
@pytest.mark.parametrize("whose", FOREIGN)
def test_an_object_that_is_somebody_elses_is_never_touched(world, part, whose):
    kind = kind_of(world, part)
    metadata = dict(FOREIGN[whose])
    if "ownerReferences" in metadata:
        node = world.create(resources.NODES, {"metadata": {"name": "n"}})
        metadata["ownerReferences"] = [{**metadata["ownerReferences"][0], "uid": node["metadata"]["uid"]}]
    world.create(kind, body_of(world, part, **metadata))
    world.define()
    world.run(MINUTE)
    reason, message = world.reported()
    assert reason == "ForeignObject"
    assert f'{kind.kind} "web"' in message
    assert world.sm.outcome.error
    world.set_window(is_open=False)
    world.run(MINUTE)
    world.delete()
    world.run(MINUTE)
    assert world.read() is None
    assert world.capi_objects == [part]
    assert {what for _, what in world.writes()} == {"scheduledmachines/web"}


def test_a_name_that_gets_free_is_found_within_five_minutes_or_as_soon_as_the_spec_changes(world):
    kind = world.capi.kinds.bootstrap
    world.create(kind, body_of(world, "bootstrap"))
    world.define()
    world.run(20 * MINUTE)
    world.delete_object(kind)
    assert world.until("made", lambda: "machine" in world.capi_objects) <= 5 * MINUTE
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)

    world.create(kind, body_of(world, "bootstrap"))
    world.set_window(is_open=True)
    world.run(20 * MINUTE)
    world.delete_object(kind)
    world.edit(nodeDrainTimeout="1m")
    assert world.until("made", lambda: "machine" in world.capi_objects) <= 1


@pytest.mark.requirement("SCHEDULE-45")
def test_what_is_on_its_way_out_is_waited_for(world):
    kind = world.capi.kinds.chassis
    world.create(kind, body_of(world, "chassis", finalizers=["example.com/slow"]))
    world.delete_object(kind)
    world.define()
    world.run(MINUTE)
    assert world.reported() == (
        "NoMachine",
        'SimulatedChassis "web" is being deleted: the machine is made when it is gone',
    )
    assert not world.sm.outcome.error
    assert (world.read().status.conditions[0].status, (world.sm.due - world.time.now()).seconds) == ("False", 5)
    world.patch(kind, "web", {"metadata": {"finalizers": None}})
    world.ready()


@pytest.mark.requirement("SCHEDULE-46")
def test_kinds_that_are_edited_while_the_machine_serves_leave_nothing_behind(world):
    world.define()
    world.ready()
    version = world.capi.kinds.version
    later = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": "KubeadmConfig", "spec": {}}
    infrastructure = {"apiVersion": f"infrastructure.cluster.x-k8s.io/{version}", "kind": "Metal3Machine", "spec": {}}
    world.edit(bootstrapSpec=later, infrastructureSpec=infrastructure)
    world.run(MINUTE)
    assert world.reported()[0] == "MachineReady"
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.set_window(is_open=True)
    world.run(MINUTE)
    assert world.reported()[0] == "KindNotServed"
    assert f"KubeadmConfig is not served in bootstrap.cluster.x-k8s.io/{version}: install its" in world.reported()[1]


@pytest.mark.requirement("SCHEDULE-46")
def test_parts_whose_machine_was_never_made_are_found_whatever_the_spec_names_by_then(world):
    """The Machine is refused, and in that moment somebody names other kinds. Then the window closes."""

    def edit():
        other = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{world.capi.kinds.version}", "kind": "Other", "spec": {}}
        world.edit(bootstrapSpec=other)

    world.define()
    refused = world.deny("machines", edit)
    world.run(MINUTE)
    assert world.reported()[0] == "MachineCreationFailed"
    assert world.capi_objects == ["bootstrap", "chassis"]
    refused.clear()
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)


def test_a_machine_that_is_refused_again_and_again_costs_no_write_and_is_made_from_what_is_there(world):
    world.define()
    refused = world.deny("machines")
    world.run(MINUTE)
    before = len(world.log())
    world.run(20 * MINUTE)
    assert len(world.log()) == before
    refused.clear()
    world.until("made", lambda: "machine" in world.capi_objects, within=5 * MINUTE)
    assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"]


def test_a_version_that_is_not_served_is_named_with_those_that_are(world):
    version = world.capi.kinds.version
    wanted = {"apiVersion": "infrastructure.cluster.x-k8s.io/v1alpha4", "kind": "SimulatedChassis", "spec": {}}
    world.define(infrastructureSpec=wanted)
    world.run(1)
    assert world.reported()[0] == "KindNotServed"
    assert world.reported()[1].endswith(f"v1alpha4: it is served in {version}")


def test_no_kind_of_another_group_is_ever_made(world):
    world.define(bootstrapSpec={"apiVersion": "batch/v1", "kind": "Job", "spec": {}})
    world.run(MINUTE)
    assert world.reported()[0] == "InvalidSpec"
    assert {what for _, what in world.writes()} == {"scheduledmachines/web"}


def test_without_cluster_api_it_is_said_and_it_begins_when_that_is_installed(world):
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
    world.until("made", lambda: "machine" in world.capi_objects, within=6 * MINUTE)


def test_object_created_by_another_user_at_the_same_moment_is_reported_as_foreign(world):
    def create_first():
        world.create(world.capi.kinds.chassis, body_of(world, "chassis"))
        raise AlreadyExistsError("exists", status=409)

    world.deny("simulatedchassis", create_first)
    world.define()
    world.run(0)
    assert (world.reported()[0], world.sm.errors, world.created()) == ("ForeignObject", [], ["simulatedbootstraps"])
