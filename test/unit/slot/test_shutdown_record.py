import json
from dataclasses import replace
from datetime import timedelta

import pytest

from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.shutdown_record import (
    ShutdownRecord,
    next_attempt_or_retry_at,
)

SETTINGS = Settings()
HOUR = timedelta(hours=1)


def test_record_round_trips_through_annotation(make):
    record = ShutdownRecord().started(make.now, HOUR, "worker-01-shutdown-4", "uid-c").with_attempt(make.now, 2)
    record = record.with_drain(make.at(-30), timedelta())
    slot = make.slot(metadata={"annotations": {ShutdownRecord.annotation: record.serialize()}})
    assert ShutdownRecord.read(slot) == record


def test_seventh_shutdown_within_an_hour_waits_thirty_minutes(make):
    record = ShutdownRecord()
    for minute in range(6):
        assert record.flapping_until(make.at(minute * 60), SETTINGS) is None
        record = record.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    assert record.flapping_until(make.at(360), SETTINGS) == make.at(300 + 1800)
    assert record.flapping_until(make.at(300 + 1800), SETTINGS) is None


def test_flapping_pause_is_not_shortened_when_old_shutdowns_expire(make):
    record = ShutdownRecord()
    for minute in (0, 40, 45, 50, 55, 59):
        record = record.started(make.at(minute * 60), HOUR, f"j-{minute}", "")
    until = make.at(59 * 60 + 1800)
    assert record.flapping_until(make.at(59 * 60), SETTINGS) == until
    assert record.flapping_until(make.at(61 * 60), SETTINGS) == until


def test_reset_clears_attempts_and_keeps_shutdown_times(make):
    record = ShutdownRecord().started(make.now, HOUR, "j", "").with_attempt(make.now, 3)
    assert record.with_attempts_reset() == ShutdownRecord(
        recent_shutdown_times=(make.now,), job_name="j", in_progress=True
    )


@pytest.mark.parametrize(
    "end_drain",
    [
        lambda record, now: record.started(now, HOUR, "next", "somebody-else"),
        lambda record, now: record.rolled_back("j"),
        lambda record, now: record.with_attempts_reset(),
    ],
    ids=["another claim", "its Job was denied", "the machine is off"],
)
def test_drain_timeout_is_cleared_when_its_drain_ends(make, end_drain):
    record = ShutdownRecord().started(make.now, HOUR, "j", "uid-c").with_drain(make.now, timedelta(seconds=30))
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
    record = ShutdownRecord()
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
        "jobLostReason": "JobDeleted",
        "sentNoCommand": True,
        "unreachable": True,
        "lastError": "no route",
        "attempts": 2,
        "lastAttemptAt": "2026-03-04T09:00:02Z",
        "lastAttemptJobName": "i",
        "drainStartedAt": "2026-03-04T09:00:03Z",
        "drainTimeout": "30s",
        "volumeWaitStartedAt": "2026-03-04T09:00:04Z",
    }
    assert json.loads(ShutdownRecord.parse(json.dumps(stored)).serialize()) == stored
    assert ShutdownRecord.parse("{}") == ShutdownRecord()
    assert ShutdownRecord().serialize() == "{}"
    assert ShutdownRecord(attempts=1).serialize() == '{"attempts":1}'


@pytest.mark.parametrize(("claim_uid", "kept"), [("uid-c", (True, True, "no route")), ("other", (False, False, ""))])
def test_result_of_the_last_job_is_kept_only_for_the_same_claim(make, claim_uid, kept):
    record = ShutdownRecord(claim_uid="uid-c", sent_no_command=True, unreachable=True, last_error="no route").started(
        make.now, HOUR, "j", claim_uid
    )
    assert (record.sent_no_command, record.unreachable, record.last_error) == kept


@pytest.mark.parametrize("unreachable", [False, True])
def test_job_that_reached_no_machine_is_not_counted_as_shutdown(make, unreachable):
    record = ShutdownRecord(recent_shutdown_times=(make.at(-20), make.at(-10)), in_progress=True).ended(
        make.now, unreachable=unreachable
    )
    start_times = (make.at(-20),) if unreachable else (make.at(-20), make.at(-10))
    assert record == ShutdownRecord(recent_shutdown_times=start_times, ended_at=make.now, unreachable=unreachable)


@pytest.mark.parametrize(("before", "after"), [(0, 0), (1, 0), (3, 2)])
def test_job_that_never_ran_is_not_counted(make, before, after):
    """Undoing an attempt lowers the count from `before` to `after`. A rollback also drops the last start time."""
    start_times = (make.at(-20), make.at(-10))
    record = ShutdownRecord(recent_shutdown_times=start_times, job_name="j", in_progress=True).with_attempt(
        make.now, before
    )
    expected = ShutdownRecord(attempts=after, last_attempt_at=make.now if after else None)
    assert record.without_attempt() == replace(
        expected, recent_shutdown_times=start_times, job_name="j", in_progress=True
    )
    assert record.rolled_back("j") == replace(expected, recent_shutdown_times=(make.at(-20),))
    assert record.rolled_back("other") == record
    assert record.aborted() == replace(record, in_progress=False, recent_shutdown_times=start_times[:1])


@pytest.mark.parametrize(("job", "counted"), [("j", "earlier"), ("", "")])
def test_attempts_of_earlier_jobs_stay_counted(job, counted):
    record = ShutdownRecord(attempts=2, job_name=job, last_attempt_job_name=counted)
    assert record.without_attempt() == record


@pytest.mark.parametrize(("first", "counts"), [(-3599, True), (-3600, False), (-3601, False)])
def test_shutdown_counts_toward_flapping_for_less_than_one_hour(make, first, counts):
    """Six shutdowns within one hour cause a 30-minute pause. The oldest of the six started at `first`."""
    record = ShutdownRecord(recent_shutdown_times=(make.at(first), *[make.now] * 4))
    assert len(record.started(make.now, HOUR, "j", "").recent_shutdown_times) == (6 if counts else 5)
    record = replace(record, recent_shutdown_times=(*record.recent_shutdown_times, make.now))
    assert record.flapping_until(make.now, SETTINGS) == (make.at(1800) if counts else None)
    assert record.flapping_until(make.at(1801), SETTINGS) is None


def test_more_shutdowns_than_limit_also_cause_pause(make):
    assert ShutdownRecord(recent_shutdown_times=(make.now,) * 7).flapping_until(make.now, SETTINGS) == make.at(1800)


@pytest.mark.parametrize("attempts", [3, 4])
def test_pause_after_the_last_attempt_starts_at_once_and_stays_over(make, attempts):
    assert next_attempt_or_retry_at(attempts, make.now, make.now, SETTINGS) == make.at(1800)
    assert next_attempt_or_retry_at(attempts, make.now, make.at(1801), SETTINGS) == 1
