"""Checks pod anti-affinity and topology spread, which depend on the pods of other nodes. See docs/design/pod-fit.md.

A domain is the set of nodes that have the same value of a label, the topology key. A pod is identified by its
position: first the running pods, then the pods that a plan places.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import cache, cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import abbreviate
from homelab_autoscaler.demand.pod_fit.fit import why_excluded
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.slot.selectors import NAMESPACE, matches
from homelab_autoscaler.slot.tolerations import TaintToleration

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import AntiAffinity, Needs, Spread
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.demand.pod_fit.rejection import NodeRule
    from homelab_autoscaler.slot.selectors import Term

type PodSet = frozenset[int]
_ALL_TAINTS: Final = (TaintToleration(""),)


class _PodIndex:
    """Finds pods by their labels and by their anti-affinity terms. The first pod has the position `start`."""

    def __init__(self, pods: Sequence[PodSummary], start: int = 0) -> None:
        self._pods = dict(enumerate(pods, start))
        self.owners: dict[AntiAffinity, set[int]] = defaultdict(set)
        for i, pod in self._pods.items():
            for term in pod.needs.anti_affinity:
                self.owners[term].add(i)

    def select(self, selector: Term) -> set[int]:
        """Return the pods that match. Only those with the selector's rarest label are examined."""
        choices: list[Collection[int]] = [self._pods]
        for key, operator, values in selector:
            if operator == "In":
                choices.append([i for value in values for i in self._by_label.get((key, value), ())])
        return {i for i in min(choices, key=len) if matches(selector, _labels_of(self._pods[i]))}

    @cached_property
    def _by_label(self) -> dict[tuple[str, str], list[int]]:
        found = defaultdict(list)
        for i, pod in self._pods.items():
            for label in _labels_of(pod).items():
                found[label].append(i)
        return found


def _labels_of(pod: PodSummary) -> dict[str, str]:
    return {**pod.metadata.labels, NAMESPACE: pod.namespace}


class Topology:
    """All Nodes and pods of a cluster at one time."""

    def __init__(self, nodes: Sequence[CoreNode], pods: Sequence[PodSummary]) -> None:
        self._rooms = list(current_rooms(nodes, ()).values())
        self._running = pods
        self._index = _PodIndex(pods)

    def constrain(
        self,
        pods: Sequence[PodSummary],
        expected: Iterable[Room],
        evicted: Iterable[PodSummary] = (),
        *,
        is_pessimistic: bool = False,
    ) -> list[PodTopology]:
        """Return the constraints of each of the pods that one plan places.

        Args:
            pods: The pods to place. They do not have to exist in the cluster.
            expected: The labels and taints that nodes will have if the plan uses them. Their Nodes need not exist yet.
            evicted: The running pods that will be gone.
            is_pessimistic: Whether to apply the anti-affinity terms that are not exact.
        """
        running, added = self._running, _PodIndex(pods, len(self._running))
        domains = _Domains(self._rooms, expected, running, {pod.key for pod in evicted})

        @cache
        def select(selector: Term) -> PodSet:
            return frozenset(self._index.select(selector) | added.select(selector))

        @cache
        def select_staying(selector: Term) -> PodSet:
            return frozenset(i for i in select(selector) if i >= len(running) or not running[i].deleting)

        def applies(term: AntiAffinity) -> bool:
            return term.is_exact or is_pessimistic

        @cache
        def find_conflicts(own: Sequence[AntiAffinity], others: Sequence[AntiAffinity]) -> dict[str, PodSet]:
            conflicts: dict[str, set[int]] = defaultdict(set)
            for term in others:
                conflicts[term.topology_key].update(*(index.owners.get(term, ()) for index in (self._index, added)))
            for term in filter(applies, own):
                conflicts[term.topology_key] |= select(term.selector)
            return {key: frozenset(found) for key, found in conflicts.items()}

        repelled_by: dict[int, list[AntiAffinity]] = defaultdict(list)
        for term in filter(applies, self._index.owners | added.owners):
            for i in added.select(term.selector):
                repelled_by[i].append(term)
        constraints = []
        for i, pod in enumerate(pods, len(running)):
            conflicts = find_conflicts(pod.needs.anti_affinity, tuple(repelled_by[i]))
            spread = [(entry, select_staying(entry.selector)) for entry in pod.needs.spread]
            constraints.append(PodTopology(frozenset([i]), conflicts, spread, pod.needs, domains))
        return constraints


class _Scope(NamedTuple):
    """A topology key, and the conditions under which a node counts as part of a domain."""

    key: str
    required_keys: tuple[str, ...] = ()
    rules: tuple[NodeRule, ...] = ()
    tolerations: tuple[TaintToleration, ...] = _ALL_TAINTS

    def domain_of(self, room: Room) -> str | None:
        has_keys = all(key in room.labels for key in self.required_keys)
        return room.labels.get(self.key) if has_keys and not why_excluded(self.rules, self.tolerations, room) else None


