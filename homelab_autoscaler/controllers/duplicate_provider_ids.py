"""Detect nodes that share a providerID, which Cluster Autoscaler mistakes for a single machine.

Kubelets and cloud controllers assign the IDs. Duplicates come from, for example, a bare `vsphere://` or a cloned disk.
A providerID is immutable once set, so the operator can only report the problem.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_NODE_NAME
from homelab_autoscaler.runtime import Request

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Lister

INDEX_PROVIDER_ID: Final = "provider-id"
_MAX_LISTED_NODES: Final = 3
"""Maximum number of nodes that a message lists."""
_MAX_REQUEUED_NODES: Final = 8
"""Maximum number of duplicates requeued per node event. The rest are updated on their own next event."""


def index_by_provider_id(node: CoreNode) -> list[str]:
    """Return the node's keys for `INDEX_PROVIDER_ID`."""
    return [node.spec.provider_id] if node.spec.provider_id else []


class DuplicateProviderIds:
    """Finds nodes with the same providerID across the whole cluster.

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
            listed = ", ".join(others[:_MAX_LISTED_NODES]) + (
                " and further ones" if len(others) > _MAX_LISTED_NODES else ""
            )
            return new_condition(
                SlotCondition.SHARED_PROVIDER_ID,
                True,
                "SeenTwice",
                f'node {node.name} has the providerID "{node.spec.provider_id}", and so has node {listed}: the '
                "autoscaler takes them for one machine. Give each kubelet a --provider-id of its own (or none), delete "
                "the Node object and let it register again",
            )
        if any(entry.type == SlotCondition.SHARED_PROVIDER_ID for entry in slot.status.conditions):
            return new_condition(
                SlotCondition.SHARED_PROVIDER_ID, False, "SeenOnce", "no other node has its providerID"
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
