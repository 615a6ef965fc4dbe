"""Makes a claim wait for the boot that an earlier claim began, because a second startup could toggle the power."""

from typing import TYPE_CHECKING

from homelab_autoscaler.slot.harmless_startup import has_harmless_startup

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def earlier_startup_end(snapshot: SlotSnapshot) -> datetime | None:
    """Return until when the owning claim waits for another claim's boot, or None if it does not."""
    claim, startup = snapshot.owning_claim, snapshot.boot.startup
    if claim is None or not claim.is_starting_up or claim.status.power_requested_at:
        return None
    if startup is None or startup.claim_uid == claim.uid or not snapshot.awaits_boot:
        return None
    is_job_lost = bool(startup.job_name) and all(job.name != startup.job_name for job in snapshot.jobs)
    return None if is_job_lost and has_harmless_startup(snapshot.slot) else startup.until
