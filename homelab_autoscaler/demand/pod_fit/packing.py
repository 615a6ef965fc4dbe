"""Packs pods onto machines, preferring fewer and then cheaper ones. See docs/design/pod-fit.md."""

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import chain
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.demand.pod_fit.fit import why_full

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
    from collections.abc import Set as AbstractSet

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.rejection import Rejection
    from homelab_autoscaler.demand.pod_fit.topology import PodTopology

_SEARCH_EFFORT: Final = 300_000
"""How many pairs of a pod and a machine are tried before the search for a better set of machines ends."""
_MAX_ROUNDS: Final = 12
"""How often the same pods are packed until the result is stable. It usually is after two rounds."""
_MIN_PASSES: Final = 4
"""How often even a large plan tries to place a pod with a topology spread."""


@dataclass(frozen=True, slots=True, eq=False)
class MachineOption:
    """A machine that pending pods may use.

    Attributes:
        name: The name of its slot.
        pool: The name of its Group.
        room: What it offers once it is ready.
        cost: The cost of choosing it, which is its hourly rate plus any penalty.
        is_requested: Whether it is already on or booting, so that using it costs nothing.
        pinned_only: Whether it may be woken only for a pod that is tied to it.
        obstacle: Why it cannot be used now, or None.
    """

    name: str
    pool: str
    room: Room
    cost: Decimal = Decimal(0)
    is_requested: bool = False
    pinned_only: bool = False
    obstacle: Rejection | None = None

    def may_wake(self, limits: Mapping[str, int], *, is_pinned: bool) -> bool:
        """Return whether its pool allows waking it for a pod. A pool that `limits` does not list has no limit."""
        return limits.get(self.pool, 1) > 0 and (is_pinned or not self.pinned_only)


@dataclass(frozen=True, slots=True, eq=False)
class Item:
    """A pending pod.

    Attributes:
        needs: What it needs from a machine.
        candidates: The machines that it may use if they are not full and `topology` allows them, largest first.
            The order ignores which machines are requested, so the packing does not change while they boot.
        topology: Its constraints with other pods.
        is_pinned: Whether it is tied to one machine.
    """

    needs: Needs
    candidates: Collection[MachineOption]
    topology: PodTopology
    is_pinned: bool


@dataclass(slots=True)
class Packing:
    """An assignment of pods to machines.

    Attributes:
        rooms: What is left on each machine that is requested or chosen.
        machine_of: The machine of each pod that has one.
    """

    rooms: dict[MachineOption, Room]
    machine_of: dict[Item, MachineOption] = field(default_factory=dict)

    @property
    def added(self) -> set[MachineOption]:
        """The machines that have pods and are not requested yet."""
        return {machine for machine in self.machine_of.values() if not machine.is_requested}


