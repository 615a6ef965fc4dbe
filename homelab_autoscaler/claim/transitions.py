"""The legal phase transitions of a claim, and the reasons allowed for each.

See docs/design/claims.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim

STARTUP_FAILURES: Final = frozenset(
    {
        Reason.DEADLINE_EXCEEDED,
        Reason.ATTEMPT_LIMIT_EXCEEDED,
        Reason.STARTUP_JOB_FAILED,
        Reason.STARTUP_JOB_TIMEOUT,
        Reason.READINESS_GATE_TIMEOUT,
        Reason.STUCK_TRANSITION,
        Reason.INVALID_SLOT,
    }
)
"""The reasons with which a claim can fail only before it is ready."""
_ANY_PHASE_FAILURES: Final = frozenset({Reason.SUPERSEDED, Reason.SLOT_DELETED, Reason.EMERGENCY_RECLAIM})
RELEASE_REASONS: Final = frozenset(
    {
        Reason.NODE_DELETED,
        Reason.CANCELLED_BY_DECREASE,
        Reason.DELETED_BY_HAND,
        Reason.UNCLAIMED,
        Reason.SCHEDULE_ENDED,
        Reason.KILL_SWITCH,
        Reason.KEPT_OFF,
        Reason.UPS_SHED,
        Reason.EXPIRED,
        Reason.IDLE,
    }
)
"""The reasons with which a claim can be released. See `ClaimFactory.release`."""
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


def is_deleted_by_user(claim: NodeClaim) -> bool:
    """Return whether a user has deleted the claim in order to power its machine off."""
    return claim.deleting and end_reason(claim) is Reason.DELETED_BY_HAND
