"""Chooses the machines to wake for pending pods. See docs/design/pod-fit.md."""

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_autoscaler.demand.pod_fit.devices import with_unknown_machines
from homelab_autoscaler.demand.pod_fit.fit import is_selected, why_unfit
from homelab_autoscaler.demand.pod_fit.packing import Item, Packer
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.topology import Topology

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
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
        blocked: For each machine that is blocked, those of the pods that would fit on it.
        blockers: For each unplaced pod, the part of the message whose change is worth a new event.
        pinned: For each pod that is tied to one machine, that machine.
        rejected: For the explained pod, why it is not placed on each other machine.
        depends_on_other_pods: Whether an unplaced pod may get a machine when another pod starts or ends.
    """

    wake: dict[str, list[PodSummary]] = field(default_factory=dict)
    placed: dict[str, str] = field(default_factory=dict)
    unplaced: dict[str, str] = field(default_factory=dict)
    blocked: dict[str, list[PodSummary]] = field(default_factory=dict)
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
    """Place pending pods on machines, preferring fewer and then cheaper additional machines.

    Args:
        pods: The pending pods, in any order.
        machines: All machines of the pools. Of equally good machines, the earlier one is chosen.
        limits: How many more machines each pool may wake. A pool that is not listed has no limit.
        other_nodes: The nodes that are not in `machines`. A pod that selects one of them is not tied to a machine.
        topology: The Nodes that exist and their pods. The default is an empty cluster.
        explain: The key of a pod for which to fill in `Choice.rejected`.
    """
    topology, rooms = topology or Topology((), ()), [machine.room for machine in machines]
    choice = _choose(pods, machines, limits, other_nodes, topology=topology, explain=explain)
    # A machine whose DRA drivers are unknown is only for the pods that the other machines cannot take.
    relaxed = [
        replace(entry, needs=with_unknown_machines(entry.needs, rooms)) if entry.pod.key in choice.unplaced else entry
        for entry in pods
    ]
    if relaxed == list(pods):
        return choice
    second = _choose(relaxed, machines, limits, other_nodes, topology=topology, explain=explain)
    return replace(second, pinned=choice.pinned | second.pinned)


def _choose(
    pods: Sequence[PendingPod],
    machines: Sequence[MachineOption],
    limits: Mapping[str, int],
    other_nodes: Sequence[Room],
    *,
    topology: Topology,
    explain: str,
) -> Choice:
    largest = {name: max([1, *(m.room.free.get(name, 0) for m in machines)]) for name in ("cpu", "memory")}

    def size_of(amounts: Iterable[tuple[str, int]]) -> float:
        """Return CPU and memory as fractions of the largest machine, added together."""
        return sum(amount / largest[name] for name, amount in amounts if name in largest)

    by_size = sorted(machines, key=lambda machine: (-size_of(machine.room.free.items()), machine.cost, machine.name))
    choice, items = Choice(), {}
    constraints = topology.constrain([entry.pod for entry in pods], [m.room for m in machines if not m.obstacle])
    for entry, constraint in zip(pods, constraints, strict=True):
        if tied := _tied_machine(entry, machines, other_nodes):
            choice.pinned[entry.pod.key] = tied.name
        candidates = [machine for machine in by_size if not _why_no_candidate(entry, machine)]
        items[entry.pod.key] = Item(entry.needs, candidates, constraint, is_pinned=tied is not None)

    def urgency(entry: PendingPod) -> tuple[object, ...]:
        """Pods with few candidates, constrained pods and large pods come early, because they are hard to place."""
        item = items[entry.pod.key]
        freedom = len(item.candidates), not item.topology.is_constrained
        return not item.is_pinned, -entry.pod.state.priority, freedom, -size_of(item.needs.requests), entry.pod.key

    ordered = sorted(pods, key=urgency)
    packing = Packer([items[entry.pod.key] for entry in ordered], machines, limits).pack()
    for entry in ordered:
        key, item = entry.pod.key, items[entry.pod.key]
        machine = packing.machine_of.get(item)
        if key == explain:
            choice.rejected = {m.name: _why_not(entry, item, m, packing) for m in by_size if m is not machine}
        if machine is None:
            allowed = [other for other in by_size if _is_allowed(entry.pod, other)]
            blocked = {
                m.name: f"{m.name} {m.obstacle.message}" for m in allowed if m.obstacle and _is_blocked(entry, m)
            }
            for name in blocked:
                choice.blocked.setdefault(name, []).append(entry.pod)
            choice.blockers[key] = "; ".join(list(blocked.values())[:_MAX_LISTED_MACHINES])
            choice.unplaced[key] = entry.needs.problem or _why_unplaced(entry, item, allowed, packing)
            choice.depends_on_other_pods |= bool(item.candidates) and item.topology.is_constrained
            continue
        choice.placed[key] = machine.name
        if not machine.is_requested:
            choice.wake.setdefault(machine.name, []).append(entry.pod)
    return choice


def _is_allowed(pod: PodSummary, machine: MachineOption) -> bool:
    """Return whether the pod's annotations allow the machine. The namespace in their values is optional."""
    return all(
        pod.metadata.annotations.get(key) in {None, name, name.rpartition("/")[2]}
        for key, name in ((names.ANNOTATION_WAKE_SLOT, machine.name), (names.ANNOTATION_WAKE_POOL, machine.pool))
    )


