"""Chooses the machines to wake for pending pods. See docs/design/pod-fit.md."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cache
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_autoscaler.demand.pod_fit.devices import with_unknown_machines
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.index import RoomIndex, group_nodes, members, union
from homelab_autoscaler.demand.pod_fit.packing import Item, Packer
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.topology import Topology

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.index import NodeSet
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.packing import MachineOption, Packing
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary

_MAX_LISTED_MACHINES: Final = 4


@dataclass(frozen=True, slots=True)
class PendingPod:
    """A pod that waits for a machine.

    Attributes:
        pod: The pod.
        needs: Its needs, from `ClusterView.needs_of`.
        excluded: The slots that it must not use, each with the reason.
    """

    pod: PodSummary
    needs: Needs
    excluded: Mapping[str, Rejection] = field(default_factory=dict)


@dataclass(slots=True)
class Choice:
    """The result of `choose_machines`. Pods are identified by `PodSummary.key`, and machines by slot name.

    Attributes:
        wake: The machines to wake, the most urgent first, each with its pods. The first pod is the one to name.
        placed: The machine of each pod that has one, including the machines that were already requested.
        unplaced: For each other pod, a message that says why no machine can take it.
        blockers: For each of those pods, the part of the message whose change is worth a new event.
        pinned: For each pod that is tied to one machine, that machine.
        rejected: For the explained pod, why it is not placed on each other machine.
        depends_on_other_pods: Whether an unplaced pod may get a machine when another pod starts or ends.
    """

    wake: dict[str, list[PodSummary]] = field(default_factory=dict)
    placed: dict[str, str] = field(default_factory=dict)
    unplaced: dict[str, str] = field(default_factory=dict)
    blockers: dict[str, str] = field(default_factory=dict)
    pinned: dict[str, str] = field(default_factory=dict)
    rejected: dict[str, Rejection] = field(default_factory=dict)
    depends_on_other_pods: bool = False


def choose_machines(
    pods: Sequence[PendingPod],
    machines: Sequence[MachineOption],
    limits: Mapping[str, int],
    other_nodes: Sequence[Room] = (),
    *,
    topology: Topology | None = None,
    explain: str = "",
) -> Choice:
    """Place pending pods on as few additional machines as possible, and on the cheapest ones.

    Args:
        pods: The pending pods, in any order.
        machines: All machines of the pools. Of equally good machines, the earlier one is chosen.
        limits: How many more machines each pool may wake. A pool that is not listed has no limit.
        other_nodes: The nodes that are not in `machines`. A pod that selects one of them is not tied to a machine.
        topology: The Nodes that exist and their pods. The default is an empty cluster.
        explain: The key of a pod for which to fill in `Choice.rejected`.
    """
    fleet, topology = _Fleet(machines, other_nodes), topology or Topology((), ())
    choice, rooms = _choose(pods, fleet, limits, topology, explain), [machine.room for machine in machines]
    # A machine whose DRA drivers are unknown is only for the pods that the other machines cannot take.
    relaxed = [
        replace(entry, needs=with_unknown_machines(entry.needs, rooms)) if entry.pod.key in choice.unplaced else entry
        for entry in pods
    ]
    if relaxed == list(pods):
        return choice
    second = _choose(relaxed, fleet, limits, topology, explain)
    return replace(second, pinned=choice.pinned | second.pinned)


def _choose(
    pods: Sequence[PendingPod], fleet: _Fleet, limits: Mapping[str, int], topology: Topology, explain: str
) -> Choice:
    choice, items = Choice(), {}
    usable = [machine.room for machine in fleet.machines if not machine.obstacle]
    constraints = topology.constrain([entry.pod for entry in pods], usable)
    for entry, constraint in zip(pods, constraints, strict=True):
        items[entry.pod.key] = Item(entry.needs, fleet.candidates(entry), constraint)
        if machine := fleet.tied_machine(entry):
            choice.pinned[entry.pod.key] = machine.name

    def urgency(entry: PendingPod) -> tuple[object, ...]:
        """Pods with few candidates, constrained pods and large pods come early, because they are hard to place."""
        key, size = entry.pod.key, fleet.size_of(entry.needs.requests)
        freedom = items[key].candidates.bit_count(), not items[key].topology.is_constrained
        return key not in choice.pinned, -entry.pod.state.priority, freedom, -size, key

    ordered = sorted(pods, key=urgency)
    queue, pinned_count = [items[entry.pod.key] for entry in ordered], len(choice.pinned)
    packing = Packer(fleet.machines, fleet.cost_ranks, fleet.index, limits).pack(
        queue[:pinned_count], queue[pinned_count:]
    )
    for entry, item in zip(ordered, queue, strict=True):
        if entry.pod.key == explain:
            others = ((i, other) for i, other in enumerate(fleet.machines) if i != packing.machine_of.get(item))
            choice.rejected = {other.name: fleet.why_not(entry, item, i, packing) for i, other in others}
        if item not in packing.machine_of:
            choice.unplaced[entry.pod.key] = fleet.why_unplaced(entry, item, packing)
            choice.blockers[entry.pod.key] = fleet.describe_blockers(entry)
            choice.depends_on_other_pods |= bool(item.candidates) and item.topology.is_constrained
            continue
        machine = fleet.machines[packing.machine_of[item]]
        choice.placed[entry.pod.key] = machine.name
        if not machine.is_requested:
            choice.wake.setdefault(machine.name, []).append(entry.pod)
    return choice


class _Fleet:
    """Determines which machines a pod may use. The machines come first in the index, and then the other nodes."""

    def __init__(self, machines: Sequence[MachineOption], other_nodes: Sequence[Room]) -> None:
        self._largest = {name: max([1, *(m.room.free.get(name, 0) for m in machines)]) for name in ("cpu", "memory")}
        by_cost = sorted(machines, key=lambda machine: machine.cost)
        keys = [(-self.size_of(machine.room.free.items()), machine.cost, machine.name) for machine in by_cost]
        self.cost_ranks = sorted(range(len(by_cost)), key=keys.__getitem__)
        self.machines = machines = [by_cost[rank] for rank in self.cost_ranks]
        rooms = [machine.room for machine in machines]
        node_names = {room.name for room in rooms}
        self.index = RoomIndex([*rooms, *(room for room in other_nodes if room.name not in node_names)])
        self._all = (1 << len(machines)) - 1
        self._usable = union(1 << position for position, machine in enumerate(machines) if not machine.obstacle)
        self._blocked = union(1 << i for i, m in enumerate(machines) if m.obstacle and m.obstacle.is_blocker)
        self._slots = _by_name(machine.name for machine in machines)
        self._pools = _by_name(machine.pool for machine in machines)
        self._fitting = cache(self.index.candidates)

    def candidates(self, entry: PendingPod) -> NodeSet:
        """Return the machines that the pod may use if they are not full."""
        excluded = union(self._slots.get(name, 0) for name in entry.excluded)
        return self._fitting(entry.needs) & self._annotated(entry.pod) & self._usable & ~excluded

    def size_of(self, amounts: Iterable[tuple[str, int]]) -> float:
        """Return CPU and memory as fractions of the largest machine, added together."""
        return sum(amount / self._largest[name] for name, amount in amounts if name in self._largest)

    def tied_machine(self, entry: PendingPod) -> MachineOption | None:
        """Return the only node that the pod's selectors, volumes, devices and annotation allow, if it is a machine."""
        devices = [(name, 1) for name, _ in entry.needs.requests if "/" in name]
        nodes = self.index.selected(entry.needs.rules) & self.index.with_free(devices)
        if names.ANNOTATION_WAKE_SLOT in entry.pod.metadata.annotations:
            nodes &= self._annotated(entry.pod)
        elif not (entry.needs.rules or devices):
            return None
        return self.machines[nodes.bit_length() - 1] if nodes.bit_count() == 1 and nodes & self._all else None

    def why_unplaced(self, entry: PendingPod, item: Item, packing: Packing) -> str:
        """Return the reasons of the few machines that come closest to taking the pod."""
        if entry.needs.problem:
            return entry.needs.problem
        allowed = self._annotated(entry.pod)
        if not allowed:
            keys = (names.ANNOTATION_WAKE_SLOT, names.ANNOTATION_WAKE_POOL)
            annotations = entry.pod.metadata.annotations
            requested = " and ".join(f'{key}="{abbreviate(annotations[key])}"' for key in keys if key in annotations)
            return f"no machine with wake on demand matches {requested}" if requested else "the pools have no machines"
        fitting, selected = self._fitting(entry.needs) & allowed, self.index.selected(entry.needs.rules) & allowed
        blocked = fitting & self._blocked
        groups = (
            blocked,
            item.candidates,
            fitting & ~item.candidates & ~blocked,
            selected & ~fitting,
            allowed & ~selected,
        )
        positions = list(islice(chain.from_iterable(map(members, groups)), _MAX_LISTED_MACHINES))
        reasons = [f"{self.machines[i].name} {self.why_not(entry, item, i, packing).message}" for i in positions]
        unlisted = allowed.bit_count() - len(positions)
        return "; ".join([*reasons, *([f"{unlisted} more cannot take the pod either"] if unlisted else [])])

    def describe_blockers(self, entry: PendingPod) -> str:
        """Return what blocks the first machines that could otherwise take the pod, or ""."""
        blocked = members(self._fitting(entry.needs) & self._annotated(entry.pod) & self._blocked)
        machines = (self.machines[i] for i in islice(blocked, _MAX_LISTED_MACHINES))
        return "; ".join(f"{machine.name} {machine.obstacle.message}" for machine in machines if machine.obstacle)

    def why_not(self, entry: PendingPod, item: Item, position: int, packing: Packing) -> Rejection:
        """Return why the pod is not placed on a machine."""
        machine = self.machines[position]
        if not self._annotated(entry.pod) >> position & 1:
            return Rejection(RejectionCause.ANNOTATION, "is excluded by the pod's annotation")
        rejection = why_unfit(entry.needs, machine.room) or machine.obstacle or entry.excluded.get(machine.name)
        if rejection := rejection or item.topology.checker(packing.rooms.values())(machine.room):
            return rejection
        if item in packing.machine_of:
            return Rejection(RejectionCause.OTHER_PLACEMENT, "is not needed, because another machine takes the pod")
        if position in packing.rooms:
            return Rejection(RejectionCause.OTHER_PLACEMENT, "is needed for other pending pods")
        if machine.pinned_only and self.tied_machine(entry) is None:
            return Rejection(RejectionCause.PINNED_ONLY, "wakes only for pods that are tied to it")
        return Rejection(RejectionCause.MAX_SIZE, f'is in pool "{machine.pool}", which has reached its maxSize')

    def _annotated(self, pod: PodSummary) -> NodeSet:
        """Return the machines that the pod's annotations allow."""
        nodes, annotations = self._all, pod.metadata.annotations
        for key, groups in ((names.ANNOTATION_WAKE_SLOT, self._slots), (names.ANNOTATION_WAKE_POOL, self._pools)):
            if key in annotations:
                nodes &= groups.get(annotations[key], 0)
        return nodes


def _by_name(all_names: Iterable[str]) -> Mapping[str, NodeSet]:
    """Return the machines for each name. `namespace/name` is also listed as `name`."""
    return group_nodes((i, key) for i, name in enumerate(all_names) for key in (name, name.rpartition("/")[2]))
