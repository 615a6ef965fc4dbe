from datetime import timedelta

import pytest
from memory_store import Fault

from homelab_api import names
from homelab_api.v2alpha1 import Call, Node, NodeClaim, Reason
from homelab_autoscaler.claim.create import ClaimFactory, NewClaim, SlotGoneError, SlotTakenError
from homelab_autoscaler.claim.names import claim_name
from homelab_autoscaler.claim.sources import AUTOSCALER, MANUAL
from homelab_autoscaler.runtime.errors import (
    ConflictError,
    ForbiddenError,
    InternalServerError,
    ServerTimeoutError,
    TransportError,
    UnavailableError,
)

MANUAL_REQUEST = NewClaim(MANUAL)
LOST_REPLIES = [
    TransportError("reset"),
    InternalServerError("boom", status=500),
    ServerTimeoutError("slow", status=504),
]


@pytest.fixture
def factory(store, clock, settings):
    return ClaimFactory(store, clock, settings)


@pytest.fixture
def slot(store, make_slot):
    return store.put(make_slot("w1"))


def active_claims(store):
    return [claim for claim in store.all(NodeClaim) if claim.wants_machine]


def add_claim(store, build_claim, slot, **options):
    return store.put(build_claim(slot, name=options.pop("name", "by-hand"), **options))


def test_new_claim_has_slot_pool_owner_and_times_but_no_attempt(factory, clock, settings, slot):
    claim = factory.create(slot, NewClaim(AUTOSCALER, timedelta(minutes=20)), read_at=clock.monotonic())
    assert claim.name == claim_name("w1", slot.uid, "")
    assert claim.metadata.labels == {names.LABEL_GROUP: "lab", "group": "lab", names.LABEL_NODE: "w1"}
    assert [(owner.kind, owner.uid) for owner in claim.metadata.owner_references] == [("Node", slot.uid)]
    assert (claim.slot_name, claim.spec.request.group, claim.spec.request.call) == ("w1", "lab", Call.INCREASE_SIZE)
    assert claim.spec.requested_at == clock.now()
    assert claim.spec.deadline_at == clock.now() + timedelta(minutes=20)
    assert claim.spec.max_node_provision_time == timedelta(minutes=20)
    assert claim.status.attempt == 0
    assert not claim.committed


def test_deadline_is_at_least_boot_budget(factory, clock, settings, slot):
    claim = factory.create(slot, NewClaim(MANUAL, timedelta(minutes=1)), read_at=clock.monotonic())
    assert claim.spec.deadline_at == clock.now() + timedelta(seconds=settings.boot_budget)


def test_long_startup_job_timeout_extends_deadline(factory, clock, settings, store, make_slot):
    slot = store.put(make_slot("w2", startupPodSpec={"image": "wol", "timeoutSeconds": 400}))
    claim = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert claim.spec.deadline_at == clock.now() + timedelta(seconds=settings.boot_budget + 100)


def test_second_create_fails_and_names_existing_claim(factory, clock, store, slot):
    first = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    with pytest.raises(SlotTakenError, match=f'"w1" already has the active claim "{first.name}" in phase "pending"'):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.uid for claim in active_claims(store)] == [first.uid]


def test_create_waits_until_ended_claim_with_same_name_is_summarized(factory, clock, store, slot):
    first = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    store.change(first, {"status": {"phase": "failed", "reason": "StartupJobFailed"}})
    clock.on_sleep.append(
        lambda: store.change(slot, {"status": {"lastClaim": {"name": first.name, "uid": first.uid, "phase": "failed"}}})
    )
    second = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert second.name == claim_name("w1", slot.uid, first.uid)


def test_create_fails_after_one_second_if_ended_claim_is_not_summarized(factory, clock, store, slot):
    first = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    store.change(first, {"status": {"phase": "failed", "reason": "StartupJobFailed"}})
    started = clock.monotonic()
    with pytest.raises(SlotTakenError, match="is still recording the result of its finished claim"):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert 1.0 <= clock.monotonic() - started <= 1.1
    assert not active_claims(store)


def test_create_proceeds_when_ended_claim_is_garbage_collected(factory, clock, store, slot):
    first = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    ended = store.change(first, {"status": {"phase": "completed"}})
    clock.on_sleep.append(lambda: store.erase(ended) if ended.uid in {c.uid for c in store.all(NodeClaim)} else None)
    assert factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic()).name == first.name


