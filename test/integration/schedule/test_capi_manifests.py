"""Tests of the metadata and the Kubernetes version of newly created Cluster API objects."""

import pytest
from upstream import five_spot
from upstream.crds import upstream_crd
from upstream.fields import lost_fields
from virtual.cluster import run_sync

from homelab_autoscaler.schedule.backend.capi.discovery import CONTROL_PLANE_GROUP
from kube_sandbox.apimachinery import resources

SERVER = object()


def create_control_plane(world, running, requested):
    """Create the object that the Cluster's `controlPlaneRef` names."""
    crd = upstream_crd(CONTROL_PLANE_GROUP, "Hosted", "hosteds", "v1", ["version"])
    run_sync(world.admin.create(resources.path(resources.CRDS), crd))
    path = f"/apis/{CONTROL_PLANE_GROUP}/v1/namespaces/lab/hosteds"
    body = {"apiVersion": f"{CONTROL_PLANE_GROUP}/v1", "kind": "Hosted", "metadata": {"name": "home"}}
    run_sync(world.admin.create(path, {**body, "spec": {"version": requested}}))
    run_sync(world.admin.patch(f"{path}/home/status", {"status": {"version": running}}))


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("world", "own", "running", "topology", "requested", "expected"),
    [
        ("v1beta2", "1.29.9", "v1.30.1", "v1.31.2", "v1.32.3", "v1.29.9"),
        ("v1beta1", None, "v1.30.1", "v1.31.2", "v1.32.3", "v1.30.1"),
        ("v1beta2", None, "v1.30.1", "v1.31.2", "v1.32.3", "v1.30.1"),
        ("v1beta1", None, None, "v1.31.2", "v1.32.3", "v1.31.2"),
        ("v1beta2", None, None, None, "v1.32.3+k0s.0", "v1.32.3+k0s.0"),
        ("v1beta2", None, 7, "latest", {"major": 1}, SERVER),
    ],
    indirect=["world"],
)
def test_machine_gets_the_first_valid_version(world, own, running, topology, requested, expected):
    create_control_plane(world, running, requested)
    world.patch(world.capi.kinds.cluster, "home", {"spec": {"topology": {"version": topology}}})
    world.define(version=own)
    world.run(0)
    server_version = run_sync(world.admin.get("/version"))["gitVersion"]
    assert world.machine["spec"]["version"] == (server_version if expected is SERVER else expected)


def test_topology_version_is_used_when_the_control_plane_may_not_be_read(world):
    create_control_plane(world, "v1.30.1", "v1.30.1")
    world.patch(world.capi.kinds.cluster, "home", {"spec": {"topology": {"version": "v1.31.2"}}})
    world.deny("hosteds", methods=("GET",))
    world.define()
    world.run(0)
    assert world.machine["spec"]["version"] == "v1.31.2"


def test_each_object_gets_its_own_labels_and_annotations(world):
    spec = five_spot.scheduled_machine()["spec"]
    world.define(**{field: spec[field] for field in ("bootstrapSpec", "infrastructureSpec", "machineTemplate")})
    world.wait_until_ready()
    assert lost_fields(spec["bootstrapSpec"]["metadata"], world.bootstrap["metadata"]) == []
    assert lost_fields(spec["infrastructureSpec"]["metadata"], world.chassis["metadata"]) == []
    assert lost_fields(spec["machineTemplate"], world.machine["metadata"]) == []
    assert "example.com/part" not in world.machine["metadata"]["labels"]
