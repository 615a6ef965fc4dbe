"""Parsing of a pool's freeze annotation, and how a freeze pauses claim deadlines."""

from datetime import timedelta

import pytest

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.rules import pause
from homelab_autoscaler.lifecycle.rules.pause import updated_claim_pause
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot.record import Boot, State
from homelab_autoscaler.slot.freeze import Freeze, FreezeCause, find_active_freeze
from homelab_autoscaler.slot.paused_timers import PausedTimers


@pytest.fixture
def make_pool():
    def build(value=None):
        annotations = {} if value is None else {Freeze.annotation: value}
        return Group.from_json(
            {"metadata": {"name": "rack", "namespace": "lab", "annotations": annotations}, "spec": {}}
        )

    return build


@pytest.fixture
def make_frozen_pool(make_pool, make):
    """Return a builder for a pool that is frozen between two times, given in seconds."""
    return lambda since, until: make_pool(Freeze(make.at(until), make.at(since), "router").serialize())


def pending_claim(make, deadline=600, paused=None, **fields):
    annotations = {PausedTimers.annotation: paused.serialize()} if paused else {}
    at = format_time(make.at(deadline)) if deadline is not None else None
    return make.claim(spec={"deadlineAt": at}, annotations=annotations, **fields)


def test_freeze_round_trips_through_annotation(make, make_pool):
    freeze = Freeze(make.at(60), make.at(0), 'the "new" breaker, größer')
    assert Freeze.read(make_pool(freeze.serialize())) == freeze


def test_freeze_ends_exactly_at_its_end_time(make, make_frozen_pool):
    group = make_frozen_pool(0, 60)
    assert find_active_freeze(group, make.at(59.9)).message == "pool rack is frozen until 2026-03-04T09:39:15Z: router"
    assert find_active_freeze(group, make.at(60)) is None
    assert find_active_freeze(group, make.at(61)) is None
    assert find_active_freeze(None, make.at(0)) is None


@pytest.mark.parametrize(
    "value",
    ["", "soon", "12", "null", "[1]", "{}", '{"until": "18:00"}', '{"until": "2026-03-04T18:00:00"}', "[" * 99999],
)
def test_invalid_annotation_freezes_pool_and_is_quoted(make, make_pool, value):
    found = find_active_freeze(make_pool(value), make.at(0))
    assert (found.cause, found.until) == (FreezeCause.UNREADABLE, None)
    assert value[:100] in found.message
    assert len(found.message) < 500


def test_freeze_reason_is_reduced_to_one_short_line(make, make_pool):
    text = find_active_freeze(
        make_pool(Freeze(make.at(60), reason="a\nb\x1b[31m" + "x" * 5000).serialize()), make.at(0)
    ).message
    assert text.isprintable()
    assert len(text) < 500


@pytest.mark.parametrize("operation", [Operation.START_NODE, Operation.SHUTDOWN_NODE])
def test_uncached_check_rejects_every_job_in_frozen_pool(make, make_frozen_pool, operation):
    is_startup = operation is Operation.START_NODE
    claim = make.claim(phase="booting" if is_startup else "ready", committed=True, deleting=not is_startup, attempt=1)
    job = make.job("startup" if is_startup else "shutdown", suspended=True)
    node = None if is_startup else make.node()
    boot = Boot() if is_startup else Boot(State.UP, since=make.at(-3600))
    slot = make.slot(metadata={"annotations": boot.to_annotation()})

    def rejection_reason(group, at=10):
        snapshot = make.snapshot(claim, jobs=[job], node=node, slot=slot, group=group, at=at)
        blocked = first_blocker(GuardInput(operation, snapshot, Settings(), OperatorState(), claim.uid, job))
        return blocked.message if blocked else ""

    assert rejection_reason(None) == ""
    assert rejection_reason(make_frozen_pool(0, 60)).startswith(
        "pool rack is frozen until 2026-03-04T09:39:15Z: router"
    )
    assert rejection_reason(make_frozen_pool(0, 60), at=60) == ""


def deadline_pause(make, claim, group, at):
    return updated_claim_pause(make.snapshot(claim, group=group, at=at), claim, Settings())


def timeout_start(make, since, claim, group, at):
    return pause.timeout_start(make.snapshot(*filter(None, [claim]), group=group, at=at), make.at(since))


def test_deadline_resumes_with_remaining_time_after_freeze(make, make_frozen_pool):
    """A deadline at 600 has 500 s left when the freeze starts at 100, so it moves to 1000 + 500."""
    found = deadline_pause(make, pending_claim(make, 600), make_frozen_pool(100, 1000), 130)
    assert found == PausedTimers(make.at(1000), timedelta(seconds=500))
    assert found.deadline == make.at(1500)
    after = pending_claim(make, 1500, found)
    for now in (140, 999, 1001, 1499):
        assert deadline_pause(make, after, make_frozen_pool(100, 1000), now) is None, "written once"


