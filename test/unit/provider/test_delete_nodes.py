import threading

import pytest
from memory_store import Fault

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime.errors import ConflictError, TransportError


def delete_error(env, refs, group="lab"):
    with pytest.raises(CallError) as caught:
        env.scaler.delete(group, refs)
    return caught.value


@pytest.fixture
def three_ready(env):
    """Three ready machines whose nodes use the claims' placeholder IDs as provider IDs."""
    env.group()
    claims = []
    for slot in env.slots(3):
        claim = env.claim(slot, phase="ready", node_name=slot.name)
        env.node(slot.name, provider_id=claim_provider_id(claim))
        claims.append(claim)
    return claims


def node_of(claim):
    return NodeRef(claim.slot_name, claim_provider_id(claim))


def test_claim_is_deleted_with_a_reason_and_the_target_decreases(env, three_ready):
    env.scaler.delete("lab", [node_of(three_ready[1])])
    deleting = env.claims()["lab-1"]
    assert deleting.deleting
    assert deleting.metadata.annotations[names.ANNOTATION_END_REASON] == "NodeDeleted"
    assert env.target() == 2


def test_target_decreases_before_the_watch_event_arrives(env, three_ready):
    env.cache.paused = True
    env.scaler.delete("lab", [node_of(three_ready[0])])
    assert env.target() == 2
    assert [instance.state.name for instance in env.instances().values()] == ["DELETING", "RUNNING", "RUNNING"]


def test_call_succeeds_when_only_the_list_after_the_deletion_fails(env, three_ready):
    env.store.faults += [Fault(verb="list", kind=NodeClaim), Fault(TransportError("reset"), "list", NodeClaim)]
    env.scaler.delete("lab", [node_of(three_ready[0])])
    assert env.target() == 2


def test_repeated_call_succeeds_and_decreases_the_target_once(env, three_ready):
    for _ in range(3):
        env.scaler.delete("lab", [node_of(three_ready[0])])
    assert env.target() == 2
    assert sorted(claim.slot_name for claim in env.store.all(NodeClaim) if claim.deleting) == ["lab-0"]


def test_repeated_call_succeeds_after_the_claim_is_gone(env, three_ready):
    env.scaler.delete("lab", [node_of(three_ready[0])])
    env.store.erase(env.claims()["lab-0"])
    env.scaler.delete(
        "lab", [node_of(three_ready[0]), env.fake_node(claim_provider_id(three_ready[0]), "unregistered")]
    )
    assert env.target() == 2


def test_node_listed_twice_is_deleted_once(env, three_ready):
    env.scaler.delete("lab", [node_of(three_ready[0]), env.fake_node(claim_provider_id(three_ready[0]))])
    assert env.target() == 2


def test_node_of_another_group_rejects_the_whole_call(env, three_ready):
    env.group("other")
    foreign = env.slot("elsewhere", "other")
    env.claim(foreign, phase="ready")
    error = delete_error(env, [node_of(three_ready[0]), NodeRef("elsewhere", "")])
    assert error.code is ErrorCode.INVALID_ARGUMENT
    assert '"elsewhere"' in error.message
    assert '"other"' in error.message
    assert env.target() == 3


def test_unknown_node_rejects_the_whole_call(env, three_ready):
    error = delete_error(env, [node_of(three_ready[0]), NodeRef("laptop", "k3s://laptop")])
    assert error.code is ErrorCode.NOT_FOUND
    assert "laptop" in error.message
    assert env.target() == 3


def test_unknown_instance_id_returns_not_found(env, three_ready):
    assert delete_error(env, [env.fake_node("k3s://laptop", "unregistered")]).code is ErrorCode.NOT_FOUND


def test_pending_claim_is_removed_immediately(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot)
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "unregistered")])
    assert env.store.all(NodeClaim) == []
    assert env.instances() == {}


def test_claim_is_found_by_a_third_party_provider_id(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="ready", node_name="lab-0")
    env.node("lab-0", provider_id="k3s://lab-0")
    env.scaler.delete("lab", [NodeRef("lab-0", "k3s://lab-0")])
    assert env.target() == 0


def test_healthy_machines_can_be_deleted_by_instance_id_as_in_zero_or_max_groups(env):
    env.group()
    slots = env.slots(2)
    for slot in slots:
        env.claim(slot, phase="ready", node_name=slot.name)
        env.node(slot.name, provider_id=f"k3s://{slot.name}")
    env.scaler.delete("lab", [env.fake_node(f"k3s://{slot.name}") for slot in slots])
    assert env.target() == 0


