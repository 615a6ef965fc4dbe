"""Claims in the shape of homelab-autoscaler 0.2.3."""

import pytest
from upstream import homelab

from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults


def create(cluster, **spec):
    return cluster.client.create_json(NodeClaim, homelab.claim(**spec), "lab")


@pytest.mark.exhaustive
def test_manual_claim_with_increase_size_boots_and_can_be_scaled_down(cluster):
    cluster.add_machine(boot_seconds=5)
    reference = {"apiVersion": homelab.API_VERSION, "kind": "Node", "namespace": "lab", "name": "m", "uid": "earlier"}
    create(cluster, slotRef=reference, requestedAt=None, deadlineAt=None, maxNodeProvisionTime="0s")
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On")
    (row,) = summarize_slots(read_pool_snapshot(cluster.client, "lab", cluster.clock))
    assert row.reason == "requested by a user (alex), until it is scaled down"

    _, scaler = cluster.provider()
    scaler.delete("pool", [NodeRef("node-m")])
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=5)
    assert cluster.commands() == ["on", "off"]


def test_claims_of_cluster_autoscaler_record_requester_and_delta(cluster):
    cluster.add_machine("a")
    cluster.add_machine("b")
    cluster.run(1)
    assert cluster.increase_size(2)
    recorded = [(claim.spec.requested_by, claim.spec.request.delta) for claim in cluster.claims()]
    assert recorded == [("cluster-autoscaler", 2)] * 2


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"request": {"call": "DeleteNodes", "group": "pool"}}, 'spec.request.call: "DeleteNodes"'),
        ({"request": {"call": "DecreaseTargetSize", "group": "pool"}}, 'spec.request.call: "DecreaseTargetSize"'),
        ({"slotRef": {"name": "m", "namespace": "other"}}, 'spec.slotRef.namespace: "other"'),
        ({"slotRef": {"name": "m", "kind": "Pod"}}, 'spec.slotRef.kind: "Pod"'),
        (
            {"slotRef": {"name": "m", "kind": "Pod"}, "request": {"call": "Manual", "group": "pool"}},
            'spec.slotRef.kind: "Pod"',
        ),
        ({"slotRef": {"name": "m", "apiVersion": "v1"}}, 'spec.slotRef.apiVersion: "v1"'),
    ],
)
@pytest.mark.matrix
def test_claim_that_does_not_request_this_machine_fails_without_powering_on(cluster, spec, message):
    cluster.add_machine()
    claim = create(cluster, **spec)
    cluster.run(10)
    assert cluster.phase(claim) == "failed"
    assert cluster.refetch(claim).status.message.startswith(message)
    cluster.run(600)
    assert cluster.commands() == []


@pytest.mark.exhaustive
def test_scale_down_claim_keeps_running_machine_on_until_it_is_deleted(cluster):
    cluster.add_machine(on=True, boot_seconds=5)
    cluster.until("the node is ready", lambda: cluster.slot().status.power_state == "on")
    claim = create(cluster, request={"call": "DeleteNodes", "group": "pool"})
    cluster.until("ready", lambda: cluster.phase(claim) != "pending", step=10)
    cluster.run(60)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", [])

    cluster.client.delete(NodeClaim, claim.name, "lab")
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=5)
    assert (cluster.slot().status.last_claim.reason, cluster.commands()) == ("NodeDeleted", ["off"])
