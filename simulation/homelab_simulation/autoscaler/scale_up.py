"""Scale-up: decides which group to grow for the unschedulable pods, and by how many nodes.

As in Cluster Autoscaler, an expander is a strategy for choosing the group: `least-waste` or `price`. A template is a
Node object that shows what a new node of a group would look like. Groups below their minimum size are also grown here.
"""

from dataclasses import dataclass
from fractions import Fraction
from typing import TYPE_CHECKING, Final

from homelab_simulation.autoscaler.context import LoopStep
from homelab_simulation.autoscaler.packing import allocatable, place_pods, requested, template_rooms
from homelab_simulation.autoscaler.provider_client import CallError
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_simulation.autoscaler.context import ClusterSnapshot
    from homelab_simulation.autoscaler.node_groups import GroupState

_WASTE_RESOURCES: Final = ("cpu", "memory")
_PRICE_PERIOD: Final = 3600.0
"""The period, in seconds, for which prices are requested from the provider."""


@dataclass(frozen=True, slots=True)
class ExpansionOption:
    """One possible scale-up.

    Attributes:
        group: The group's ID.
        count: The number of nodes to add.
        pods: The pods that would fit on the new nodes.
        template: The template for the new nodes.
    """

    group: str
    count: int
    pods: Sequence[JsonObject]
    template: JsonObject


def unschedulable_pods(pods: Sequence[JsonObject], now: datetime, delay: float) -> list[JsonObject]:
    """Return the pods that the scheduler marked as unschedulable and that are at least `delay` seconds old."""
    result = []
    for pod in pods:
        scheduled = objects.condition(pod, "PodScheduled") or {}
        is_unschedulable = scheduled.get("status") == "False" and scheduled.get("reason") == "Unschedulable"
        created = objects.parse_time(objects.metadata(pod).get("creationTimestamp"))
        is_old_enough = created is None or (now - created).total_seconds() >= delay
        needs_node = not objects.spec(pod).get("nodeName") and not objects.is_deleting(pod)
        if is_unschedulable and is_old_enough and needs_node:
            result.append(pod)
    return result


def estimate_nodes(group: str, template: JsonObject, pods: Sequence[JsonObject], limit: int) -> ExpansionOption | None:
    """Estimate how many template nodes the pods need, up to `limit`. Return None if no pod fits the template.

    This uses first-fit decreasing bin packing.
    """
    rooms: list[Room] = []
    placed = []
    for pod in sorted(pods, key=_pod_size, reverse=True):
        fits_on_planned_node = not place_pods([pod], rooms)
        if not fits_on_planned_node:
            if len(rooms) >= limit:
                continue
            new_nodes = template_rooms(template, count=1)
            unplaced = place_pods([pod], new_nodes)
            if unplaced:
                continue
            rooms.extend(new_nodes)
        placed.append(pod)
    return ExpansionOption(group, len(rooms), placed, template) if rooms else None


def wasted_fraction(option: ExpansionOption) -> Fraction:
    """Return the unused fractions of CPU and memory, added together. The least-waste expander minimizes this."""
    shares = []
    for name in _WASTE_RESOURCES:
        capacity = allocatable(name, option.template) * option.count
        shares.append(Fraction(capacity - requested(name, option.pods), capacity) if capacity > 0 else Fraction(0))
    return sum(shares, Fraction(0))


def _pod_size(pod: JsonObject) -> tuple[int, int]:
    return requested("cpu", [pod]), requested("memory", [pod])


