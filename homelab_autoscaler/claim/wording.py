"""Describes the progress and the end of a claim for users, in the same words in events and in views."""

from typing import Final

from homelab_api.v2alpha1 import ClaimPhase, Reason

NOT_REQUESTED: Final = "not requested"
"""The status message of a machine for which there is nothing else to report."""
_NORMAL_ENDS: Final = frozenset({Reason.EMERGENCY_RECLAIM, Reason.SUPERSEDED, Reason.SLOT_DELETED})
"""The API stores these with the phase `failed`, although nothing went wrong."""
_DESCRIPTIONS: Final[dict[str | None, str]] = {
    Reason.STARTUP_JOB_CREATED: "the power-on started",
    Reason.MACHINE_READY: "the machine became ready",
    Reason.MACHINE_ADOPTED: "the machine was already on",
    Reason.SUPERSEDED: "a newer claim took over the machine",
    Reason.SLOT_DELETED: "the slot was deleted",
    Reason.EMERGENCY_RECLAIM: "the owner reclaimed the machine",
    Reason.NODE_DELETED: "Cluster Autoscaler no longer needed the machine",
    Reason.CANCELLED_BY_DECREASE: "Cluster Autoscaler cancelled its request",
    Reason.DELETED_BY_HAND: "a user released the machine",
    Reason.UNCLAIMED: "a user set the machine to auto, or its adoption ended",
    Reason.SCHEDULE_ENDED: "the schedule no longer requested the machine",
    Reason.KILL_SWITCH: "the schedule's kill switch was set",
    Reason.KEPT_OFF: "a user set the machine to off",
    Reason.UPS_SHED: "there was a power cut",
    Reason.EXPIRED: "the requested time was over",
    Reason.IDLE: "the machine was idle",
    Reason.ABANDONED: "a user stopped waiting for the shutdown",
}


def is_failure(phase: str | None, reason: str | None) -> bool:
    """Return whether a claim with this status ended because something went wrong."""
    return phase == ClaimPhase.FAILED and reason not in _NORMAL_ENDS


def describe_reason(reason: str | None) -> str:
    """Return a claim's reason as a clause. A failure keeps its name, which users look up in the reference."""
    return _DESCRIPTIONS.get(reason, reason or "")


def describe_state(phase: str, reason: str | None) -> str:
    """Return the words that follow "the claim", such as "is ready" or "ended because the machine was idle"."""
    if is_failure(phase, reason):
        return f"failed ({reason})" if reason else "failed"
    if phase in {ClaimPhase.FAILED, ClaimPhase.COMPLETED}:
        return f"ended because {describe_reason(reason)}" if reason else "ended"
    return f"is {phase}"
