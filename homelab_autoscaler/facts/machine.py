"""The objects of a snapshot, sorted to their slots in one pass over each kind."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, TypeVar

from homelab_api.core import CoreNode, Job, Pod
from homelab_autoscaler.lifecycle.scope import recorded_node_name
from homelab_autoscaler.lifecycle.scopes import node_name_of_slot, slot_of_claim, slot_of_job, slot_of_machine
from homelab_autoscaler.phase import owning_claim

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence
    from datetime import datetime

    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
    from homelab_autoscaler.facts.snapshot import Snapshot

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Machine:
    """A slot and what belongs to it.

    Attributes:
        key: `<namespace>/<slot>`.
        claim: the live claim that owns the slot.
        claims: all that name it, ended ones too.
        rivals: other slots that name the same node.
        guests: pods on its node that are not over, without those of DaemonSets; None if pods were not read.
        at: of the snapshot.
        unread: of the snapshot.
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
    rivals: tuple[str, ...]
    guests: int | None
    at: datetime
    unread: frozenset[type[KubeObject]]

    def knows(self, *kinds: type[KubeObject]) -> bool:
        """Whether all these kinds were read."""
        return self.unread.isdisjoint(kinds)

    @property
    def version(self) -> Hashable:
        """Equal as long as nothing of it changes, within one minute of the clock. The pool's counters are not of it."""
        parts = (self.slot, self.reclaim, self.node, *self.claims, *self.jobs, *self.schedules)
        pool = self.group.metadata if self.group else None
        return (
            *(part.metadata.resource_version if part else None for part in parts),
            (pool.uid, pool.generation, *pool.annotations.items()) if pool else None,
            self.rivals,
            self.guests,
            self.unread,
            self.at.timestamp() // 60,
        )


def machines(snapshot: Snapshot) -> list[Machine]:
    """One for each slot, by namespace, pool and name."""
    groups = {(group.namespace, group.name): group for group in snapshot.groups}
    reclaims = {f"{reclaim.namespace}/{reclaim.name}": reclaim for reclaim in snapshot.reclaims}
    nodes = {node.name: node for node in snapshot.nodes}
    claims, jobs = _index(snapshot.claims, slot_of_claim), _index(snapshot.jobs, slot_of_job)
    schedules, naming = _index(snapshot.schedules, slot_of_machine), _index(snapshot.slots, node_name_of_slot)
    guests = Counter(pod.spec.node_name for pod in snapshot.pods if _is_guest(pod))
    found = []
    for slot in sorted(snapshot.slots, key=lambda slot: (slot.namespace, slot.group, slot.name)):
        key = f"{slot.namespace}/{slot.name}"
        owner = owning_claim(claims[key]) if key in claims else None
        claim = owner if owner is not None and owner.live else None
        node_name = recorded_node_name(claim, slot)
        found.append(
            Machine(
                key=key,
                slot=slot,
                group=groups.get((slot.namespace, slot.group)),
                claim=claim,
                claims=claims.get(key, ()),
                reclaim=reclaims.get(key),
                node=nodes.get(node_name),
                jobs=jobs.get(key, ()),
                schedules=schedules.get(key, ()),
                rivals=tuple(other.name for other in naming[slot.spec.kubernetes_node_name] if other is not slot),
                guests=None if Pod in snapshot.unread else guests[node_name],
                at=snapshot.at,
                unread=snapshot.unread,
            )
        )
    return found


def machine_named(snapshot: Snapshot, namespace: str, name: str) -> Machine | None:
    """The one of that slot; None if there is no such slot."""
    slot = next((slot for slot in snapshot.slots if (slot.name, slot.namespace) == (name, namespace)), None)
    if slot is None:
        return None
    node = slot.spec.kubernetes_node_name
    near = replace(snapshot, slots=tuple(other for other in snapshot.slots if other.spec.kubernetes_node_name == node))
    return next(machine for machine in machines(near) if machine.slot is slot)


def _index(objects: Iterable[T], keys: Callable[[T], Iterable[str]]) -> dict[str, list[T]]:
    found = defaultdict(list)
    for entry in objects:
        for key in keys(entry):
            found[key].append(entry)
    return found


def _is_guest(pod: Pod) -> bool:
    over = pod.status.phase in {"Succeeded", "Failed"}
    return not over and all(owner.kind != "DaemonSet" for owner in pod.metadata.owner_references)
