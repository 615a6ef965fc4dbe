"""Count consecutive failed startups of a slot.

When a claim finishes, a summary of it is stored in the slot's `status.lastClaim`. The next claim takes its attempt
number from that summary. A failed startup extends the failure streak, and a claim that becomes ready ends it. The
summary's `last_failure_at` is the time of the latest failure, or None if there is no streak.

After `max_attempts` failures the slot is *exhausted*. It is not offered again until a user claims it manually or the
`exhausted_after` cooldown has passed. See docs/design/claims.md.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS, ClaimPhase, LastClaim, Reason
from homelab_autoscaler.claim.sources import is_background

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.settings import Settings

_MIN_BACKOFF: Final = timedelta(seconds=10)
MAX_BACKOFF: Final = timedelta(minutes=5)
_MAX_DOUBLINGS: Final = 8
"""Keeps the delay from overflowing before `MAX_BACKOFF` is applied."""


def creation_backoff(failures: int) -> timedelta:
    """Return how long a source waits before it requests a machine again after this many consecutive failures."""
    doublings = min(max(failures - 1, 0), _MAX_DOUBLINGS)
    return min(_MIN_BACKOFF * (1 << doublings), MAX_BACKOFF)


def is_exhausted(last_claim: LastClaim | None, now: datetime, settings: Settings) -> bool:
    """Return whether the slot has failed too many startups in a row and waits for its cooldown or for a user."""
    if last_claim is None or last_claim.last_failure_at is None or last_claim.attempt < settings.max_attempts:
        return False
    cooldown = settings.exhausted_after
    if cooldown <= 0:  # There is no cooldown, so the slot stays exhausted until a manual claim.
        return True
    # Ignore a failure time in the future. It came from a wrong clock, and the cooldown could last for years.
    return last_claim.last_failure_at <= now < last_claim.last_failure_at + timedelta(seconds=cooldown)


def exhausted_until(last_claim: LastClaim | None, settings: Settings) -> datetime | None:
    """Return when the cooldown ends. Return None if there is no streak, or if the slot stays exhausted indefinitely."""
    if last_claim is None or last_claim.last_failure_at is None or settings.exhausted_after <= 0:
        return None
    return last_claim.last_failure_at + timedelta(seconds=settings.exhausted_after)


def next_attempt(last_claim: LastClaim | None, now: datetime, settings: Settings, *, resets: bool = False) -> int:
    """Return the attempt number for a new claim: one more than the last during a streak, otherwise 1.

    An exhausted slot restarts at 1 after the cooldown, or at once with `resets`.
    """
    if last_claim is None or last_claim.last_failure_at is None:
        return 1
    out_of_attempts = last_claim.attempt >= settings.max_attempts
    if out_of_attempts and (resets or not is_exhausted(last_claim, now, settings)):
        return 1
    return last_claim.attempt + 1


def _was_startup_attempted(claim: NodeClaim) -> bool:
    """Return whether a power-on was requested, or the claim found its machine already on.

    Only a claim that failed with DeadlineExceeded may have failed before that point. The other startup failures occur
    in the Job or after it.
    """
    status = claim.status
    if status.reason is not Reason.DEADLINE_EXCEEDED:
        return True
    was_already_on = status.started_at is not None and not status.job_name
    return status.power_requested_at is not None or was_already_on


_NODE_TIMEOUT_REASONS = frozenset({Reason.DEADLINE_EXCEEDED, Reason.READINESS_GATE_TIMEOUT, Reason.STUCK_TRANSITION})
"""The reasons for which a claim fails when its machine does not become a usable node in time."""


def needs_summary(claim: NodeClaim, last_claim: LastClaim | None) -> bool:
    """Return whether the claim has finished, and did so later than the claim in `status.lastClaim`."""
    if not claim.phase.terminal:
        return False
    if last_claim is None:
        return True
    if last_claim.uid == claim.uid:
        return False
    if last_claim.finished_at is None:
        return True
    if claim.status.finished_at == last_claim.finished_at:  # Timestamps have whole seconds.
        return claim.replaced_uid == last_claim.uid
    return claim.status.finished_at is not None and claim.status.finished_at > last_claim.finished_at


def summarize_claim(claim: NodeClaim, previous: LastClaim | None, *, recently_returned: bool = False) -> LastClaim:
    """Return the `status.lastClaim` summary of a finished claim, with the updated failure streak.

    A claim that became ready ends the streak, and a failed startup extends it. Any other outcome leaves it unchanged.
    That includes a claim that timed out before a power-on was requested, for example because its Job was denied or the
    slot was locked. It also includes a failed background claim, which must not use up the attempts of other sources.

    Args:
        claim: The finished claim.
        previous: The summary of the claim before it.
        recently_returned: The owner had just returned the machine. It may still have been running something else, so
            it does not count as a failure if the node did not become usable in time.
    """
    status = claim.status
    is_caused_by_return = recently_returned and status.reason in _NODE_TIMEOUT_REASONS
    startup_failed = claim.phase is ClaimPhase.FAILED and status.reason in STARTUP_FAILURE_REASONS
    is_exempt = is_caused_by_return or is_background(claim)
    if status.ready_at is not None:
        attempt, last_failure_at = status.attempt, None
    elif startup_failed and _was_startup_attempted(claim) and not is_exempt:
        attempt, last_failure_at = status.attempt, status.finished_at
    elif previous is not None:
        attempt, last_failure_at = previous.attempt, previous.last_failure_at
    else:
        attempt, last_failure_at = 0, None
    return LastClaim(
        name=claim.name,
        uid=claim.uid,
        phase=claim.phase,
        attempt=attempt,
        call=claim.spec.request.call,
        group=claim.spec.request.group,
        reason=status.reason,
        requested_at=claim.spec.requested_at,
        deadline_at=claim.spec.deadline_at,
        finished_at=status.finished_at,
        scaled_down_at=claim.metadata.deletion_timestamp,
        shutdown_attempts=status.shutdown_attempts,
        last_shutdown_attempt_at=status.last_shutdown_attempt_at,
        reached_ready=status.ready_at is not None,
        last_failure_at=last_failure_at,
        energy=status.energy,
    )
