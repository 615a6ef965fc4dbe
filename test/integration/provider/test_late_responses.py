"""Tests API responses that arrive after the watch has already reported the claim's deletion."""

import pytest

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import NodeClaim

pytestmark = pytest.mark.timeout(60)


@pytest.fixture
def delete_on_create(store):
    """A store listener that deletes each claim before its create request returns."""

    def delete(kind, obj):
        if kind == "ADDED" and isinstance(obj, NodeClaim):
            store.erase(obj)

    return delete


def test_slot_of_a_claim_deleted_before_create_returns_is_free(store, stub, delete_on_create):
    store.listeners.append(delete_on_create)
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=5)
    assert stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="lab"), timeout=5).targetSize == 0
    store.listeners.remove(delete_on_create)
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=3), timeout=5)
    assert stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="lab"), timeout=5).targetSize == 3


def test_late_response_to_an_acknowledgement_does_not_restore_a_deleted_claim(store, pool, stub):
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=5)
    (claim,) = pool.claims()
    claim = store.change(claim, {"status": {"phase": "failed", "reason": "StartupJobFailed"}})
    (failed,) = stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id="lab"), timeout=5).instances

    def collect(kind, obj):
        if kind == "MODIFIED" and isinstance(obj, NodeClaim):
            store.erase(obj)

    store.listeners.append(collect)
    node = pb.ExternalGrpcNode(name=failed.id, providerID=failed.id)
    stub.NodeGroupDeleteNodes(pb.NodeGroupDeleteNodesRequest(id="lab", nodes=[node]), timeout=5)
    assert not pool.claims()
    assert not stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id="lab"), timeout=5).instances