def test_claim_created_during_freeze_gets_full_time_afterwards(make, make_frozen_pool):
    found = deadline_pause(make, pending_claim(make, 900, created=200), make_frozen_pool(100, 1000), 201)
    assert found == PausedTimers(make.at(1000), timedelta(seconds=700))


def test_early_unfreeze_moves_deadline_earlier(make, make_pool, make_frozen_pool):
    claim = pending_claim(make, 1500, PausedTimers(make.at(1000), timedelta(seconds=500)))
    for group in (make_pool(), make_frozen_pool(100, 400)):
        assert deadline_pause(make, claim, group, 400) == PausedTimers(make.at(400), timedelta(seconds=500))


def test_extending_freeze_preserves_remaining_time(make, make_frozen_pool):
    claim = pending_claim(make, 1500, PausedTimers(make.at(1000), timedelta(seconds=500)))
    assert deadline_pause(make, claim, make_frozen_pool(100, 3000), 900) == PausedTimers(
        make.at(3000), timedelta(seconds=500)
    )
    assert deadline_pause(make, claim, make_frozen_pool(100, 3000), 1200) == PausedTimers(
        make.at(3000), timedelta(seconds=500)
    )


def test_deadline_keeps_running_between_two_freezes(make, make_frozen_pool):
    claim = pending_claim(make, 1500, PausedTimers(make.at(1000), timedelta(seconds=500)))
    assert deadline_pause(make, claim, make_frozen_pool(1200, 3000), 1201) == PausedTimers(
        make.at(3000), timedelta(seconds=300)
    )


def test_freeze_noticed_only_after_its_end_still_extends_deadline(make, make_frozen_pool):
    assert deadline_pause(make, pending_claim(make, 600), make_frozen_pool(100, 1000), 1200).deadline == make.at(1500)
    assert deadline_pause(make, pending_claim(make, 1600, created=1000), make_frozen_pool(100, 1000), 1200) is None, (
        "the claim was created after the freeze"
    )
    assert deadline_pause(make, pending_claim(make, 1700, created=1100), make_frozen_pool(100, 1000), 1200) is None


def test_deadline_missed_before_freeze_is_not_extended(make, make_frozen_pool):
    assert deadline_pause(make, pending_claim(make, 90), make_frozen_pool(100, 1000), 130) is None


def test_freeze_adds_no_deadline_to_claim_without_one(make, make_frozen_pool):
    found = deadline_pause(make, pending_claim(make, None), make_frozen_pool(100, 1000), 130)
    assert (found.until, found.deadline) == (make.at(1000), None)


def test_open_ended_freeze_is_recorded_once_and_ends_with_annotation(make, make_pool):
    found = deadline_pause(make, pending_claim(make, 600), make_pool("?"), 100)
    claim = pending_claim(make, 999, found)
    assert deadline_pause(make, claim, make_pool("?"), 86400) is None
    assert deadline_pause(make, claim, make_pool(), 86400) == PausedTimers(make.at(86400), timedelta(seconds=500))


@pytest.mark.parametrize("value", ["", "x", "[]", "{}", '{"until": 3}', '{"until": "2026-03-04T18:00:00"}'])
def test_invalid_pause_annotation_on_claim_is_ignored(make, make_frozen_pool, value):
    claim = make.claim(annotations={PausedTimers.annotation: value})
    assert PausedTimers.read(claim) is None
    assert deadline_pause(make, claim, make_frozen_pool(100, 1000), 130).until == make.at(1000)


def test_timeout_counts_from_end_of_latest_freeze(make, make_pool, make_frozen_pool):
    claim = pending_claim(make, 1500, PausedTimers(make.at(300)))
    assert timeout_start(make, 0, claim, make_pool(), 400) == make.at(300)
    assert timeout_start(make, 0, claim, make_pool(), 200) == make.at(200), "the freeze has just ended early"
    assert timeout_start(make, 0, claim, make_frozen_pool(0, 350), 400) == make.at(350)
    assert timeout_start(make, 390, claim, make_frozen_pool(0, 350), 400) == make.at(390)
    assert timeout_start(make, 0, None, None, 400) == make.at(0)


def test_unreadable_freeze_after_an_earlier_freeze_pauses_the_deadline_without_an_end(make, make_pool):
    claim = pending_claim(make, 1500, PausedTimers(make.at(1000), timedelta(seconds=500)))
    assert deadline_pause(make, claim, make_pool("?"), 1200) == PausedTimers(None, timedelta(seconds=300))
