"""Shows a machine's running or next maintenance wake."""

from typing import TYPE_CHECKING

from homelab_autoscaler.claim.sources import MAINTENANCE, current_sources
from homelab_autoscaler.maintenance.conditions import boot_failed_condition
from homelab_autoscaler.maintenance.plan import next_wake, plan_wakes, upgrade_wait_end
from homelab_autoscaler.views.models import MaintenanceReport

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def maintenance_report(
    snapshot: SlotSnapshot, settings: Settings, others: Iterable[SlotSnapshot] = ()
) -> MaintenanceReport | None:
    """Return the machine's maintenance wake, or None if it has none running and its pool has no `spec.maintenance`.

    `others` are the other slots of the pool. They are read only if the wake is due, to find out whether it has to wait.
    """
    claim, now = snapshot.owning_claim, snapshot.now
    running = claim is not None and claim.wants_machine and MAINTENANCE in current_sources(claim)
    if not running and (snapshot.group is None or snapshot.group.spec.maintenance is None):
        return None
    wake = next_wake(snapshot, settings)
    if wake is not None and wake.should_start(now):
        wake = plan_wakes([snapshot, *others], settings)[snapshot.slot.name]
    is_due = wake is not None and wake.at is not None and wake.at <= now
    ends = (entry.until for entry in snapshot.slot.status.requests if entry.source == MAINTENANCE.call)
    return MaintenanceReport(
        next_at=None if wake is None or is_due else wake.at,
        due=is_due,
        blocked_by=(wake.blocked_by or None) if wake else None,
        running=running,
        ends_at=next(ends, None) if running else None,
        extended_until=upgrade_wait_end(snapshot) if running else None,
        failed=boot_failed_condition(snapshot) is not None,
    )
