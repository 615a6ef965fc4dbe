import threading
from datetime import timedelta

import pytest
from memory_store import Fault

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, NodeClaim
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.runtime.errors import (
    ApiError,
    BadRequestError,
    ForbiddenError,
    InvalidError,
    KindNotServedError,
    TransportError,
    UnavailableError,
)
from homelab_autoscaler.slot.boot.record import Boot, State
from homelab_autoscaler.slot.requests import Off, StoredRequests


def increase_error(env, delta, group="lab"):
    with pytest.raises(CallError) as caught:
        env.scaler.increase(group, delta)
    return caught.value


def test_target_includes_new_claims_before_the_watch_event_arrives(env):
    env.group()
    env.slots(3)
    env.cache.paused = True
    env.scaler.increase("lab", 2)
    assert env.target() == 2
    assert len(env.instances()) == 2
    env.store.erase(env.claims()["lab-0"])
    env.cache.resume()
    assert env.target() == 1


def test_target_follows_the_cache_after_an_etcd_restore(env):
    env.group()
    env.slots(1)
    env.cache.paused = True
    env.scaler.increase("lab", 1)
    env.cache.position = ("1", 1)
    assert env.target() == 0


def test_claim_records_call_group_and_default_provision_time(env, clock):
    env.group()
    env.slots(1)
    (claim,) = env.scaler.increase("lab", 1)
    assert (claim.spec.request.call, claim.spec.request.group) == (Call.INCREASE_SIZE, "lab")
    assert claim.spec.max_node_provision_time == timedelta(minutes=15)
    assert claim.spec.deadline_at == clock.now() + timedelta(minutes=15)


def test_group_provision_time_overrides_the_default(env, clock):
    env.group(maxNodeProvisionTime="30m")
    env.slots(1)
    (claim,) = env.scaler.increase("lab", 1)
    assert claim.spec.deadline_at == clock.now() + timedelta(minutes=30)


@pytest.mark.parametrize("delta", [0, -1])
def test_non_positive_delta_is_rejected(env, delta):
    env.group()
    env.slots(1)
    assert increase_error(env, delta).code is ErrorCode.INVALID_ARGUMENT
    assert env.requested_slots() == []


def test_unknown_group_is_named_in_the_error(env):
    error = increase_error(env, 1, "nowhere")
    assert error.code is ErrorCode.NOT_FOUND
    assert '"nowhere"' in error.message


def test_too_few_free_slots_rejects_the_call_with_a_reason_per_slot(env):
    env.group()
    kept_off, _ = env.slot("a"), env.slot("b")
    make_kept_off(env, kept_off)
    error = increase_error(env, 2)
    assert error.code is ErrorCode.FAILED_PRECONDITION
    assert "1 of 2 slots are free" in error.message
    assert f"{kept_off.name}: it is set to off" in error.message
    assert env.requested_slots() == []


def test_repeated_call_with_a_lagging_cache_never_exceeds_max_size(env):
    env.group(maxSize=2)
    env.slots(4)
    env.cache.paused = True
    env.scaler.increase("lab", 2)
    error = increase_error(env, 1)
    assert error.code is ErrorCode.FAILED_PRECONDITION
    assert "maxSize is 2" in error.message
    assert len(env.requested_slots()) == 2


def test_deleting_group_does_not_grow(env):
    group = env.group()
    env.slots(1)
    env.store.change(group, {"metadata": {"deletionTimestamp": "2026-03-04T12:00:00Z"}})
    assert "being deleted" in increase_error(env, 1).message


