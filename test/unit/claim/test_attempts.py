import pytest

from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS, LastClaim, Reason
from homelab_autoscaler.claim.attempts import (
    exhausted_until,
    is_exhausted,
    needs_summary,
    next_attempt,
    summarize_claim,
)
from homelab_autoscaler.settings import Settings

SETTINGS = Settings()


def last_claim_summary(make, attempt, last_failure_at=None, **fields):
    """Return a failed last claim. `last_failure_at` is when a boot last failed, or None if no failures are counted."""
    return LastClaim(
        name="old",
        uid="u",
        phase="failed",
        attempt=attempt,
        last_failure_at=None if last_failure_at is None else make.at(last_failure_at),
        **fields,
    )


@pytest.mark.parametrize(
    ("attempt", "last_failure_at", "expected"),
    [(1, -60, 2), (2, -60, 3), (3, -60, 4), (1, None, 1), (2, None, 1), (7, None, 1), (3, -1801, 1), (2, -90000, 3)],
)
def test_attempt_increments_until_streak_ends_or_cooldown_passes(make, attempt, last_failure_at, expected):
    """The cooldown of 1800 s resets the count only after the third attempt."""
    assert next_attempt(last_claim_summary(make, attempt, last_failure_at), make.now, SETTINGS) == expected


def test_first_claim_of_slot_is_attempt_one(make):
    assert next_attempt(None, make.now, SETTINGS) == 1


def test_manual_claim_resets_attempts_only_when_exhausted(make):
    assert next_attempt(last_claim_summary(make, 3, -1), make.now, SETTINGS, resets=True) == 1
    assert next_attempt(last_claim_summary(make, 2, -1), make.now, SETTINGS, resets=True) == 3


def test_slot_is_exhausted_from_third_failure_until_cooldown_ends(make):
    assert not is_exhausted(last_claim_summary(make, 2, -1), make.now, SETTINGS)
    assert is_exhausted(last_claim_summary(make, 3, -1799), make.now, SETTINGS)
    assert not is_exhausted(last_claim_summary(make, 3, -1800), make.now, SETTINGS)


def test_zero_cooldown_keeps_slot_exhausted_until_manual_claim(make):
    forever = Settings(exhausted_after=0)
    assert is_exhausted(last_claim_summary(make, 3, -10_000_000), make.now, forever)
    assert next_attempt(last_claim_summary(make, 3, -10_000_000), make.now, forever) == 4
    assert next_attempt(last_claim_summary(make, 3, -10_000_000), make.now, forever, resets=True) == 1


@pytest.mark.parametrize("reason", [reason for reason in Reason if reason in STARTUP_FAILURE_REASONS])
def test_startup_failure_extends_streak(make, reason):
    power_request = {"powerRequestedAt": make.at(-600).isoformat()}
    claim = make.claim(phase="failed", reason=reason, attempt=2, finishedAt=make.at(0).isoformat(), **power_request)
    summary = summarize_claim(claim, last_claim_summary(make, 1, -900))
    assert (summary.attempt, summary.last_failure_at) == (2, make.at(0))


@pytest.mark.parametrize(("reason", "counts"), [("DeadlineExceeded", False), ("StartupJobFailed", True)])
def test_missed_deadline_does_not_count_just_after_machine_was_returned(make, reason, counts):
    power_request = {"powerRequestedAt": make.at(-600).isoformat()}
    claim = make.claim(phase="failed", reason=reason, attempt=2, finishedAt=make.at(0).isoformat(), **power_request)
    assert summarize_claim(claim, last_claim_summary(make, 1, -900), recently_returned=True).attempt == (
        2 if counts else 1
    )


def test_missed_deadline_before_power_request_does_not_count(make):
    claim = make.claim(phase="failed", reason=Reason.DEADLINE_EXCEEDED, attempt=2, finishedAt=make.at(0).isoformat())
    summary = summarize_claim(claim, last_claim_summary(make, 1, -900))
    assert (summary.attempt, summary.last_failure_at) == (1, make.at(-900))


