"""The step of the slot controller that keeps the maintenance record. After a crash it is simply repeated."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.maintenance.conditions import boot_failed_conditions
from homelab_autoscaler.maintenance.record import current_record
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
