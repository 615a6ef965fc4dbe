"""What finos/5-spot left behind."""

import pytest

from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE


def named(world, kind):
    """A reference as a Machine has it."""
    where = {"apiVersion": kind.api_version} if world.capi.kinds.is_v1beta1 else {"apiGroup": kind.group}
    return {**where, "kind": kind.kind, "name": "web"}


@pytest.mark.requirement("SCHEDULE-30")
def test_what_finos_5_spot_made_is_taken_over_and_removed_like_our_own(world):
    """Its Machine is owned and unmarked; the parts have a label alone until Cluster API gives them to the Machine."""
    made = world.define()
    world.sm = None
    labels = {LABEL_SCHEDULED_MACHINE: "web", "cluster.x-k8s.io/cluster-name": "home"}
    kinds = world.capi.kinds
    bootstrap, chassis = (named(world, kind) for kind in (kinds.bootstrap, kinds.chassis))
    for kind in (kinds.bootstrap, kinds.chassis):
        world.create(kind, {"metadata": {"name": "web", "labels": labels}, "spec": {}})
    owner = made.owner_reference(controller=True, block_owner_deletion=True).to_json()
    spec = {"clusterName": "home", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": chassis}
    metadata = {"name": "web", "labels": labels, "ownerReferences": [owner]}
    uid = world.create(kinds.machine, {"metadata": metadata, "spec": spec})["metadata"]["uid"]

    world.start()
    world.ready()
    assert world.machine["metadata"]["uid"] == uid
    assert world.created() == []
    for part in (world.machine, world.bootstrap, world.chassis):
        assert part["metadata"]["annotations"][ANNOTATION_MACHINE_UID] == made.uid
    assert "ownerReferences" not in world.machine["metadata"]
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
