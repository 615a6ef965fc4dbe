"""The state of the running operator that guards and sources of requests read, besides a slot's snapshot."""

from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING, Protocol, override

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.lifecycle.drain.eviction import is_node_empty
from homelab_autoscaler.lifecycle.guards.base import OperatorState
from homelab_autoscaler.lifecycle.other_controllers import HOMECLUSTER, ControllerDetector
from homelab_autoscaler.lifecycle.power_status.condition import DeviceCooldown
from homelab_autoscaler.lifecycle.rules.mass_failure import pool_claims
from homelab_autoscaler.lifecycle.rules.throttle import find_circuit_wait
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.device_conflicts import (
    devices_of_slot,
    find_device_conflicts,
    find_former_conflict,
    index_by_device,
)
from homelab_autoscaler.slot.node_slots import node_slots

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.lock import LockHeldError, SlotLocks
    from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects
    from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
        CachedSnapshotReader,
        SnapshotReader,
        UncachedSnapshotReader,
    )
    from homelab_autoscaler.lifecycle.rules.requests import ScheduleLookup, SourceRow
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict, FormerConflict, SlotsByDevice
    from homelab_autoscaler.slot.node_protection import NodeProtection


class _Readers(Protocol):
    """The part of `Dependencies` that `RunningOperatorState` reads."""

    client: Client
    clock: Clock
    settings: Settings
    cached: CachedObjects
    protection: NodeProtection
    snapshots: CachedSnapshotReader
    uncached_snapshots: UncachedSnapshotReader
    locks: SlotLocks
    heartbeats: HeartbeatTracker


class RunningOperatorState(OperatorState):
    """Reads the state from the caches and the memory of the running operator.

    Attributes:
        checked_ups: The namespace and name of each Group whose UPS the UPS controller has tried to read.
    """

    started_at: datetime

    def __init__(
        self, deps: _Readers, namespace: str | None, schedules: ScheduleLookup, sources: Sequence[SourceRow]
    ) -> None:
        self.schedules, self.sources = schedules, sources
        self.protection, self.started_at = deps.protection, deps.clock.now()
        self.checked_ups: set[tuple[str, str]] = set()
        self._deps, self._namespace = deps, namespace
        self._previous_controller = ControllerDetector(deps.client, HOMECLUSTER)
        self._cooldown = DeviceCooldown(deps.cached.jobs, deps.settings.device_pause)

    def with_uncached_reads(self) -> RunningOperatorState:
        """Return the same state, but ask the API server about other startups, other slots and pods."""
        state = copy(self)
        state.uncached = True
        return state

    @override
    def pool_snapshots(self, group: Group, /) -> Sequence[SlotSnapshot]:
        """Read the snapshots from the cache. Only their claims are ever read from the API server."""
        deps = self._deps
        slots = deps.cached.slots_of_pool(group.namespace, group.name)
        snapshots = [snapshot for slot in slots if (snapshot := deps.snapshots.read(slot.namespace, slot.name))]
        if not self.uncached:
            return snapshots
        claims = list_claims_for_slots(deps.client, group.namespace, {slot.name for slot in slots})
        return [
            replace(snapshot, claims=tuple(claim for claim in claims if claim.slot_name == snapshot.slot.name))
            for snapshot in snapshots
        ]

    @override
    def is_node_empty(self, node_name: str, /) -> bool:
        """List the node's pods on the API server."""
        return is_node_empty(self._deps.client, node_name)

    @override
    def pool_claims(self, slot: Node, /) -> Sequence[NodeClaim]:
        """Read the pool's claims from the cache."""
        cached = self._deps.cached
        return pool_claims(node_slots(cached.slots_of_pool(slot.namespace, slot.group)), cached.claims)

    @override
    def node_snapshot(self, node_name: str, /) -> SlotSnapshot | None:
        """Read the snapshot from the cache."""
        slot = self._deps.cached.oldest_slot_for_node(node_name)
        return self._deps.snapshots.read(slot.namespace, slot.name) if slot else None

    @override
    def contested_device(self, slot: Node, operation: Operation, /) -> DeviceConflict | FormerConflict | None:
        """Compare the slot's devices with those of all other slots.

        The slot that keeps a device may still be the one with the wrong address. So it must not send a command that
        would harm the other slot's machine, even after the other slot was deleted.
        """
        deps = self._deps
        slots_by_device: SlotsByDevice = deps.cached.slots_for_device
        snapshots: SnapshotReader = deps.snapshots
        if self.uncached and any(devices_of_slot(slot)):
            slots_by_device = index_by_device(self._list_slots())
            snapshots = deps.uncached_snapshots
        for conflict in find_device_conflicts(slot, slots_by_device):
            if not conflict.keeps_device:
                return conflict
            other = snapshots.read(conflict.other.namespace, conflict.other.name, include_deleted=True)
            if other and (other.is_reclaimed or (operation is Operation.SHUTDOWN_NODE and other.may_be_running)):
                return conflict
        return find_former_conflict(slot) if operation is Operation.SHUTDOWN_NODE else None

    @override
    def has_checked_ups(self, group: Group, /) -> bool:
        """Look up what the UPS controller has done."""
        return (group.namespace, group.name) in self.checked_ups

    @override
    def other_controller(self, now: datetime, /) -> str | None:
        """Read that controller's Lease."""
        return self._previous_controller.describe_active_controller(now)

    @override
    def lock_conflict(self, slot: Node, /) -> LockHeldError | None:
        """Compare the lock with this process's identity and Lease."""
        return self._deps.locks.conflict(slot)

    @override
    def circuit_wait(self, snapshot: SlotSnapshot, /) -> Condition | None:
        """Count the boots on the slot's circuit."""
        deps, cached, namespace = self._deps, self._deps.cached, self._namespace
        if not self.uncached:
            return find_circuit_wait(
                snapshot, deps.settings, cached.jobs.list(), cached.claims.list(), cached.slots.list()
            )
        # List the Jobs first. If a Job finishes between the two lists, its claim shows the startup.
        selector = f"{names.LABEL_JOB_TYPE} in ({names.JOB_TYPE_STARTUP},{names.JOB_TYPE_WAKE})"
        jobs = deps.client.list(Job, namespace, label_selector=selector).items
        claims = deps.client.list(NodeClaim, namespace, known=cached.claims.list()).items
        return find_circuit_wait(snapshot, deps.settings, jobs, claims, self._list_slots())

    @override
    def has_current_heartbeat(self, node_name: str, /) -> bool:
        """Read the kubelet's Lease, but only for the last check before a command."""
        return not self.uncached or self._deps.heartbeats.is_current(node_name)

    @override
    def cooldown_until(self, job: Job, now: datetime, /) -> datetime | None:
        """Look up the cached Jobs that used the same devices."""
        return self._cooldown.available_at(job, now)

    def _list_slots(self) -> Sequence[Node]:
        return self._deps.client.list(Node, self._namespace, known=self._deps.cached.slots.list()).items
