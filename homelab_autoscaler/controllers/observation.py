"""The observation controller: copies the observed state of a machine's node into its slot's status.

It writes `powerState` and the phase derived from it in one patch. It never starts an operation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.controllers.api_denials import slot_denial_key
from homelab_autoscaler.controllers.duplicate_provider_ids import (
    INDEX_PROVIDER_ID,
    DuplicateProviderIds,
    index_by_provider_id,
)
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.phase.energy import power_unknown_since
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Result

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request


class ObservationReconciler:
    """Updates a slot's status from its Kubernetes node."""

    def __init__(self, deps: ControllerDependencies, duplicate_ids: DuplicateProviderIds) -> None:
        self._deps = deps
        self._duplicate_ids = duplicate_ids

    def reconcile(self, request: Request) -> Result:
        """Record the node's current state, and requeue if the write conflicts."""
        snapshot = self._deps.snapshots.read(request.namespace, request.name)
        if snapshot is None:
            return Result()
        if snapshot.power is PowerState.ON or snapshot.node is None:
            self._deps.heartbeats.forget(snapshot.node_name)
        if self._deps.slot_status.write_observed(snapshot, self._conditions(snapshot)):
            return Result()
        # The conflicting write usually triggers another reconcile. Requeue anyway, because this controller has no
        # periodic resync.
        return Result(requeue_after=self._deps.settings.requeue_delay)

    def _conditions(self, snapshot: SlotSnapshot) -> list[Condition]:
        changes = [*conditions.node_conditions(snapshot), conditions.autoscaler_condition(snapshot)]
        if power_unknown_since(snapshot.slot) and snapshot.power is PowerState.ON:
            changes.append(new_condition(SlotCondition.POWER_UNKNOWN, False, "ObservedOn", "the machine was seen on"))
        duplicate_condition = self._duplicate_ids.condition(snapshot.slot, snapshot.node)
        return changes if duplicate_condition is None else [*changes, duplicate_condition]


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the observation controller."""
    manager.cache.informer(CoreNode, indexers={INDEX_PROVIDER_ID: index_by_provider_id})
    duplicate_ids = DuplicateProviderIds(deps.nodes, deps.slots)
    reconciler = ObservationReconciler(deps, duplicate_ids)
    (
        ControllerBuilder(manager, "observation")
        .for_(Node, namespace=deps.options.namespace)
        .watches(CoreNode, duplicate_ids.including_duplicates(deps.mappers.slots_of_node), quick=True)
        .complete(deps.with_denial_reporting(reconciler, "observation", slot_denial_key))
    )