def test_name_of_cancelled_pending_claim_is_reused(factory, clock, store, slot):
    first = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert factory.release(first, Reason.DELETED_BY_HAND)
    second = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert second.name == first.name
    assert second.uid != first.uid


def test_create_rereads_slot_older_than_ten_seconds(factory, clock, store, slot):
    read_at = clock.monotonic()
    store.change(slot, {"status": {"lastClaim": {"name": "x", "uid": "ended", "phase": "completed"}}})
    clock.step(10.5)
    claim = factory.create(slot, MANUAL_REQUEST, read_at=read_at)
    assert claim.name == claim_name("w1", slot.uid, "ended")


def test_create_fails_if_slot_was_recreated(factory, clock, store, slot, make_slot):
    read_at = clock.monotonic()
    store.erase(slot)
    store.put(make_slot("w1", uid="another"))
    clock.step(11)
    with pytest.raises(SlotGoneError, match="deleted and created again"):
        factory.create(slot, MANUAL_REQUEST, read_at=read_at)
    assert not store.all(NodeClaim)


def test_create_fails_if_slot_is_being_deleted(factory, clock, store, slot):
    deleting = store.change(slot, {"metadata": {"deletionTimestamp": "2026-03-04T12:00:00Z"}})
    with pytest.raises(SlotGoneError, match="being deleted"):
        factory.create(deleting, MANUAL_REQUEST, read_at=clock.monotonic())


def test_new_claim_is_deleted_if_older_active_claim_exists(factory, clock, store, slot, make_claim):
    other = add_claim(store, make_claim, slot, created=clock.now() - timedelta(seconds=30))
    with pytest.raises(SlotTakenError, match='active claim "by-hand"'):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.uid for claim in active_claims(store)] == [other.uid]


def test_newer_pending_claim_is_deleted_in_favor_of_ours(factory, clock, store, slot, make_claim):
    store.faults.append(
        Fault(
            verb="list", before=lambda: add_claim(store, make_claim, slot, created=clock.now() + timedelta(seconds=1))
        )
    )
    ours = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.uid for claim in active_claims(store)] == [ours.uid]


def test_write_order_decides_between_claims_of_same_second(factory, clock, store, slot, make_claim):
    store.faults.append(Fault(verb="list", before=lambda: add_claim(store, make_claim, slot, created=clock.now())))
    ours = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.uid for claim in active_claims(store)] == [ours.uid]


def test_claim_of_same_second_that_has_superseded_ours_keeps_slot(factory, clock, store, slot, make_claim):
    def supersede_ours():
        (ours,) = active_claims(store)
        add_claim(store, make_claim, slot, created=clock.now())
        store.change(ours, {"status": {"phase": "failed", "reason": "Superseded"}})

    store.faults.append(Fault(verb="list", before=supersede_ours))
    with pytest.raises(SlotTakenError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.name for claim in active_claims(store)] == ["by-hand"]


def test_booting_claim_of_same_second_keeps_slot(factory, clock, store, slot, make_claim):
    store.faults.append(
        Fault(verb="list", before=lambda: add_claim(store, make_claim, slot, created=clock.now(), phase="booting"))
    )
    with pytest.raises(SlotTakenError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.name for claim in active_claims(store)] == ["by-hand"]


