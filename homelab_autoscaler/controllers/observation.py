"""The observation controller: copies the observed state of a machine's node into its slot's status.

It writes `powerState` and the derived phase in one patch, and reports nodes that share a providerID. It never starts an
operation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.energy.accounting import power_unknown_since
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_NODE_NAME
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Lister

INDEX_PROVIDER_ID: Final = "provider-id"
_MAX_LISTED_NODES: Final = 3
"""Maximum number of nodes that a message lists."""
_MAX_REQUEUED_NODES: Final = 8
"""Maximum number of duplicates requeued per node event. The rest are updated on their own next event."""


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
            # Earlier heartbeat reads must not count towards confirming the next power-off.
            self._deps.heartbeats.forget(snapshot.node_name)
        written = not snapshot.awaits_probe and self._deps.slot_status.write_observed(
            snapshot, self._conditions(snapshot)
        )
        if written:  # No watch event reports that the Lease of a Node that is not Ready is renewed or stops.
            is_polled = snapshot.node and snapshot.owning_claim and snapshot.power is PowerState.OFF
            return Result(requeue_after=self._deps.settings.monitor_poll if is_polled else None)
        # Another writer changed the slot first, which usually triggers another reconcile. Requeue anyway, because this
        # controller has no periodic resync.
        return Result(requeue_after=self._deps.settings.requeue_delay)

    def _conditions(self, snapshot: SlotSnapshot) -> list[Condition]:
        changes = [*conditions.node_conditions(snapshot), conditions.autoscaler_condition(snapshot)]
        if power_unknown_since(snapshot.slot) and snapshot.power is PowerState.ON:
            changes.append(new_condition(SlotCondition.POWER_UNKNOWN, False, "ObservedOn", "the machine is on"))
        duplicate_condition = self._duplicate_ids.condition(snapshot.slot, snapshot.node)
        return changes if duplicate_condition is None else [*changes, duplicate_condition]


def index_by_provider_id(node: CoreNode) -> list[str]:
    """Return the node's keys for `INDEX_PROVIDER_ID`."""
    return [node.spec.provider_id] if node.spec.provider_id else []


class DuplicateProviderIds:
    """Finds nodes that share a providerID, which Cluster Autoscaler mistakes for a single machine.

    Kubelets and cloud controllers assign the IDs. Duplicates come from, for example, a cloned disk or an ID that is
    only a prefix, such as `vsphere://`. A providerID is immutable once set, so the operator can only report the
    problem.

    Args:
        nodes: All nodes, indexed by `INDEX_PROVIDER_ID`.
        slots: All slots, indexed by node name.
    """

    def __init__(self, nodes: Lister[CoreNode], slots: Lister[Node]) -> None:
        self._nodes = nodes
        self._slots = slots

    def condition(self, slot: Node, node: CoreNode | None) -> Condition | None:
        """Return the slot's condition about a shared providerID, or None if it has never had a duplicate."""
        others = self._duplicate_node_names(node) if node is not None else []
        if node is not None and others:
            listed = ", ".join(others[:_MAX_LISTED_NODES])
            if len(others) > _MAX_LISTED_NODES:
                listed += " and others"
            return new_condition(
                SlotCondition.SHARED_PROVIDER_ID,
                True,
                "DuplicateId",
                f'node {node.name} has the same providerID "{node.spec.provider_id}" as node {listed}, so Cluster '
                "Autoscaler treats them as one machine. Give each kubelet a unique --provider-id (or none), then "
                "delete the Node object and restart the kubelet",
            )
        if any(entry.type == SlotCondition.SHARED_PROVIDER_ID for entry in slot.status.conditions):
            return new_condition(
                SlotCondition.SHARED_PROVIDER_ID, False, "UniqueId", "no other node has the same providerID"
            )
        return None

    def including_duplicates(self, mapper: Callable[[CoreNode], list[Request]]) -> Callable[[CoreNode], list[Request]]:
        """Wrap an event mapper so that it also returns the slots of nodes with the same providerID."""

        def extended_mapper(node: CoreNode) -> list[Request]:
            others = self._duplicate_node_names(node)[:_MAX_REQUEUED_NODES]
            slots = [slot for name in others for slot in self._slots.by_index(INDEX_NODE_NAME, name)]
            return [*mapper(node), *(Request(slot.namespace, slot.name) for slot in slots)]

        return extended_mapper

    def _duplicate_node_names(self, node: CoreNode) -> list[str]:
        nodes = self._nodes.by_index(INDEX_PROVIDER_ID, node.spec.provider_id)
        return sorted(other.name for other in nodes if other.name != node.name)


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the observation controller."""
    manager.cache.informer(CoreNode, indexers={INDEX_PROVIDER_ID: index_by_provider_id})
    duplicate_ids = DuplicateProviderIds(deps.cached.nodes, deps.cached.slots)
    reconciler = ObservationReconciler(deps, duplicate_ids)
    (
        ControllerBuilder(manager, "observation")
        .for_(Node, namespace=deps.options.namespace)
        .watches(
            CoreNode,
            duplicate_ids.including_duplicates(EventMappers(deps.cached).slots_of_node),
            in_informer_thread=True,
        )
        .complete(ErrorReporter(deps, reconciler))
    )
