"""Packs pods onto as few additional machines as possible. See docs/design/pod-fit.md.

Machines are identified by their position in a list that is sorted by size, the largest first. That order does not
depend on which machines are requested, so the pods are packed in the same way again while the chosen machines boot.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import chain, combinations
from math import comb
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.demand.pod_fit.fit import why_full
from homelab_autoscaler.demand.pod_fit.index import Shortages, group_nodes, members, union

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.index import NodeSet, RoomIndex
    from homelab_autoscaler.demand.pod_fit.needs import HostPort, Needs
    from homelab_autoscaler.demand.pod_fit.rejection import Rejection
    from homelab_autoscaler.demand.pod_fit.topology import PodTopology

_MAX_REPACKS: Final = 4
_MAX_SETS: Final = 5000
"""How many sets of machines the search considers. That is all of them for up to 12 machines."""
_MAX_STEPS: Final = 30_000
"""How many times the search may try to put a pod on a machine. A count keeps the result deterministic."""
_MAX_STEPS_PER_SET: Final = 1000
"""The steps for one set of machines, in addition to those of a first attempt."""


@dataclass(frozen=True, slots=True)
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


@dataclass(frozen=True, slots=True, eq=False)
class Item:
    """A pod, and the machines that it may use if they are not full and its `topology` allows them."""

    needs: Needs
    candidates: NodeSet
    topology: PodTopology

    def is_replica_of(self, other: Item) -> bool:
        """Return whether both pods fit in the same places."""
        is_equal = (self.needs, self.candidates) == (other.needs, other.candidates)
        return is_equal and self.topology.is_equivalent_to(other.topology)


@dataclass(slots=True)
class Packing:
    """An assignment of pods to machines.

    Attributes:
        rooms: What is left on each machine that is requested or chosen.
        machine_of: The machine of each pod that has one.
    """

    rooms: dict[int, Room]
    machine_of: dict[Item, int] = field(default_factory=dict)

    @property
    def in_use(self) -> NodeSet:
        """The machines that are requested or chosen."""
        return union(1 << position for position in self.rooms)

    def added_to(self, start: Packing) -> set[int]:
        """Return the machines that have pods and are not in use in `start`."""
        return set(self.machine_of.values()) - start.rooms.keys()

    def add(self, item: Item, position: int, room: Room) -> None:
        """Put a pod on a machine that has `room` left."""
        self.rooms[position] = room.with_pods([item.needs], item.topology.bit)
        self.machine_of[item] = position


class Packer:
    """Chooses machines within the limits of their pools. `cost_ranks[i]` is 0 if machine i is the cheapest."""

    def __init__(
        self, machines: Sequence[MachineOption], cost_ranks: Sequence[int], index: RoomIndex, limits: Mapping[str, int]
    ) -> None:
        self._machines = machines
        self._cost_ranks = cost_ranks
        self._index = index
        self._limits = limits
        self._pools = group_nodes(enumerate(machine.pool for machine in machines))
        self._requested = union(1 << i for i, machine in enumerate(machines) if machine.is_requested)
        self._wakeable = (1 << len(machines)) - 1
        self._steps_left = _MAX_STEPS

    def pack(self, pinned: Sequence[Item], others: Sequence[Item]) -> Packing:
        """Place as many pods as possible. If not all fit, pinned pods come first, and then the earlier ones."""
        requested = {position: self._machines[position].room for position in members(self._requested)}
        start = self._first_fit(Packing(requested), pinned)
        self._wakeable &= ~union(1 << i for i, machine in enumerate(self._machines) if machine.pinned_only)
        largest = self._first_fit(self._with_machines(start, ()), others)
        attempts = (
            self._repack(start, others, added)
            for added in (largest.added_to(start), self._cheaper_machines(largest, start))
        )
        packing = min(attempts, key=lambda attempt: (-len(attempt.machine_of), self._sort_key(attempt.added_to(start))))
        for _ in range(_MAX_REPACKS):
            placed = [item for item in others if item in packing.machine_of]
            packing = self._search(start, placed, packing.added_to(start)) or packing
            # A better packing may leave room, or a place in a pool, for more pods. So may a more even spread.
            left_over = [item for item in others if item not in packing.machine_of]
            packing = self._first_fit(packing, left_over)
            if not any(item in packing.machine_of for item in left_over):
                break
        if any(item.topology.is_constrained and item.candidates and item not in packing.machine_of for item in others):
            # The machines may have been requested for an assignment that only backtracking finds again.
            complete = self._with_machines(start, ())
            if self._place_all(complete, [item for item in others if item.candidates], start.in_use):
                return complete
        return packing

    def _first_fit(self, packing: Packing, items: Sequence[Item]) -> Packing:
        """Put each pod on a machine that is in use. If none has room, add the largest machine that the pod fits on."""
        in_use, shortages = packing.in_use, Shortages(item.needs for item in items)
        for position, room in packing.rooms.items():
            shortages.update(position, room)
        ports_taken: dict[tuple[HostPort, ...], NodeSet] = defaultdict(int)
        just_failed: Item | None = None
        for item in items:
            options = item.candidates & ~shortages.lacking(item.needs) & ~ports_taken[item.needs.host_ports]
            if not options or (just_failed and item.is_replica_of(just_failed)):
                continue
            why_rejected = item.topology.checker(packing.rooms.values())
            for position in chain(members(options & in_use), members(options & self._available(in_use))):
                room = packing.rooms.get(position, self._machines[position].room)
                if why_rejected(room):
                    continue
                if not why_full(item.needs, room):
                    packing.add(item, position, room)
                    shortages.update(position, packing.rooms[position])
                    in_use |= 1 << position
                    break
                ports_taken[item.needs.host_ports] |= 1 << position  # The resources were checked before.
            just_failed = None if item in packing.machine_of else item
        return packing

    def _repack(self, start: Packing, items: Sequence[Item], added: set[int]) -> Packing:
        """Pack the pods as if the `added` machines were booting, so that the next plan does not wake one more."""
        packing = self._first_fit(self._with_machines(start, added), items)
        for _ in range(_MAX_REPACKS - 1):
            if packing.added_to(start) <= added:
                break
            added = packing.added_to(start)
            packing = self._first_fit(self._with_machines(start, added), items)
        for unused in packing.rooms.keys() - start.rooms.keys() - packing.added_to(start):
            del packing.rooms[unused]
        return packing

    def _with_machines(self, start: Packing, added: Iterable[int]) -> Packing:
        return Packing(
            start.rooms | {position: self._machines[position].room for position in added}, dict(start.machine_of)
        )

    def _cheaper_machines(self, packing: Packing, start: Packing) -> set[int]:
        """Return the added machines, each replaced with the cheapest one that can take all of its pods."""
        items_on: dict[int, list[Item]] = {}
        for item, position in packing.machine_of.items():
            if position not in start.rooms:
                items_on.setdefault(position, []).append(item)
        in_use = packing.in_use
        for current, items in items_on.items():
            in_use &= ~(1 << current)
            options = self._available(in_use) & self._index.with_free(_total_requests(items).items())
            for item in items:
                options &= item.candidates
            cheapest_first = sorted(members(options), key=self._cost_ranks.__getitem__)
            best = next(
                i for i in cheapest_first if not any(why_full(item.needs, self._machines[i].room) for item in items)
            )
            in_use |= 1 << best
        return set(members(in_use & ~start.in_use))

    def _search(self, start: Packing, items: Sequence[Item], chosen: set[int]) -> Packing | None:
        """Look for fewer or cheaper machines than `chosen` that can take all pods."""
        in_use = start.in_use
        useful = list(members(union(item.candidates for item in items) & self._available(in_use)))
        demand, candidate_sets = _total_requests(items), {item.candidates for item in items}
        missing = demand - _total_free(start.rooms.values())
        for added in self._better_sets(useful, chosen):
            nodes = in_use | union(1 << position for position in added)
            if (
                all(nodes & candidates for candidates in candidate_sets)
                and missing <= _total_free(self._machines[position].room for position in added)
                and min(self._places_left(nodes).values(), default=0) >= 0
            ):
                packing = self._with_machines(start, added)
                if self._place_all(packing, items, nodes):
                    return packing
            if self._steps_left <= 0:
                break
        return None

    def _better_sets(self, positions: Sequence[int], chosen: set[int]) -> Iterator[tuple[int, ...]]:
        """Yield the sets of machines that are better than `chosen`, the best first."""
        sets_left, bar = _MAX_SETS, self._sort_key(chosen)
        for size in range(len(chosen) + 1):
            sets_left -= comb(len(positions), size)
            if sets_left < 0:
                return
            yield from sorted(
                (added for added in combinations(positions, size) if self._sort_key(added) < bar), key=self._sort_key
            )

    def _sort_key(self, added: Collection[int]) -> tuple[int, Decimal | int, list[int]]:
        """Return the sort key of a set of machines: the fewest, then the cheapest, then the preferred ones."""
        return len(added), sum(self._machines[i].cost for i in added), sorted(self._cost_ranks[i] for i in added)

    def _place_all(self, packing: Packing, items: Sequence[Item], nodes: NodeSet) -> bool:
        """Place every pod on one of `nodes` by backtracking. Return False if that is impossible or takes too long."""
        stop_at = max(0, self._steps_left - len(items) * nodes.bit_count() - _MAX_STEPS_PER_SET)
        trail: list[tuple[int, Room]] = []  # For each placed pod, its machine and the room before it
        first = 0
        while len(trail) < len(items) and self._steps_left > stop_at:
            item = items[len(trail)]
            why_rejected = item.topology.checker(packing.rooms.values())
            for position in members(item.candidates & nodes & -(1 << first)):
                self._steps_left -= 1
                if not (why_full(item.needs, packing.rooms[position]) or why_rejected(packing.rooms[position])):
                    trail.append((position, packing.rooms[position]))
                    packing.add(item, *trail[-1])
                    # Swapping two replicas changes nothing, so the next one does not go back to earlier machines. With
                    # topology spread, it may have to.
                    is_repeated = not item.needs.spread and item.is_replica_of(items[len(trail) % len(items)])
                    first = position if is_repeated else 0
                    break
            else:
                if not trail:
                    return False
                position, room = trail.pop()
                packing.rooms[position], first = room, position + 1
        return len(trail) == len(items)

    def _places_left(self, in_use: NodeSet) -> dict[str, int]:
        added = in_use & ~self._requested
        return {pool: max(0, limit) - (added & self._pools[pool]).bit_count() for pool, limit in self._limits.items()}

    def _available(self, in_use: NodeSet) -> NodeSet:
        """Return the machines that may still be added."""
        at_limit = union(self._pools[pool] for pool, places in self._places_left(in_use).items() if places <= 0)
        return self._wakeable & ~in_use & ~at_limit


def _total_requests(items: Iterable[Item]) -> Counter[str]:
    total: Counter[str] = Counter()
    for item in items:
        total.update(dict(item.needs.requests))
    return total


def _total_free(rooms: Iterable[Room]) -> Counter[str]:
    return sum((Counter({name: max(0, amount) for name, amount in room.free.items()}) for room in rooms), Counter())
