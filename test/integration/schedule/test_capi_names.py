"""Names that somebody else has, and kinds that change. Nothing of it depends on the version of Cluster API."""

import pytest
from scheduled.world import CapiWorld

from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE
from homelab_autoscaler.runtime import AlreadyExistsError
from kube_sandbox import resources

MINUTE = 60


@pytest.fixture
def world():
    with CapiWorld() as made:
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
        spec["infrastructureRef"] |= {} if kinds.old else {"apiGroup": kinds.chassis.group}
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
    world.declare()
    world.run(MINUTE)
    reason, message = world.said()
    assert reason == "ForeignObject"
    assert f'{kind.kind} "web"' in message
    assert world.sm.outcome.failed
    world.window(is_open=False)
    world.run(MINUTE)
    world.delete()
    world.run(MINUTE)
    assert world.read() is None
    assert world.parts == [part]
    assert {what for _, what in world.writes()} == {"scheduledmachines/web"}


def test_a_name_that_gets_free_is_found_within_five_minutes_or_as_soon_as_the_spec_changes(world):
    kind = world.capi.kinds.bootstrap
    world.create(kind, body_of(world, "bootstrap"))
    world.declare()
    world.run(20 * MINUTE)
    world.drop(kind)
    assert world.until("made", lambda: "machine" in world.parts) <= 5 * MINUTE
    world.window(is_open=False)
    world.until("gone", lambda: not world.parts)

    world.create(kind, body_of(world, "bootstrap"))
    world.window(is_open=True)
    world.run(20 * MINUTE)
    world.drop(kind)
    world.edit(nodeDrainTimeout="1m")
    assert world.until("made", lambda: "machine" in world.parts) <= 1


@pytest.mark.requirement("SCHEDULE-45")
def test_what_is_on_its_way_out_is_waited_for(world):
    kind = world.capi.kinds.chassis
    world.create(kind, body_of(world, "chassis", finalizers=["example.com/slow"]))
    world.drop(kind)
    world.declare()
    world.run(MINUTE)
    assert world.said() == ("NoMachine", 'SimulatedChassis "web" is being deleted: the machine is made when it is gone')
    assert not world.sm.outcome.failed
    assert (world.read().status.conditions[0].status, (world.sm.due - world.time.now()).seconds) == ("False", 5)
    world.patch(kind, "web", {"metadata": {"finalizers": None}})
    world.ready()


@pytest.mark.requirement("SCHEDULE-46")
def test_kinds_that_are_edited_while_the_machine_serves_leave_nothing_behind(world):
    world.declare()
    world.ready()
    version = world.capi.kinds.version
    later = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": "KubeadmConfig", "spec": {}}
    infrastructure = {"apiVersion": f"infrastructure.cluster.x-k8s.io/{version}", "kind": "Metal3Machine", "spec": {}}
    world.edit(bootstrapSpec=later, infrastructureSpec=infrastructure)
    world.run(MINUTE)
    assert world.said()[0] == "MachineReady"
    world.window(is_open=False)
    world.until("gone", lambda: not world.parts)
    world.window(is_open=True)
    world.run(MINUTE)
    assert world.said()[0] == "KindNotServed"
    assert f"KubeadmConfig is not served in bootstrap.cluster.x-k8s.io/{version}: install its" in world.said()[1]


@pytest.mark.requirement("SCHEDULE-46")
def test_parts_whose_machine_was_never_made_are_found_whatever_the_spec_names_by_then(world):
    """The Machine is refused, and in that moment somebody names other kinds. Then the window closes."""

    def edit():
        other = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{world.capi.kinds.version}", "kind": "Other", "spec": {}}
        world.edit(bootstrapSpec=other)

    world.declare()
    refused = world.refuse("machines", edit)
    world.run(MINUTE)
    assert world.said()[0] == "MachineCreationFailed"
    assert world.parts == ["bootstrap", "chassis"]
    refused.clear()
    world.window(is_open=False)
    world.until("gone", lambda: not world.parts)


def test_a_machine_that_is_refused_again_and_again_costs_no_write_and_is_made_from_what_is_there(world):
    world.declare()
    refused = world.refuse("machines")
    world.run(MINUTE)
    before = len(world.log())
    world.run(20 * MINUTE)
    assert len(world.log()) == before
    refused.clear()
    world.until("made", lambda: "machine" in world.parts, within=5 * MINUTE)
    assert world.made() == ["simulatedbootstraps", "simulatedchassis", "machines"]


def test_a_version_that_is_not_served_is_named_with_those_that_are(world):
    version = world.capi.kinds.version
    wanted = {"apiVersion": "infrastructure.cluster.x-k8s.io/v1alpha4", "kind": "SimulatedChassis", "spec": {}}
    world.declare(infrastructureSpec=wanted)
    world.run(1)
    assert world.said()[0] == "KindNotServed"
    assert world.said()[1].endswith(f"v1alpha4: it is served in {version}")


def test_no_kind_of_another_group_is_ever_made(world):
    world.declare(bootstrapSpec={"apiVersion": "batch/v1", "kind": "Job", "spec": {}})
    world.run(MINUTE)
    assert world.said()[0] == "InvalidSpec"
    assert {what for _, what in world.writes()} == {"scheduledmachines/web"}


def test_without_cluster_api_it_is_said_and_it_begins_when_that_is_installed(world):
    crd = f"machines.{world.capi.kinds.machine.group}"
    definition = world.raw(resources.CRDS, crd)
    world.drop(resources.CRDS, crd)
    world.run(1)
    world.declare()
    world.run(MINUTE)
    assert world.said()[0] == "BackendNotInstalled"
    assert world.parts == []
    fresh = {"metadata": {"name": crd}, "spec": definition["spec"]}
    world.create(resources.CRDS, fresh)
    world.until("made", lambda: "machine" in world.parts, within=6 * MINUTE)


def test_object_created_by_another_user_at_the_same_moment_is_reported_as_foreign(world):
    def create_first():
        world.create(world.capi.kinds.chassis, body_of(world, "chassis"))
        raise AlreadyExistsError("exists", status=409)

    world.refuse("simulatedchassis", create_first)
    world.declare()
    world.run(0)
    assert (world.said()[0], world.sm.errors, world.made()) == ("ForeignObject", [], ["simulatedbootstraps"])
