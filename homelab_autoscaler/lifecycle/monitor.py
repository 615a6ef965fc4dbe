"""The Job monitor: checks a slot's running operation and triggers the event that ends it.

The monitor keeps no state. After a restart, the new process takes the same step from the objects in the cluster. See
docs/design/state-machine.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler import phase
from homelab_autoscaler.lifecycle.fsm import end_operation
from homelab_autoscaler.lifecycle.shutdown import monitor as shutdown_monitor
from homelab_autoscaler.lifecycle.startup import monitor as startup_monitor
from homelab_autoscaler.lifecycle.transition import OperationEnd
from homelab_autoscaler.phase import MachineState, has_duplicate_claims

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def monitor_operation(deps: Dependencies, namespace: str, name: str) -> datetime | None:
    """Check the slot's operation once. Return when to requeue, or None if there is nothing left to monitor."""
    snapshot = deps.snapshots.read(namespace, name)
    if snapshot is None or snapshot.is_reclaimed or snapshot.dry_run:
        return None
    claim = snapshot.owning_claim
    match phase.state(snapshot.decision_input()):
        case MachineState.SHUTTINGDOWN:
            return end_or_requeue(deps, snapshot, shutdown_monitor.check(deps, snapshot))
        case MachineState.STARTINGUP if claim and claim.in_boot_window and not has_duplicate_claims(snapshot.claims):
            return end_or_requeue(deps, snapshot, startup_monitor.check(deps, snapshot, claim))
        case _:
            return None


def end_or_requeue(
    deps: Dependencies, snapshot: SlotSnapshot, result: OperationEnd | datetime | None
) -> datetime | None:
    """Trigger the event if a check found that the operation has ended. Otherwise return its requeue time."""
    if not isinstance(result, OperationEnd):
        return result
    end_operation(deps, snapshot, result)
    return None


def needs_monitor(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot has an operation in progress that must be monitored."""
    if snapshot.is_reclaimed or has_duplicate_claims(snapshot.claims):
        return False
    if any(not job.suspended for job in snapshot.unfinished_jobs()):
        return True
    claim = snapshot.owning_claim
    if claim is None or not claim.wants_machine:
        return False
    is_starting = snapshot.power is PowerState.ON or snapshot.unrecorded_startup_job is not None
    return claim.phase is ClaimPhase.BOOTING or (claim.phase is ClaimPhase.PENDING and is_starting)
