import json
from dataclasses import replace
from datetime import timedelta

import pytest

from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot.record import Failure, Outcome
from homelab_autoscaler.slot.shutdown_progress import (
    ShutdownProgress,
    next_attempt_or_retry_at,
)

SETTINGS = Settings()
HOUR = timedelta(hours=1)


def test_record_round_trips_through_annotation(make):
    record = ShutdownProgress().started(make.now, HOUR, "worker-01-shutdown-4", "uid-c").with_attempt(make.now, 2)
    record = record.with_drain(make.at(-30), timedelta())
    slot = make.slot(metadata={"annotations": {ShutdownProgress.annotation: record.serialize()}})
    assert ShutdownProgress.read(slot) == record


def test_seventh_shutdown_within_an_hour_waits_thirty_minutes(make):
    record = ShutdownProgress()
    for minute in range(6):
        assert record.flapping_until(make.at(minute * 60), SETTINGS) is None
        record = record.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    assert record.flapping_until(make.at(360), SETTINGS) == make.at(300 + 1800)
    assert record.flapping_until(make.at(300 + 1800), SETTINGS) is None


def test_flapping_pause_is_not_shortened_when_old_shutdowns_expire(make):
    record = ShutdownProgress()
    for minute in (0, 40, 45, 50, 55, 59):
        record = record.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    until = make.at(59 * 60 + 1800)
    assert record.flapping_until(make.at(59 * 60), SETTINGS) == until
    assert record.flapping_until(make.at(61 * 60), SETTINGS) == until


def test_reset_clears_attempts_and_keeps_shutdown_times(make):
    record = ShutdownProgress().started(make.now, HOUR, "j", "").with_attempt(make.now, 3)
    assert record.with_attempts_reset() == ShutdownProgress(
        recent_shutdown_times=(make.now,), job_name="j", in_progress=True
    )


@pytest.mark.parametrize(
    "end_drain",
    [
        lambda record, now: record.started(now, HOUR, "next", "somebody-else"),
        lambda record, now: record.rolled_back(),
        lambda record, now: record.with_attempts_reset(),
    ],
    ids=["another claim", "a reclaim", "the machine is off"],
)
def test_drain_timeout_is_cleared_when_its_drain_ends(make, end_drain):
    record = ShutdownProgress().started(make.now, HOUR, "j", "uid-c").with_drain(make.now, timedelta(seconds=30))
    assert record.drain_timeout == timedelta(seconds=30)
    assert end_drain(record, make.now).drain_timeout is None


def test_attempts_restart_after_three_tries_and_thirty_minute_pause(make):
    assert [next_attempt_or_retry_at(n, make.now, make.now, SETTINGS) for n in (0, 1, 2)] == [1, 2, 3]
    assert next_attempt_or_retry_at(3, make.now, make.at(1), SETTINGS) == make.at(1800)
    assert next_attempt_or_retry_at(3, make.now, make.at(1800), SETTINGS) == 1


def test_clearing_last_attempt_time_allows_immediate_retry(make):
    assert next_attempt_or_retry_at(0, None, make.now, SETTINGS) == 1
    assert next_attempt_or_retry_at(3, None, make.now, SETTINGS) == 1


def test_future_timestamps_do_not_delay_shutdown(make):
    """The times came from a clock that was briefly years ahead."""
    future = make.now + timedelta(days=3650)
    record = ShutdownProgress()
    for number in range(6):
        record = record.started(future + timedelta(seconds=number), HOUR, "job", "uid")
    assert record.flapping_until(future + timedelta(seconds=9), SETTINGS) is not None
    assert record.flapping_until(make.now, SETTINGS) is None
    assert record.started(make.now, HOUR, "job", "uid").recent_shutdown_times == (make.now,)
    assert next_attempt_or_retry_at(3, future, make.now, SETTINGS) == 1


