"""Reused node names, and foreign or duplicate provider IDs.

Reproduces bug reports of other projects. See "Provider IDs" and "Node identity" in
test/field-reports.md.
"""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, NodeClaim, SlotCondition
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.kubelet.node_agent import NodeSpec


@pytest.mark.exhaustive
@pytest.mark.parametrize("adopt", [False, True])
def test_machine_running_before_slot_exists_is_adopted_or_powered_off(cluster, adopt):
    cluster.apply_group(adoptRunningMachines=adopt)
    cluster.add_machine(on=True, create_slot=False)
    cluster.until(
        "Node registered", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True"
    )
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    cluster.run(30)
    assert cluster.commands() == []
    cluster.run(600)
    if adopt:
        assert [(str(claim.spec.request.call), str(claim.phase)) for claim in cluster.claims()] == [("Adopt", "ready")]
        assert cluster.target_size() == 1
        assert cluster.commands() == []
    else:
        assert cluster.commands() == ["off"]
        assert cluster.power() == "off"
        assert cluster.slot().status.phase == "off"


@pytest.mark.slow
def test_unmanaged_node_has_no_group_and_does_not_block_scale_up(cluster):
    cluster.add_machine()
    cluster.run(1)
    pool, _ = cluster.provider()
    for provider_id in ("", "k3s://node-x", "::not an id::", "homelab://lab/m/", "HOMELAB://LAB/M/1"):
        assert pool.group_of(NodeRef("stranger", provider_id)) is None
    assert cluster.increase_size()


@pytest.mark.exhaustive
def test_instance_ids_match_node_provider_ids_and_resolve_to_group(cluster):
    cluster.add_machine("a", provider_id="k3s://node-a")
    cluster.add_machine("b")
    cluster.claim_and_wait_until_ready("a")
    cluster.claim_and_wait_until_ready("b")
    pool, _ = cluster.provider()
    view = pool.view("pool")
    ids = sorted(instance.id for instance in view.instances)
    assert ids == sorted(cluster.node(name).spec.provider_id for name in "ab")
    assert len(set(ids)) == view.target == 2
    assert all(pool.group_of(NodeRef(item, item)) is not None for item in ids)
    assert [_shared_id_condition(cluster, name) for name in "ab"] == [None, None]


@pytest.mark.exhaustive
def test_machine_that_cannot_join_is_reported_as_not_registered(cluster):
    cluster.add_machine(join_refused=True)
    cluster.run_autoscaler(1, 1500)
    assert cluster.commands() == ["on"] * 3, "a machine that does not respond gets no power-off"
    failed = [claim for claim in cluster.claims() if str(claim.phase) == "failed"]
    assert all("did not register" in claim.status.message for claim in failed)
    assert cluster.condition(cluster.slot(), SlotCondition.EXHAUSTED)


@pytest.mark.exhaustive
def test_slot_is_not_reported_off_while_second_machine_uses_same_node_name(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    twin = MachineSpec("twin", NodeSpec("node-m"), Behaviour().with_changes({"boot_seconds": 1.0}), initially_on=True)
    cluster.call_in_loop(lambda: cluster.room.fleet.add(twin))
    cluster.run(60)
    cluster.delete_claim(claim)
    cluster.run(1500)
    assert cluster.power() == "off"
    assert cluster.slot().status.display_status == "Problem", "the node is still Ready, so a user must intervene"
    assert "3 shutdown Jobs" in cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN).message
    # The other machine's boot ID looks like a new boot, which ends the claim and its count of attempts.
    assert cluster.commands().count("off") <= 5
    assert cluster.node() is not None


@pytest.mark.exhaustive
@pytest.mark.parametrize("keeps_node", [False, True])
def test_autoscaler_sees_current_provider_id_after_second_boot(cluster, keeps_node):
    cluster.apply_group(nodeObjects="Keep" if keeps_node else "Auto")
    cluster.add_machine()
    first = cluster.claim_and_wait_until_ready()
    earlier = cluster.node().spec.provider_id
    cluster.delete_claim(first)
    cluster.until("gone", lambda: cluster.phase(first) == "gone")
    second = cluster.claim_and_wait_until_ready()
    present = cluster.node().spec.provider_id
    assert (present == earlier) is keeps_node
    pool, scaler = cluster.provider()
    assert [instance.id for instance in pool.view("pool").instances] == [present]
    ended = scaler.delete("pool", [NodeRef("node-m", present)])
    assert [claim.uid for claim in ended] == [second.uid]
    cluster.until("gone", lambda: cluster.phase(second) == "gone")
    assert cluster.commands() == ["on", "off"] * 2