def test_claim_is_found_by_node_name_without_a_provider_id(env):
    env.group()
    slot = env.slot("a", kubernetesNodeName="metal-a")
    env.claim(slot, phase="ready", node_name="metal-a")
    env.node("metal-a")
    env.scaler.delete("lab", [NodeRef("metal-a", "")])
    assert env.target() == 0


def test_node_name_in_the_claim_takes_precedence_over_the_slot_spec(env):
    env.group()
    slot = env.slot("a", kubernetesNodeName="new-name")
    env.claim(slot, phase="ready", node_name="old-name")
    env.scaler.delete("lab", [NodeRef("old-name", "")])
    assert env.target() == 0


def test_failed_boot_is_acknowledged_and_no_longer_listed(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="failed", reason="StartupJobFailed")
    assert len(env.instances()) == 1
    env.cache.paused = True
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "create-error")])
    assert env.instances() == {}
    assert not env.claims()["lab-0"].deleting
    assert names.ANNOTATION_FAILURE_ACKNOWLEDGED_AT in env.claims()["lab-0"].metadata.annotations
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "create-error")])


def test_acknowledging_a_failed_boot_keeps_the_next_claim(env):
    env.group()
    (slot,) = env.slots(1)
    failed = env.claim(slot, name="old", phase="failed", reason="StartupJobFailed", committed=False)
    env.claim(slot, name="new", phase="booting", created=env.later(60))
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(failed), "create-error")])
    assert env.target() == 1


def test_repeated_delete_of_a_garbage_collected_claim_keeps_the_next_claim(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, name="new", phase="booting")
    env.node("lab-0", ready="Unknown", provider_id="homelab://pool/lab-0/gone", created=env.later(-3600))
    env.scaler.delete("lab", [NodeRef("lab-0", "homelab://pool/lab-0/gone")])
    env.scaler.delete("lab", [env.fake_node("homelab://pool/lab-0/gone", "create-error")])
    assert env.target() == 1


def test_retained_node_with_an_old_provider_id_deletes_the_current_claim(env):
    env.group(nodeObjects="Keep")
    (slot,) = env.slots(1)
    env.claim(slot, name="new", phase="ready")
    env.node("lab-0", provider_id="homelab://pool/lab-0/first", created=env.later(-3600))
    env.scaler.delete("lab", [NodeRef("lab-0", "homelab://pool/lab-0/first")])
    assert env.target() == 0


def test_late_delete_of_a_previously_listed_id_succeeds(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="ready", node_name="lab-0")
    node = env.node("lab-0", provider_id="k3s://lab-0")
    assert list(env.instances()) == ["k3s://lab-0"]
    env.store.erase(claim)
    env.store.erase(node)
    env.claim(slot, name="new")
    env.scaler.delete("lab", [env.fake_node("k3s://lab-0", "unregistered")])
    assert env.target() == 1


def test_claim_of_a_reclaimed_machine_is_not_deleted(env, three_ready):
    env.reclaim(env.store.all(Node)[0])
    env.scaler.delete("lab", [node_of(three_ready[0])])
    assert not env.claims()["lab-0"].deleting


@pytest.mark.parametrize("ended", [None, "failed", "completed"])
def test_machine_without_an_active_claim_succeeds_without_writes(env, ended):
    env.group()
    (slot,) = env.slots(1)
    if ended:
        env.claim(slot, phase=ended, reason="StartupJobFailed" if ended == "failed" else "NodeDeleted")
    env.node("lab-0", taints=[names.TAINT_TO_BE_DELETED])
    writes = list(env.store.writes)
    env.scaler.delete("lab", [NodeRef("lab-0", "")])
    assert env.store.writes == writes


def test_concurrent_calls_never_go_below_min_size(env, three_ready):
    env.group(minSize=2)
    env.cache.paused = True
    outcomes = []

    def delete_node(claim):
        try:
            env.scaler.delete("lab", [node_of(claim)])
            outcomes.append("ok")
        except CallError as error:
            outcomes.append(error.code.name)

    threads = [threading.Thread(target=delete_node, args=(claim,)) for claim in three_ready]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(10)
    assert sorted(outcomes) == ["FAILED_PRECONDITION", "FAILED_PRECONDITION", "ok"]
    assert env.target() == 2


def test_call_that_would_go_below_min_size_deletes_nothing(env, three_ready):
    env.group(minSize=2)
    error = delete_error(env, [node_of(claim) for claim in three_ready[:2]])
    assert "minSize is 2" in error.message
    assert env.target() == 3


