import json
from dataclasses import replace
from datetime import timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord, next_attempt_or_retry_at
from homelab_autoscaler.settings import Settings

SETTINGS = Settings()
HOUR = timedelta(hours=1)


def test_a_ledger_survives_its_annotation(make):
    ledger = ShutdownRecord().started(make.now, HOUR, "worker-01-shutdown-4", "uid-c").with_attempt(make.now, 2)
    ledger = ledger.with_drain(make.at(-30), timedelta())
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.serialize()}})
    assert ShutdownRecord.read(slot) == ledger


@pytest.mark.requirement("CLAIM-141", "STATE-142")
def test_the_seventh_release_within_an_hour_waits_half_an_hour_after_the_sixth(make):
    ledger = ShutdownRecord()
    for minute in range(6):
        assert ledger.flapping_until(make.at(minute * 60), SETTINGS) is None
        ledger = ledger.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    assert ledger.flapping_until(make.at(360), SETTINGS) == make.at(300 + 1800)
    assert ledger.flapping_until(make.at(300 + 1800), SETTINGS) is None


def test_a_pause_lasts_as_long_as_it_was_announced_though_earlier_releases_leave_the_hour(make):
    ledger = ShutdownRecord()
    for minute in (0, 40, 45, 50, 55, 59):
        ledger = ledger.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    until = make.at(59 * 60 + 1800)
    assert ledger.flapping_until(make.at(59 * 60), SETTINGS) == until
    assert ledger.flapping_until(make.at(61 * 60), SETTINGS) == until


def test_releases_leave_the_ledger_with_the_window(make):
    ledger = ShutdownRecord().started(make.at(0), HOUR, "a", "").started(make.at(3601), HOUR, "b", "")
    assert ledger.start_times == (make.at(3601),)


def test_rest_clears_attempts_and_keeps_the_releases(make):
    ledger = ShutdownRecord().started(make.now, HOUR, "j", "").with_attempt(make.now, 3)
    assert ledger.with_attempts_reset() == ShutdownRecord(start_times=(make.now,), job_name="j", in_progress=True)


@pytest.mark.parametrize(
    "done",
    [
        lambda ledger, now: ledger.started(now, HOUR, "next", "somebody-else"),
        lambda ledger, now: ledger.rolled_back("j"),
        lambda ledger, now: ledger.with_attempts_reset(),
    ],
    ids=["another asks", "its Job was refused", "the machine is off"],
)
def test_a_limit_ends_with_the_drain_that_it_is_for(make, done):
    ledger = ShutdownRecord().started(make.now, HOUR, "j", "uid-c").with_drain(make.now, timedelta(seconds=30))
    assert ledger.drain_timeout == timedelta(seconds=30)
    assert done(ledger, make.now).drain_timeout is None


@pytest.mark.requirement("CLAIM-137", "STATE-94")
def test_attempts_count_to_three_then_pause_for_thirty_minutes_then_start_anew(make):
    assert [next_attempt_or_retry_at(n, make.now, make.now, SETTINGS) for n in (0, 1, 2)] == [1, 2, 3]
    assert next_attempt_or_retry_at(3, make.now, make.at(1), SETTINGS) == make.at(1800)
    assert next_attempt_or_retry_at(3, make.now, make.at(1800), SETTINGS) == 1


@pytest.mark.requirement("CLAIM-139")
def test_the_escape_hatch_takes_effect_at_once(make):
    assert next_attempt_or_retry_at(0, None, make.now, SETTINGS) == 1
    assert next_attempt_or_retry_at(3, None, make.now, SETTINGS) == 1


def test_instants_ahead_of_now_hold_nothing_up(make):
    """A clock that was years ahead for a minute wrote them."""
    future = make.now + timedelta(days=3650)
    ledger = ShutdownRecord()
    for number in range(6):
        ledger = ledger.started(future + timedelta(seconds=number), HOUR, "job", "uid")
    assert ledger.flapping_until(future + timedelta(seconds=9), SETTINGS) is not None
    assert ledger.flapping_until(make.now, SETTINGS) is None
    assert ledger.started(make.now, HOUR, "job", "uid").start_times == (make.now,)
    assert next_attempt_or_retry_at(3, future, make.now, SETTINGS) == 1


