"""Tests of what blocks and unblocks Machine deletion in the Cluster API simulator."""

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


def create_machine(world, **seconds):
    """Create a Machine with the given timeouts in seconds and wait until it has a node."""
    kinds = world.capi.kinds
    for kind in (kinds.bootstrap, kinds.chassis):
        world.create(kind, {"metadata": {"name": "web"}})
    bootstrap, chassis = (
        {"kind": kind.kind, "name": "web", **({} if kinds.is_v1beta1 else {"apiGroup": kind.group})}
        for kind in (kinds.bootstrap, kinds.chassis)
    )
    timeouts = (
        {name: f"{value}s" for name, value in seconds.items()}
        if kinds.is_v1beta1
        else {"deletion": {f"{name}Seconds": value for name, value in seconds.items()}}
    )
    spec = {"clusterName": "home", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": chassis, **timeouts}
    world.create(kinds.machine, {"metadata": {"name": "web"}, "spec": spec})
    world.until("it has a node", lambda: (world.machine.get("status") or {}).get("nodeRef"))


def create_protected_pod(world):
    world.create_pod("kept", app="db")
    world.run(5)
    world.create_pdb("db", app="db")


def attach_a_volume(world):
    spec = {"attacher": "csi.example", "nodeName": "web", "source": {"persistentVolumeName": "pv"}}
    world.create(VOLUME_ATTACHMENTS, {"metadata": {"name": "csi-1"}, "spec": spec})


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("block_deletion", "timeout_field", "skip_annotation"),
    [
        (create_protected_pod, "nodeDrainTimeout", SKIP_DRAIN),
        (attach_a_volume, "nodeVolumeDetachTimeout", SKIP_DETACH),
    ],
)
def test_deletion_without_timeout_blocks_until_skip_annotation_is_set(
    world, block_deletion, timeout_field, skip_annotation
):
    """A timeout of 0 means no timeout."""
    create_machine(world, **{timeout_field: 0})
    block_deletion(world)
    world.delete_object(world.capi.kinds.machine)
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.patch(world.capi.kinds.machine, "web", {"metadata": {"annotations": {skip_annotation: ""}}})
    world.until("gone", lambda: not world.capi_objects, within=60)
    assert world.node() is None


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("block_deletion", "timeout_field"),
    [(create_protected_pod, "nodeDrainTimeout"), (attach_a_volume, "nodeVolumeDetachTimeout")],
)
def test_timeout_unblocks_deletion(world, block_deletion, timeout_field):
    create_machine(world, **{timeout_field: 300})
    block_deletion(world)
    world.delete_object(world.capi.kinds.machine)
    took = world.until("gone", lambda: not world.capi_objects)
    assert 300 <= took < 400


@pytest.mark.exhaustive
def test_machine_is_not_reconciled_while_cluster_is_paused_or_missing(world):
    create_machine(world)
    kinds = world.capi.kinds
    world.patch(kinds.cluster, "home", {"spec": {"paused": True}})
    world.delete_object(kinds.machine)
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.delete_object(kinds.cluster, "home")
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.patch(kinds.cluster, "home", {"metadata": {"finalizers": None}})  # Force-delete the Cluster.
    assert world.raw(kinds.cluster, "home") is None
    world.run(HOUR)
    assert world.capi_objects == ["machine", "bootstrap", "chassis"]
    world.create(kinds.cluster, capi_cluster_body(kinds))
    world.until("gone", lambda: not world.capi_objects, within=60)


@pytest.mark.exhaustive
def test_node_is_untouched_when_cluster_has_no_control_plane_ref(world):
    create_machine(world)
    create_protected_pod(world)
    kinds = world.capi.kinds
    world.patch(kinds.cluster, "home", {"spec": {"controlPlaneRef": None}})
    world.delete_object(kinds.machine)
    world.until("gone", lambda: not world.capi_objects, within=60)
    assert not world.node().spec.unschedulable
    assert world.raw(resources.PODS, "kept") is not None


def test_provider_failure_is_reported_in_cluster_api_format():
    with CapiBackendHarness("v1beta2") as world:
        world.define({"fault": "Fails"})
        world.until("the failure is reported", lambda: ((world.machine or {}).get("status") or {}).get("deprecated"))
        status = world.machine["status"]
        resource = "infrastructure.cluster.x-k8s.io/v1beta2, Kind=SimulatedChassis"
        assert status["phase"] == "Provisioning"
        assert status["deprecated"]["v1beta1"]["failureMessage"] == (
            f'Failure detected from referenced resource {resource} with name "web": the chassis does not respond'
        )
