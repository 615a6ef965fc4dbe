"""Makes a claim wait for the boot that an earlier claim began, because a second startup could toggle the power."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def earlier_startup_end(snapshot: SlotSnapshot) -> datetime | None:
    """Return until when the owning claim waits for another claim's boot, or None if it does not."""
    claim, startup = snapshot.owning_claim, snapshot.boot.startup
    if claim is None or not claim.is_starting_up or claim.status.power_requested_at:
        return None
    return startup.until if startup and startup.claim_uid != claim.uid and snapshot.awaits_boot else None
