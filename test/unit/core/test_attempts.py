import pytest

from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS, Call, LastClaim, Reason
from homelab_autoscaler.claim.attempts import (
    exhausted_until,
    is_exhausted,
    needs_summary,
    next_attempt,
    summarize_claim,
)
from homelab_autoscaler.settings import Settings

SETTINGS = Settings()


def last(make, attempt, streak=None, **fields):
    return LastClaim(
        name="old",
        uid="u",
        phase="failed",
        attempt=attempt,
        streak_at=None if streak is None else make.at(streak),
        **fields,
    )


@pytest.mark.requirement("CLAIM-128", "STATE-88")
@pytest.mark.parametrize(
    ("attempt", "streak", "expected"),
    [(1, -60, 2), (2, -60, 3), (3, -60, 4), (1, None, 1), (2, None, 1), (7, None, 1), (3, -1801, 1), (2, -90000, 3)],
)
def test_a_streak_counts_on_until_it_ends_or_rests(make, attempt, streak, expected):
    assert next_attempt(last(make, attempt, streak), Call.INCREASE_SIZE, make.now, SETTINGS) == expected


def test_the_first_claim_of_a_slot_is_attempt_one(make):
    assert next_attempt(None, Call.INCREASE_SIZE, make.now, SETTINGS) == 1


@pytest.mark.requirement("CLAIM-135", "STATE-92")
def test_a_claim_by_hand_restarts_a_spent_streak_but_not_a_running_one(make):
    assert next_attempt(last(make, 3, -1), Call.MANUAL, make.now, SETTINGS) == 1
    assert next_attempt(last(make, 2, -1), Call.MANUAL, make.now, SETTINGS) == 3


@pytest.mark.requirement("CLAIM-134")
def test_a_slot_is_exhausted_from_the_third_failure_until_its_rest_is_over(make):
    assert not is_exhausted(last(make, 2, -1), make.now, SETTINGS)
    assert is_exhausted(last(make, 3, -1799), make.now, SETTINGS)
    assert not is_exhausted(last(make, 3, -1800), make.now, SETTINGS)


@pytest.mark.requirement("CLAIM-135")
def test_with_a_rest_of_zero_only_a_hand_ends_exhaustion(make):
    forever = Settings(exhausted_after=0)
    assert is_exhausted(last(make, 3, -10_000_000), make.now, forever)
    assert next_attempt(last(make, 3, -10_000_000), Call.INCREASE_SIZE, make.now, forever) == 4
    assert next_attempt(last(make, 3, -10_000_000), Call.MANUAL, make.now, forever) == 1


@pytest.mark.requirement("CLAIM-133")
@pytest.mark.parametrize("reason", [reason for reason in Reason if reason in STARTUP_FAILURE_REASONS])
def test_a_boot_that_failed_by_itself_extends_the_streak(make, reason):
    asked = {"powerRequestedAt": make.at(-600).isoformat()}
    claim = make.claim(phase="failed", reason=reason, attempt=2, finishedAt=make.at(0).isoformat(), **asked)
    kept = summarize_claim(claim, last(make, 1, -900))
    assert (kept.attempt, kept.streak_at) == (2, make.at(0))


@pytest.mark.parametrize(("reason", "counts"), [("DeadlineExceeded", False), ("StartupJobFailed", True)])
def test_a_machine_that_its_owner_has_just_returned_may_run_something_else_still(make, reason, counts):
    asked = {"powerRequestedAt": make.at(-600).isoformat()}
    claim = make.claim(phase="failed", reason=reason, attempt=2, finishedAt=make.at(0).isoformat(), **asked)
    assert summarize_claim(claim, last(make, 1, -900), recently_returned=True).attempt == (2 if counts else 1)


def test_a_deadline_that_passed_before_the_machine_was_asked_to_start_is_no_failed_boot(make):
    claim = make.claim(phase="failed", reason=Reason.DEADLINE_EXCEEDED, attempt=2, finishedAt=make.at(0).isoformat())
    kept = summarize_claim(claim, last(make, 1, -900))
    assert (kept.attempt, kept.streak_at) == (1, make.at(-900))