@pytest.mark.exhaustive
def test_deleting_superseded_claim_does_not_affect_new_claim(cluster):
    cluster.add_machine()
    old = cluster.claim_and_wait_until_ready()
    cluster.run(2)
    new = cluster.create_manual_claim("by-hand")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert cluster.reason(old) == "Superseded"
    cluster.delete_claim(old)
    cluster.run(900)
    assert cluster.phase(old) == "gone"
    assert cluster.phase(new) == "ready"
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable


@pytest.mark.exhaustive
def test_node_is_deleted_only_after_machine_is_off(cluster):
    """Deleting a Node deletes its pods. If the machine were still on, a stateful pod could run twice."""
    cluster.add_machine(stop_seconds=30)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("db-0")
    power_at_node_deletion = []

    def listen(change):
        if change.type == "DELETED" and change.stored.key.name == "node-m" and change.collection == "/nodes":
            power_at_node_deletion.append(cluster.power())

    cluster.plane.server.store.listeners.append(listen)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(60)
    assert power_at_node_deletion == ["off"]


@pytest.mark.exhaustive
def test_claim_stays_ready_when_deleted_node_returns_within_grace_period(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(300)
    assert cluster.phase(claim) == "ready"
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("it registers again", lambda: cluster.node() is not None)
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_claim_recreated_with_same_name_keeps_machine_on(cluster):
    cluster.add_machine()
    first = cluster.create_manual_claim("mine")
    cluster.until("ready", lambda: cluster.phase(first) == "ready")
    cluster.client.patch(NodeClaim, "mine", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeClaim, "mine", "lab")
    second = cluster.create_manual_claim("mine")
    cluster.until("ready", lambda: cluster.phase(second) == "ready", within=900)
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable


def _shared_id_condition(cluster, name):
    return cluster.condition(cluster.slot(name), SlotCondition.SHARED_PROVIDER_ID)


@pytest.mark.exhaustive
def test_machines_with_duplicate_provider_id_stay_on_and_both_slots_report_it(cluster):
    for name in ("a", "b"):
        cluster.add_machine(name, provider_id="vsphere://")
        cluster.claim_and_wait_until_ready(name)
    cluster.run(cluster.settings.idle_resync)
    for name, other in (("a", "node-b"), ("b", "node-a")):
        condition = _shared_id_condition(cluster, name)

        assert "vsphere://" in condition.message
        assert other in condition.message
    pool, _ = cluster.provider()
    shared, placeholder = sorted((item.id for item in pool.view("pool").instances), key=len)
    assert shared == "vsphere://"
    assert [pool.group_of(NodeRef(f"node-{name}", "vsphere://")).id for name in "ab"] == ["pool", "pool"]
    messages = []
    for _ in range(30):  # For 30 minutes, the autoscaler tries to delete the instance because no Node has its ID.
        cluster.run(60)
        ref = NodeRef(placeholder, placeholder, {names.ANNOTATION_FAKE_NODE_REASON: "unregistered"})
        assert cluster.provider()[1].delete("pool", [ref], warn=messages.append) == []
    assert len(messages) == 30
    assert "which is also used by node node-a" in messages[0]
    assert cluster.target_size() == 2
    assert [cluster.commands(name) for name in "ab"] == [["on"], ["on"]]
    assert [cluster.slot(name).status.phase for name in "ab"] == ["ready", "ready"]


@pytest.mark.slow
def test_scale_down_uses_node_name_when_provider_ids_are_duplicated(cluster):
    claims = {}
    for name in ("a", "b"):
        cluster.add_machine(name, provider_id="vsphere://")
        claims[name] = cluster.claim_and_wait_until_ready(name)
    ended = cluster.provider()[1].delete("pool", [NodeRef("node-b", "vsphere://")])
    assert [claim.uid for claim in ended] == [claims["b"].uid]
    cluster.until("gone", lambda: cluster.phase(claims["b"]) == "gone")
    assert [cluster.commands(name) for name in "ab"] == [["on"], ["on", "off"]]
    cluster.run(5)
    assert _shared_id_condition(cluster, "a") is None, "the provider ID is unique now"