def test_every_field_is_stored_under_its_name_and_empty_fields_are_left_out():
    stored = {
        "releases": ["2026-03-04T09:00:00Z"],
        "jobName": "j",
        "asker": "uid-c",
        "open": True,
        "endedAt": "2026-03-04T09:00:01Z",
        "lost": "JobVanished",
        "idle": True,
        "nobody": True,
        "said": "no route",
        "attempts": 2,
        "lastAttemptAt": "2026-03-04T09:00:02Z",
        "countedJob": "i",
        "drainSince": "2026-03-04T09:00:03Z",
        "drainLimit": "30s",
        "leftSince": "2026-03-04T09:00:04Z",
    }
    assert json.loads(ShutdownRecord.parse(json.dumps(stored)).serialize()) == stored
    assert ShutdownRecord.parse("{}") == ShutdownRecord()
    assert ShutdownRecord().serialize() == '{"releases":[]}'
    assert ShutdownRecord(attempts=1).serialize() == '{"releases":[],"attempts":1}'


@pytest.mark.parametrize(("asker", "kept"), [("uid-c", (True, True, "no route")), ("other", (False, False, ""))])
def test_result_of_the_last_job_is_kept_only_for_the_same_claim(make, asker, kept):
    ledger = ShutdownRecord(claim_uid="uid-c", never_ran=True, unreachable=True, last_error="no route").started(
        make.now, HOUR, "j", asker
    )
    assert (ledger.never_ran, ledger.unreachable, ledger.last_error) == kept


@pytest.mark.parametrize("nobody", [False, True])
def test_job_that_reached_no_machine_is_not_counted_as_a_release(make, nobody):
    ledger = ShutdownRecord(start_times=(make.at(-20), make.at(-10)), in_progress=True).ended(
        make.now, unreachable=nobody
    )
    releases = (make.at(-20),) if nobody else (make.at(-20), make.at(-10))
    assert ledger == ShutdownRecord(start_times=releases, ended_at=make.now, unreachable=nobody)


@pytest.mark.parametrize(("before", "after"), [(0, 0), (1, 0), (3, 2)])
def test_job_that_never_ran_is_not_counted(make, before, after):
    releases = (make.at(-20), make.at(-10))
    ledger = ShutdownRecord(start_times=releases, job_name="j", in_progress=True).with_attempt(make.now, before)
    left = ShutdownRecord(attempts=after, last_attempt_at=make.now if after else None)
    assert ledger.without_attempt() == replace(left, start_times=releases, job_name="j", in_progress=True)
    assert ledger.rolled_back("j") == replace(left, start_times=(make.at(-20),))
    assert ledger.rolled_back("other") == ledger
    assert ledger.aborted() == replace(ledger, in_progress=False)


@pytest.mark.parametrize(("job", "counted"), [("j", "earlier"), ("", "")])
def test_attempts_of_earlier_jobs_stay_counted(job, counted):
    ledger = ShutdownRecord(attempts=2, job_name=job, counted_job=counted)
    assert ledger.without_attempt() == ledger


@pytest.mark.parametrize(("first", "counts"), [(-3599, True), (-3600, False), (-3601, False)])
def test_release_counts_for_less_than_one_hour(make, first, counts):
    ledger = ShutdownRecord(start_times=(make.at(first), *[make.now] * 4))
    assert len(ledger.started(make.now, HOUR, "j", "").start_times) == (6 if counts else 5)
    ledger = replace(ledger, start_times=(*ledger.start_times, make.now))
    assert ledger.flapping_until(make.now, SETTINGS) == (make.at(1800) if counts else None)
    assert ledger.flapping_until(make.at(1801), SETTINGS) is None


def test_more_releases_than_the_limit_pause_as_well(make):
    assert ShutdownRecord(start_times=(make.now,) * 7).flapping_until(make.now, SETTINGS) == make.at(1800)


@pytest.mark.parametrize("attempts", [3, 4])
def test_pause_after_the_last_attempt_starts_at_once_and_stays_over(make, attempts):
    assert next_attempt_or_retry_at(attempts, make.now, make.now, SETTINGS) == make.at(1800)
    assert next_attempt_or_retry_at(attempts, make.now, make.at(1801), SETTINGS) == 1