def test_our_claim_is_deleted_if_newer_claim_starts_booting_first(factory, clock, store, slot, make_claim):
    def create_newer_claim():
        other = add_claim(store, make_claim, slot, created=clock.now() + timedelta(seconds=1))
        boot = {"metadata": {"finalizers": [names.FINALIZER_MACHINE]}, "status": {"phase": "booting"}}
        store.faults.append(Fault(verb="delete", before=lambda: store.change(other, boot)))

    store.faults.append(Fault(verb="list", before=create_newer_claim))
    with pytest.raises(SlotTakenError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [claim.name for claim in active_claims(store)] == ["by-hand"]


def test_concurrent_creates_leave_exactly_one_claim(factory, clock, store, settings, slot, make_slot):
    # The second creator read a different status.lastClaim. Its claim gets another name, so both creates succeed.
    stale = make_slot("w1", uid=slot.uid, status={"lastClaim": {"name": "x", "uid": "old", "phase": "completed"}})
    first = factory.create_unverified(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    second = factory.create_unverified(stale, MANUAL_REQUEST, read_at=clock.monotonic())
    rejected = {**factory.verify([second]), **factory.verify([first])}
    assert list(rejected) == [second.uid]
    assert [claim.uid for claim in active_claims(store)] == [first.uid]


def test_deleting_claim_still_occupies_slot(factory, clock, store, slot, make_claim):
    add_claim(store, make_claim, slot, phase="ready", deleting=True, created=clock.now() - timedelta(hours=1))
    with pytest.raises(SlotTakenError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert not active_claims(store)


def test_claims_of_other_slots_do_not_conflict(factory, clock, store, slot, make_slot, make_claim):
    add_claim(store, make_claim, make_slot("w2"))
    assert factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic()).slot_name == "w1"


@pytest.mark.parametrize("error", LOST_REPLIES)
def test_create_with_lost_response_makes_no_duplicate(factory, clock, store, slot, error):
    store.faults.append(Fault(error, verb="create", committed=True))
    claim = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [other.uid for other in store.all(NodeClaim)] == [claim.uid]


def test_create_is_retried_if_request_was_lost(factory, clock, store, slot):
    store.faults.append(Fault(TransportError("reset"), verb="create"))
    claim = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert [other.uid for other in store.all(NodeClaim)] == [claim.uid]


def test_create_with_lost_response_does_not_adopt_foreign_claim(factory, clock, store, slot, make_claim):
    name = claim_name("w1", slot.uid, "")
    store.faults.append(
        Fault(TransportError("reset"), verb="create", before=lambda: add_claim(store, make_claim, slot, name=name))
    )
    with pytest.raises(SlotTakenError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert len(active_claims(store)) == 1


def test_create_raises_if_api_server_stays_unreachable(factory, clock, store, slot):
    store.faults.append(Fault(TransportError("refused"), times=99))
    with pytest.raises(TransportError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())


def test_create_is_rolled_back_if_conflict_check_fails(factory, clock, store, slot):
    store.faults.append(Fault(UnavailableError("no", status=503), verb="list"))
    with pytest.raises(UnavailableError):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert not store.all(NodeClaim)


def test_create_propagates_admission_denial(factory, clock, store, slot):
    store.faults.append(Fault(ForbiddenError("only one active claim", status=403), verb="create"))
    with pytest.raises(ForbiddenError, match="only one active claim"):
        factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())


def test_release_of_committed_claim_records_end_reason(factory, clock, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready")
    assert factory.release(claim, Reason.NODE_DELETED)
    (deleting,) = store.all(NodeClaim)
    assert deleting.deleting
    assert deleting.metadata.annotations[names.ANNOTATION_END_REASON] == "NodeDeleted"


def test_second_release_writes_nothing(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready")
    factory.release(claim, Reason.NODE_DELETED)
    (deleting,) = store.all(NodeClaim)
    writes = list(store.writes)
    assert factory.release(deleting, Reason.CANCELLED_BY_DECREASE)
    assert store.writes == writes


def stored_drain_timeout(store):
    (claim,) = store.all(NodeClaim)
    return claim.spec.drain_timeout


def test_release_writes_drain_timeout_and_reason_in_one_patch(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready")
    seen = []
    store.faults.append(Fault(verb="delete", before=lambda: seen.extend(store.all(NodeClaim))))
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=timedelta(minutes=2))
    (before,) = seen
    assert before.metadata.annotations[names.ANNOTATION_END_REASON] == "ScheduleEnded"
    assert before.spec.drain_timeout == timedelta(minutes=2)
    assert [verb for verb, *_ in store.writes] == ["patch", "delete"]


@pytest.mark.parametrize(
    ("stored", "requested", "expected"),
    [
        (None, None, None),
        (None, 0, 0),
        (300, None, 300),
        (300, 0, 0),
        (0, 300, 0),
        (300, 300, 300),
        (None, 172800, 86400),
    ],
)
@pytest.mark.parametrize("state", ["live", "deleting", "ended"])
def test_release_keeps_shorter_drain_timeout_and_first_reason(
    factory, store, slot, make_claim, state, stored, requested, expected
):
    ended = {"phase": "failed", "committed": True} if state == "ended" else {"phase": "ready"}
    claim = add_claim(store, make_claim, slot, **ended, deleting=state == "deleting")
    if stored is not None:
        claim = store.change(claim, {"spec": {"drainTimeout": f"{stored}s"}})
    limit = None if requested is None else timedelta(seconds=requested)
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=limit)
    assert stored_drain_timeout(store) == (None if expected is None else timedelta(seconds=expected))
    (found,) = store.all(NodeClaim)
    end_reason = found.metadata.annotations.get(names.ANNOTATION_END_REASON)
    assert end_reason == ("ScheduleEnded" if state == "live" else None), "the first release sets the reason"


def test_release_of_ended_uncommitted_claim_writes_nothing(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="completed", committed=False)
    writes = list(store.writes)
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=timedelta())
    assert store.writes == writes


def test_release_keeps_concurrently_shortened_drain_timeout(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready", deleting=True)
    urgent = {"spec": {"drainTimeout": "0s"}}
    store.faults.append(Fault(verb="patch", before=lambda: store.change(claim, urgent)))
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=timedelta(minutes=5))
    assert stored_drain_timeout(store) == timedelta()


def test_release_raises_if_drain_timeout_cannot_be_written(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready", deleting=True)
    store.faults.append(Fault(TransportError("reset"), verb="patch", times=99))
    with pytest.raises(TransportError):
        factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=timedelta())


def test_release_rereads_claim_after_conflict(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="booting")
    store.change(claim, {"status": {"phase": "ready"}})
    assert factory.release(claim, Reason.NODE_DELETED)
    assert not active_claims(store)


@pytest.mark.parametrize("verb", ["patch", "delete"])
@pytest.mark.parametrize("committed", [False, True])
@pytest.mark.parametrize("error", LOST_REPLIES)
def test_release_succeeds_despite_lost_response(factory, store, slot, make_claim, verb, committed, error):
    claim = add_claim(store, make_claim, slot, phase="ready")
    store.faults.append(Fault(error, verb=verb, committed=committed))
    assert factory.release(claim, Reason.NODE_DELETED)
    (deleting,) = store.all(NodeClaim)
    assert deleting.deleting


@pytest.mark.parametrize("phase", ["pending", "booting"])
def test_only_pending_release_skips_claim_whose_startup_began(factory, store, slot, make_claim, phase):
    claim = add_claim(store, make_claim, slot)
    store.change(claim, {"metadata": {"finalizers": [names.FINALIZER_MACHINE]}, "status": {"phase": phase}})
    assert not factory.release(claim, Reason.CANCELLED_BY_DECREASE, only_pending=True)
    assert len(active_claims(store)) == 1


def test_release_raises_after_repeated_conflicts(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot, phase="ready")
    store.faults.append(Fault(ConflictError("modified", status=409), verb="patch", times=99))
    with pytest.raises(ConflictError):
        factory.release(claim, Reason.NODE_DELETED)
    assert len(active_claims(store)) == 1


def test_release_skips_claim_with_same_name_and_other_uid(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot)
    store.erase(claim)
    add_claim(store, make_claim, slot)
    assert factory.release(claim, Reason.NODE_DELETED)
    assert len(active_claims(store)) == 1


def test_create_does_not_write_slot(factory, clock, store, slot):
    factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert store.get(Node, "w1", "pool").metadata.resource_version == slot.metadata.resource_version


def test_claim_that_is_already_deleted_counts_as_released(factory, store, slot, make_claim):
    claim = add_claim(store, make_claim, slot)
    store.erase(claim)
    assert factory.release(claim, Reason.NODE_DELETED)


def test_release_succeeds_when_only_the_reply_to_the_third_delete_is_lost(factory, store, slot, make_claim):
    lost = TransportError("reset")
    store.faults += [Fault(lost, verb="delete", times=2), Fault(lost, verb="delete", committed=True)]
    assert factory.release(add_claim(store, make_claim, slot), Reason.NODE_DELETED)
    assert not store.all(NodeClaim)


def test_failed_release_is_reported_after_the_other_claims_are_released(factory, store, slot, make_claim):
    claims = [add_claim(store, make_claim, slot, name=name) for name in "ab"]
    store.faults.append(Fault(ForbiddenError("denied", status=403), verb="delete"))
    with pytest.raises(ForbiddenError):
        factory.release_all(claims, Reason.NODE_DELETED)
    assert [claim.name for claim in active_claims(store)] == ["a"]


def test_claim_is_kept_when_a_newer_claim_disappears_before_its_deletion(factory, clock, store, slot, make_claim):
    other = add_claim(store, make_claim, slot, created=clock.now() + timedelta(seconds=1))
    store.faults.append(Fault(verb="delete", before=lambda: store.erase(other)))
    ours = factory.create(slot, MANUAL_REQUEST, read_at=clock.monotonic())
    assert active_claims(store) == [ours]
