"""A freeze as it is read, and what a claim keeps of its time."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.lifecycle.jobs.unsuspend import rejection_reason
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.freeze import (
    ClaimPause,
    FreezeAnnotation,
    FreezeCause,
    find_active_freeze,
    timer_start_after_freeze,
    updated_claim_pause,
)


@pytest.fixture
def pool():
    def made(value=None):
        annotations = {} if value is None else {names.ANNOTATION_FREEZE: value}
        return Group.from_json(
            {"metadata": {"name": "rack", "namespace": "lab", "annotations": annotations}, "spec": {}}
        )

    return made


@pytest.fixture
def frozen(pool, make):
    """A pool that is frozen from one second to another."""
    return lambda since, until: pool(FreezeAnnotation(make.at(until), make.at(since), "router").serialize())


def pending(make, deadline=600, kept=None, **how):
    annotations = {names.ANNOTATION_STOOD_STILL: kept.serialize()} if kept else {}
    at = format_time(make.at(deadline)) if deadline is not None else None
    return make.claim(spec={"deadlineAt": at}, annotations=annotations, **how)


def test_a_freeze_reads_what_it_wrote(make, pool):
    freeze = FreezeAnnotation(make.at(60), make.at(0), 'the "new" breaker, größer')
    assert FreezeAnnotation.read(pool(freeze.serialize())) == freeze


@pytest.mark.requirement("FREEZE-10")
def test_a_freeze_ends_at_its_instant_and_not_before(make, frozen):
    group = frozen(0, 60)
    assert find_active_freeze(group, make.at(59.9)).message == "pool rack is frozen until 2026-03-04T09:39:15Z: router"
    assert find_active_freeze(group, make.at(60)) is None
    assert find_active_freeze(group, make.at(61)) is None
    assert find_active_freeze(None, make.at(0)) is None


@pytest.mark.parametrize(
    "value",
    ["", "soon", "12", "null", "[1]", "{}", '{"until": "18:00"}', '{"until": "2026-03-04T18:00:00"}', "[" * 99999],
)
def test_what_cannot_be_read_freezes_and_says_what_is_there(make, pool, value):
    found = find_active_freeze(pool(value), make.at(0))
    assert (found.cause, found.until) == (FreezeCause.UNREADABLE, None)
    assert value[:100] in found.message
    assert len(found.message) < 500


def test_a_persons_reason_is_one_short_line(make, pool):
    text = find_active_freeze(
        pool(FreezeAnnotation(make.at(60), reason="a\nb\x1b[31m" + "x" * 5000).serialize()), make.at(0)
    ).message
    assert text.isprintable()
    assert len(text) < 500


def test_a_manager_that_only_watches_switches_nothing_whatever_the_pool_says(make, pool):
    assert find_active_freeze(pool(), make.at(0), dry_run=True).cause is FreezeCause.DRY_RUN
    assert find_active_freeze(None, make.at(0), dry_run=True).cause is FreezeCause.DRY_RUN


@pytest.mark.requirement("FREEZE-1")
@pytest.mark.parametrize("operation", [Operation.START_NODE, Operation.SHUTDOWN_NODE])
def test_the_second_read_refuses_every_release_in_a_frozen_pool(make, frozen, operation):
    boots = operation is Operation.START_NODE
    claim = make.claim(phase="booting" if boots else "ready", committed=True, marked=not boots)
    job = make.job("startup" if boots else "shutdown", suspended=True)
    node = None if boots else make.node()

    def asked(group, at=10):
        return rejection_reason(
            make.snapshot(claim, jobs=[job], node=node, group=group, at=at), operation, claim.uid, job.uid
        )

    assert asked(None) == ""
    assert asked(frozen(0, 60)) == "pool rack is frozen until 2026-03-04T09:39:15Z: router"
    assert asked(frozen(0, 60), at=60) == ""


def kept(claim, group, now):
    return updated_claim_pause(claim, group, find_active_freeze(group, now), now)


@pytest.mark.requirement("FREEZE-4")
def test_a_claims_time_runs_on_from_the_end_with_what_was_left(make, frozen):
    found = kept(pending(make, 600), frozen(100, 1000), make.at(130))
    assert found == ClaimPause(make.at(1000), timedelta(seconds=500))
    assert found.deadline == make.at(1500)
    after = pending(make, 1500, found)
    for now in (140, 999, 1001, 1499):
        assert kept(after, frozen(100, 1000), make.at(now)) is None, "written once"


def test_a_claim_that_is_made_in_a_frozen_pool_has_its_whole_time_after_it(make, frozen):
    found = kept(pending(make, 900, created=200), frozen(100, 1000), make.at(201))
    assert found == ClaimPause(make.at(1000), timedelta(seconds=700))


def test_an_early_end_moves_the_deadline_back_also_when_the_annotation_is_gone(make, pool, frozen):
    claim = pending(make, 1500, ClaimPause(make.at(1000), timedelta(seconds=500)))
    for group in (pool(), frozen(100, 400)):
        assert kept(claim, group, make.at(400)) == ClaimPause(make.at(400), timedelta(seconds=500))


def test_a_longer_freeze_takes_nothing_more(make, frozen):
    claim = pending(make, 1500, ClaimPause(make.at(1000), timedelta(seconds=500)))
    assert kept(claim, frozen(100, 3000), make.at(900)) == ClaimPause(make.at(3000), timedelta(seconds=500))
    assert kept(claim, frozen(100, 3000), make.at(1200)) == ClaimPause(make.at(3000), timedelta(seconds=500))


def test_between_two_freezes_time_runs(make, frozen):
    claim = pending(make, 1500, ClaimPause(make.at(1000), timedelta(seconds=500)))
    assert kept(claim, frozen(1200, 3000), make.at(1201)) == ClaimPause(make.at(3000), timedelta(seconds=300))


def test_a_freeze_that_nobody_saw_is_made_good(make, frozen):
    assert kept(pending(make, 600), frozen(100, 1000), make.at(1200)).deadline == make.at(1500)
    assert kept(pending(make, 1600, created=1000), frozen(100, 1000), make.at(1200)) is None, "it came after it"
    assert kept(pending(make, 1700, created=1100), frozen(100, 1000), make.at(1200)) is None


def test_a_deadline_that_was_over_before_stays_over(make, frozen):
    assert kept(pending(make, 90), frozen(100, 1000), make.at(130)) is None


def test_a_claim_without_a_deadline_gets_none(make, frozen):
    found = kept(pending(make, None), frozen(100, 1000), make.at(130))
    assert (found.until, found.deadline) == (make.at(1000), None)


def test_a_freeze_without_an_end_is_written_down_once_and_ends_with_the_annotation(make, pool):
    found = kept(pending(make, 600), pool("?"), make.at(100))
    claim = pending(make, 999, found)
    assert kept(claim, pool("?"), make.at(86400)) is None
    assert kept(claim, pool(), make.at(86400)) == ClaimPause(make.at(86400), timedelta(seconds=500))


@pytest.mark.parametrize("value", ["", "x", "[]", "{}", '{"until": 3}', '{"until": "2026-03-04T18:00:00"}'])
def test_nonsense_on_a_claim_counts_as_nothing(make, frozen, value):
    claim = make.claim(annotations={names.ANNOTATION_STOOD_STILL: value})
    assert ClaimPause.read(claim) is None
    assert kept(claim, frozen(100, 1000), make.at(130)).until == make.at(1000)


def test_a_wait_counts_from_the_end_of_the_latest_standstill(make, pool, frozen):
    claim = pending(make, 1500, ClaimPause(make.at(300)))
    assert timer_start_after_freeze(make.at(0), claim, pool(), make.at(400)) == make.at(300)
    assert timer_start_after_freeze(make.at(0), claim, pool(), make.at(200)) == make.at(200), (
        "it ended before its time, just now"
    )
    assert timer_start_after_freeze(make.at(0), claim, frozen(0, 350), make.at(400)) == make.at(350)
    assert timer_start_after_freeze(make.at(390), claim, frozen(0, 350), make.at(400)) == make.at(390)
    assert timer_start_after_freeze(make.at(0), None, None, make.at(400)) == make.at(0)


def test_unreadable_freeze_after_an_earlier_freeze_pauses_the_deadline_for_seven_days(make, pool):
    claim = pending(make, 1500, ClaimPause(make.at(1000), timedelta(seconds=500)))
    assert kept(claim, pool("?"), make.at(1200)) == ClaimPause(make.at(1200 + 604_800), timedelta(seconds=300))
