"""Which claims wake on demand releases, and when. This needs no pods, so views can import it cheaply."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, PowerState
from homelab_api.v2alpha1.demand import WakeOnDemand
from homelab_autoscaler.claim.sources import ADOPTION, WAKE_ON_DEMAND, source_of
from homelab_autoscaler.phase import has_lasting_cordon
from homelab_autoscaler.phase.observation import observe

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, NodeClaim
    from homelab_autoscaler.claim.takeover import Takeover

NOT_NEEDED: Final = "NotNeeded"
AWAITS_ACTIVITY_CHECK: Final = "AwaitsActivityCheck"


def is_released_when_idle(claim: NodeClaim, group: Group | None) -> bool:
    """Return whether wake on demand ends this claim. It ends its own even after `wakeOnDemand` was removed."""
    source = source_of(claim)
    if group is None or not source.released_when_idle or claim.spec.unsupported_reason:
        return False
    is_standalone = claim.status.ready_at is not None and not claim.status.node_name
    return source is WAKE_ON_DEMAND or (source is ADOPTION and is_standalone) or not group.uses_cluster_autoscaler


def is_candidate(claim: NodeClaim, group: Group | None) -> bool:
    """Return whether the claim is ready, and wake on demand releases it once its machine is idle."""
    return claim.wants_machine and claim.phase is ClaimPhase.READY and is_released_when_idle(claim, group)


def release_due_at(claim: NodeClaim, group: Group | None) -> datetime | None:
    """Return when the claim is released according to its stored condition, or None if something keeps it."""
    stored = claim.condition(ClaimCondition.IDLE)
    if group is None or not is_candidate(claim, group):
        return None
    if stored is None or stored.reason != NOT_NEEDED or stored.last_transition_time is None:
        return None
    return stored.last_transition_time + idle_timeout(group)


def should_wake_claimed_machine(
    takeover: Takeover, group: Group | None, node: CoreNode | None, *, is_empty: bool = False
) -> bool:
    """Return whether a request should wake a machine that still has its claim, as after a user's own shutdown.

    The machine may only be disconnected, and a failed wake ends in a shutdown. So its idle timeout must be running, or
    no pod may have started on it (`is_empty`), unless the operator may have just suspended it.
    A foreign cordon suggests that the machine is down for repairs.
    """
    if takeover.claim is None or not takeover.needs_new_startup or observe(takeover.slot, node).power is PowerState.ON:
        return False
    has_no_pods = is_empty or takeover.slot.spec.probe is not None
    may_wake = has_no_pods or takeover.may_have_suspended_late or release_due_at(takeover.claim, group) is not None
    return may_wake and not (node and has_lasting_cordon(node))


def idle_timeout(group: Group) -> timedelta:
    """Return the pool's idle timeout, or the default if `wakeOnDemand` was removed."""
    return (group.spec.wake_on_demand or WakeOnDemand()).idle_timeout
