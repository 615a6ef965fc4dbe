"""The state of the running operator that guards read, in addition to a slot's snapshot."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.api_denials import DenialKey
from homelab_autoscaler.lifecycle.guards.base import OperatorState
from homelab_autoscaler.lifecycle.shutdown.mass_failure import pool_claims
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.device_conflicts import (
    devices_of_slot,
    find_device_conflicts,
    find_former_conflict,
    index_by_device,
)

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Group, NodeClaim
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.lock import LockHeldError
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import SnapshotReader
    from homelab_autoscaler.lifecycle.startup.in_progress import ThrottleWait
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict, FormerConflict, SlotsByDevice


class RunningOperatorState(OperatorState):
    """Reads the state from the caches and the memory of the running operator.

    Args:
        deps: The lifecycle's dependencies.
        uncached: Ask the API server instead of the caches about other startups, other slots and pods.
    """

    def __init__(self, deps: Dependencies, *, uncached: bool = False) -> None:
        self._deps = deps
        self._uncached = uncached
        self.protection, self.started_at = deps.protection, deps.started_at

    def pool_claims(self, slot: Node, /) -> Sequence[NodeClaim]:
        """Read the pool's claims from the cache."""
        return pool_claims(self._deps.slots.by_index(INDEX_GROUP, f"{slot.namespace}/{slot.group}"), self._deps.claims)

    def has_slot_for(self, node_name: str, /) -> bool:
        """Look the Node name up in the cache."""
        return bool(self._deps.slots_for_node(node_name))

    def contested_device(self, slot: Node, operation: Operation, /) -> DeviceConflict | FormerConflict | None:
        """Compare the slot's devices with those of all other slots.

        The slot that keeps a device may still be the one with the wrong address. So it must not send a command that
        would harm the other slot's machine, even after the other slot was deleted.
        """
        deps = self._deps
        slots_by_device: SlotsByDevice = deps.slots_for_device
        snapshots: SnapshotReader = deps.snapshots
        if self._uncached and any(devices_of_slot(slot)):
            slots_by_device = index_by_device(deps.client.list(Node, deps.watch_namespace).items)
            snapshots = deps.uncached_snapshots
        for conflict in find_device_conflicts(slot, slots_by_device):
            if not conflict.keeps_device:
                return conflict
            other = snapshots.read(conflict.other.namespace, conflict.other.name)
            if other and (other.is_reclaimed or (operation is Operation.SHUTDOWN_NODE and other.may_be_running)):
                return conflict
        return find_former_conflict(slot) if operation is Operation.SHUTDOWN_NODE else None

    def successor_request(self, snapshot: SlotSnapshot, /) -> ClaimRequest | None:
        """Ask the snapshot's schedule, and then each of the other sources."""
        others = (lookup(snapshot, uncached=self._uncached) for lookup in self._deps.successor_lookups)
        return self._deps.schedules.due_request(snapshot) or next(filter(None, others), None)

    def schedule_objection(self, snapshot: SlotSnapshot, claim: NodeClaim | None, /) -> str:
        """Evaluate the snapshot's schedules."""
        return self._deps.schedules.objection_to(snapshot, claim)

    def has_checked_ups(self, group: Group, /) -> bool:
        """Look up what the UPS controller has done."""
        return (group.namespace, group.name) in self._deps.checked_ups

    def other_controller(self, now: datetime, /) -> str | None:
        """Read that controller's Lease."""
        return self._deps.previous_controller.describe_active_controller(now)

    def denied_until(self, snapshot: SlotSnapshot, /) -> datetime | None:
        """Look up the denials that this process has seen."""
        return self._deps.denials.jobs_blocked_until(DenialKey(*snapshot.key), snapshot.now)

    def lock_conflict(self, slot: Node, /) -> LockHeldError | None:
        """Compare the lock with this process's identity and Lease."""
        return self._deps.locks.conflict(slot)

    def throttle_wait(self, snapshot: SlotSnapshot, job: Job | None, /) -> ThrottleWait | None:
        """Ask the boot throttle. Only the uncached check can delay a startup that already has a suspended Job."""
        if self._uncached:
            return self._deps.startup_throttle.check_uncached(snapshot)
        return self._deps.startup_throttle.check(snapshot) if job is None else None

    def cooldown_until(self, job: Job, now: datetime, /) -> datetime | None:
        """Look up the cached Jobs that used the same devices."""
        return self._deps.device_cooldown.available_at(job, now)
