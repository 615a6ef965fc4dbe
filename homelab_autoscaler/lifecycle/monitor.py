"""Advances a slot's running startup or shutdown by one step at a time.

The monitor keeps no state. After a restart, the new process takes the same step from the objects in the cluster. See
docs/design/state-machine.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.phase import has_duplicate_claims

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.shutdown.monitor import ShutdownMonitor
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import SnapshotReader
    from homelab_autoscaler.lifecycle.startup.launch import Startup


class OperationMonitor:
    """Dispatches to the monitor of the operation that is running on a slot."""

    def __init__(self, snapshots: SnapshotReader, startup: Startup, shutdown_monitor: ShutdownMonitor) -> None:
        self._snapshots = snapshots
        self._startup = startup
        self._shutdown_monitor = shutdown_monitor

    def step(self, namespace: str, name: str) -> datetime | None:
        """Advance the slot's operation. Return when to requeue, or None if there is nothing to monitor."""
        snapshot = self._snapshots.read(namespace, name)
        if snapshot is None or snapshot.is_reclaimed or snapshot.dry_run:
            return None
        requeue_at = self._shutdown_monitor.step(snapshot)
        if requeue_at is not None:
            return requeue_at
        claim = snapshot.owning_claim
        if (
            claim is None
            or not claim.wants_machine
            or claim.phase is ClaimPhase.READY
            or has_duplicate_claims(snapshot.claims)
        ):
            return None
        return self._startup.monitor(snapshot, claim)


def needs_monitor(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot has an operation in progress that must be monitored."""
    if snapshot.is_reclaimed or has_duplicate_claims(snapshot.claims):
        return False
    if any(not job.suspended for job in snapshot.unfinished_jobs()):
        return True
    claim = snapshot.owning_claim
    if claim is None or not claim.wants_machine:
        return False
    return claim.phase is ClaimPhase.BOOTING or (claim.phase is ClaimPhase.PENDING and snapshot.power.value == "on")
