"""The packer of version 0.6.0, as a reference. It tries every exchange of machines, so it suits only small homes."""

from collections import Counter

from homelab_autoscaler.demand.pod_fit.fit import why_full
from homelab_autoscaler.demand.pod_fit.packing import Packing


class UnboundedPacker:
    """Has the arguments and the result of `Packer`."""

    def __init__(self, items, machines, limits):
        self._items = items
        self._machines = sorted(machines, key=lambda machine: machine.cost)
        self._requested = [machine for machine in machines if machine.is_requested]
        self._limits = limits

    def pack(self):
        """Place the pods on the largest machines. Then try to replace the whole set, and then each machine in it."""
        packing = self._stable_packing(set())
        if len(packing.added) > 1:
            packing = self._replace(packing, packing.added)
        for machine in reversed(self._machines):
            if machine in packing.added:
                packing = self._replace(packing, {machine})
        return packing

    def _replace(self, packing, replaced):
        """Try to drop the `replaced` machines, or to use one other machine instead. Return the better packing."""
        kept, current_key = packing.added - replaced, self._sort_key(packing.added)
        others = [
            machine
            for machine in self._machines
            if not machine.is_requested
            and any(self._may_wake(machine, item, kept) for item in packing.machine_of if machine in item.candidates)
        ]
        for added in (kept, *(kept | {machine} for machine in others)):
            if self._sort_key(added) < current_key and _has_capacity([*self._requested, *added], packing.machine_of):
                attempt = self._stable_packing(added)
                if (
                    attempt.machine_of.keys() >= packing.machine_of.keys()
                    and self._sort_key(attempt.added) < current_key
                ):
                    return attempt
        return packing

    def _stable_packing(self, added):
        """Pack the pods again as if the chosen machines were booting, so that the next plan has the same result.

        With topology spread, two sets of machines can alternate. The smaller one is then chosen.
        """
        packing, tried = self._first_fit(added), [added]
        while not (packing.added in tried and packing.added <= tried[-1]) and len(tried) < len(self._machines) + 2:
            tried.append(packing.added)
            packing = self._first_fit(packing.added)
        return packing

    def _first_fit(self, added):
        """Place the pods in order. A pod that its topology spread rejects may fit after other pods are placed."""
        packing = Packing({machine: machine.room for machine in (*self._requested, *added)})
        waiting = self._items
        while len(left_over := [item for item in waiting if not self._place(item, packing)]) < len(waiting):
            waiting = [item for item in left_over if item.topology.spread]
        return packing

    def _place(self, item, packing):
        """Put the pod on a machine that is in use, or else on the largest that may be woken. Return whether it fits."""
        why_rejected = item.topology.checker(packing.rooms.values())
        for machine in sorted(item.candidates, key=lambda machine: machine not in packing.rooms):
            room = packing.rooms.get(machine, machine.room)
            is_available = machine in packing.rooms or self._may_wake(machine, item, packing.rooms)
            if is_available and not (why_full(item.needs, room) or why_rejected(room)):
                packing.rooms[machine] = room.with_pods([item.needs], item.topology.itself)
                packing.machine_of[item] = machine
                return True
        return False

    def _may_wake(self, machine, item, in_use):
        woken = sum(other.pool == machine.pool and not other.is_requested for other in in_use)
        return (item.is_pinned or not machine.pinned_only) and woken < self._limits.get(machine.pool, woken + 1)

    def _sort_key(self, added):
        """Return the sort key of a set of machines: the fewest, then the cheapest, then the preferred ones."""
        return len(added), sum(machine.cost for machine in added), sorted(map(self._machines.index, added))


def _has_capacity(machines, items):
    """Return whether the machines together have what the pods request."""
    total = Counter()
    for item in items:
        total.update(dict(item.needs.requests))
    return all(amount <= sum(max(0, m.room.free.get(name, 0)) for m in machines) for name, amount in total.items())
