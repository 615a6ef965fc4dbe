"""Read-only access to the objects in the informer caches."""

from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    INDEX_GROUP,
    INDEX_MACHINE_NODE,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
)
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE, creation_order

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Cache


class CachedObjects:
    """One lister for each kind, and the lookups by index. The informers must be registered first."""

    def __init__(self, cache: Cache) -> None:
        self.groups, self.slots, self.claims = cache.lister(Group), cache.lister(Node), cache.lister(NodeClaim)
        self.reclaims, self.schedules = cache.lister(NodeReclaim), cache.lister(ScheduledMachine)
        self.nodes, self.jobs = cache.lister(CoreNode), cache.lister(Job)
        self.lister = cache.lister  # For the kinds of single features.

    def slots_of_pool(self, namespace: str, name: str) -> list[Node]:
        """Return the slots of the Group with this name."""
        return self.slots.by_index(INDEX_GROUP, f"{namespace}/{name}")

    def slots_for_node(self, node_name: str) -> list[Node]:
        """Return the slots that name this Kubernetes Node."""
        return self.slots.by_index(INDEX_NODE_NAME, node_name)

    def oldest_slot_for_node(self, node_name: str) -> Node | None:
        """Return the slot that manages this Kubernetes Node. If several slots name the Node, that is the oldest."""
        return min(self.slots_for_node(node_name), key=creation_order, default=None)

    def slots_for_device(self, key: str) -> list[Node]:
        """Return the slots that have this key in `INDEX_POWER_DEVICE`."""
        return self.slots.by_index(INDEX_POWER_DEVICE, key)

    def schedules_of_slot(self, namespace: str, name: str) -> list[ScheduledMachine]:
        """Return the ScheduledMachines that refer to the slot with this name."""
        return self.schedules.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{name}")

    def cluster_api_schedules(self, node_name: str) -> list[ScheduledMachine]:
        """Return the ScheduledMachines whose Cluster API machine is this Kubernetes Node."""
        return self.schedules.by_index(INDEX_MACHINE_NODE, node_name)