class Packer:
    """Chooses machines within the limits of their pools. The time grows no faster than pods times machines.

    Args:
        items: The pods. If not all fit, the earlier ones are placed.
        machines: All machines. Of equally expensive machines, the earlier one is preferred.
        limits: How many more machines each pool may wake. A pool that is not listed has no limit.
    """

    def __init__(self, items: Sequence[Item], machines: Sequence[MachineOption], limits: Mapping[str, int]) -> None:
        self._items = [item for item in items if item.candidates]
        self._rank = {machine: rank for rank, machine in enumerate(sorted(machines, key=lambda entry: entry.cost))}
        self._requested = [machine for machine in machines if machine.is_requested]
        self._limits = limits
        self._effort = 0
        self._passes = _MIN_PASSES + _SEARCH_EFFORT // max(1, 10 * len(items) * len(machines))

    def pack(self) -> Packing:
        """Place the pods on the largest machines, and then look for fewer or cheaper ones."""
        packing = self._stable_packing(set())
        if len(packing.added) > 1:
            packing = self._replace(packing, packing.added)
        for machine in reversed(self._rank):
            if self._effort > _SEARCH_EFFORT:
                break
            if machine in packing.added:
                packing = self._replace(packing, {machine})
        return self._try(self._cheapest_equivalents(packing), packing) or packing

    def _replace(self, packing: Packing, replaced: AbstractSet[MachineOption]) -> Packing:
        """Try to drop the `replaced` machines, or to use one other machine instead. Return the better packing."""
        kept = packing.added - replaced
        missing = _total_requests(packing.machine_of)
        for machine in (*self._requested, *kept):
            missing -= +Counter(machine.room.free)
        others = self._substitutes(kept, packing.machine_of, missing)
        for added in chain([] if missing else [kept], (kept | {machine} for machine in others)):
            if self._effort > _SEARCH_EFFORT:
                break
            if better := self._try(added, packing):
                return better
        return packing

    def _cheapest_equivalents(self, packing: Packing) -> set[MachineOption]:
        """Exchange each added machine for the cheapest one that can take all of its pods."""
        items_on, added = defaultdict(list), packing.added
        for item, machine in packing.machine_of.items():
            items_on[machine].append(item)
        for machine in sorted(added, key=self._rank.__getitem__, reverse=True):
            items = items_on[machine]
            added.remove(machine)
            others = self._substitutes(added, items, _total_requests(items))
            added.add(next((other for other in others if _takes_all(other, items)), machine))
        return added

    def _substitutes(
        self, kept: AbstractSet[MachineOption], items: Collection[Item], missing: Mapping[str, int]
    ) -> Iterator[MachineOption]:
        """Yield the machines that have the missing resources and may be woken beside `kept`, cheapest first."""
        limits = self._remaining_limits(kept)
        for machine in self._rank:
            if machine.is_requested or machine in kept:
                continue
            is_large_enough = all(amount <= machine.room.free.get(name, 0) for name, amount in missing.items())
            users = (item for item in items if machine in item.candidates)
            if is_large_enough and any(machine.may_wake(limits, is_pinned=item.is_pinned) for item in users):
                yield machine

    def _try(self, added: AbstractSet[MachineOption], current: Packing) -> Packing | None:
        """Return a packing that starts from these machines, if it is better and places the same pods or more."""
        current_key = self._sort_key(current.added)
        if self._sort_key(added) >= current_key:
            return None
        attempt = self._stable_packing(added)
        places_all = attempt.machine_of.keys() >= current.machine_of.keys()
        return attempt if places_all and self._sort_key(attempt.added) < current_key else None

    def _stable_packing(self, added: AbstractSet[MachineOption]) -> Packing:
        """Pack the pods again as if the chosen machines were booting, so that the next plan has the same result.

        With topology spread, two sets of machines can alternate. The smaller one is then chosen.
        """
        packing, tried = self._first_fit(added), [added]
        while not (packing.added in tried and packing.added <= tried[-1]) and len(tried) < _MAX_ROUNDS:
            tried.append(packing.added)
            packing = self._first_fit(packing.added)
        return packing

    def _first_fit(self, added: AbstractSet[MachineOption]) -> Packing:
        """Place the pods in order. A pod that its topology spread rejects may fit after other pods are placed."""
        packing = Packing({machine: machine.room for machine in (*self._requested, *added)})
        waiting, limits = self._items, self._remaining_limits(added)
        for _ in range(self._passes):
            left_over = [item for item in waiting if not self._place(item, packing, limits)]
            if len(left_over) == len(waiting):
                break
            waiting = [item for item in left_over if item.topology.spread]
        return packing

    def _place(self, item: Item, packing: Packing, limits: dict[str, int]) -> bool:
        """Put the pod on a machine that is in use, or else on the largest that may be woken. Return whether it fits."""
        self._effort += len(self._rank)
        rooms = packing.rooms
        why_rejected = item.topology.checker(rooms.values())
        in_use = (machine for machine in item.candidates if machine in rooms)
        unused = (machine for machine in item.candidates if machine not in rooms)
        wakeable = (machine for machine in unused if machine.may_wake(limits, is_pinned=item.is_pinned))
        for machine in chain(in_use, wakeable):
            room = rooms.get(machine, machine.room)
            if not (why_full(item.needs, room) or why_rejected(room)):
                if machine not in rooms and machine.pool in limits:
                    limits[machine.pool] -= 1
                rooms[machine] = room.with_pods([item.needs], item.topology.itself)
                packing.machine_of[item] = machine
                return True
        return False

    def _remaining_limits(self, added: Iterable[MachineOption]) -> dict[str, int]:
        """Return the limits that remain after these machines are woken."""
        woken = Counter(machine.pool for machine in added)
        return {pool: limit - woken[pool] for pool, limit in self._limits.items()}

    def _sort_key(self, added: Collection[MachineOption]) -> tuple[int, Decimal | int, list[int]]:
        """Return the sort key of a set of machines: the fewest, then the cheapest, then the preferred ones."""
        return len(added), sum(machine.cost for machine in added), sorted(self._rank[machine] for machine in added)


def _takes_all(machine: MachineOption, items: Iterable[Item]) -> bool:
    room = machine.room
    for item in items:
        if machine not in item.candidates or why_full(item.needs, room):
            return False
        room = room.with_pods([item.needs])
    return True


def _total_requests(items: Iterable[Item]) -> Counter[str]:
    total: Counter[str] = Counter()
    for item in items:
        for resource, amount in item.needs.requests:
            total[resource] += amount
    return total
