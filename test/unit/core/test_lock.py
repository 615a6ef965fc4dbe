"""Who may take a slot's lock over, and when; what is written for it, and how long a lock that says nonsense holds."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind, SlotLocks
from homelab_autoscaler.runtime import ConflictError, PatchTestError
from homelab_autoscaler.slot.lock import read_lock

OURS = "uid-of-our-lease"
WINDOW = 300
DAY = 86400


class Clock:
    def __init__(self, now):
        self.instant = now

    def now(self):
        return self.instant

    def run(self, seconds):
        self.instant += timedelta(seconds=seconds)


class Lease:
    def __init__(self, lease_uid=OURS, transitions=5, identity="me"):
        self.identity, self.transitions, self.lease_uid = identity, transitions, lease_uid


class Slots:
    """The API server as far as one slot's annotations go."""

    def __init__(self, make, marks):
        self._make = make
        self.marks = dict(marks)
        self.version = 1
        self.writes = 0

    def slot(self):
        return self._make.slot(metadata={"annotations": dict(self.marks), "resourceVersion": str(self.version)})

    def patch(self, kind, name, namespace, patch):
        assert kind is Node
        marks = dict(self.marks)
        if isinstance(patch.body, dict):
            metadata = patch.body["metadata"]
            if metadata["resourceVersion"] != str(self.version):
                raise ConflictError("it changed")
            for mark, value in metadata["annotations"].items():
                marks.pop(mark, None) if value is None else marks.update({mark: value})
        else:
            for step in patch.body:
                mark = step["path"].removeprefix("/metadata/annotations/").replace("~1", "/")
                if step["op"] == "test" and marks.get(mark) != step["value"]:
                    raise PatchTestError("the test failed")
                if step["op"] == "remove" and mark not in marks:
                    raise PatchTestError("nothing to remove")
                if step["op"] == "remove":
                    del marks[mark]
                if step["op"] == "add":
                    marks[mark] = step["value"]
        self.marks = marks
        self.version += 1
        self.writes += 1
        return self.slot()


def marks(make, taken=0.0, owner="firmware-flow/0", timeout="300", kind="scale-down", lease=None, **others):
    found = {
        names.ANNOTATION_LOCK: kind,
        names.ANNOTATION_LOCK_OWNER: owner,
        names.ANNOTATION_LOCK_TIMESTAMP: format_time(make.at(taken)) if isinstance(taken, int | float) else taken,
        names.ANNOTATION_LOCK_TIMEOUT: timeout,
        names.ANNOTATION_LOCK_LEASE: lease,
        **others,
    }
    return {mark: value for mark, value in found.items() if value is not None}


def world(make, annotations, lease=None):
    clock = Clock(make.now)
    slots = Slots(make, annotations)
    return slots, SlotLocks(slots, clock, lease or Lease(), WINDOW, DAY), clock


def held_for(make, annotations, lease=None):
    """Seconds until the lock is ours to take, first sight included; 0 for at once."""
    slots, locks, clock = world(make, annotations, lease)
    locks.record_first_seen(slots.slot())
    refused = locks.conflict(slots.slot())
    if refused is None:
        return 0
    seconds = (refused.until - clock.now()).total_seconds()
    clock.run(seconds - 1)
    assert locks.conflict(slots.slot()) is not None
    clock.run(1)
    assert locks.conflict(slots.slot()) is None
    return seconds


@pytest.mark.requirement("CLAIM-170", "STATE-104")
@pytest.mark.parametrize(
    ("owner", "lease", "ours"),
    [
        ("me/5", f"{OURS}/me/5", True),
        ("you/4", f"{OURS}/you/4", True),
        ("you/0", f"{OURS}/you/0", True),
        ("you/5", f"{OURS}/you/5", False),
        ("you/9", f"{OURS}/you/9", False),
        ("you/4", "uid-of-another-lease/you/4", False),
        ("you/4", None, False),
        ("you/4", f"{OURS}/me/3", False),
        ("you/4", OURS, False),
        ("you", f"{OURS}/you", False),
        ("you/²", f"{OURS}/you/²", False),
        ("firmware-flow/0", None, False),
        ("firmware-flow/0", f"{OURS}/you/4", False),
        ("node-controller", None, False),
    ],
    ids=[
        "our own",
        "of the leader before us",
        "of the first leader of all",
        "of another in the same term",
        "of a later leader",
        "of another installation, or of a Lease that was made anew",
        "in the format that names no Lease",
        "taken over by a version that knows of no Lease",
        "bound to no owner",
        "without a number",
        "with a number that is none",
        "of another tool",
        "of another tool that left our mark where it was",
        "as the first version wrote it",
    ],
)
def test_only_a_leader_before_us_in_our_own_lease_is_a_predecessor(make, owner, lease, ours):
    assert held_for(make, marks(make, owner=owner, lease=lease)) == (0 if ours else 300)


