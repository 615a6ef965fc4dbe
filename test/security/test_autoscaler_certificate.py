"""An attacker who holds the client certificate of Cluster Autoscaler."""

import grpc
import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_api.v2alpha1 import Call, Group, NodeReclaim

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]


@pytest.fixture
def stub(cluster, operator):
    with cluster.autoscaler() as channel:
        yield pb_grpc.CloudProviderStub(channel)


def delete_node(stub, node, group="pool"):
    request = pb.NodeGroupDeleteNodesRequest(id=group, nodes=[pb.ExternalGrpcNode(name=node)])
    return stub.NodeGroupDeleteNodes.future(request, timeout=30).code()


def running_machine(cluster, pool, name):
    slot = cluster.add_machine(pool, name)
    claim = pool.create_claim(slot, Call.MANUAL)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    return slot, claim


@pytest.mark.slow
def test_certificate_powers_off_a_machine_that_a_user_has_claimed(cluster, pool, stub):
    slot, claim = running_machine(cluster, pool, "scaled-down")
    assert delete_node(stub, f"node-{slot}") is grpc.StatusCode.OK
    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot) == ["on", "off"]


@pytest.mark.slow
def test_certificate_cannot_power_off_a_reclaimed_machine(cluster, pool, stub):
    slot, claim = running_machine(cluster, pool, "owned")
    body = {"metadata": {"name": slot}, "spec": {"slotRef": {"name": slot}}}
    cluster.client.create_json(NodeReclaim, body, pool.namespace)
    assert delete_node(stub, f"node-{slot}") is grpc.StatusCode.OK
    pool.until("the claim has ended", lambda: pool.phase(claim) == "failed")
    assert cluster.commands(slot) == ["on"]


def test_certificate_reaches_neither_other_nodes_nor_other_namespaces(cluster, stub):
    labels = {names.LABEL_GROUP: "pool", "node-role.kubernetes.io/control-plane": ""}
    cluster.client.create_json(CoreNode, {"metadata": {"name": "without-slot", "labels": labels}}, None)
    cluster.client.create_json(Group, {"metadata": {"name": "elsewhere"}, "spec": {}}, "default")
    try:
        assert delete_node(stub, "without-slot") is grpc.StatusCode.NOT_FOUND
        for group in ("elsewhere", "default/elsewhere", "../default/groups/elsewhere"):
            request = pb.NodeGroupIncreaseSizeRequest(id=group, delta=1)
            assert stub.NodeGroupIncreaseSize.future(request, timeout=30).code() is grpc.StatusCode.NOT_FOUND
        too_many = pb.NodeGroupIncreaseSizeRequest(id="pool", delta=2**31 - 1)
        assert stub.NodeGroupIncreaseSize.future(too_many, timeout=30).code() is grpc.StatusCode.FAILED_PRECONDITION
        assert not cluster.client.get(CoreNode, "without-slot").spec.unschedulable
    finally:
        cluster.client.delete(CoreNode, "without-slot")
        cluster.client.delete(Group, "elsewhere", "default")
