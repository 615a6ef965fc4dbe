"""Chooses the machines to wake for pending pods. See docs/design/pod-fit.md."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.demand.fit import why_unfit
from homelab_autoscaler.demand.selectors import matches

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from homelab_autoscaler.demand.fit import Room
    from homelab_autoscaler.demand.needs import Needs
    from homelab_autoscaler.demand.pods import PodSummary


@dataclass(frozen=True, slots=True)
class Machine:
    """A machine that pending pods may use.

    Attributes:
        name: The name of its slot.
        pool: The name of its Group.
        room: What it offers once it is ready.
        cost: Its hourly rate.
        is_requested: Whether it is already on or booting, so that using it costs nothing.
        pinned_only: Whether it may be woken only for a pod that is tied to it.
        obstacle: Why it cannot be used now, as the rest of a sentence such as "is reclaimed". Usually empty.
    """

    name: str
    pool: str
    room: Room
    cost: Decimal = Decimal(0)
    is_requested: bool = False
    pinned_only: bool = False
    obstacle: str = ""


@dataclass(frozen=True, slots=True)
class PendingPod:
    """A pod that waits for a machine.

    Attributes:
        pod: The pod.
        needs: Its needs, from `Storage.needs_of`.
        excluded: The slots that it must not use, each with the rest of a sentence that says why.
    """

    pod: PodSummary
    needs: Needs
    excluded: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True)
class Choice:
    """The result of `choose_machines`. Pods are identified by `PodSummary.key`, and machines by slot name.

    Attributes:
        wake: The machines to wake, the most urgent first, each with its pods. The first pod is the one to name.
        placed: The machine of each pod that has one, including the machines that were already requested.
        unplaced: For each other pod, a message that says why no machine can take it.
        pinned: For each pod that is tied to one machine, that machine.
    """

    wake: dict[str, list[PodSummary]] = field(default_factory=dict)
    placed: dict[str, str] = field(default_factory=dict)
    unplaced: dict[str, str] = field(default_factory=dict)
    pinned: dict[str, str] = field(default_factory=dict)


def choose_machines(
    pods: Sequence[PendingPod],
    machines: Sequence[Machine],
    limits: Mapping[str, int],
    other_nodes: Sequence[Room] = (),
) -> Choice:
    """Place pending pods on as few additional machines as possible, and on the cheapest ones.

    Args:
        pods: The pending pods, in any order.
        machines: All machines of the pools. Of equally good machines, the earlier one is chosen.
        limits: How many more machines each pool may wake. A pool that is not listed has no limit.
        other_nodes: The nodes that are not in `machines`. A pod that selects one of them is not tied to a machine.
    """
    choice, rooms = Choice(), {machine.name: machine.room for machine in machines}
    woken: Counter[str] = Counter()
    for entry in pods:
        selected = [
            room
            for room in (*rooms.values(), *other_nodes)
            if all(any(matches(term, room.labels) for term in rule.terms) for rule in entry.needs.rules)
        ]
        if entry.needs.rules and len(selected) == 1:
            choice.pinned |= {entry.pod.key: name for name, room in rooms.items() if room is selected[0]}
    for entry in sorted(pods, key=lambda entry: (entry.pod.key not in choice.pinned, entry.pod.key)):
        reasons, key, annotations = [], entry.pod.key, entry.pod.metadata.annotations
        for machine in sorted(machines, key=lambda m: (not (m.is_requested or m.name in choice.wake), m.cost)):
            is_new = not (machine.is_requested or machine.name in choice.wake)
            reason = why_unfit(entry.needs, rooms[machine.name]) or entry.excluded.get(machine.name) or machine.obstacle
            if annotations.get(names.ANNOTATION_WAKE_SLOT, machine.name) != machine.name:
                reason = "is not the slot in the pod's annotation"
            if annotations.get(names.ANNOTATION_WAKE_POOL, machine.pool) != machine.pool:
                reason = "is not in the pool in the pod's annotation"
            if not reason and is_new and machine.pinned_only and key not in choice.pinned:
                reason = "wakes only for pods that are tied to it"
            if not reason and is_new and woken[machine.pool] >= limits.get(machine.pool, len(machines)):
                reason = "is in a pool that has reached its maxSize"
            if not reason:
                woken[machine.pool] += is_new
                rooms[machine.name] = rooms[machine.name].with_pods([entry.needs])
                choice.placed[key] = machine.name
                if not machine.is_requested:
                    choice.wake.setdefault(machine.name, []).append(entry.pod)
                break
            reasons.append(f"{machine.name} {reason}")
        else:
            choice.unplaced[key] = entry.needs.problem or "; ".join(reasons[:5])
    return choice