def test_slots_are_claimed_cheapest_first_then_least_recently_used(env):
    env.group()
    used = {"lastClaim": {"name": "x", "uid": "x", "phase": "completed", "finishedAt": "2026-03-04T11:00:00Z"}}
    used_earlier = {"lastClaim": {"name": "y", "uid": "y", "phase": "completed", "finishedAt": "2026-03-03T11:00:00Z"}}
    env.slot("expensive", pricing={"hourlyRate": "0.50"})
    # The names are chosen so that sorting by name would put the most recently used slot first.
    env.slot("a-used", pricing={"hourlyRate": "0.05"}, status=used)
    env.slot("b-used-earlier", pricing={"hourlyRate": "0.05"}, status=used_earlier)
    env.slot("c-fresh", pricing={"hourlyRate": "0.05"})
    order = [env.scaler.increase("lab", 1)[0].slot_name for _ in range(4)]
    assert order == ["c-fresh", "b-used-earlier", "a-used", "expensive"]


@pytest.mark.parametrize(("age", "first", "max_size"), [(0, "other", 1), (300, "other", 2), (1800, "cheap", 2)])
def test_slot_is_avoided_for_a_while_after_a_failed_boot(env, clock, age, first, max_size):
    env.group()
    failed = {"name": "x", "uid": "x", "phase": "failed", "attempt": 1, "lastFailureAt": format_time(clock.now())}
    env.slot("cheap", status={"lastClaim": failed})
    env.slot("other", pricing={"hourlyRate": "0.50"})
    clock.step(age)
    view = env.pool.view("lab")
    assert (view.free[0].name, view.max_size) == (first, max_size)


def make_claimed(env, slot):
    env.claim(slot, phase="ready")


def make_claim_deleting(env, slot):
    env.claim(slot, phase="ready", deleting=True)


def make_reclaimed(env, slot):
    env.reclaim(slot)


def make_kept_off(env, slot):
    env.store.change(slot, {"metadata": {"annotations": StoredRequests(off=Off()).to_annotation()}})


def make_on(env, slot):
    env.node(slot.name)


def make_unready_but_alive(env, slot):
    env.node(slot.name, ready="False", reason="KubeletNotReady")


def make_job_running(env, slot):
    env.job(slot, "shutdown")


def make_exhausted(env, slot):
    last = {"name": "x", "uid": "x", "phase": "failed", "attempt": 3, "lastFailureAt": "2026-03-04T11:59:00Z"}
    env.store.change(slot, {"status": {"lastClaim": last}})


def make_slot_deleting(env, slot):
    env.store.change(slot, {"metadata": {"deletionTimestamp": "2026-03-04T12:00:00Z"}})


def make_duplicate_node_name(env, slot):
    env.slot("twin", "other", kubernetesNodeName=slot.name)


def make_device_taken(env, slot):
    power = {"ipmi": {"address": "bmc", "secretName": "bmc"}}
    env.store.change(slot, {"spec": {"power": power}})
    env.store.change(
        env.slot("twin", "other", power=power), {"metadata": {"creationTimestamp": "2020-01-01T00:00:00Z"}}
    )


@pytest.mark.parametrize(
    ("occupy", "message"),
    [
        (make_claimed, ""),
        (make_claim_deleting, "is in use by claim"),
        (make_reclaimed, "reclaimed by its owner"),
        (make_kept_off, "set to off"),
        (make_on, "still on"),
        (make_unready_but_alive, "still sending heartbeats"),
        (make_job_running, "one of its Jobs is still running"),
        (make_exhausted, "boots failed in a row"),
        (make_slot_deleting, "being deleted"),
        (make_duplicate_node_name, "has the same node name as slot twin"),
        (make_device_taken, "BMC bmc is also used by slot twin"),
    ],
)
def test_unavailable_slot_is_not_claimed_or_counted_in_max_size(env, occupy, message):
    env.group()
    taken, _free = env.slots(2)
    occupy(env, taken)
    before = env.target()
    assert env.pool.view("lab").max_size == before + 1
    error = increase_error(env, 2)
    assert error.code is ErrorCode.FAILED_PRECONDITION
    assert message in error.message
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == ["lab-1"]


def test_slot_with_a_retained_node_is_free_once_heartbeats_stop(env):
    env.group(nodeObjects="Keep")
    (slot,) = env.slots(1)
    env.node(slot.name, ready="Unknown", reason="NodeStatusUnknown")
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == [slot.name]


