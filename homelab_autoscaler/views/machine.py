"""Groups the objects of a `PoolSnapshot` by slot, iterating over each kind only once."""

from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.lifecycle.observation.slot_objects import recorded_node_name
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    node_name_of_slot,
    slot_of_claim,
    slot_of_job,
    slot_of_scheduled_machine,
)
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.phase.observation import Heartbeat, Observation, observe
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.util.sorting import natural_key

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.snapshot import PoolSnapshot


@dataclass(frozen=True, slots=True)
class MachineObjects:
    """A slot and the objects that belong to it.

    Attributes:
        key: `<namespace>/<slot>`.
        claim: The owning claim if it is active, otherwise None.
        claims: All claims for the slot, including finished ones.
        duplicate_slots: The names of other slots that refer to the same node.
        at: The time of the snapshot.
        unread: The kinds that the snapshot did not read.
        source: The whole snapshot, which has the machine's hosts and dependents.
    """

    key: str
    slot: Node
    group: Group | None
    claim: NodeClaim | None
    claims: Sequence[NodeClaim]
    reclaim: NodeReclaim | None
    node: CoreNode | None
    jobs: Sequence[Job]
    schedules: Sequence[ScheduledMachine]
    duplicate_slots: tuple[str, ...]
    at: datetime
    unread: frozenset[type[KubeObject]]
    source: PoolSnapshot = field(compare=False, repr=False)

    def has_read(self, *kinds: type[KubeObject]) -> bool:
        """Return whether the snapshot read all of these kinds."""
        return self.unread.isdisjoint(kinds)

    @property
    def observation(self) -> Observation:
        """What the machine's node or probe shows."""
        return observe(self.slot, self.node, self.group)

    @property
    def is_observable(self) -> bool:
        """Whether the snapshot read what `observation` needs to tell on from off."""
        return self.slot.spec.probe is not None or self.has_read(CoreNode)

    def slot_snapshot(self, settings: Settings) -> SlotSnapshot:
        """Return the objects as the controllers see them, without the node's heartbeat and identity check."""
        return SlotSnapshot(
            slot=self.slot,
            group=self.group,
            claims=tuple(self.claims),
            reclaim=self.reclaim,
            node=self.node,
            jobs=tuple(self.jobs),
            heartbeat=Heartbeat.UNKNOWN,
            now=self.at,
            power_off_wait=settings.power_off_wait,
            schedules=tuple(self.schedules),
        )

    @property
    def version(self) -> Hashable:
        """A cache key that changes when one of the objects changes, and at the start of every minute.

        Of the Group's status, only a power cut counts, so that its counters do not invalidate every machine.
        """
        objects = (self.slot, self.reclaim, self.node, *self.claims, *self.jobs, *self.schedules)
        group_meta = self.group.metadata if self.group else None
        return (
            *(obj.metadata.resource_version if obj else None for obj in objects),
            (group_meta.uid, group_meta.generation, *group_meta.annotations.items()) if group_meta else None,
            find_power_cut(self.group),
            self.duplicate_slots,
            self.unread,
            self.source.operator,
            self.at.timestamp() // 60,
        )


def group_by_slot(snapshot: PoolSnapshot) -> list[MachineObjects]:
    """Return one entry per slot, sorted by namespace, pool and name."""
    groups = {(group.namespace, group.name): group for group in snapshot.groups}
    # A NodeReclaim has the same name as its slot.
    reclaims = {f"{reclaim.namespace}/{reclaim.name}": reclaim for reclaim in snapshot.reclaims}
    nodes = {node.name: node for node in snapshot.nodes}
    claims = _index_by(snapshot.claims, slot_of_claim)
    jobs = _index_by(snapshot.jobs, slot_of_job)
    schedules = _index_by(snapshot.schedules, slot_of_scheduled_machine)
    slots_by_node = _index_by(snapshot.slots, node_name_of_slot)
    result = []
    for slot in sorted(snapshot.slots, key=lambda slot: natural_key(slot.namespace, slot.group, slot.name)):
        key = f"{slot.namespace}/{slot.name}"
        owning = find_owning_claim(claims[key]) if key in claims else None
        claim = owning if owning is not None and owning.active else None
        node_name = recorded_node_name(claim, slot)
        result.append(
            MachineObjects(
                key=key,
                slot=slot,
                group=groups.get((slot.namespace, slot.group)),
                claim=claim,
                claims=claims.get(key, ()),
                reclaim=reclaims.get(key),
                node=nodes.get(node_name),
                jobs=jobs.get(key, ()),
                schedules=schedules.get(key, ()),
                duplicate_slots=tuple(
                    other.name for other in slots_by_node[slot.spec.kubernetes_node_name] if other is not slot
                ),
                at=snapshot.at,
                unread=snapshot.unread,
                source=snapshot,
            )
        )
    return result


def find_machine(snapshot: PoolSnapshot, namespace: str, name: str) -> MachineObjects | None:
    """Return the entry for the named slot, or None if the slot does not exist."""
    slot = next((slot for slot in snapshot.slots if (slot.name, slot.namespace) == (name, namespace)), None)
    if slot is None:
        return None
    node_name = slot.spec.kubernetes_node_name
    # Keep the other slots of the same node, so that `duplicate_slots` is correct.
    narrowed = replace(
        snapshot, slots=tuple(other for other in snapshot.slots if other.spec.kubernetes_node_name == node_name)
    )
    return next(replace(machine, source=snapshot) for machine in group_by_slot(narrowed) if machine.slot is slot)


def _index_by[T](objects: Iterable[T], keys: Callable[[T], Iterable[str]]) -> dict[str, list[T]]:
    index = defaultdict(list)
    for entry in objects:
        for key in keys(entry):
            index[key].append(entry)
    return index
