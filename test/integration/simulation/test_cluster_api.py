"""Cluster API as it is played: how a Machine's deletion can be held up, and what ends that."""

import pytest
from capi.backend_harness import CapiBackendHarness, capi_cluster_body

from homelab_simulation.clusterapi.drain import VOLUME_ATTACHMENTS
from homelab_simulation.clusterapi.machines import SKIP_DETACH, SKIP_DRAIN
from kube_sandbox.apimachinery import resources

HOUR = 3600


@pytest.fixture(params=["v1beta1", "v1beta2"])
def world(request):
    with CapiBackendHarness(request.param) as made:
        yield made


def machine(world, **seconds):
    """A Machine that serves; its timeouts by their names, in seconds."""
    kinds = world.capi.kinds
    for kind in (kinds.bootstrap, kinds.chassis):
        world.create(kind, {"metadata": {"name": "web"}, "spec": {}})
    bootstrap, chassis = (
        {"kind": kind.kind, "name": "web", **({} if kinds.is_v1beta1 else {"apiGroup": kind.group})}
        for kind in (kinds.bootstrap, kinds.chassis)
    )
    limits = (
        {name: f"{value}s" for name, value in seconds.items()}
        if kinds.is_v1beta1
        else {"deletion": {f"{name}Seconds": value for name, value in seconds.items()}}
    )
    spec = {"clusterName": "home", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": chassis, **limits}
    world.create(kinds.machine, {"metadata": {"name": "web"}, "spec": spec})
    world.until("it has a node", lambda: (world.machine.get("status") or {}).get("nodeRef"))


def keep_a_pod(world):
    world.pod("kept", app="db")
    world.run(5)
    world.create_pdb("db", app="db")


def attach_a_volume(world):
    spec = {"attacher": "csi.example", "nodeName": "web", "source": {"persistentVolumeName": "pv"}}
    world.create(VOLUME_ATTACHMENTS, {"metadata": {"name": "csi-1"}, "spec": spec})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hold", "limit", "mark"),
    [
        (keep_a_pod, "nodeDrainTimeout", SKIP_DRAIN),
        (attach_a_volume, "nodeVolumeDetachTimeout", SKIP_DETACH),
    ],
)
def test_without_a_limit_a_deletion_is_held_up_until_a_mark_says_not_to_wait(world, hold, limit, mark):
    """0 is no limit."""
    machine(world, **{limit: 0})
    hold(world)
    world.delete_object(world.capi.kinds.machine)
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.patch(world.capi.kinds.machine, "web", {"metadata": {"annotations": {mark: ""}}})
    world.until("gone", lambda: not world.capi_objects, within=60)
    assert world.node() is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hold", "limit"), [(keep_a_pod, "nodeDrainTimeout"), (attach_a_volume, "nodeVolumeDetachTimeout")]
)
def test_a_limit_ends_the_wait(world, hold, limit):
    machine(world, **{limit: 300})
    hold(world)
    world.delete_object(world.capi.kinds.machine)
    took = world.until("gone", lambda: not world.capi_objects)
    assert 300 <= took < 400


@pytest.mark.slow
def test_nothing_is_done_for_a_machine_without_its_cluster_nor_while_that_is_paused(world):
    machine(world)
    kinds = world.capi.kinds
    world.patch(kinds.cluster, "home", {"spec": {"paused": True}})
    world.delete_object(kinds.machine)
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.delete_object(kinds.cluster, "home")
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.patch(kinds.cluster, "home", {"metadata": {"finalizers": None}})  # a hand has no patience
    assert world.raw(kinds.cluster, "home") is None
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.create(kinds.cluster, capi_cluster_body(kinds))
    world.until("gone", lambda: not world.capi_objects, within=60)


def test_a_node_is_left_alone_where_the_cluster_names_no_control_plane(world):
    machine(world)
    keep_a_pod(world)
    kinds = world.capi.kinds
    world.patch(kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    world.delete_object(kinds.machine)
    world.until("gone", lambda: not world.capi_objects, within=60)
    assert not world.node().spec.unschedulable
    assert world.raw(resources.PODS, "kept") is not None


def test_a_failure_of_the_provider_is_told_as_cluster_api_tells_it():
    with CapiBackendHarness("v1beta2") as world:
        world.define({"fault": "Fails"})
        world.until("told", lambda: ((world.machine or {}).get("status") or {}).get("deprecated"))
        status = world.machine["status"]
        where = "infrastructure.cluster.x-k8s.io/v1beta2, Kind=SimulatedChassis"
        assert status["phase"] == "Provisioning"
        assert status["deprecated"]["v1beta1"]["failureMessage"] == (
            f'Failure detected from referenced resource {where} with name "web": the chassis does not answer'
        )