def test_claim_without_a_node_can_be_deleted_below_min_size(env):
    env.group(minSize=1)
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="booting")
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "create-error")])
    assert env.target() == 0


def test_failed_boot_can_be_acknowledged_at_min_size(env, three_ready):
    env.group(minSize=3)
    slot = env.slot("broken")
    failed = env.claim(slot, name="failed", phase="failed", reason="StartupJobTimeout")
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(failed), "create-error")])
    assert claim_provider_id(failed) not in env.instances()


def test_concurrent_status_update_does_not_fail_the_call(env, three_ready):
    env.store.faults.append(
        Fault(verb="patch", before=lambda: env.store.change(three_ready[0], {"status": {"message": "busy"}}))
    )
    env.scaler.delete("lab", [node_of(three_ready[0])])
    assert env.target() == 2


@pytest.mark.parametrize("verb", ["patch", "delete"])
def test_call_succeeds_when_the_reply_to_a_write_is_lost(env, three_ready, verb):
    env.store.faults.append(Fault(TransportError("reset"), verb=verb, committed=True))
    env.scaler.delete("lab", [node_of(three_ready[0])])
    assert env.target() == 2


def test_claim_that_cannot_be_deleted_is_reported_and_does_not_block_others(env, three_ready):
    env.store.faults.append(Fault(ConflictError("modified", status=409), verb="patch", times=3))
    error = delete_error(env, [node_of(claim) for claim in three_ready])
    assert error.code is ErrorCode.ABORTED
    assert three_ready[0].name in error.message
    assert env.target() == 1
    env.scaler.delete("lab", [node_of(claim) for claim in three_ready])
    assert env.target() == 0


def test_failure_to_list_claims_returns_unavailable(env, three_ready):
    env.store.faults.append(Fault(TransportError("refused"), verb="list"))
    assert delete_error(env, [node_of(three_ready[0])]).code is ErrorCode.UNAVAILABLE
    assert env.target() == 3


def test_node_that_a_user_has_claimed_is_kept(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="ready", call="Manual", node_name="lab-0")
    env.node("lab-0")
    assert "requested by a user" in str(delete_error(env, [NodeRef("lab-0", "")]))
    assert env.target() == 1


def warnings_from_delete(env, *refs):
    warnings = []
    assert env.scaler.delete("lab", list(refs), warn=warnings.append) == []
    return warnings


@pytest.mark.parametrize("phase", ["ready", "booting"])
@pytest.mark.parametrize("reason", ["unregistered", ""])
def test_registered_machine_with_a_duplicate_provider_id_is_kept(env, phase, reason):
    env.group()
    first, second = env.slots(2)
    env.claim(first, phase="ready", node_name="lab-0")
    claim = env.claim(second, phase=phase, node_name="lab-1")
    env.node("lab-0", provider_id="vsphere://")
    env.node("lab-1", provider_id="vsphere://")
    (text,) = warnings_from_delete(env, env.fake_node(claim_provider_id(claim), reason))
    assert all(part in text for part in ("lab-1", "vsphere://", "also used by node lab-0", "The machine was kept"))
    assert env.target() == 2


def test_registered_machine_without_a_provider_id_is_kept(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="ready", node_name="lab-0")
    env.node("lab-0")
    (text,) = warnings_from_delete(env, env.fake_node(claim_provider_id(claim), "unregistered"))
    assert "without a providerID" in text
    assert env.target() == 1


def test_machine_whose_node_has_the_placeholder_id_is_released(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="ready", node_name="lab-0")
    env.node("lab-0", provider_id=claim_provider_id(claim))
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim))])
    assert env.target() == 0


@pytest.mark.parametrize("leftover", [False, True])
def test_unregistered_machine_is_released_despite_a_node_from_an_earlier_boot(env, leftover):
    env.group()
    (slot,) = env.slots(1)
    if leftover:
        env.node("lab-0", provider_id="k3s://lab-0", ready="Unknown")
    claim = env.claim(slot, phase="booting", node_name="lab-0", created=env.later(60))
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "unregistered")])
    assert env.target() == 0


def test_node_that_poses_as_another_machines_instance_releases_only_its_own_claim(env, three_ready):
    attacker, victim = three_ready[:2]
    annotations = {names.ANNOTATION_FAKE_NODE_REASON: "unregistered"}
    env.scaler.delete("lab", [NodeRef(node_of(attacker).name, node_of(victim).provider_id, annotations)])
    assert [claim.name for claim in env.store.all(NodeClaim) if claim.deleting] == [attacker.name]