class _Domains:
    """Counts pods by domain. It uses the expected labels of the plan's nodes, and the current labels of all others."""

    def __init__(
        self, current: Iterable[Room], expected: Iterable[Room], running: Sequence[PodSummary], gone: Collection[str]
    ) -> None:
        self._rooms = (list(current), list(expected))
        self._running, self._gone = running, gone
        self._by_scope: dict[_Scope, list[dict[str, str | None]]] = {}
        self._by_node: dict[PodSet, Counter[str]] = {}

    def count_running(self, pods: PodSet) -> Counter[str]:
        """Return how many of the pods are already on each node that has any."""
        if pods not in self._by_node:
            running = (self._running[i] for i in pods if i < len(self._running))
            self._by_node[pods] = Counter(pod.occupied_node for pod in running if pod.key not in self._gone)
        return self._by_node[pods]

    def count(self, scope: _Scope, pods: PodSet, planned: Mapping[str, PodSet]) -> dict[str, int]:
        """Return how many of the pods each domain has. `planned` has the added pods of each node that the plan uses."""
        if scope not in self._by_scope:
            self._by_scope[scope] = [{room.name: scope.domain_of(room) for room in rooms} for rooms in self._rooms]
        current, expected = self._by_scope[scope]
        domain_of = current | {name: expected[name] for name in planned if name in expected}
        counts = {domain: 0 for domain in domain_of.values() if domain is not None}
        added = [(name, len(on_node & pods)) for name, on_node in planned.items() if not on_node.isdisjoint(pods)]
        for name, count in (*self.count_running(pods).items(), *added):
            if (domain := domain_of.get(name)) is not None:
                counts[domain] += count
        return counts


@dataclass(frozen=True, slots=True)
class PodTopology:
    """The constraints between one pod of a plan and all other pods.

    Attributes:
        itself: The set that contains only this pod. Pass it to `Room.with_pods` when the pod is placed.
        conflicts: For each topology key, the pods that must not be in the same domain as this pod.
        spread: Each spread constraint, with the pods that it counts.
        needs: The pod's needs without those of its volumes, which do not affect which nodes count.
        domains: The nodes of the plan.
    """

    itself: PodSet
    conflicts: Mapping[str, PodSet]
    spread: Sequence[tuple[Spread, PodSet]]
    needs: Needs
    domains: _Domains

    @property
    def is_constrained(self) -> bool:
        """Whether other pods can keep this pod off a node."""
        return bool(self.conflicts or self.spread)

    def checker(self, in_use: Collection[Room]) -> Callable[[Room], Rejection | None]:
        """Return a function that returns why the pod cannot be added to a node, or None.

        Args:
            in_use: The nodes that the plan uses so far. The function is valid until one of them changes.
        """
        if not self.is_constrained:
            return lambda _: None
        planned = {room.name: room.planned - self.itself for room in in_use}
        rivals = {key: self.domains.count(_Scope(key), pods, planned) for key, pods in self.conflicts.items()}
        full = [(entry.topology_key, self._full_domains(entry, pods, planned)) for entry, pods in self.spread]
        counted = [*self.conflicts.values(), *(pods for _, pods in self.spread)]

        def why_rejected(room: Room) -> Rejection | None:
            if room.name not in planned and any(room.name in self.domains.count_running(pods) for pods in counted):
                # The pods of a machine that is off may start to count only when it is on.
                return self.checker([*in_use, room])(room)
            for key, counts in rivals.items():
                if key in room.labels and counts.get(room.labels[key]):
                    return Rejection(RejectionCause.ANTI_AFFINITY, f"is excluded by pod anti-affinity on {key}")
            for key, domains in full:
                if key not in room.labels:
                    message = f"has no label {abbreviate(key)}, which the pod's topology spread requires"
                    return Rejection(RejectionCause.LABELS, message)
                if room.labels[key] in domains:
                    message = f"would exceed the maxSkew of the pod's topology spread over {key}"
                    return Rejection(RejectionCause.TOPOLOGY_SPREAD, message)
            return None

        return why_rejected

    def honoring_taints(self) -> PodTopology:
        """Return the constraints that the pod would have with `nodeTaintsPolicy: Honor`."""
        return replace(self, spread=[(entry._replace(honors_taints=True), pods) for entry, pods in self.spread])

    def _full_domains(self, spread: Spread, pods: PodSet, planned: Mapping[str, PodSet]) -> set[str]:
        """Return the domains that would be more than `maxSkew` ahead of the emptiest domain with this pod."""
        scope = _Scope(
            spread.topology_key,
            tuple(entry.topology_key for entry in self.needs.spread),
            self.needs.rules if spread.honors_affinity else (),
            self.needs.tolerations if spread.honors_taints else _ALL_TAINTS,
        )
        counts = self.domains.count(scope, pods, planned)
        lowest = min(counts.values(), default=0) if len(counts) >= spread.min_domains else 0
        limit = lowest + spread.max_skew - bool(pods & self.itself)
        return {domain for domain, count in counts.items() if count > limit}
