"""Decides which pods need the machine that they run on.

A pod needs its machine unless it is certain that the pod can be moved. See docs/design/wake-on-demand.md.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.v2alpha1 import ClaimPhase, Node
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.pod_fit.moves import Destinations
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.selectors import label_term, matches
from homelab_autoscaler.phase import is_being_scaled_down, unusable_reason
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.selectors import Term

_MIN_STAY: Final = timedelta(hours=1)
"""Pods are not moved to a machine whose claim expires sooner than this."""
_NEVER: Final = datetime.max.replace(tzinfo=UTC)


class BlockingPod(NamedTuple):
    """A pod that needs its machine. `reason` continues a sentence about the pod, such as "has no controller"."""

    pod: PodSummary
    reason: str


def is_workload(pod: PodSummary) -> bool:
    """Return whether the pod is neither a DaemonSet pod nor a mirror pod, which exist only because their node does."""
    return pod.controller_kind != "DaemonSet" and names.ANNOTATION_MIRROR_POD not in pod.metadata.annotations


def is_lasting(claim: NodeClaim, now: datetime) -> bool:
    """Return whether the claim is ready and is not about to end by itself."""
    ends_soon = source_of(claim).is_background or (claim.spec.expires_at or _NEVER) < now + _MIN_STAY
    return claim.wants_machine and claim.phase is ClaimPhase.READY and not ends_soon


class Usage:
    """Determines which pods need their machines, for one view of the cluster."""

    def __init__(self, view: ClusterView, now: datetime) -> None:
        self.view = view
        self.now = now

    def pods_to_evict(self, slot: Node) -> list[PodSummary]:
        """Return the pods that a drain of the slot's machine would evict."""
        pods = self.view.pods_on(slot.spec.kubernetes_node_name)
        return [pod for pod in pods if is_workload(pod) and not pod.ended and not pod.deleting]

    def find_blocking_pods(self, slot: Node, pods: Iterable[PodSummary]) -> list[BlockingPod]:
        """Return those of the pods that cannot be moved off the slot's machine together, oldest first."""
        pods = list(pods)
        releases = self._releases_before(slot) if pods else []
        budgets = {pod.uid: self._budgets_of(pod) for pod in pods}
        evictions = Counter(budget.uid for entries in budgets.values() for budget in entries)
        blocking_pods, evictable = [], []
        for pod in pods:
            reason = _why_not_evictable(pod) or _why_budget_blocks(budgets[pod.uid], evictions)
            if not reason and any(record.is_replaced_by(pod, self.now) for record in releases):
                reason = "came back after the last attempt to move it"
            if reason:
                blocking_pods.append(BlockingPod(pod, reason))
            else:
                evictable.append(pod)
        if evictable:
            blocking_pods += self._find_unplaced(evictable, slot.spec.kubernetes_node_name)
        return sorted(blocking_pods, key=lambda entry: (entry.pod.metadata.creation_timestamp or _NEVER, entry.pod.key))

    def _releases_before(self, slot: Node) -> list[MovedPods]:
        """Return the records of the releases whose pods were not meant to end up on this machine.

        These are its own last release, and the releases of other machines after which this one was requested.
        """
        claims = (claim for claim in self.view.claims_of(slot) if claim.active)
        requested_at = max(filter(None, (claim.metadata.creation_timestamp for claim in claims)), default=None)
        return [
            record
            for key, record in self._releases.items()
            if key == key_of(slot) or (requested_at is not None and record.at <= requested_at)
        ]

    @cached_property
    def _releases(self) -> dict[str, MovedPods]:
        return {key_of(slot): record for slot in self.view.all(Node) if (record := MovedPods.read(slot))}

    def _find_unplaced(self, pods: Sequence[PodSummary], own_node: str) -> Iterable[BlockingPod]:
        """Return the pods for which the other nodes have no certain place."""
        evicted = filter(is_workload, self.view.pods_on(own_node))
        unplaced = self._destinations.find_unplaced(pods, own_node, evicted)
        return [BlockingPod(entry.pod, entry.reason) for entry in unplaced]

    @cached_property
    def _destinations(self) -> Destinations:
        """The nodes that accept pods and are expected to stay."""
        view = self.view
        leaving = {slot.spec.kubernetes_node_name for slot in view.all(Node) if not self._stays_on(slot)}
        staying = (
            node.name
            for node in view.all(CoreNode)
            if node.name not in leaving and unusable_reason(node, ()) is None and not is_being_scaled_down(node)
        )
        return Destinations(staying, view.all(CoreNode), view.all(PodSummary), view.storage)

    def _stays_on(self, slot: Node) -> bool:
        inputs = self.view.availability(slot)
        if slot.deleting or inputs.reclaimed or find_power_cut(inputs.group) is not None:
            return False
        return any(is_lasting(claim, self.now) for claim in inputs.claims)

    def _budgets_of(self, pod: PodSummary) -> list[PodDisruptionBudget]:
        budgets = self._budgets_by_namespace.get(pod.namespace, ())
        return [budget for selector, budget in budgets if matches(selector, pod.metadata.labels)]

    @cached_property
    def _budgets_by_namespace(self) -> dict[str, list[tuple[Term, PodDisruptionBudget]]]:
        budgets: dict[str, list[tuple[Term, PodDisruptionBudget]]] = defaultdict(list)
        for budget in self.view.all(PodDisruptionBudget):
            if budget.unreadable_reason:  # It may cover any pod of its namespace.
                budgets[budget.namespace].append(((), budget))
            elif budget.spec.selector is not None:
                budgets[budget.namespace].append((label_term(budget.spec.selector), budget))
        return budgets


def _why_not_evictable(pod: PodSummary) -> str:
    safe_to_evict = pod.metadata.annotations.get(names.ANNOTATION_SAFE_TO_EVICT)
    if safe_to_evict == "false":
        return "has the annotation safe-to-evict: false"
    if not pod.controller_kind:
        return "has no controller"
    if pod.controller_kind == "Job":
        return "belongs to a running Job"
    if pod.state.runs_to_completion:
        return "runs to completion"
    if pod.state.local_volume and safe_to_evict != "true":
        return f'has local data in volume "{pod.state.local_volume}"'
    return ""


def _why_budget_blocks(budgets: Sequence[PodDisruptionBudget], evictions: Counter[str]) -> str:
    if len(budgets) > 1:
        return "has several PodDisruptionBudgets, so it cannot be evicted"
    if budgets and evictions[budgets[0].uid] > budgets[0].evictions_allowed:
        return f'is protected by PodDisruptionBudget "{budgets[0].name}"'
    return ""
