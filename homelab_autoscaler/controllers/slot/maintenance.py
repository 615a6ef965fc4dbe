"""The steps of the slot controller that keep the maintenance record and end a maintenance wake.

Each step makes at most one write, which follows from stored objects alone. After a crash it is simply repeated.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.maintenance.conditions import boot_failed_conditions
from homelab_autoscaler.maintenance.plan import expiry_to_set
from homelab_autoscaler.maintenance.record import current_record
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def update_record(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store the maintenance record. Remove it if the pool has no maintenance, because it would become outdated."""
    if snapshot.group is None:
        return CONTINUE
    record = current_record(snapshot) if snapshot.group.spec.maintenance and snapshot.node_name else None
    if not patch_slot_records(
        deps.client, deps.recorder, snapshot.slot, MaintenanceRecord.changes(snapshot.slot, record)
    ):
        return CONTINUE
    stored = MaintenanceRecord.read(snapshot.slot)
    if record and record.failures > (stored.failures if stored else 0):
        (failed,) = boot_failed_conditions(snapshot.slot, record)
        deps.recorder.event(snapshot.slot, "Warning", failed.type, failed.message)
    return stop_and_requeue(deps, snapshot)


def set_expiry(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Give a maintenance claim its `spec.expiresAt`. The claim controller then ends it like any other claim."""
    claim, expires_at = snapshot.owning_claim, expiry_to_set(snapshot)
    if claim is None or expires_at is None:
        return CONTINUE
    patch_metadata(deps.client, claim, {}, spec={"expiresAt": format_time(expires_at)})
    return stop_and_requeue(deps, snapshot)
