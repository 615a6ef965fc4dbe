"""Decides how long pending pods wait for a shutdown to end, before they wake another machine.

This applies if `claim/take_back.py` does not let them take the machine back. See docs/design/wake-on-demand.md.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.claim.availability import AvailabilityInput
    from homelab_autoscaler.settings import Settings

_STEP_TIMEOUT: Final = timedelta(minutes=5)
"""How long pods wait for the drain, and then for the shutdown Job."""


class ShutdownWait(NamedTuple):
    """A shutdown that is making progress.

    Attributes:
        until: When pods stop waiting for it.
        may_boot: Whether the startup may begin, although the Node does not show the power-off yet.
        is_down: The machine is down, so a new claim does not wait for a blocked drain or a repeated shutdown.
    """

    until: datetime
    may_boot: bool = False
    is_down: bool = False


def find_shutdown_wait(inputs: AvailabilityInput, now: datetime, settings: Settings) -> ShutdownWait | None:
    """Return the slot's current or last shutdown, or None if it is overdue or the machine may not boot afterwards."""
    slot, claims = inputs.slot, [claim for claim in inputs.claims if claim.active or claim.committed]
    if any(claim.wants_machine or claim.phase is ClaimPhase.FAILED for claim in claims):
        return None
    take_back = TakeBack(slot, inputs.claims)
    if has_harmless_startup(slot) and not inputs.observation.is_running and take_back.may_replace_if_down:
        return ShutdownWait(now + _STEP_TIMEOUT, may_boot=True, is_down=True)
    record = ShutdownProgress.read(slot)
    attempts = max([record.attempts, *(claim.status.shutdown_attempts for claim in claims)])
    if attempts > 1 or find_power_cut(inputs.group) or Boot.read(slot).is_reclaim_due:
        return None
    if record.ended_at is None or any(claim.uid != record.claim_uid for claim in claims):
        starts = [record.drain_started_at, record.last_attempt_at]
        starts += [at for c in claims for at in (c.metadata.deletion_timestamp, c.status.last_shutdown_attempt_at)]
        wait = max(
            (ShutdownWait(at + _STEP_TIMEOUT) for at in starts if at and not is_far_ahead(at, now)), default=None
        )
    elif any(job.failed and job.name == record.job_name for job in inputs.jobs):
        return None
    else:
        until = record.ended_at + timedelta(seconds=settings.power_off_wait)
        wait = ShutdownWait(until, take_back.awaits_next_boot and take_back.is_possible)
    return wait if wait and now < wait.until else None
