"""The legal phase transitions of a claim, and the reasons allowed for each.

See docs/design/claims.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason
from homelab_autoscaler.claim.sources import awaits_power_test, source_of

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group, NodeClaim

STARTUP_FAILURES: Final = frozenset(
    {
        Reason.DEADLINE_EXCEEDED,
        Reason.ATTEMPT_LIMIT_EXCEEDED,
        Reason.STARTUP_JOB_FAILED,
        Reason.STARTUP_JOB_TIMEOUT,
        Reason.READINESS_GATE_TIMEOUT,
        Reason.STUCK_TRANSITION,
        Reason.INVALID_SLOT,
        Reason.SLOT_LOCKED,
    }
)
"""The reasons with which a claim can fail only before it is ready."""
_ANY_PHASE_FAILURES: Final = frozenset({Reason.SUPERSEDED, Reason.SLOT_DELETED, Reason.EMERGENCY_RECLAIM})
RELEASE_REASONS: Final = frozenset(
    {
        Reason.NODE_DELETED,
        Reason.CANCELLED_BY_DECREASE,
        Reason.DELETED_BY_HAND,
        Reason.SCHEDULE_ENDED,
        Reason.KILL_SWITCH,
        Reason.KEPT_OFF,
        Reason.UPS_SHED,
        Reason.EXPIRED,
        Reason.IDLE,
    }
)
"""The reasons with which a source can release a claim. See `ClaimFactory.release`."""
POWER_OFF_REASONS: Final = frozenset({Reason.DELETED_BY_HAND, Reason.KILL_SWITCH, Reason.KEPT_OFF})
"""The release reasons that mean "power this machine off". All others only mean that it is no longer needed."""
_SCALE_DOWN_REASONS: Final = {
    Call.DELETE_NODES: Reason.NODE_DELETED,
    Call.DECREASE_TARGET_SIZE: Reason.CANCELLED_BY_DECREASE,
}
_COMPLETION_REASONS: Final = RELEASE_REASONS | {Reason.ABANDONED}
_READY_REASONS: Final = frozenset({Reason.MACHINE_READY, Reason.MACHINE_ADOPTED})

LEGAL_TRANSITIONS: Final[dict[ClaimPhase, dict[ClaimPhase, frozenset[Reason]]]] = {
    ClaimPhase.PENDING: {
        ClaimPhase.BOOTING: frozenset({Reason.STARTUP_JOB_CREATED}),
        ClaimPhase.READY: _READY_REASONS,
        ClaimPhase.FAILED: STARTUP_FAILURES | _ANY_PHASE_FAILURES,
        ClaimPhase.COMPLETED: _COMPLETION_REASONS,
    },
    ClaimPhase.BOOTING: {
        ClaimPhase.READY: _READY_REASONS,
        ClaimPhase.FAILED: STARTUP_FAILURES | _ANY_PHASE_FAILURES,
        ClaimPhase.COMPLETED: _COMPLETION_REASONS,
    },
    ClaimPhase.READY: {
        ClaimPhase.FAILED: _ANY_PHASE_FAILURES | {Reason.MACHINE_GONE},
        ClaimPhase.COMPLETED: _COMPLETION_REASONS,
    },
    ClaimPhase.FAILED: {},
    ClaimPhase.COMPLETED: {},
}
"""The allowed reasons, indexed by current phase and then by new phase. A terminal claim has no transitions."""


class IllegalTransitionError(Exception):
    """A claim transition is not in `LEGAL_TRANSITIONS`. Nothing was written."""

    def __init__(self, name: str, origin: ClaimPhase, to: ClaimPhase, reason: Reason) -> None:
        super().__init__(f"claim {name} cannot move from {origin} to {to} with reason {reason}")
        self.origin = origin
        self.to = to
        self.reason = reason


def check_transition(name: str, origin: ClaimPhase, to: ClaimPhase, reason: Reason) -> None:
    """Check that a transition is legal.

    Raises:
        IllegalTransitionError: The transition or its reason is not in `LEGAL_TRANSITIONS`.
    """
    if reason not in LEGAL_TRANSITIONS[origin].get(to, frozenset()):
        raise IllegalTransitionError(name, origin, to, reason)


def end_reason(claim: NodeClaim) -> Reason:
    """Return why the claim was released, as recorded in its `end-reason` annotation.

    Without a valid annotation, a user is assumed to have deleted the claim, and the reason is DeletedByHand. The
    exception is a claim whose `spec.request.call` is a scale-down.
    """
    value = claim.metadata.annotations.get(names.ANNOTATION_END_REASON, "")
    if value in RELEASE_REASONS:
        return Reason(value)
    return _SCALE_DOWN_REASONS.get(claim.spec.request.call, Reason.DELETED_BY_HAND)


def demands_power_off(claim: NodeClaim) -> bool:
    """Return whether the claim was deleted for one of the `POWER_OFF_REASONS`."""
    return claim.deleting and end_reason(claim) in POWER_OFF_REASONS


def is_released_as_unneeded(claim: NodeClaim, group: Group | None, *, on_demand_outside_windows: bool) -> bool:
    """Return whether the claim was released because wake on demand found no pod that needs the machine."""
    timed_ends = {Reason.EXPIRED, Reason.SCHEDULE_ENDED} if on_demand_outside_windows else {Reason.EXPIRED}
    has_expired = end_reason(claim) in timed_ends and group is not None and group.spec.wake_on_demand is not None
    return claim.deleting and (has_expired or end_reason(claim) is Reason.IDLE)


def can_hand_over(claim: NodeClaim) -> bool:
    """Return whether the machine may be handed over to any source: its claim is a background claim or just released."""
    if claim.wants_machine:
        return source_of(claim).is_background
    return claim.active and not demands_power_off(claim) and not claim.status.shutdown_job_name


def can_hand_over_to_user(claim: NodeClaim) -> bool:
    """Return whether the claim's machine may be handed over to a user's claim."""
    yields = source_of(claim).yields_to_users or awaits_power_test(claim)
    return can_hand_over(claim) or (claim.wants_machine and yields)