def test_every_field_is_stored_under_its_name_and_empty_fields_are_left_out():
    stored = {
        "recentShutdownTimes": ["2026-03-04T09:00:00Z"],
        "jobName": "j",
        "claimUid": "uid-c",
        "inProgress": True,
        "endedAt": "2026-03-04T09:00:01Z",
        "attempts": 2,
        "lastAttemptAt": "2026-03-04T09:00:02Z",
        "lastAttemptJobName": "i",
        "drainStartedAt": "2026-03-04T09:00:03Z",
        "drainTimeout": "30s",
        "volumeWaitStartedAt": "2026-03-04T09:00:04Z",
    }
    assert json.loads(ShutdownProgress.parse(json.dumps(stored)).serialize()) == stored
    assert ShutdownProgress.parse("{}") == ShutdownProgress()
    assert ShutdownProgress().serialize() == "{}"
    assert ShutdownProgress(attempts=1).serialize() == '{"attempts":1}'


@pytest.mark.parametrize(
    ("outcome", "failure", "shutdowns", "attempts"),
    [
        (Outcome.SENT, None, 1, 1),
        (Outcome.UNKNOWN, None, 1, 1),
        (Outcome.NOT_SENT, None, 0, 1),
        (Outcome.NOT_SENT, Failure.UNREACHABLE, 0, 1),
        (Outcome.NOT_SENT, Failure.INHIBITED, 0, 0),
    ],
)
def test_job_without_effect_is_no_shutdown_and_inhibited_job_is_no_attempt(make, outcome, failure, shutdowns, attempts):
    record = ShutdownProgress().started(make.at(-10), HOUR, "j", "").with_attempt(make.at(-10), 1)
    record = record.ended(make.now, outcome, failure)
    assert (len(record.recent_shutdown_times), record.attempts) == (shutdowns, attempts)
    assert (record.in_progress, record.ended_at) == (False, make.now)


@pytest.mark.parametrize(("before", "after"), [(0, 0), (1, 0), (3, 2)])
def test_job_that_never_ran_is_not_counted(make, before, after):
    """Undoing an attempt lowers the count from `before` to `after`. A rollback also drops the last start time."""
    start_times = (make.at(-20), make.at(-10))
    record = ShutdownProgress(recent_shutdown_times=start_times, job_name="j", in_progress=True).with_attempt(
        make.now, before
    )
    expected = ShutdownProgress(attempts=after, last_attempt_at=make.now if after else None)
    assert record.without_attempt() == replace(
        expected, recent_shutdown_times=start_times, job_name="j", in_progress=True
    )
    assert record.rolled_back() == replace(expected, recent_shutdown_times=(make.at(-20),))
    assert record.aborted() == replace(record, in_progress=False, recent_shutdown_times=start_times[:1])


@pytest.mark.parametrize(("job", "counted"), [("j", "earlier"), ("", "")])
def test_attempts_of_earlier_jobs_stay_counted(job, counted):
    record = ShutdownProgress(attempts=2, job_name=job, last_attempt_job_name=counted)
    assert record.without_attempt() == record


@pytest.mark.parametrize(("first", "counts"), [(-3599, True), (-3600, False), (-3601, False)])
def test_shutdown_counts_toward_flapping_for_less_than_one_hour(make, first, counts):
    """Six shutdowns within one hour cause a 30-minute pause. The oldest of the six started at `first`."""
    record = ShutdownProgress(recent_shutdown_times=(make.at(first), *[make.now] * 4))
    assert len(record.started(make.now, HOUR, "j", "").recent_shutdown_times) == (6 if counts else 5)
    record = replace(record, recent_shutdown_times=(*record.recent_shutdown_times, make.now))
    assert record.flapping_until(make.now, SETTINGS) == (make.at(1800) if counts else None)
    assert record.flapping_until(make.at(1801), SETTINGS) is None


def test_more_shutdowns_than_limit_also_cause_pause(make):
    assert ShutdownProgress(recent_shutdown_times=(make.now,) * 7).flapping_until(make.now, SETTINGS) == make.at(1800)


@pytest.mark.parametrize("attempts", [3, 4])
def test_pause_after_the_last_attempt_starts_at_once_and_stays_over(make, attempts):
    assert next_attempt_or_retry_at(attempts, make.now, make.now, SETTINGS) == make.at(1800)
    assert next_attempt_or_retry_at(attempts, make.now, make.at(1801), SETTINGS) == 1
