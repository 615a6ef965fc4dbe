"""A Machine that finos/5-spot created is managed only after a user has adopted it."""

import pytest

from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE


def object_ref(world, kind):
    """Build an object reference in the format that a Machine uses."""
    group_field = {"apiVersion": kind.api_version} if world.capi.kinds.is_v1beta1 else {"apiGroup": kind.group}
    return {**group_field, "kind": kind.kind, "name": "web"}


@pytest.mark.parametrize("is_open", [True, False])
def test_five_spot_machine_is_reported_and_kept_until_it_is_adopted(world, is_open):
    """finos/5-spot sets an owner reference on the Machine, only labels on the other objects, and no annotation."""
    made = world.define()
    world.reconciler = None
    labels = {LABEL_SCHEDULED_MACHINE: "web", "cluster.x-k8s.io/cluster-name": "home"}
    kinds = world.capi.kinds
    bootstrap, chassis = (object_ref(world, kind) for kind in (kinds.bootstrap, kinds.chassis))
    for kind in (kinds.bootstrap, kinds.chassis):
        world.create(kind, {"metadata": {"name": "web", "labels": labels}})
    owner = made.owner_reference(controller=True, block_owner_deletion=True).to_json()
    spec = {"clusterName": "home", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": chassis}
    metadata = {"name": "web", "labels": labels, "ownerReferences": [owner]}
    uid = world.create(kinds.machine, {"metadata": metadata, "spec": spec})["metadata"]["uid"]

    world.start()
    world.set_window(is_open=is_open)
    world.run(30)
    reason, message = world.reported()
    assert reason == "ForeignObject"
    assert "integrations/migrate-from-5-spot." in message
    assert {target for _, target in world.writes()} == {"scheduledmachines/web"}

    world.set_window(is_open=True)
    adopted = {"ownerReferences": None, "annotations": {ANNOTATION_MACHINE_UID: made.uid}}
    world.patch(kinds.machine, "web", {"metadata": adopted})
    world.wait_until_ready()
    assert world.machine["metadata"]["uid"] == uid
    assert world.created() == []
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
