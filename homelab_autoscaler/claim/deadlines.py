"""A claim's time limits: its startup deadline, its expiry and the threshold for a stuck startup.

The *boot window* is the time that a claim has to become ready. This module also recognizes a claim whose startup must
be retried. See docs/design/claims.md.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.phase import has_foreign_cordon

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.settings import Settings

MAX_CORDON_WAIT: Final = timedelta(hours=24)
"""How long a cordon by a user or another controller can delay a claim's startup deadline or expiry."""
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


def is_expired(claim: NodeClaim, now: datetime) -> bool:
    """Return whether `spec.expiresAt` has passed while the claim still requests its machine."""
    expires_at = claim.spec.expires_at
    return claim.wants_machine and expires_at is not None and now >= expires_at


def cordon_extension_end(claim: NodeClaim, node: CoreNode | None, now: datetime) -> datetime | None:
    """Return until when another controller's cordon keeps the claim from ending, or None if it does not.

    Tools such as kured cordon a node before they upgrade or reboot it, and uncordon it afterwards.
    """
    expires_at = claim.spec.expires_at
    is_ready = claim.wants_machine and claim.phase is ClaimPhase.READY
    if not (is_ready and source_of(claim).extended_by_cordon and node and has_foreign_cordon(node)):
        return None
    return expires_at + MAX_CORDON_WAIT if expires_at and now < expires_at + MAX_CORDON_WAIT else None


def stuck_timeout(claim: NodeClaim, slot: Node | None, settings: Settings) -> timedelta:
    """Return how long the claim's startup may take before it is failed as stuck."""
    job_timeout = slot.spec.startup_timeout if slot else None
    return timedelta(seconds=settings.stuck_threshold(claim.spec.max_node_provision_time, job_timeout))


def heartbeat_lost_at(claim: NodeClaim) -> datetime | None:
    """Return when a ready claim's machine lost its heartbeat, or None if its kubelet is running."""
    observed_off = claim.condition(ClaimCondition.MACHINE_OBSERVED_OFF)
    return observed_off.last_transition_time if observed_off and observed_off.status == "True" else None
