import pytest
from memory_store import Fault

from homelab_api import names
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.runtime.errors import TransportError


def decrease_error(env, delta):
    with pytest.raises(CallError) as caught:
        env.scaler.decrease("lab", delta)
    return caught.value


def populate(env, *phases):
    """Create one slot and claim per phase. Ready claims also get a node."""
    env.group()
    claims = {}
    for number, (slot, phase) in enumerate(zip(env.slots(len(phases)), phases, strict=True)):
        claims[slot.name] = env.claim(slot, phase=phase, created=env.later(number), node_name=slot.name)
        if phase == "ready":
            env.node(slot.name, created=env.later(number + 60))
    return claims


@pytest.mark.parametrize("delta", [0, 1])
def test_non_negative_delta_is_rejected(env, delta):
    populate(env, "pending")
    assert decrease_error(env, delta).code is ErrorCode.INVALID_ARGUMENT


def test_newest_pending_claim_is_cancelled_first(env):
    populate(env, "pending", "pending", "booting")
    env.scaler.decrease("lab", -1)
    assert env.requested_slots() == ["lab-0", "lab-2"]
    assert env.target() == 2


def test_booting_claim_without_a_node_is_cancelled_after_pending_claims(env):
    populate(env, "ready", "pending", "booting")
    env.scaler.decrease("lab", -2)
    assert env.requested_slots() == ["lab-0"]
    cancelled = env.claims()["lab-2"]
    assert cancelled.deleting
    assert cancelled.metadata.annotations[names.ANNOTATION_END_REASON] == "CancelledByDecreaseTargetSize"


def test_full_delta_of_a_timed_out_scale_up_cancels_only_unregistered_claims(env):
    # Three machines were requested and two are up. Cluster Autoscaler 1.36 and later sends -3.
    populate(env, "ready", "ready", "booting")
    env.scaler.decrease("lab", -3)
    assert env.requested_slots() == ["lab-0", "lab-1"]
    assert env.target() == 2


def test_call_is_rejected_when_no_claim_can_be_cancelled(env):
    populate(env, "ready", "ready")
    error = decrease_error(env, -1)
    assert error.code is ErrorCode.FAILED_PRECONDITION
    assert '"lab"' in error.message
    assert env.target() == 2


def test_booting_claim_with_a_registered_node_is_kept(env):
    populate(env, "booting")
    env.node("lab-0", ready="False", created=env.later(60))
    assert decrease_error(env, -1).code is ErrorCode.FAILED_PRECONDITION
    assert env.target() == 1


def test_claim_is_kept_when_its_node_registers_before_the_watch_event(env):
    populate(env, "booting")
    env.cache.paused = True
    env.node("lab-0", ready="False", created=env.later(60))
    assert decrease_error(env, -1).code is ErrorCode.FAILED_PRECONDITION
    assert env.target() == 1


def test_node_from_an_earlier_boot_does_not_protect_a_claim(env):
    populate(env, "booting")
    env.node("lab-0", ready="Unknown", created=env.later(-3600))
    env.scaler.decrease("lab", -1)
    assert env.target() == 0


def test_pending_claim_of_a_running_machine_is_kept(env):
    populate(env, "pending")
    env.node("lab-0", created=env.later(-3600))
    assert decrease_error(env, -1).code is ErrorCode.FAILED_PRECONDITION


def test_pending_claim_that_starts_booting_concurrently_is_still_cancelled(env):
    claims = populate(env, "pending")
    boot = {"metadata": {"finalizers": [names.FINALIZER_MACHINE]}, "status": {"phase": "booting"}}
    env.store.faults.append(Fault(verb="patch", before=lambda: env.store.change(claims["lab-0"], boot)))
    env.scaler.decrease("lab", -1)
    assert env.claims()["lab-0"].deleting
    assert env.target() == 0


def test_manual_claim_is_kept_when_an_autoscaler_claim_can_be_cancelled(env):
    env.group()
    manual, own = env.slots(2)
    env.claim(manual, call="Manual", created=env.later(60))
    env.claim(own)
    env.scaler.decrease("lab", -2)
    assert env.requested_slots() == ["lab-0"]


def test_delete_nodes_succeeds_for_an_already_cancelled_claim(env):
    claims = populate(env, "booting", "pending")
    env.scaler.decrease("lab", -2)
    env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "unregistered") for claim in claims.values()])
    assert env.target() == 0


def test_deleting_claim_does_not_count_as_cancelled(env):
    env.group()
    slot, other = env.slots(2)
    env.claim(slot, phase="booting", deleting=True)
    env.claim(other)
    env.scaler.decrease("lab", -1)
    assert env.target() == 0
    assert decrease_error(env, -1).code is ErrorCode.FAILED_PRECONDITION


def test_lost_reply_does_not_cancel_an_extra_claim(env):
    populate(env, "pending", "pending")
    env.store.faults.append(Fault(TransportError("reset"), verb="delete", committed=True))
    env.scaler.decrease("lab", -1)
    assert len(env.store.all(NodeClaim)) == 1


def test_unreachable_api_server_returns_unavailable(env):
    populate(env, "pending")
    env.store.faults.append(Fault(TransportError("refused"), verb="patch", times=99))
    assert decrease_error(env, -1).code is ErrorCode.UNAVAILABLE


def test_target_decreases_before_the_watch_event_arrives(env):
    populate(env, "pending", "booting")
    env.cache.paused = True
    env.scaler.decrease("lab", -2)
    assert env.target() == 0
    env.cache.resume()
    assert env.target() == 0
