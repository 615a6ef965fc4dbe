"""Chooses the machines to wake for pending pods. See docs/design/pod-fit.md."""

from dataclasses import dataclass, field, replace
from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_autoscaler.demand.pod_fit.matching import Matcher
from homelab_autoscaler.demand.pod_fit.packing import Item, Packer
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.topology import Topology

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.matching import PendingPod
    from homelab_autoscaler.demand.pod_fit.packing import MachineOption, Packing
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.demand.pod_fit.topology import PodTopology

MAX_PODS: Final = 1000
"""The most pending pods in one plan."""
MAX_PAIRS: Final = 250_000
"""The limit of a plan's pods times its machines."""
_MAX_LISTED_MACHINES: Final = 4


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
        limit_message: Why some pods are left for a later plan, or "".
    """

    wake: dict[str, list[PodSummary]] = field(default_factory=dict)
    placed: dict[str, str] = field(default_factory=dict)
    unplaced: dict[str, str] = field(default_factory=dict)
    blocked: dict[str, list[PodSummary]] = field(default_factory=dict)
    blockers: dict[str, str] = field(default_factory=dict)
    pinned: dict[str, str] = field(default_factory=dict)
    rejected: dict[str, Rejection] = field(default_factory=dict)
    depends_on_other_pods: bool = False
    limit_message: str = ""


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
    matcher, topology = Matcher(machines, other_nodes), topology or Topology((), ())
    pods, postponed = _split_at_limit(pods, matcher, limits, topology)
    choice = _choose(pods, matcher, limits, topology, explain)
    # A machine whose DRA drivers are unknown is only for the pods that the other machines cannot take.
    rooms = [machine.room for machine in machines]
    relaxed = [entry.allowing_unknown_drivers(rooms) if entry.pod.key in choice.unplaced else entry for entry in pods]
    if relaxed != pods:
        second = _choose(relaxed, matcher, limits, topology, explain)
        choice = replace(second, pinned=choice.pinned | second.pinned)
    if postponed:
        choice.limit_message = f"more than {len(pods):,} pods are pending, so the oldest are served first"
    for entry in postponed:
        choice.unplaced[entry.pod.key] = choice.blockers[entry.pod.key] = choice.limit_message
    return choice


def _split_at_limit(
    pods: Sequence[PendingPod], matcher: Matcher, limits: Mapping[str, int], topology: Topology
) -> tuple[list[PendingPod], list[PendingPod]]:
    """Return the pods of this plan, and those that wait for a later one.

    Pods that would get no machine even without the others come last. Otherwise, a broken CronJob could keep all newer
    pods waiting.
    """
    limit = min(MAX_PODS, max(1, MAX_PAIRS // max(1, len(matcher.machines))))
    if len(pods) <= limit:
        return list(pods), []

    by_age = sorted(pods, key=lambda entry: (str(entry.pod.metadata.creation_timestamp), entry.pod.key))
    rooms = [machine.room for machine in matcher.machines]
    requested = [machine.room for machine in matcher.machines if machine.is_requested]

    def fits_alone(entry: PendingPod, constraint: PodTopology) -> bool:
        is_pinned = matcher.tied_machine(entry) is not None
        candidates = matcher.candidates(entry.allowing_unknown_drivers(rooms))
        usable = [m.room for m in candidates if m.is_requested or m.may_wake(limits, is_pinned=is_pinned)]
        return bool(usable) and not all(map(constraint.checker(requested), usable))

    constrained = zip(by_age, _constrain(by_age, matcher, topology), strict=True)
    fitting = (entry.pod.key for entry, constraint in constrained if fits_alone(entry, constraint))
    servable = set(islice(fitting, limit))
    by_age.sort(key=lambda entry: entry.pod.key not in servable)
    return by_age[:limit], by_age[limit:]


def _constrain(pods: Sequence[PendingPod], matcher: Matcher, topology: Topology) -> list[PodTopology]:
    return topology.constrain([entry.pod for entry in pods], [m.room for m in matcher.machines if not m.obstacle])


def _choose(
    pods: Sequence[PendingPod], matcher: Matcher, limits: Mapping[str, int], topology: Topology, explain: str
) -> Choice:
    choice, items = Choice(), {}
    for entry, constraint in zip(pods, _constrain(pods, matcher, topology), strict=True):
        if tied := matcher.tied_machine(entry):
            choice.pinned[entry.pod.key] = tied.name
        items[entry.pod.key] = Item(entry.needs, matcher.candidates(entry), constraint, is_pinned=tied is not None)

    def urgency(entry: PendingPod) -> tuple[object, ...]:
        """Pods with few candidates, constrained pods and large pods come early, because they are hard to place."""
        item = items[entry.pod.key]
        freedom = len(item.candidates), not item.topology.is_constrained
        size = matcher.size_of(item.needs.requests)
        return not item.is_pinned, -entry.pod.state.priority, freedom, -size, entry.pod.key

    ordered = sorted(pods, key=urgency)
    packing = Packer([items[entry.pod.key] for entry in ordered], matcher.machines, limits).pack()
    for entry in ordered:
        key, item = entry.pod.key, items[entry.pod.key]
        machine = packing.machine_of.get(item)
        if key == explain:
            choice.rejected = _why_not(entry, item, [m for m in matcher.by_size if m is not machine], matcher, packing)
        if machine is None:
            blocked = matcher.blocked_machines(entry)
            for other in blocked:
                choice.blocked.setdefault(other.name, []).append(entry.pod)
            choice.blockers[key] = _describe(_why_not(entry, item, blocked[:_MAX_LISTED_MACHINES], matcher, packing))
            choice.unplaced[key] = entry.needs.problem or _why_unplaced(entry, item, matcher, packing)
            choice.depends_on_other_pods |= bool(item.candidates) and item.topology.is_constrained
            continue
        choice.placed[key] = machine.name
        if not machine.is_requested:
            choice.wake.setdefault(machine.name, []).append(entry.pod)
    return choice


def _why_not(
    entry: PendingPod, item: Item, machines: Sequence[MachineOption], matcher: Matcher, packing: Packing
) -> dict[str, Rejection]:
    """Return why the pod is not placed on each of the machines, by name."""
    why_rejected = item.topology.checker(packing.rooms.values() if machines else ())
    return {
        machine.name: matcher.why_no_candidate(entry, machine)
        or why_rejected(machine.room)
        or _why_not_packed(item, machine, packing)
        for machine in machines
    }


def _why_not_packed(item: Item, machine: MachineOption, packing: Packing) -> Rejection:
    if item in packing.machine_of:
        return Rejection(RejectionCause.OTHER_PLACEMENT, "is not needed, because another machine takes the pod")
    if machine in packing.rooms:
        return Rejection(RejectionCause.OTHER_PLACEMENT, "is needed for other pending pods")
    if machine.pinned_only and not item.is_pinned:
        return Rejection(RejectionCause.PINNED_ONLY, "wakes only for pods that are tied to it")
    return Rejection(RejectionCause.MAX_SIZE, f'is in pool "{machine.pool}", which has reached its maxSize')


def _why_unplaced(entry: PendingPod, item: Item, matcher: Matcher, packing: Packing) -> str:
    """Return why the pod has no machine. Only the allowed machines that come closest to fitting are listed."""
    allowed = matcher.by_closeness(entry)
    if not allowed:
        keys, annotations = (names.ANNOTATION_WAKE_SLOT, names.ANNOTATION_WAKE_POOL), entry.pod.metadata.annotations
        requested = " and ".join(f'{key}="{abbreviate(annotations[key])}"' for key in keys if key in annotations)
        return f"no machine with wake on demand matches {requested}" if requested else "the pools have no machines"
    reasons = _describe(_why_not(entry, item, allowed[:_MAX_LISTED_MACHINES], matcher, packing))
    unlisted = len(allowed) - _MAX_LISTED_MACHINES
    return f"{reasons}; {unlisted} more cannot take the pod either" if unlisted > 0 else reasons


def _describe(rejections: Mapping[str, Rejection]) -> str:
    return "; ".join(f"{name} {rejection.message}" for name, rejection in rejections.items())