def test_slot_without_attempts_left_is_free_again_after_the_cooldown(env, clock, settings):
    env.group()
    (slot,) = env.slots(1)
    make_exhausted(env, slot)
    assert env.pool.view("lab").max_size == 0
    clock.step(settings.exhausted_after)
    assert env.pool.view("lab").max_size == 1
    env.scaler.increase("lab", 1)


@pytest.mark.parametrize("state", [State.SILENT, State.OFF])
def test_slot_is_free_after_a_failed_boot_with_or_without_a_shutdown(env, state):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="failed", reason="StartupJobTimeout")
    patch_metadata(env.store, slot, {"annotations": Boot(state).to_annotation()})
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == [slot.name]


def test_stale_watch_does_not_cause_a_second_claim_for_a_slot(env):
    env.group()
    (slot, _other) = env.slots(2)
    env.cache.paused = True
    env.claim(slot)
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == ["lab-1"]
    assert env.target() == 2


def test_stale_watch_does_not_cause_a_claim_for_a_reclaimed_machine(env):
    env.group()
    (slot,) = env.slots(1)
    env.cache.paused = True
    env.reclaim(slot)
    assert "reclaimed by its owner" in increase_error(env, 1).message


def test_slot_claimed_concurrently_is_replaced_by_the_next_free_slot(env):
    env.group()
    first, *_ = env.slots(3)
    env.store.faults.append(
        Fault(verb="create", kind=NodeClaim, before=lambda: env.claim(first, name="quick", created=env.later(-5)))
    )
    claims = env.scaler.increase("lab", 2)
    assert sorted(claim.slot_name for claim in claims) == ["lab-1", "lab-2"]
    assert env.target() == 3


def test_claims_are_rolled_back_when_no_replacement_slot_is_free(env):
    env.group()
    first, _ = env.slots(2)
    env.store.faults.append(
        Fault(verb="create", kind=NodeClaim, before=lambda: env.claim(first, name="quick", created=env.later(-5)))
    )
    error = increase_error(env, 2)
    assert error.code is ErrorCode.FAILED_PRECONDITION
    assert 'already has the active claim "quick"' in error.message
    assert [claim.name for claim in env.store.all(NodeClaim)] == ["quick"]
    assert env.target() == 1


@pytest.mark.parametrize(
    "error",
    [
        ForbiddenError("quota", status=403),
        InvalidError("bad", status=422),
        BadRequestError("a policy with a code of its own", status=400),
        KindNotServedError("no such kind", status=404),
        ApiError("not acceptable", status=406),
    ],
    ids=lambda error: str(error.status),
)
def test_admission_denial_rolls_back_all_claims_and_is_quoted(env, error):
    env.group()
    env.slots(2)
    env.store.faults.append(Fault(verb="create", kind=NodeClaim))
    env.store.faults.append(Fault(error, verb="create", kind=NodeClaim))
    rejection = increase_error(env, 2)
    assert rejection.code is ErrorCode.FAILED_PRECONDITION
    assert error.message in rejection.message
    assert env.store.all(NodeClaim) == []
    assert env.target() == 0


def test_api_outage_during_the_call_rolls_back_and_returns_unavailable(env):
    env.group()
    env.slots(3)
    env.store.faults.append(Fault(verb="create", kind=NodeClaim))
    env.store.faults.append(Fault(UnavailableError("down", status=503), verb="create", kind=NodeClaim))
    error = increase_error(env, 3)
    assert error.code is ErrorCode.UNAVAILABLE
    assert '"lab"' in error.message
    assert env.store.all(NodeClaim) == []


def test_lost_create_reply_does_not_create_an_extra_claim(env):
    env.group()
    env.slots(3)
    env.store.faults.append(Fault(TransportError("reset"), verb="create", kind=NodeClaim, committed=True))
    env.scaler.increase("lab", 2)
    assert len(env.store.all(NodeClaim)) == 2
    assert env.target() == 2