class ScaleUpStep(LoopStep):
    """The step of the loop that adds nodes."""

    def scale_up(self, snapshot: ClusterSnapshot) -> bool:
        """Request nodes for pods that fit on no ready or requested node. Return whether any pod is unschedulable.

        The loop skips scale-down if the result is True, even if no node was requested.
        """
        pods = unschedulable_pods(snapshot.pods, self._clock.now(), self._times.new_pod_delay)
        if not pods:
            return False
        unplaced = place_pods(pods, snapshot.schedulable_nodes())
        if not unplaced:
            return True  # All pods fit on ready nodes, or on nodes that are already requested.
        candidates = self._expansion_options(snapshot, unplaced)
        if not candidates:
            for pod in unplaced:
                self.add_journal_entry("NotTriggerScaleUp", objects.name(pod))
            return True
        self._provider.gpu_types()  # Unused, but the real autoscaler makes this call.
        best = self._best_option(candidates)
        if best is None:
            return True
        self._increase(snapshot, best.group, best.count)
        # The real autoscaler reads all target sizes again after a scale-up.
        for group_id in snapshot.group_states:
            try:
                self._provider.target_size(group_id)
            except CallError as error:
                self.add_journal_entry("SizeUnknown", group_id, str(error))
        return True

    def _expansion_options(self, snapshot: ClusterSnapshot, pods: Sequence[JsonObject]) -> list[ExpansionOption]:
        now = self._clock.monotonic()
        candidates = []
        for group_id in sorted(snapshot.group_states):
            group_state = snapshot.group_states[group_id]
            template = snapshot.templates.get(group_id)
            if template is None or self._state.is_backed_off(group_id, now) or not self._is_group_healthy(group_state):
                continue
            try:
                target = self._provider.target_size(group_id)
                options = self._provider.group_options(group_id)
            except CallError as error:
                self.add_journal_entry("GroupSkipped", group_id, str(error))
                continue
            headroom = group_state.group.max_size - target
            if headroom <= 0:
                continue
            candidate = estimate_nodes(group_id, template, pods, headroom)
            if candidate is None:
                continue
            if options.zero_or_max:  # zeroOrMaxNodeScaling: the group can only grow to its maximum size.
                candidate = ExpansionOption(group_id, headroom, candidate.pods, template)
            candidates.append(candidate)
        return candidates

    def _is_group_healthy(self, group_state: GroupState) -> bool:
        """Return whether few enough nodes are unready. Nodes being added or deleted do not count."""
        request = self._state.scale_up_requests.get(group_state.id)
        expected = group_state.target - (request.increase if request else 0) - len(group_state.being_deleted)
        unready = expected - len(group_state.ready)
        tolerated_fraction = self._options.max_total_unready_percentage / 100
        return unready <= self._options.ok_total_unready or unready <= max(expected, 0) * tolerated_fraction

    def _best_option(self, candidates: Sequence[ExpansionOption]) -> ExpansionOption | None:
        """Return the option that the configured expander prefers, or None if every price request failed."""
        if self._options.expander == "least-waste":
            return min(candidates, key=wasted_fraction)
        priced = []
        start = self._clock.now().timestamp()
        for candidate in candidates:
            try:
                nodes_price = self._provider.node_price(candidate.template, start, _PRICE_PERIOD) * candidate.count
                pods_price = sum(self._provider.pod_price(start, _PRICE_PERIOD) for _ in candidate.pods)
            except CallError as error:
                self.add_journal_entry("NotPriced", candidate.group, str(error))
                continue
            relative_price = nodes_price / pods_price if pods_price else nodes_price
            priced.append((relative_price, candidate.group, candidate))
        if not priced:
            return None
        _price, _group, cheapest = min(priced)
        return cheapest

    def _increase(self, snapshot: ClusterSnapshot, group: str, count: int) -> None:
        try:
            self._provider.increase(group, count)
        except CallError as error:
            # The request is not tracked, even if the provider accepted it and only the response was lost.
            self.add_journal_entry("FailedToScaleUp", group, str(error))
            self.record_failure(snapshot, group, str(error))
            return
        self._state.record_scale_up(group, count, self._clock.monotonic())
        self._state.instances.pop(group, None)  # The cached list lacks the new instances.
        self.add_journal_entry("ScaledUp", group, f"+{count}")

    def enforce_min_size(self, snapshot: ClusterSnapshot) -> None:
        """Scale up the groups that are below their minSize."""
        for group_state in snapshot.group_states.values():
            try:
                missing = group_state.group.min_size - self._provider.target_size(group_state.id)
            except CallError:
                continue
            if missing > 0:
                self._increase(snapshot, group_state.id, missing)
