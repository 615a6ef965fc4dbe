"""The answer to a create comes after the watch has told of the claim and of its end."""

import pytest

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import NodeClaim

pytestmark = pytest.mark.timeout(60)


@pytest.fixture
def short_lived(store):
    """Every claim is deleted, and its end told, before whoever created it has an answer."""

    def end(kind, obj):
        if kind == "ADDED" and isinstance(obj, NodeClaim):
            store.erase(obj)

    return end


@pytest.mark.requirement("FIELD-77")
def test_a_claim_that_ended_before_its_create_was_answered_is_in_no_target(store, stub, short_lived):
    store.listeners.append(short_lived)
    ids = pb.NodeGroupTargetSizeRequest(id="lab")
    for _ in range(40):
        stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=5)
        assert stub.NodeGroupTargetSize(ids, timeout=5).targetSize == 0
        assert not stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id="lab"), timeout=5).instances


def test_its_slot_is_free_again_at_once(store, stub, short_lived):
    store.listeners.append(short_lived)
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=5)
    store.listeners.remove(short_lived)
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=3), timeout=5)
    assert stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="lab"), timeout=5).targetSize == 3


def test_an_acknowledgement_that_is_answered_after_the_claim_was_collected_brings_nothing_back(store, declared, stub):
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=5)
    (claim,) = declared.claims()
    claim = store.change(claim, {"status": {"phase": "failed", "reason": "StartupJobFailed"}})
    (failed,) = stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id="lab"), timeout=5).instances

    def collect(kind, obj):
        if kind == "MODIFIED" and isinstance(obj, NodeClaim):
            store.erase(obj)

    store.listeners.append(collect)
    node = pb.ExternalGrpcNode(name=failed.id, providerID=failed.id)
    stub.NodeGroupDeleteNodes(pb.NodeGroupDeleteNodesRequest(id="lab", nodes=[node]), timeout=5)
    assert not declared.claims()
    assert not stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id="lab"), timeout=5).instances
