"""Finds the nodes on which a pod may fit without checking each node.

A set of nodes is an integer in which bit `i` stands for the `i`-th room. With 1,000 nodes, intersecting two such sets
costs about as much as checking one node.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from functools import cache, reduce
from itertools import accumulate
from operator import and_, or_
from typing import TYPE_CHECKING, TypeAlias, TypeVar

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.selectors import NodeRule, Requirement, Term
    from homelab_autoscaler.slot.tolerations import TaintToleration

NodeSet: TypeAlias = int
K = TypeVar("K", bound="Hashable")


def members(nodes: NodeSet) -> Iterator[int]:
    """Yield the positions of the nodes in ascending order."""
    while nodes:
        lowest = nodes & -nodes
        yield lowest.bit_length() - 1
        nodes ^= lowest


def union(sets: Iterable[NodeSet]) -> NodeSet:
    """Return the nodes that are in any of the sets."""
    return reduce(or_, sets, 0)


def group_nodes(entries: Iterable[tuple[int, K]]) -> defaultdict[K, NodeSet]:
    """Return the set of the positions that have each value."""
    groups: defaultdict[K, NodeSet] = defaultdict(int)
    for position, value in entries:
        groups[value] |= 1 << position
    return groups


class LabelIndex:
    """Finds the label sets in a list that match a term. Bit `i` of a result stands for the `i`-th label set."""

    def __init__(self, label_sets: Sequence[Mapping[str, str]]) -> None:
        self._all = (1 << len(label_sets)) - 1
        self._by_label: dict[str, dict[str, int]] = defaultdict(dict)
        groups = group_nodes((i, label) for i, labels in enumerate(label_sets) for label in labels.items())
        for (key, value), positions in groups.items():
            self._by_label[key][value] = positions
        self._with_label = {key: union(by_value.values()) for key, by_value in self._by_label.items()}
        self._meeting: dict[Requirement, int] = {}

    def matching(self, term: Term) -> int:
        """Return the label sets that meet all requirements."""
        positions = self._all
        for requirement in term:
            if requirement not in self._meeting:
                self._meeting[requirement] = self._find_meeting(requirement)
            positions &= self._meeting[requirement]
        return positions

    def _find_meeting(self, requirement: Requirement) -> int:
        by_value, labelled = self._by_label.get(requirement.key, {}), self._with_label.get(requirement.key, 0)
        if requirement.operator in {"In", "NotIn"}:
            listed = union(by_value.get(value, 0) for value in requirement.values)
            return listed if requirement.operator == "In" else self._all & ~listed
        accepted = union(positions for value, positions in by_value.items() if requirement.accepts(value))
        return accepted | (self._all & ~labelled if requirement.accepts(None) else 0)


class RoomIndex:
    """The labels, taints and free resources of a list of rooms."""

    def __init__(self, rooms: Sequence[Room]) -> None:
        self._rooms = rooms
        self._all: NodeSet = (1 << len(rooms)) - 1
        self._by_taints = group_nodes(enumerate(room.taints for room in rooms))
        self._labels = LabelIndex([room.labels for room in rooms])
        self._resources = {name: self._sort_by(name) for name in {name for room in rooms for name in room.free}}
        self._tolerated = cache(self._find_tolerated)

    def candidates(self, needs: Needs) -> NodeSet:
        """Return the nodes that pass `why_unfit`, apart from its check of host ports."""
        if needs.problem:
            return 0
        return self.selected(needs.rules) & self._tolerated(needs.tolerations) & self.with_free(needs.requests)

    def selected(self, rules: Iterable[NodeRule]) -> NodeSet:
        """Return the nodes that match all rules."""
        return reduce(and_, (union(map(self._labels.matching, rule.terms)) for rule in rules), self._all)

    def with_free(self, requests: Iterable[tuple[str, int]]) -> NodeSet:
        """Return the nodes that have at least these amounts free."""
        nodes = self._all
        for resource, amount in requests:
            amounts, at_least = self._resources.get(resource, ([], [0]))
            nodes &= at_least[bisect_left(amounts, amount)]
        return nodes

    def _sort_by(self, resource: str) -> tuple[list[int], list[NodeSet]]:
        """Return the free amounts in ascending order, and for each the nodes with at least that amount."""
        groups = group_nodes((i, room.free[resource]) for i, room in enumerate(self._rooms) if resource in room.free)
        amounts = sorted(groups)
        return amounts, list(accumulate((groups[amount] for amount in reversed(amounts)), or_, initial=0))[::-1]

    def _find_tolerated(self, tolerations: tuple[TaintToleration, ...]) -> NodeSet:
        return union(
            nodes
            for taints, nodes in self._by_taints.items()
            if all(any(toleration.tolerates(taint) for toleration in tolerations) for taint in taints)
        )


class Shortages:
    """Tracks which nodes have too little left for a pod, while pods are added to them.

    For each resource, it keeps a Fenwick tree over the amounts that the pods request. A node is entered at the first
    amount that it lacks, and a query unites the entries up to its amount. Both take logarithmic time.
    """

    def __init__(self, pods: Iterable[Needs]) -> None:
        self._amounts: dict[str, list[int]] = defaultdict(list)
        for resource, amount in sorted({request for needs in pods for request in needs.requests}):
            self._amounts[resource].append(amount)
        self._trees = {resource: [0] * (len(amounts) + 1) for resource, amounts in self._amounts.items()}

    def update(self, position: int, room: Room) -> None:
        """Record what is left on a node. It must not be more than before."""
        for resource in room.free.keys() & self._trees.keys():
            tree, index = self._trees[resource], bisect_right(self._amounts[resource], room.free[resource]) + 1
            while index < len(tree):
                tree[index] |= 1 << position
                index += index & -index

    def lacking(self, needs: Needs) -> NodeSet:
        """Return the recorded nodes that have too little of a resource for one of the pods."""
        nodes = 0
        for resource, amount in needs.requests:
            index = bisect_right(self._amounts[resource], amount)
            while index:
                nodes |= self._trees[resource][index]
                index &= index - 1
        return nodes
