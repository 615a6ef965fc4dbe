"""Which claims wake on demand releases, and when. This needs no pods, so views can import it cheaply."""

from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase
from homelab_autoscaler.claim.sources import SCALABLE, WAKE_ON_DEMAND, current_sources, source_of
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, NodeClaim

IDLE_TIMEOUT: Final = "the idle timeout"
"""The requester of a machine that no pod needs any more."""
RELEASE_WAIT: Final = "until it is released"
MIN_SIZE: Final = "minSize of pool"
"""Followed by the pool's name, this is the requester of a machine that its pool needs."""
NOT_NEEDED: Final = "NotNeeded"
AWAITS_ACTIVITY_CHECK: Final = "AwaitsActivityCheck"


def is_watched(claim: NodeClaim, group: Group | None) -> bool:
    """Return whether the claim is ready, and wake on demand reports in its `Idle` condition whether pods need it.

    It keeps doing so for its own claims after `wakeOnDemand` was removed.
    """
    if group is None or not claim.wants_machine or claim.phase is not ClaimPhase.READY or claim.spec.unsupported_reason:
        return False
    is_left_to_autoscaler = (
        group.uses_cluster_autoscaler and claim.status.node_name and current_sources(claim) & SCALABLE
    )
    return is_for_pods(claim) or (group.spec.wake_on_demand is not None and not is_left_to_autoscaler)


def is_for_pods(claim: NodeClaim) -> bool:
    """Return whether pods have needed the machine during this claim, so that the idle timeout is a request."""
    return source_of(claim) is WAKE_ON_DEMAND or claim.status.used_by_pods


def is_candidate(claim: NodeClaim, group: Group | None) -> bool:
    """Return whether the idle timeout ends a request of the claim: that of pods, an adoption or a scale-up."""
    return is_watched(claim, group) and (is_for_pods(claim) or bool(current_sources(claim) & SCALABLE))


def has_other_requests(claim: NodeClaim) -> bool:
    """Return whether the claim outlasts its idle timeout."""
    return not current_sources(claim) <= {WAKE_ON_DEMAND, *SCALABLE}


def release_due_at(claim: NodeClaim, group: Group | None) -> datetime | None:
    """Return when the idle timeout ends according to its stored condition, or None if something keeps it."""
    stored = claim.condition(ClaimCondition.IDLE)
    if group is None or not is_candidate(claim, group):
        return None
    if stored is None or stored.reason != NOT_NEEDED or stored.last_transition_time is None:
        return None
    return stored.last_transition_time + idle_timeout(group)
