"""Makes a claim wait for the boot that a superseded claim began, instead of sending a second power-on command.

If the machine boots, the claim uses it like any running machine (see `already_on`). If it does not boot within the boot
window, the startup is repeated, provided that it cannot harm a running machine. Any other startup could toggle the
power, so the claim fails and a shutdown follows.
"""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.deadlines import boot_window
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def was_superseded_during_boot(claim: NodeClaim) -> bool:
    """Return whether the claim was superseded after it got a startup Job and before it became ready."""
    return claim.status.reason is Reason.SUPERSEDED and bool(claim.status.job_name) and claim.status.ready_at is None


def earlier_boot_deadline(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return the deadline of the boot that the owning claim waits for, which may have passed. None if there is none."""
    claim, now, boot = snapshot.owning_claim, snapshot.now, snapshot.boot
    if claim is None or not claim.is_starting_up or claim.status.power_requested_at:
        return None
    # A boot is over once a later claim has become ready or has had its own startup.
    others = (other for other in snapshot.claims if other.status.ready_at or other.status.job_name)
    earlier = max(
        (other for other in others if other.uid != claim.uid),
        key=lambda other: other.status.ready_at or other.status.started_at or now,
        default=None,
    )
    if earlier is None or not was_superseded_during_boot(earlier):
        return None
    if not boot.claim_uid or (boot.claim_uid == claim.uid and not boot.carried_over):
        return None  # The earlier Job never ran, or a shutdown has followed.
    deadline = (earlier.status.started_at or now) + boot_window(earlier, snapshot.slot, settings)
    has_job = any(job.name == earlier.status.job_name and not job.failed for job in snapshot.jobs)
    should_repeat = has_harmless_startup(snapshot.slot) and (now >= deadline or not has_job)
    return None if should_repeat or (claim.metadata.creation_timestamp or now) >= deadline else deadline
