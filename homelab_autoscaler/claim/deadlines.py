"""A claim's time limits: its startup deadline and the threshold for a stuck startup.

The *boot window* is the time that a claim has to become ready. This module also recognizes a claim whose startup must
be retried. See docs/design/claims.md.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.settings import Settings

MAX_CORDON_WAIT: Final = timedelta(hours=24)
"""How long a cordon by a user or another controller can delay a claim's startup deadline or its end."""
MAX_RECOVERY_WAIT: Final = timedelta(hours=24)
"""How long pods on an unusable Node can delay a power-off. They may never finish if the Node is broken."""


def awaits_startup_retry(claim: NodeClaim) -> bool:
    """Return whether the claim's startup Job was removed before it ran, so that the claim needs a new one.

    Such a claim is still `booting`, because a claim's phase never goes backwards.
    """
    return claim.phase is ClaimPhase.BOOTING and not claim.status.job_name and claim.status.power_requested_at is None


def boot_window(claim: NodeClaim, slot: Node | None, settings: Settings) -> timedelta:
    """Return the claim's boot window.

    It is also how long the heartbeat of a ready claim's node may be missing before the claim fails as MachineGone.
    """
    job_timeout = slot.spec.startup_timeout if slot else None
    return timedelta(seconds=settings.boot_window(claim.spec.max_node_provision_time, job_timeout))


def is_past_deadline(claim: NodeClaim, now: datetime) -> bool:
    """Return whether the startup missed its deadline. False for ready claims and those without a deadline."""
    deadline = claim.spec.deadline_at
    return claim.is_starting_up and deadline is not None and now >= deadline


def stuck_timeout(claim: NodeClaim, slot: Node | None, settings: Settings) -> timedelta:
    """Return how long the claim's startup may take before it is failed as stuck."""
    job_timeout = slot.spec.startup_timeout if slot else None
    return timedelta(seconds=settings.stuck_threshold(claim.spec.max_node_provision_time, job_timeout))


def heartbeat_lost_at(claim: NodeClaim) -> datetime | None:
    """Return when a ready claim's machine lost its heartbeat, or None if its kubelet is running."""
    observed_off = claim.condition(ClaimCondition.MACHINE_OBSERVED_OFF)
    return observed_off.last_transition_time if observed_off and observed_off.status == "True" else None
