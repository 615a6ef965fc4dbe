"""The slot's operation lock: annotation format, acquisition, renewal and expiry of malformed locks."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind, SlotLocks
from homelab_autoscaler.runtime import ConflictError, PatchTestError
from homelab_autoscaler.slot.lock import read_lock

OUR_LEASE_UID = "uid-of-our-lease"
WINDOW = 300
"""The default lock timeout in seconds."""
DAY = 86400


class Clock:
    def __init__(self, now):
        self.current_time = now

    def now(self):
        return self.current_time

    def advance(self, seconds):
        self.current_time += timedelta(seconds=seconds)


class Lease:
    def __init__(self, lease_uid=OUR_LEASE_UID, transitions=5, identity="me"):
        self.identity, self.transitions, self.lease_uid = identity, transitions, lease_uid


class FakeSlotClient:
    """A fake API server that stores the annotations of one slot."""

    def __init__(self, make, annotations):
        self._make = make
        self.annotations = dict(annotations)
        self.version = 1
        self.writes = 0

    def slot(self):
        return self._make.slot(metadata={"annotations": dict(self.annotations), "resourceVersion": str(self.version)})

    def patch(self, kind, name, namespace, patch):
        assert kind is Node
        updated = dict(self.annotations)
        if isinstance(patch.body, dict):
            metadata = patch.body["metadata"]
            if metadata["resourceVersion"] != str(self.version):
                raise ConflictError("it changed")
            for key, value in metadata["annotations"].items():
                if value is None:
                    updated.pop(key, None)
                else:
                    updated[key] = value
        else:
            for step in patch.body:
                key = step["path"].removeprefix("/metadata/annotations/").replace("~1", "/")
                if step["op"] == "test" and updated.get(key) != step["value"]:
                    raise PatchTestError("the test failed")
                if step["op"] == "remove" and key not in updated:
                    raise PatchTestError("nothing to remove")
                if step["op"] == "remove":
                    del updated[key]
                if step["op"] == "add":
                    updated[key] = step["value"]
        self.annotations = updated
        self.version += 1
        self.writes += 1
        return self.slot()


def lock_annotations(make, taken=0.0, owner="firmware-flow/0", timeout="300", kind="scale-down", lease=None, **others):
    """Return the annotations of a lock acquired at `taken` (seconds or literal text). None omits an annotation."""
    found = {
        names.ANNOTATION_LOCK: kind,
        names.ANNOTATION_LOCK_OWNER: owner,
        names.ANNOTATION_LOCK_TIMESTAMP: format_time(make.at(taken)) if isinstance(taken, int | float) else taken,
        names.ANNOTATION_LOCK_TIMEOUT: timeout,
        names.ANNOTATION_LOCK_LEASE: lease,
        **others,
    }
    return {key: value for key, value in found.items() if value is not None}


def set_up_locks(make, annotations, lease=None):
    clock = Clock(make.now)
    slots = FakeSlotClient(make, annotations)
    return slots, SlotLocks(slots, clock, lease or Lease(), WINDOW, DAY), clock


def seconds_until_free(make, annotations, lease=None):
    """Return the seconds from first seeing the lock until it can be acquired, or 0 if it is free at once."""
    slots, locks, clock = set_up_locks(make, annotations, lease)
    locks.conflict(slots.slot())
    blocker = locks.conflict(slots.slot())
    if blocker is None:
        return 0
    seconds = (blocker.until - clock.now()).total_seconds()
    clock.advance(seconds - 1)
    assert locks.conflict(slots.slot()) is not None
    clock.advance(1)
    assert locks.conflict(slots.slot()) is None
    return seconds


@pytest.mark.parametrize(
    ("owner", "lease", "ours"),
    [
        ("me/5", f"{OUR_LEASE_UID}/me/5", True),
        ("you/4", f"{OUR_LEASE_UID}/you/4", True),
        ("you/0", f"{OUR_LEASE_UID}/you/0", True),
        ("you/5", f"{OUR_LEASE_UID}/you/5", False),
        ("you/9", f"{OUR_LEASE_UID}/you/9", False),
        ("you/4", "uid-of-another-lease/you/4", False),
        ("you/4", None, False),
        ("you/4", f"{OUR_LEASE_UID}/me/3", False),
        ("you/4", OUR_LEASE_UID, False),
        ("you", f"{OUR_LEASE_UID}/you", False),
        ("you/²", f"{OUR_LEASE_UID}/you/²", False),
        ("firmware-flow/0", None, False),
        ("firmware-flow/0", f"{OUR_LEASE_UID}/you/4", False),
        ("node-controller", None, False),
    ],
    ids=[
        "our own",
        "of the leader before us",
        "of the first leader of all",
        "of another in the same term",
        "of a later leader",
        "of another installation, or of a recreated Lease",
        "whose Lease annotation names no Lease",
        "acquired without leader election",
        "bound to no owner",
        "without a number",
        "with an invalid number",
        "of another tool",
        "of another tool that kept our Lease annotation",
        "of homecluster-dev/homelab-autoscaler",
    ],
)
def test_only_lock_of_earlier_leader_of_same_lease_is_acquired_at_once(make, owner, lease, ours):
    assert seconds_until_free(make, lock_annotations(make, owner=owner, lease=lease)) == (0 if ours else 300)


def test_lock_is_not_acquired_without_leader_election(make):
    no_lease = Lease(lease_uid="", transitions=7)
    assert seconds_until_free(make, lock_annotations(make, owner="you/0", lease="/you/0"), no_lease) == 300
    assert seconds_until_free(make, lock_annotations(make, owner="you/0"), no_lease) == 300


@pytest.mark.parametrize(
    ("taken", "timeout", "seconds"),
    [
        (-10, "300", 290),
        (-299, "300", 1),
        (-300, "300", 0),
        (-3600, "300", 0),
        (0, "0.5", 0.5),
        (-100, "3600", 3500),
        (0, "172800", DAY),
        (-10, "1e30", DAY - 10),
        (-DAY, "1e30", 0),
        (1, "300", 301),
        (5, "300", 300),
        (365 * DAY, "300", 300),
        (365 * DAY, "1e30", DAY),
    ],
)
def test_valid_lock_expires_after_its_timeout_capped_at_one_day(make, taken, timeout, seconds):
    assert seconds_until_free(make, lock_annotations(make, taken, timeout=timeout)) == seconds


MALFORMED_LOCKS = {
    "no timestamp": {"taken": None},
    "an invalid timestamp": {"taken": "yesterday"},
    "a timestamp without a zone": {"taken": "2026-03-04T09:00:00"},
    "a timestamp at the end of the calendar": {"taken": "9999-12-31T23:59:59Z"},
    "no timeout": {"timeout": None},
    "a timeout with a unit": {"timeout": "5m"},
    "zero": {"timeout": "0"},
    "less than zero": {"timeout": "-1"},
    "not a number": {"timeout": "nan"},
    "an infinite timeout": {"timeout": "inf"},
    "a huge timeout": {"timeout": "9" * 5000},
    "nothing at all": {"timeout": ""},
    "no owner": {"owner": None},
    "an empty owner": {"owner": " "},
    "an operation without a name": {"kind": ""},
    "nothing but the operation": {"owner": None, "taken": None, "timeout": None, "kind": "firmware"},
}


@pytest.mark.parametrize("broken", MALFORMED_LOCKS.values(), ids=MALFORMED_LOCKS)
def test_malformed_lock_expires_one_window_after_first_seen(make, broken):
    assert seconds_until_free(make, lock_annotations(make, **broken)) == WINDOW


def test_lock_without_owner_keeps_its_valid_timeout(make):
    assert seconds_until_free(make, lock_annotations(make, owner=None, timeout="3600")) == 3600
    assert seconds_until_free(make, lock_annotations(make, -4000, owner=None, timeout="3600")) == WINDOW


def test_rewriting_malformed_lock_does_not_extend_it(make):
    slots, locks, clock = set_up_locks(make, lock_annotations(make, timeout="5m", taken="now"))
    for minute in range(5):
        locks.conflict(slots.slot())
        assert locks.conflict(slots.slot()) is not None
        slots.annotations |= lock_annotations(make, timeout="5m", taken=f"now, the {minute + 2}nd time")
        clock.advance(60)
    taken = locks.acquire(slots.slot(), LockKind.SCALE_UP)
    assert locks.holds(taken, LockKind.SCALE_UP)
    slots.annotations |= lock_annotations(make, timeout="5m", taken="now, again")
    assert locks.conflict(slots.slot()) is None, "the timeout for this owner has already passed"
    locks.acquire(slots.slot(), LockKind.SCALE_UP)
    assert locks.release(slots.slot()).metadata.annotations == {}


def test_lock_with_future_timestamp_holds_while_it_is_renewed(make):
    slots, locks, clock = set_up_locks(make, lock_annotations(make, 3600))
    for minute in range(20):
        locks.conflict(slots.slot())
        assert locks.conflict(slots.slot()) is not None
        clock.advance(60)
        slots.annotations |= lock_annotations(make, 3600 + 60 * minute)
    locks.conflict(slots.slot())
    clock.advance(WINDOW)
    locks.conflict(slots.slot())
    assert locks.conflict(slots.slot()) is None


def test_lock_error_names_owner_expiry_and_malformed_annotation(make):
    slots, locks, _ = set_up_locks(make, lock_annotations(make, timeout="5m"))
    with pytest.raises(LockHeldError) as caught:
        locks.acquire(slots.slot(), LockKind.SCALE_UP)
    text = str(caught.value)
    assert "scale-down by firmware-flow/0" in text
    assert f'{names.ANNOTATION_LOCK_TIMEOUT} "5m"' in text
    assert format_time(make.at(WINDOW)) in text
    assert slots.writes == 0


@pytest.mark.parametrize("value", ["x" * 5000, "a\x1b[31mred", "two\nlines"])
def test_lock_error_is_one_short_printable_line(make, value):
    slots, locks, _ = set_up_locks(make, lock_annotations(make, owner=value, timeout=value, kind=value))
    text = str(locks.conflict(slots.slot()))
    assert text.isprintable()
    assert len(text) < 600


class TestLockFormat:
    def test_acquire_writes_shared_annotations_and_lease(self, make):
        slots, locks, clock = set_up_locks(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        assert slots.annotations == {
            "homelab-autoscaler.dev/operation-lock": "scale-down",
            "homelab-autoscaler.dev/lock-owner": "me/5",
            "homelab-autoscaler.dev/lock-timestamp": format_time(clock.now()),
            "homelab-autoscaler.dev/lock-timeout": "300",
            "infra.homecluster.dev/lock-lease": f"{OUR_LEASE_UID}/me/5",
        }

    def test_lease_annotation_is_removed_without_leader_election(self, make):
        stale = {names.ANNOTATION_LOCK_LEASE: f"{OUR_LEASE_UID}/you/4"}
        slots, locks, _ = set_up_locks(make, stale, Lease(lease_uid="", transitions=0))
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        assert names.ANNOTATION_LOCK_LEASE not in slots.annotations

    def test_next_leader_of_same_lease_acquires_lock_at_once(self, make):
        slots, locks, clock = set_up_locks(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        next_leader = SlotLocks(slots, clock, Lease(transitions=6, identity="you"), WINDOW, DAY)
        next_leader.renew(slots.slot(), LockKind.SCALE_DOWN)
        assert read_lock(slots.slot()).owner == "you/6"
        assert next_leader.holds(slots.slot(), LockKind.SCALE_DOWN)

    def test_leader_of_recreated_lease_waits_for_expiry(self, make):
        slots, locks, clock = set_up_locks(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        next_leader = SlotLocks(slots, clock, Lease("uid-of-the-new-one", 6, "you"), WINDOW, DAY)
        assert (next_leader.conflict(slots.slot()).until - clock.now()).total_seconds() == WINDOW

    def test_owner_keeps_lock_when_its_lease_is_recreated(self, make):
        slots, locks, clock = set_up_locks(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        restarted = SlotLocks(slots, clock, Lease("uid-of-the-new-one"), WINDOW, DAY)
        clock.advance(200)
        restarted.renew(slots.slot(), LockKind.SCALE_DOWN)
        assert slots.annotations[names.ANNOTATION_LOCK_LEASE] == "uid-of-the-new-one/me/5"


class TestUnlock:
    def test_release_removes_remaining_annotations_of_partial_lock(self, make):
        slots, locks, _ = set_up_locks(make, {"other": "kept"})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN, {"beside": "yes"})
        del slots.annotations[names.ANNOTATION_LOCK_TIMESTAMP]
        found = locks.release(slots.slot(), {"beside": None, "after": "yes"})
        assert found.metadata.annotations == {"other": "kept", "after": "yes"}

    def test_release_of_foreign_lock_writes_nothing(self, make):
        slots, locks, _ = set_up_locks(make, lock_annotations(make))
        found = locks.release(slots.slot(), {"after": "yes"})
        assert found.metadata.annotations == lock_annotations(make)
        assert slots.writes == 0

    def test_stale_lock_without_owner_is_cleared_after_window(self, make):
        slots, locks, clock = set_up_locks(make, lock_annotations(make, owner=None))
        locks.conflict(slots.slot())
        assert not locks.clear_stale(slots.slot())
        clock.advance(WINDOW)
        assert locks.clear_stale(slots.slot())
        assert slots.annotations == {}

    def test_clear_stale_keeps_concurrently_renewed_lock(self, make):
        slots, locks, clock = set_up_locks(make, lock_annotations(make))
        clock.advance(WINDOW)
        seen = slots.slot()
        slots.patch(Node, "m", "lab", type("Patch", (), {"body": []})())
        assert locks.clear_stale(seen)
        assert slots.annotations == lock_annotations(make)


@pytest.mark.parametrize(("seconds_ahead", "needs_first_seen"), [(-10, False), (2, False), (3, True)])
def test_lock_timestamp_is_trusted_up_to_two_seconds_in_the_future(make, seconds_ahead, needs_first_seen):
    assert (
        read_lock(make.slot(metadata={"annotations": lock_annotations(make, seconds_ahead)})).needs_first_seen(make.now)
        is needs_first_seen
    )


def test_lock_description_truncates_a_long_owner(make):
    lock = read_lock(make.slot(metadata={"annotations": lock_annotations(make, owner="x" * 80)}))
    assert lock.describe() == "scale-down by " + "x" * 80
    assert (
        "x" * 81
        not in read_lock(make.slot(metadata={"annotations": lock_annotations(make, owner="x" * 81)})).describe()
    )


@pytest.mark.parametrize("extend", ["renew", "acquire"])
@pytest.mark.parametrize(
    ("taken", "timeout", "renewed"),
    [
        (-149, "300", False),
        (-150, "300", True),
        (-151, "3600", True),
        (-50, "100", True),
        (-1, None, True),
        (None, "300", True),
    ],
)
def test_own_lock_is_renewed_after_half_of_its_timeout(make, extend, taken, timeout, renewed):
    before = lock_annotations(make, taken, owner="me/5", timeout=timeout)
    slots, locks, _ = set_up_locks(make, before)
    getattr(locks, extend)(slots.slot(), LockKind.SCALE_DOWN)
    assert slots.annotations == (
        lock_annotations(make, owner="me/5", lease=f"{OUR_LEASE_UID}/me/5") if renewed else before
    )


@pytest.mark.parametrize("lock", [{"owner": "me/5", "kind": "scale-up"}, {"owner": "other/0"}])
def test_lock_of_another_operation_or_owner_is_not_held_or_renewed(make, lock):
    slots, locks, _ = set_up_locks(make, lock_annotations(make, -200, **lock))
    assert not locks.holds(slots.slot(), LockKind.SCALE_DOWN)
    locks.renew(slots.slot(), LockKind.SCALE_DOWN)
    assert slots.annotations == lock_annotations(make, -200, **lock)


@pytest.mark.parametrize(("owner", "unlocked"), [("me/5", True), ("other/0", False)])
def test_result_of_an_operation_is_recorded_regardless_of_the_lock_owner(make, owner, unlocked):
    slots, locks, _ = set_up_locks(make, lock_annotations(make, owner=owner))
    locks.release_and_annotate(slots.slot(), {"result": "done"})
    assert slots.annotations == {**({} if unlocked else lock_annotations(make, owner=owner)), "result": "done"}
