"""The objects from which the provider answers one call, and the relations between them."""

from collections import defaultdict
from functools import cached_property, partial
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.claim.availability import AvailabilityInput
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_NODE_NAME, INDEX_SCHEDULED_SLOT, INDEX_SLOT
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE, find_lost_device
from homelab_autoscaler.slot.reclaim_request import pending_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.v2alpha1 import NodeClaim, NodeReclaim
    from homelab_autoscaler.runtime.cache import Cache


class PoolObjects:
    """The objects for one call. The caller supplies claims and reclaims. Other kinds come from the cache."""

    def __init__(self, cache: Cache, claims: Sequence[NodeClaim], reclaims: Iterable[NodeReclaim]) -> None:
        self.claims = claims
        self.groups = cache.lister(Group)
        self.slots = cache.lister(Node)
        self.nodes = cache.lister(CoreNode)
        self._jobs = cache.lister(Job)
        self._schedules = cache.lister(ScheduledMachine)
        self._reclaimed_slots = {(reclaim.namespace, reclaim.slot_name) for reclaim in reclaims}
        self._claims_by_slot: dict[tuple[str, str], list[NodeClaim]] = defaultdict(list)
        self._active_claims_by_node: dict[str, list[NodeClaim]] = defaultdict(list)
        for claim in sorted(claims, key=lambda claim: claim.name):
            self._claims_by_slot[claim.namespace, claim.slot_name].append(claim)
            if claim.status.node_name and claim.active:
                self._active_claims_by_node[claim.status.node_name].append(claim)

    def claims_of(self, slot_name: str, namespace: str) -> list[NodeClaim]:
        """Return all claims for a slot, including finished ones."""
        return self._claims_by_slot[namespace, slot_name]

    def schedules_of(self, slot: Node) -> list[ScheduledMachine]:
        """Return the ScheduledMachines that refer to the slot."""
        return self._schedules.by_index(INDEX_SCHEDULED_SLOT, f"{slot.namespace}/{slot.name}")

    def is_reclaimed(self, slot: Node) -> bool:
        """Return whether the slot has a NodeReclaim, or its node has a reclaim request that is not handled yet."""
        request = pending_reclaim_request(self.nodes.get(slot.spec.kubernetes_node_name), slot, self.schedules_of(slot))
        return request is not None or (slot.namespace, slot.name) in self._reclaimed_slots

    def node_name_of_claim(self, claim: NodeClaim) -> str:
        """Return the node name in the claim's status, or else the one in its slot's spec, or else an empty string."""
        slot = self.slots.get(claim.slot_name, claim.namespace)
        return claim.status.node_name or (slot.spec.kubernetes_node_name if slot else "")

    def slots_of_node(self, node_name: str) -> list[Node]:
        """Return the slots of a node: first those whose active claim names it, then those whose spec names it."""
        claims = self._active_claims_by_node[node_name]
        recorded = [self.slots.get(claim.slot_name, claim.namespace) for claim in claims]
        return [*filter(None, recorded), *self.slots.by_index(INDEX_NODE_NAME, node_name)]

    @cached_property
    def node_names_by_provider_id(self) -> dict[str, list[str]]:
        """The sorted names of the nodes that have each provider ID."""
        found: dict[str, list[str]] = {}
        for node in sorted(self.nodes.list(), key=lambda node: node.name):
            if node.spec.provider_id:
                found.setdefault(node.spec.provider_id, []).append(node.name)
        return found

    def availability_input(self, slot: Node, group: Group) -> AvailabilityInput:
        """Collect the inputs of the slot's availability check."""
        same_node = self.slots.by_index(INDEX_NODE_NAME, slot.spec.kubernetes_node_name)
        return AvailabilityInput(
            slot,
            self.claims_of(slot.name, slot.namespace),
            jobs=self._jobs.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}"),
            node=self.nodes.get(slot.spec.kubernetes_node_name),
            reclaimed=self.is_reclaimed(slot),
            conflicting_slots=sorted(other.name for other in same_node if other.uid != slot.uid),
            group=group,
            lost_device=find_lost_device(slot, partial(self.slots.by_index, INDEX_POWER_DEVICE)),
        )