@pytest.mark.requirement("CLAIM-133", "STATE-90")
@pytest.mark.parametrize(
    "reason", ["Superseded", "SlotDeleted", "EmergencyReclaim", "AttemptLimitExceeded", "InvalidSlot"]
)
def test_an_end_that_says_nothing_about_the_machine_leaves_the_streak(make, reason):
    claim = make.claim(phase="failed", reason=reason, attempt=9, finishedAt=make.at(0).isoformat())
    kept = summarize_claim(claim, last(make, 2, -900))
    assert (kept.attempt, kept.streak_at) == (2, make.at(-900))


@pytest.mark.requirement("CLAIM-132", "STATE-90")
def test_completed_without_ready_does_not_reset_the_attempts(make):
    claim = make.claim(phase="completed", reason="NodeDeleted", attempt=3, finishedAt=make.at(0).isoformat())
    kept = summarize_claim(claim, last(make, 2, -900))
    assert (kept.attempt, kept.streak_at, kept.reached_ready) == (2, make.at(-900), False)


@pytest.mark.parametrize(("marked", "withdrawn"), [(True, -1), (False, None)])
def test_the_digest_says_when_somebody_withdrew_the_claim(make, marked, withdrawn):
    claim = make.claim(phase="failed", reason="MachineGone", marked=marked, finishedAt=make.at(0).isoformat())
    assert summarize_claim(claim, None).withdrawn_at == (make.at(withdrawn) if withdrawn else None)


@pytest.mark.requirement("CLAIM-131")
@pytest.mark.parametrize(("phase", "reason"), [("completed", "NodeDeleted"), ("failed", "MachineGone")])
def test_reaching_ready_ends_the_streak_however_the_claim_ends(make, phase, reason):
    claim = make.claim(
        phase=phase, reason=reason, attempt=3, readyAt=make.at(-300).isoformat(), finishedAt=make.at(0).isoformat()
    )
    kept = summarize_claim(claim, last(make, 2, -900))
    assert (kept.streak_at, kept.reached_ready) == (None, True)
    assert next_attempt(kept, Call.INCREASE_SIZE, make.now, SETTINGS) == 1


def test_a_streak_that_ended_ahead_of_now_is_over(make):
    """A clock that was years ahead for a minute wrote it; the slot must not rest for years."""
    spent = last(make, 3, 86400 * 3650)
    assert not is_exhausted(spent, make.now, SETTINGS)
    assert next_attempt(spent, Call.INCREASE_SIZE, make.now, SETTINGS) == 1
    assert is_exhausted(spent, make.now, SETTINGS.model_copy(update={"exhausted_after": 0.0})), "only a hand ends this"


def test_slot_beyond_the_attempt_limit_is_exhausted_for_30_minutes(make):
    assert is_exhausted(last(make, 4, 0), make.now, SETTINGS)
    assert next_attempt(last(make, 4, 0), Call.MANUAL, make.now, SETTINGS) == 1
    assert exhausted_until(last(make, 4, 0), SETTINGS) == make.at(1800)
    assert exhausted_until(last(make, 4, 0), Settings(exhausted_after=0)) is None
    assert exhausted_until(last(make, 4), SETTINGS) is exhausted_until(None, SETTINGS) is None


@pytest.mark.parametrize(("job", "attempt"), [("", 2), ("never-released", 0)])
def test_missed_deadline_without_a_power_request_counts_only_for_an_adopted_machine(make, job, attempt):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", attempt=2, startedAt=make.now, jobName=job)
    assert summarize_claim(claim, None).attempt == attempt


def test_claim_needs_a_summary_only_if_it_ended_after_the_last_summarized_claim(make):
    ended = make.claim(phase="failed", finishedAt=make.now)
    assert [needs_summary(ended, last(make, 1, finished_at=make.at(at))) for at in (-1, 0, 1)] == [True, False, False]
    assert needs_summary(ended, None)
    assert not needs_summary(ended, LastClaim(name=ended.name, uid=ended.uid, phase="failed"))
    assert not needs_summary(make.claim(phase="ready"), None)
