"""The observation controller: copies the observed state of a machine's node into its slot's status.

It writes `powerState` and the phase derived from it in one patch. It never starts an operation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.phase.energy import power_unknown_since
from homelab_autoscaler.runtime import Result

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.duplicate_provider_ids import DuplicateProviderIds
    from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import CachedSnapshotReader
    from homelab_autoscaler.lifecycle.status import SlotStatusWriter
    from homelab_autoscaler.runtime import Request


class ObservationReconciler:
    """Updates a slot's status from its Kubernetes node."""

    def __init__(
        self,
        snapshots: CachedSnapshotReader,
        slot_status: SlotStatusWriter,
        heartbeats: HeartbeatTracker,
        duplicate_ids: DuplicateProviderIds,
        retry_delay: float,
    ) -> None:
        self._snapshots = snapshots
        self._duplicate_ids = duplicate_ids
        self._slot_status = slot_status
        self._heartbeats = heartbeats
        self._retry_delay = retry_delay

    def reconcile(self, request: Request) -> Result:
        """Record the node's current state, and requeue if the write conflicts."""
        snapshot = self._snapshots.read(request.namespace, request.name)
        if snapshot is None:
            return Result()
        if snapshot.power is PowerState.ON or snapshot.node is None:
            self._heartbeats.forget(snapshot.node_name)
        if self._slot_status.write_observed(snapshot, self._conditions(snapshot)):
            return Result()
        # The conflicting write usually triggers another reconcile. Requeue anyway, because this controller has no
        # periodic resync.
        return Result(requeue_after=self._retry_delay)

    def _conditions(self, snapshot: SlotSnapshot) -> list[Condition]:
        changes = [*conditions.node_conditions(snapshot), conditions.autoscaler_condition(snapshot)]
        if power_unknown_since(snapshot.slot) and snapshot.power is PowerState.ON:
            changes.append(new_condition(SlotCondition.POWER_UNKNOWN, False, "ObservedOn", "the machine was seen on"))
        duplicate_condition = self._duplicate_ids.condition(snapshot.slot, snapshot.node)
        return changes if duplicate_condition is None else [*changes, duplicate_condition]