@pytest.mark.parametrize(
    "reason", ["Superseded", "SlotDeleted", "EmergencyReclaim", "AttemptLimitExceeded", "InvalidSlot"]
)
def test_failure_unrelated_to_machine_leaves_streak_unchanged(make, reason):
    claim = make.claim(phase="failed", reason=reason, attempt=9, finishedAt=make.at(0).isoformat())
    summary = summarize_claim(claim, last_claim_summary(make, 2, -900))
    assert (summary.attempt, summary.last_failure_at) == (2, make.at(-900))


def test_completion_without_ready_does_not_reset_attempts(make):
    claim = make.claim(phase="completed", reason="NodeDeleted", attempt=3, finishedAt=make.at(0).isoformat())
    summary = summarize_claim(claim, last_claim_summary(make, 2, -900))
    assert summary.attempt == 2
    assert summary.last_failure_at == make.at(-900)
    assert summary.reached_ready is False


@pytest.mark.parametrize(("deleting", "deleted_at"), [(True, -1), (False, None)])
def test_summary_records_deletion_time(make, deleting, deleted_at):
    claim = make.claim(phase="failed", reason="MachineGone", deleting=deleting, finishedAt=make.at(0).isoformat())
    assert summarize_claim(claim, None).scaled_down_at == (make.at(deleted_at) if deleted_at else None)


@pytest.mark.parametrize(("phase", "reason"), [("completed", "NodeDeleted"), ("failed", "MachineGone")])
def test_reaching_ready_resets_streak_regardless_of_final_phase(make, phase, reason):
    claim = make.claim(
        phase=phase, reason=reason, attempt=3, readyAt=make.at(-300).isoformat(), finishedAt=make.at(0).isoformat()
    )
    summary = summarize_claim(claim, last_claim_summary(make, 2, -900))
    assert summary.last_failure_at is None
    assert summary.reached_ready is True
    assert next_attempt(summary, make.now, SETTINGS) == 1


def test_streak_with_future_timestamp_is_ignored(make):
    """The time came from a clock that was briefly years ahead. It must not block the slot for years."""
    at_limit = last_claim_summary(make, 3, 86400 * 3650)
    assert not is_exhausted(at_limit, make.now, SETTINGS)
    assert next_attempt(at_limit, make.now, SETTINGS) == 1
    assert is_exhausted(at_limit, make.now, SETTINGS.model_copy(update={"exhausted_after": 0.0})), (
        "only a manual claim ends exhaustion"
    )


def test_slot_beyond_the_attempt_limit_is_exhausted_for_30_minutes(make):
    assert is_exhausted(last_claim_summary(make, 4, 0), make.now, SETTINGS)
    assert next_attempt(last_claim_summary(make, 4, 0), make.now, SETTINGS, resets=True) == 1
    assert exhausted_until(last_claim_summary(make, 4, 0), SETTINGS) == make.at(1800)
    assert exhausted_until(last_claim_summary(make, 4, 0), Settings(exhausted_after=0)) is None
    assert exhausted_until(last_claim_summary(make, 4), SETTINGS) is exhausted_until(None, SETTINGS) is None


@pytest.mark.parametrize(("job", "attempt"), [("", 2), ("never-released", 0)])
def test_missed_deadline_without_a_power_request_counts_only_for_an_adopted_machine(make, job, attempt):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", attempt=2, startedAt=make.now, jobName=job)
    assert summarize_claim(claim, None).attempt == attempt


def test_claim_needs_a_summary_only_if_it_ended_after_the_last_summarized_claim(make):
    ended = make.claim(phase="failed", finishedAt=make.now)
    for finished_at, expected in ((-1, True), (0, False), (1, False)):
        assert needs_summary(ended, last_claim_summary(make, 1, finished_at=make.at(finished_at))) is expected
    assert needs_summary(ended, None)
    assert not needs_summary(ended, LastClaim(name=ended.name, uid=ended.uid, phase="failed"))
    assert not needs_summary(make.claim(phase="ready"), None)