def test_without_an_election_nobody_is_a_predecessor(make):
    alone = Lease(lease_uid="", transitions=7)
    assert held_for(make, marks(make, owner="you/0", lease="/you/0"), alone) == 300
    assert held_for(make, marks(make, owner="you/0"), alone) == 300


@pytest.mark.requirement("CLAIM-170")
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
def test_a_lock_that_can_be_read_holds_as_it_says_and_at_most_a_day(make, taken, timeout, seconds):
    assert held_for(make, marks(make, taken, timeout=timeout)) == seconds


UNREADABLE = {
    "no timestamp": {"taken": None},
    "a timestamp that is none": {"taken": "yesterday"},
    "a timestamp without a zone": {"taken": "2026-03-04T09:00:00"},
    "a timestamp at the end of the calendar": {"taken": "9999-12-31T23:59:59Z"},
    "no timeout": {"timeout": None},
    "a timeout with a unit": {"timeout": "5m"},
    "zero": {"timeout": "0"},
    "less than zero": {"timeout": "-1"},
    "not a number": {"timeout": "nan"},
    "without an end": {"timeout": "inf"},
    "beyond all numbers": {"timeout": "9" * 5000},
    "nothing at all": {"timeout": ""},
    "no owner": {"owner": None},
    "an empty owner": {"owner": " "},
    "an operation without a name": {"kind": ""},
    "nothing but the operation": {"owner": None, "taken": None, "timeout": None, "kind": "firmware"},
}


@pytest.mark.requirement("STATE-112")
@pytest.mark.parametrize("broken", UNREADABLE.values(), ids=UNREADABLE)
def test_a_lock_that_cannot_be_read_holds_one_window_from_its_first_sight(make, broken):
    assert held_for(make, marks(make, **broken)) == WINDOW


@pytest.mark.requirement("STATE-112")
@pytest.mark.parametrize("broken", UNREADABLE.values(), ids=UNREADABLE)
def test_a_restart_does_not_extend_a_lock_that_cannot_be_read(make, broken):
    slots, locks, clock = world(make, marks(make, **broken))
    locks.record_first_seen(slots.slot())
    assert slots.writes == 1
    for minute in range(1, 5):
        clock.run(60)
        again = SlotLocks(slots, clock, Lease(transitions=5 + minute), WINDOW, DAY)
        again.record_first_seen(slots.slot())
        refused = again.conflict(slots.slot())
        assert (refused.until - clock.now()).total_seconds() == WINDOW - 60 * minute
    clock.run(60)
    assert again.conflict(slots.slot()) is None
    assert slots.writes == 1, "one write per lock"


def test_a_lock_that_says_no_owner_but_for_how_long_is_given_that_time(make):
    assert held_for(make, marks(make, owner=None, timeout="3600")) == 3600
    assert held_for(make, marks(make, -4000, owner=None, timeout="3600")) == WINDOW


def test_nonsense_that_is_written_anew_every_minute_is_waited_out_once(make):
    slots, locks, clock = world(make, marks(make, timeout="5m", taken="now"))
    for minute in range(5):
        locks.record_first_seen(slots.slot())
        assert locks.conflict(slots.slot()) is not None
        slots.marks |= marks(make, timeout="5m", taken=f"now, the {minute + 2}nd time")
        clock.run(60)
    taken = locks.acquire(slots.slot(), LockKind.SCALE_UP)
    assert locks.holds(taken, LockKind.SCALE_UP)
    slots.marks |= marks(make, timeout="5m", taken="now, again")
    assert locks.conflict(slots.slot()) is None, "its author was waited out"
    locks.acquire(slots.slot(), LockKind.SCALE_UP)
    assert locks.release(slots.slot()).metadata.annotations == {}


