"""The dependencies, cluster snapshot and base class that the steps of the simulated autoscaler's loop share."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import structlog

from homelab_simulation.autoscaler.node_groups import TO_BE_DELETED_TAINT, GroupState, has_taint
from homelab_simulation.autoscaler.packing import rooms_of, template_rooms
from homelab_simulation.autoscaler.provider_client import CallError
from homelab_simulation.autoscaler.state import AutoscalerState, JournalEntry
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_simulation.autoscaler.cluster import Cluster
    from homelab_simulation.autoscaler.options import AutoscalerOptions
    from homelab_simulation.autoscaler.provider_client import NodeGroup, ProviderClient

log = structlog.get_logger("autoscaler")


class IterationAbortedError(Exception):
    """Ends the current iteration early. The next iteration runs normally."""


@dataclass(frozen=True, slots=True)
class AutoscalerContext:
    """The dependencies and state of one autoscaler process."""

    cluster: Cluster
    provider: ProviderClient
    clock: Clock
    options: AutoscalerOptions
    state: AutoscalerState = field(default_factory=AutoscalerState)


@dataclass(slots=True)
class ClusterSnapshot:
    """Everything that one iteration has read.

    Attributes:
        nodes: All nodes.
        pods: All pods.
        ready: Whether each node counts as ready, by node name.
        group_of_node: The group ID of each managed node, by node name.
        group_states: The state of each group, by group ID.
        templates: A Node object that shows what a new node of the group would look like, by group ID.
    """

    nodes: list[JsonObject] = field(default_factory=list)
    pods: list[JsonObject] = field(default_factory=list)
    ready: dict[str, bool] = field(default_factory=dict)
    group_of_node: dict[str, str] = field(default_factory=dict)
    group_states: dict[str, GroupState] = field(default_factory=dict)
    templates: dict[str, JsonObject] = field(default_factory=dict)

    def schedulable_nodes(self) -> list[Room]:
        """Return the nodes that can accept pods, plus placeholders for nodes that are requested but not ready yet."""
        nodes = (
            node for node in self.nodes if self.ready[objects.name(node)] and not has_taint(node, TO_BE_DELETED_TAINT)
        )
        rooms = rooms_of(nodes, self.pods)
        for group_state in self.group_states.values():
            template = self.templates.get(group_state.id)
            if template is not None:
                rooms.extend(template_rooms(template, group_state.upcoming))
        return rooms


class LoopStep:
    """The base class for the steps of the loop: observe, recover, scale up and scale down."""

    def __init__(self, context: AutoscalerContext) -> None:
        self._context = context
        self._cluster = context.cluster
        self._provider = context.provider
        self._clock = context.clock
        self._options = context.options
        self._times = context.options.times
        self._state = context.state

    def add_journal_entry(self, reason: str, subject: str = "", text: str = "") -> None:
        """Log what the autoscaler did and record it for tests. See `JournalEntry` for the arguments."""
        self._state.journal.append(JournalEntry(self._clock.monotonic(), reason, subject, text))
        log.info(reason, subject=subject, text=text)

    def group_of(self, node: JsonObject) -> NodeGroup | None:
        """Return the node's group, or None if it has none or the call fails."""
        try:
            return self._provider.group_of(node)
        except CallError as error:
            self.add_journal_entry("NodeSkipped", objects.name(node), str(error))
            return None

    def record_failure(self, snapshot: ClusterSnapshot, group: str, reason: str) -> None:
        """Record a failure, which delays scale-down. If the group has a template, also back off its scale-ups."""
        now = self._clock.monotonic()
        self._state.last_failure_at = now
        if group in snapshot.templates:
            self._state.back_off(group, reason, now, self._times)