def _is_blocked(entry: PendingPod, machine: MachineOption) -> bool:
    """Return whether the pod fits on the machine, but an obstacle forbids waking the machine for any pod."""
    return machine.obstacle is not None and machine.obstacle.is_blocker and not why_unfit(entry.needs, machine.room)


def _tied_machine(
    entry: PendingPod, machines: Sequence[MachineOption], other_nodes: Sequence[Room]
) -> MachineOption | None:
    """Return the machine if the pod's selectors, volumes, devices and annotation allow no other node."""
    devices = [name for name, _ in entry.needs.requests if "/" in name]

    def is_suitable(room: Room) -> bool:
        return is_selected(entry.needs.rules, room) and all(room.free.get(name, 0) > 0 for name in devices)

    suitable = [machine for machine in machines if is_suitable(machine.room)]
    if names.ANNOTATION_WAKE_SLOT in entry.pod.metadata.annotations:
        suitable = [machine for machine in suitable if _is_allowed(entry.pod, machine)]
    elif not (entry.needs.rules or devices) or any(map(is_suitable, other_nodes)):
        return None
    return suitable[0] if len(suitable) == 1 else None


def _why_no_candidate(entry: PendingPod, machine: MachineOption) -> Rejection | None:
    """Return why the pod cannot use the machine regardless of where other pods are placed, or None."""
    if not _is_allowed(entry.pod, machine):
        return Rejection(RejectionCause.ANNOTATION, "is excluded by the pod's annotation")
    return why_unfit(entry.needs, machine.room) or machine.obstacle or entry.excluded.get(machine.name)


def _why_not(entry: PendingPod, item: Item, machine: MachineOption, packing: Packing) -> Rejection:
    """Return why the pod is not placed on a machine."""
    if rejection := _why_no_candidate(entry, machine) or item.topology.checker(packing.rooms.values())(machine.room):
        return rejection
    if item in packing.machine_of:
        return Rejection(RejectionCause.OTHER_PLACEMENT, "is not needed, because another machine takes the pod")
    if machine in packing.rooms:
        return Rejection(RejectionCause.OTHER_PLACEMENT, "is needed for other pending pods")
    if machine.pinned_only and not item.is_pinned:
        return Rejection(RejectionCause.PINNED_ONLY, "wakes only for pods that are tied to it")
    return Rejection(RejectionCause.MAX_SIZE, f'is in pool "{machine.pool}", which has reached its maxSize')


def _why_unplaced(entry: PendingPod, item: Item, allowed: Sequence[MachineOption], packing: Packing) -> str:
    """Return why the pod has no machine. Only the allowed machines that come closest to fitting are listed."""
    if not allowed:
        keys, annotations = (names.ANNOTATION_WAKE_SLOT, names.ANNOTATION_WAKE_POOL), entry.pod.metadata.annotations
        requested = " and ".join(f'{key}="{abbreviate(annotations[key])}"' for key in keys if key in annotations)
        return f"no machine with wake on demand matches {requested}" if requested else "the pools have no machines"

    def closeness(machine: MachineOption) -> tuple[bool, ...]:
        rejection, is_match = why_unfit(entry.needs, machine.room), is_selected(entry.needs.rules, machine.room)
        may_fit = rejection is None or rejection.cause is RejectionCause.UNKNOWN_CAPACITY
        return _is_blocked(entry, machine), machine in item.candidates, rejection is None, may_fit, is_match

    listed = sorted(allowed, key=closeness, reverse=True)[:_MAX_LISTED_MACHINES]
    reasons = [f"{machine.name} {_why_not(entry, item, machine, packing).message}" for machine in listed]
    unlisted = len(allowed) - len(listed)
    return "; ".join([*reasons, *([f"{unlisted} more cannot take the pod either"] if unlisted else [])])
