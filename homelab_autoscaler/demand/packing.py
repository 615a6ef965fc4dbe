"""Packs pods onto as few additional machines as possible. See docs/design/pod-fit.md.

Machines are identified by their position in a list that is sorted by size, the largest first. That order does not
depend on which machines are requested, so the pods are packed in the same way again while the chosen machines boot.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from itertools import combinations
from math import comb
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.demand.fit import why_full
from homelab_autoscaler.demand.index import group_nodes, members, union

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
    from decimal import Decimal

    from homelab_autoscaler.demand.choice import Machine
    from homelab_autoscaler.demand.fit import Room
    from homelab_autoscaler.demand.index import NodeSet, RoomIndex
    from homelab_autoscaler.demand.needs import Needs

_MAX_SETS: Final = 5000
"""How many sets of machines the search considers. That is all of them for up to 12 machines."""
_MAX_STEPS: Final = 30_000
"""How many times the search may try to put a pod on a machine. A count keeps the result deterministic."""
_MAX_STEPS_PER_SET: Final = 1000
"""The steps for one set of machines, in addition to those of a first attempt."""


@dataclass(frozen=True, slots=True, eq=False)
class Item:
    """A pod, and the machines that it may use if they are not full."""

    needs: Needs
    candidates: NodeSet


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

    def copy(self) -> Packing:
        """Return an independent copy."""
        return Packing(dict(self.rooms), dict(self.machine_of))

    def add(self, item: Item, position: int, room: Room) -> None:
        """Put a pod on a machine that has `room` left."""
        self.rooms[position] = room.with_pods([item.needs])
        self.machine_of[item] = position


class Packer:
    """Chooses machines within the limits of their pools. `ranks` has each machine's place in the order of preference."""

    def __init__(
        self, machines: Sequence[Machine], ranks: Sequence[int], index: RoomIndex, limits: Mapping[str, int]
    ) -> None:
        self._machines = machines
        self._ranks = ranks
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
        packing = self._first_fit(start.copy(), others)
        self._use_cheaper_machines(packing, start)
        placed = [item for item in others if item in packing.machine_of]
        return self._search(start, placed, packing.rooms.keys() - start.rooms.keys()) or packing

    def _first_fit(self, packing: Packing, items: Sequence[Item]) -> Packing:
        """Put each pod on a machine that is in use. If none has room, add the largest machine that the pod fits on."""
        in_use = packing.in_use
        full: dict[object, NodeSet] = {}  # The machines without room for pods of one size
        for item in items:
            size = item.needs.requests, item.needs.host_ports
            for position in members(item.candidates & in_use & ~full.get(size, 0)):
                if not why_full(item.needs, packing.rooms[position]):
                    packing.add(item, position, packing.rooms[position])
                    break
                full[size] = full.get(size, 0) | 1 << position
            else:
                for position in members(item.candidates & self._available(in_use)):
                    if not why_full(item.needs, self._machines[position].room):
                        packing.add(item, position, self._machines[position].room)
                        in_use |= 1 << position
                        break
        return packing

    def _use_cheaper_machines(self, packing: Packing, start: Packing) -> None:
        """Replace each added machine with the cheapest one that can take all of its pods."""
        items_on: dict[int, list[Item]] = {}
        for item, position in packing.machine_of.items():
            if position not in start.rooms:
                items_on.setdefault(position, []).append(item)
        for current, items in items_on.items():
            del packing.rooms[current]
            options = self._available(packing.in_use) & self._index.with_free(_total_requests(items).items())
            for item in items:
                options &= item.candidates
            cheapest_first = sorted(members(options), key=self._ranks.__getitem__)
            best = next(
                i for i in cheapest_first if not any(why_full(item.needs, self._machines[i].room) for item in items)
            )
            packing.rooms[best] = self._machines[best].room.with_pods(item.needs for item in items)
            packing.machine_of |= dict.fromkeys(items, best)

    def _search(self, start: Packing, items: Sequence[Item], chosen: set[int]) -> Packing | None:
        """Look for fewer or cheaper machines than `chosen` that can take all pods."""
        in_use = start.in_use
        useful = list(members(union(item.candidates for item in items) & self._available(in_use)))
        demand, candidate_sets = _total_requests(items), {item.candidates for item in items}
        missing = demand - _total_free(start.rooms.values())
        for added in self._better_sets(useful, chosen):
            nodes = in_use | union(1 << position for position in added)
            rooms = {position: self._machines[position].room for position in added}
            if (
                all(nodes & candidates for candidates in candidate_sets)
                and missing <= _total_free(rooms.values())
                and min(self._places_left(nodes).values(), default=0) >= 0
            ):
                packing = Packing(start.rooms | rooms, dict(start.machine_of))
                if self._place_all(packing, items, nodes):
                    return packing
            if self._steps_left <= 0:
                break
        return None

    def _better_sets(self, positions: Sequence[int], chosen: set[int]) -> Iterator[tuple[int, ...]]:
        """Yield the sets of machines that are better than `chosen`, the best first."""

        def rank(added: Collection[int]) -> tuple[int, Decimal | int, list[int]]:
            return len(added), sum(self._machines[i].cost for i in added), sorted(self._ranks[i] for i in added)

        sets_left, bar = _MAX_SETS, rank(chosen)
        for size in range(len(chosen) + 1):
            sets_left -= comb(len(positions), size)
            if sets_left < 0:
                return
            yield from sorted((added for added in combinations(positions, size) if rank(added) < bar), key=rank)

    def _place_all(self, packing: Packing, items: Sequence[Item], nodes: NodeSet) -> bool:
        """Place every pod on one of `nodes` by backtracking. Return False if that is impossible or takes too long."""
        stop_at = max(0, self._steps_left - len(items) * nodes.bit_count() - _MAX_STEPS_PER_SET)
        trail: list[tuple[int, Room]] = []  # For each placed pod, its machine and the room before it
        first = 0
        while len(trail) < len(items) and self._steps_left > stop_at:
            item = items[len(trail)]
            for position in members(item.candidates & nodes & -(1 << first)):
                self._steps_left -= 1
                if not why_full(item.needs, packing.rooms[position]):
                    trail.append((position, packing.rooms[position]))
                    packing.add(item, *trail[-1])
                    # Swapping two equal pods changes nothing, so the next replica does not go back to earlier machines.
                    following = items[len(trail) % len(items)]
                    first = position if (following.needs, following.candidates) == (item.needs, item.candidates) else 0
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