def test_a_lock_that_is_renewed_by_a_clock_that_is_ahead_is_held_while_it_is_renewed(make):
    slots, locks, clock = world(make, marks(make, 3600))
    for minute in range(20):
        locks.record_first_seen(slots.slot())
        assert locks.conflict(slots.slot()) is not None
        clock.run(60)
        slots.marks |= marks(make, 3600 + 60 * minute)
    locks.record_first_seen(slots.slot())
    clock.run(WINDOW)
    locks.record_first_seen(slots.slot())
    assert locks.conflict(slots.slot()) is None


def test_the_sight_of_a_lock_that_is_gone_says_nothing_of_the_next_one(make):
    slots, locks, clock = world(make, marks(make, timeout="5m"))
    locks.record_first_seen(slots.slot())
    slots.marks = {mark: value for mark, value in slots.marks.items() if mark == names.ANNOTATION_LOCK_SEEN}
    clock.run(DAY)
    assert locks.record_first_seen(slots.slot()).metadata.annotations == {}
    slots.marks = marks(make, timeout="5m")
    locks.record_first_seen(slots.slot())
    assert (locks.conflict(slots.slot()).until - clock.now()).total_seconds() == WINDOW


@pytest.mark.parametrize("sight", ["", "soon", "2999-01-01T00:00:00Z", "x y", "2031-01-01T00:00:00Z 00000000"])
def test_a_first_sight_that_somebody_wrote_is_kept_anew(make, sight):
    slots, locks, clock = world(make, marks(make, timeout="5m", **{names.ANNOTATION_LOCK_SEEN: sight}))
    locks.record_first_seen(slots.slot())
    assert (locks.conflict(slots.slot()).until - clock.now()).total_seconds() == WINDOW
    assert slots.writes == 1


@pytest.mark.parametrize(
    "annotations", [{}, {"owner": "you/4", "lease": f"{OURS}/you/4", "timeout": "5m"}, {"taken": -5}]
)
def test_nothing_is_written_for_a_lock_that_is_clear_or_ours_or_not_there(make, annotations):
    slots, locks, _ = world(make, marks(make, **annotations) if annotations else {})
    locks.record_first_seen(slots.slot())
    assert slots.writes == 0


def test_a_refusal_says_whose_lock_it_is_until_when_and_what_cannot_be_read(make):
    slots, locks, _ = world(make, marks(make, timeout="5m"))
    with pytest.raises(LockHeldError) as caught:
        locks.acquire(slots.slot(), LockKind.SCALE_UP)
    text = str(caught.value)
    assert "scale-down by firmware-flow/0" in text
    assert f'{names.ANNOTATION_LOCK_TIMEOUT} "5m"' in text
    assert format_time(make.at(WINDOW)) in text
    assert slots.writes == 0


@pytest.mark.parametrize("value", ["x" * 5000, "a\x1b[31mred", "two\nlines"])
def test_a_refusal_quotes_others_in_one_short_line(make, value):
    slots, locks, _ = world(make, marks(make, owner=value, timeout=value, kind=value))
    text = str(locks.conflict(slots.slot()))
    assert text.isprintable()
    assert len(text) < 600


