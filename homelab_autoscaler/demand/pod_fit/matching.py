"""Finds the machines that a pending pod may use, regardless of other pending pods. See docs/design/pod-fit.md."""

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_autoscaler.demand.pod_fit.devices import with_unknown_machines
from homelab_autoscaler.demand.pod_fit.fit import is_selected, why_unfit
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.packing import MachineOption
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary

_NOT_ALLOWED: Final = Rejection(RejectionCause.ANNOTATION, "is excluded by the pod's annotation")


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

    def allowing_unknown_drivers(self, rooms: Sequence[Room]) -> PendingPod:
        """Return the pod with the needs of `with_unknown_machines`."""
        return replace(self, needs=with_unknown_machines(self.needs, rooms))


class _Fit(NamedTuple):
    """How the replicas of a workload fit on the machines.

    Attributes:
        allowed: The machines that the annotations allow, largest first, each with why the pod does not fit, or None.
        selected: The machines that match the pod's selectors and volumes.
        tied: The machine, if the selectors, volumes, devices and annotations allow no other node.
    """

    allowed: Mapping[MachineOption, Rejection | None]
    selected: Collection[MachineOption]
    tied: MachineOption | None


class Matcher:
    """Compares pending pods with machines, once for all replicas of a workload.

    Args:
        machines: All machines of the pools.
        other_nodes: The nodes that are not in `machines`. A pod that selects one of them is not tied to a machine.
    """

    def __init__(self, machines: Sequence[MachineOption], other_nodes: Sequence[Room]) -> None:
        self.machines, self._other_nodes = machines, other_nodes
        self._largest = {name: max([1, *(m.room.free.get(name, 0) for m in machines)]) for name in ("cpu", "memory")}
        self.by_size = sorted(machines, key=lambda m: (-self.size_of(m.room.free.items()), m.cost, m.name))
        self._fits: dict[tuple[Needs, str | None, str | None], _Fit] = {}

    def size_of(self, amounts: Iterable[tuple[str, int]]) -> float:
        """Return CPU and memory as fractions of the largest machine, added together."""
        return sum(amount / self._largest[name] for name, amount in amounts if name in self._largest)

    def tied_machine(self, entry: PendingPod) -> MachineOption | None:
        """Return the machine if the pod's selectors, volumes, devices and annotation allow no other node."""
        return self._fit(entry).tied

    def candidates(self, entry: PendingPod) -> Collection[MachineOption]:
        """Return the machines for which `why_no_candidate` returns None, largest first."""
        fitting = (machine for machine, rejection in self._fit(entry).allowed.items() if rejection is None)
        return dict.fromkeys(machine for machine in fitting if not _why_unavailable(entry, machine))

    def why_no_candidate(self, entry: PendingPod, machine: MachineOption) -> Rejection | None:
        """Return why the pod cannot use the machine, or None."""
        return self._fit(entry).allowed.get(machine, _NOT_ALLOWED) or _why_unavailable(entry, machine)

    def blocked_machines(self, entry: PendingPod) -> list[MachineOption]:
        """Return the machines on which the pod fits, but which no pod may wake."""
        allowed = self._fit(entry).allowed
        return [machine for machine, rejection in allowed.items() if rejection is None and _is_blocked(machine)]

    def by_closeness(self, entry: PendingPod) -> list[MachineOption]:
        """Return the machines that the pod's annotations allow. Those that come closest to taking it are first."""
        fit = self._fit(entry)

        def closeness(machine: MachineOption) -> tuple[bool, ...]:
            if rejection := fit.allowed[machine]:
                return False, rejection.cause is RejectionCause.UNKNOWN_CAPACITY, machine in fit.selected
            return True, _is_blocked(machine), not _why_unavailable(entry, machine)

        return sorted(fit.allowed, key=closeness, reverse=True)

    def _fit(self, entry: PendingPod) -> _Fit:
        annotations = entry.pod.metadata.annotations
        key = entry.needs, annotations.get(names.ANNOTATION_WAKE_SLOT), annotations.get(names.ANNOTATION_WAKE_POOL)
        if (fit := self._fits.get(key)) is None:
            fit = self._fits[key] = self._compare(*key)
        return fit

    def _compare(self, needs: Needs, slot: str | None, pool: str | None) -> _Fit:
        allowed = [
            machine for machine in self.by_size if _is_named(machine.name, slot) and _is_named(machine.pool, pool)
        ]
        devices = [name for name, _ in needs.requests if "/" in name]

        def has_devices(room: Room) -> bool:
            return all(room.free.get(name, 0) > 0 for name in devices)

        selected = {machine for machine in self.machines if not needs.rules or is_selected(needs.rules, machine.room)}
        suitable = [machine for machine in selected if not devices or has_devices(machine.room)]
        others = filter(has_devices, self._other_nodes)
        if slot is not None:
            suitable = [machine for machine in suitable if machine in allowed]
        elif not (needs.rules or devices) or any(is_selected(needs.rules, room) for room in others):
            suitable = []
        rejections = {machine: why_unfit(needs, machine.room) for machine in allowed}
        return _Fit(rejections, selected, suitable[0] if len(suitable) == 1 else None)


def _is_named(name: str, annotation: str | None) -> bool:
    """Return whether an annotation allows the name. The namespace in its value is optional."""
    return annotation is None or annotation in {name, name.rpartition("/")[2]}


def _is_blocked(machine: MachineOption) -> bool:
    return machine.obstacle is not None and machine.obstacle.is_blocker


def _why_unavailable(entry: PendingPod, machine: MachineOption) -> Rejection | None:
    return machine.obstacle or entry.excluded.get(machine.name)