def test_failure_to_list_claims_returns_unavailable(env):
    env.group()
    env.slots(1)
    env.store.faults.append(Fault(TransportError("refused"), verb="list"))
    assert increase_error(env, 1).code is ErrorCode.UNAVAILABLE
    assert env.store.all(NodeClaim) == []


def test_claims_are_rolled_back_when_the_client_has_stopped_waiting(env):
    def pause_cache_and_give_up():
        env.cache.paused = True
        return False

    env.group()
    env.slots(2)
    with pytest.raises(CallError) as caught:
        env.scaler.increase("lab", 2, is_active=pause_cache_and_give_up)
    assert caught.value.code is ErrorCode.DEADLINE_EXCEEDED
    assert env.store.all(NodeClaim) == []
    assert env.target() == 0


def test_concurrent_increases_with_a_lagging_cache_claim_each_slot_once(env):
    env.group()
    env.slots(5)
    env.cache.paused = True
    outcomes = []

    def increase():
        try:
            outcomes.append(len(env.scaler.increase("lab", 2)))
        except CallError:
            outcomes.append(0)

    threads = [threading.Thread(target=increase) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(10)
    assert sorted(outcomes) == [0, 0, 2, 2]
    assert env.target() == len(env.claims()) == len(env.store.all(NodeClaim)) == 4


def test_scheduled_slot_is_free_only_while_its_window_is_open(env, clock):
    env.group()
    (slot,) = env.slots(1)
    env.schedule(slot, opens="13:00", closes="14:30")
    assert (
        'schedule "hours-of-lab-0" is outside its window; the next window opens 2026-03-04T13:00:00Z'
        in increase_error(env, 1).message
    )
    assert env.pool.view("lab").max_size == 0
    clock.step(3600)
    assert env.pool.view("lab").max_size == 1
    clock.step(90 * 60)
    assert env.pool.view("lab").max_size == 0
    assert "the next window opens 2026-03-05T13:00:00Z" in increase_error(env, 1).message


def test_claimed_machine_still_counts_after_its_window_closes(env, clock):
    env.group()
    (slot,) = env.slots(1)
    env.schedule(slot, opens="11:00", closes="12:30")
    env.scaler.increase("lab", 1)
    clock.step(3600)
    assert (env.target(), env.pool.view("lab").max_size) == (1, 1)


def test_failed_claim_without_a_finalizer_does_not_block_the_slot(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="failed", reason="StartupJobFailed", name="old", committed=False)
    assert names.FINALIZER_MACHINE not in claim.metadata.finalizers
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == [slot.name]


@pytest.mark.parametrize("timeout", ["600", "5m", None], ids=["readable", "unreadable", "missing"])
def test_locked_slot_is_claimed_last_even_if_cheapest(env, clock, timeout):
    annotations = {names.ANNOTATION_LOCK: "firmware", names.ANNOTATION_LOCK_OWNER: "firmware-flow/0"}
    annotations[names.ANNOTATION_LOCK_TIMESTAMP] = format_time(clock.now())
    if timeout is not None:
        annotations[names.ANNOTATION_LOCK_TIMEOUT] = timeout
    env.group()
    env.slot("cheap", pricing={"hourlyRate": "0.01"}, annotations=annotations)
    env.slot("expensive", pricing={"hourlyRate": "9.00"})
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == ["expensive"]
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == ["cheap"]


def test_expired_lock_does_not_affect_the_order(env, clock):
    annotations = {
        names.ANNOTATION_LOCK: "firmware",
        names.ANNOTATION_LOCK_OWNER: "firmware-flow/0",
        names.ANNOTATION_LOCK_TIMESTAMP: format_time(clock.now() - timedelta(seconds=301)),
        names.ANNOTATION_LOCK_TIMEOUT: "300",
    }
    env.group()
    env.slot("cheap", pricing={"hourlyRate": "0.01"}, annotations=annotations)
    env.slot("expensive", pricing={"hourlyRate": "9.00"})
    assert [claim.slot_name for claim in env.scaler.increase("lab", 1)] == ["cheap"]