class TestTheFormat:
    def test_is_the_one_that_other_tools_read_with_our_lease_beside_it(self, make):
        slots, locks, clock = world(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        assert slots.marks == {
            "homelab-autoscaler.dev/operation-lock": "scale-down",
            "homelab-autoscaler.dev/lock-owner": "me/5",
            "homelab-autoscaler.dev/lock-timestamp": format_time(clock.now()),
            "homelab-autoscaler.dev/lock-timeout": "300",
            "infra.homecluster.dev/lock-lease": f"{OURS}/me/5",
        }

    def test_names_no_lease_without_an_election(self, make):
        stale = {names.ANNOTATION_LOCK_LEASE: f"{OURS}/you/4"}
        slots, locks, _ = world(make, stale, Lease(lease_uid="", transitions=0))
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        assert names.ANNOTATION_LOCK_LEASE not in slots.marks

    def test_is_taken_over_by_the_next_leader_of_the_same_lease_at_once(self, make):
        slots, locks, clock = world(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        following = SlotLocks(slots, clock, Lease(transitions=6, identity="you"), WINDOW, DAY)
        following.renew(slots.slot(), LockKind.SCALE_DOWN)
        assert read_lock(slots.slot()).holder == ("you", 6)
        assert following.holds(slots.slot(), LockKind.SCALE_DOWN)

    def test_is_waited_out_by_a_leader_of_a_lease_that_was_made_anew(self, make):
        slots, locks, clock = world(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        following = SlotLocks(slots, clock, Lease("uid-of-the-new-one", 6, "you"), WINDOW, DAY)
        assert (following.conflict(slots.slot()).until - clock.now()).total_seconds() == WINDOW

    def test_stays_ours_when_our_own_lease_is_made_anew_under_us(self, make):
        slots, locks, clock = world(make, {})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN)
        again = SlotLocks(slots, clock, Lease("uid-of-the-new-one"), WINDOW, DAY)
        clock.run(200)
        again.renew(slots.slot(), LockKind.SCALE_DOWN)
        assert slots.marks[names.ANNOTATION_LOCK_LEASE] == "uid-of-the-new-one/me/5"


class TestAnUnlock:
    def test_takes_off_every_mark_of_the_lock_whatever_a_hand_has_removed(self, make):
        slots, locks, _ = world(make, {"other": "kept"})
        locks.acquire(slots.slot(), LockKind.SCALE_DOWN, {"beside": "yes"})
        del slots.marks[names.ANNOTATION_LOCK_TIMESTAMP]
        found = locks.release(slots.slot(), {"beside": None, "after": "yes"})
        assert found.metadata.annotations == {"other": "kept", "after": "yes"}

    def test_writes_nothing_beside_it_if_the_lock_is_somebody_elses(self, make):
        slots, locks, _ = world(make, marks(make))
        found = locks.release(slots.slot(), {"after": "yes"})
        assert found.metadata.annotations == marks(make)
        assert slots.writes == 0

    def test_of_a_lock_that_no_operation_stands_behind_needs_no_owner(self, make):
        slots, locks, clock = world(make, marks(make, owner=None))
        locks.record_first_seen(slots.slot())
        assert not locks.clear_stale(slots.slot())
        clock.run(WINDOW)
        assert locks.clear_stale(slots.slot())
        assert slots.marks == {}

    def test_leaves_a_lock_alone_that_was_renewed_unseen(self, make):
        slots, locks, clock = world(make, marks(make))
        clock.run(WINDOW)
        seen = slots.slot()
        slots.patch(Node, "m", "lab", type("Patch", (), {"body": []})())
        assert locks.clear_stale(seen)
        assert slots.marks == marks(make)


@pytest.mark.parametrize(("ahead", "unclear"), [(-10, False), (2, False), (3, True)])
def test_lock_timestamp_is_trusted_up_to_two_seconds_in_the_future(make, ahead, unclear):
    assert read_lock(make.slot(metadata={"annotations": marks(make, ahead)})).needs_first_seen(make.now) is unclear


def test_lock_description_truncates_a_long_owner(make):
    lock = read_lock(make.slot(metadata={"annotations": marks(make, owner="x" * 80)}))
    assert lock.describe() == "scale-down by " + "x" * 80
    assert "x" * 81 not in read_lock(make.slot(metadata={"annotations": marks(make, owner="x" * 81)})).describe()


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
    before = marks(make, taken, owner="me/5", timeout=timeout)
    slots, locks, _ = world(make, before)
    getattr(locks, extend)(slots.slot(), LockKind.SCALE_DOWN)
    assert slots.marks == (marks(make, owner="me/5", lease=f"{OURS}/me/5") if renewed else before)


@pytest.mark.parametrize("lock", [{"owner": "me/5", "kind": "scale-up"}, {"owner": "other/0"}])
def test_lock_of_another_operation_or_owner_is_not_held_or_renewed(make, lock):
    slots, locks, _ = world(make, marks(make, -200, **lock))
    assert not locks.holds(slots.slot(), LockKind.SCALE_DOWN)
    locks.renew(slots.slot(), LockKind.SCALE_DOWN)
    assert slots.marks == marks(make, -200, **lock)


@pytest.mark.parametrize(("owner", "unlocked"), [("me/5", True), ("other/0", False)])
def test_result_of_an_operation_is_recorded_regardless_of_the_lock_owner(make, owner, unlocked):
    slots, locks, _ = world(make, marks(make, owner=owner))
    locks.release_and_annotate(slots.slot(), {"result": "done"})
    assert slots.marks == {**({} if unlocked else marks(make, owner=owner)), "result": "done"}
