"""What the steps of the loop share: their dependencies, the cluster snapshot and a base class."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import structlog

from homelab_simulation.autoscaler.node_groups import TO_BE_DELETED_TAINT, GroupState, has_taint, template_states
from homelab_simulation.autoscaler.provider_client import CallError
from homelab_simulation.autoscaler.state import AutoscalerState, JournalEntry
from kube_sandbox.apimachinery import objects
from kube_sandbox.scheduling.fit import NodeState, node_state

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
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
    cloud: ProviderClient
    clock: Clock
    options: AutoscalerOptions
    memory: AutoscalerState = field(default_factory=AutoscalerState)


@dataclass(slots=True)
class ClusterSnapshot:
    """Everything that one iteration has read.

    Attributes:
        nodes: All nodes.
        pods: All pods.
        ready: Whether each node counts as ready, by node name.
        group_of_node: The group ID of each managed node, by node name.
        group_states: The state of each group, by group ID.
        templates: The template for new nodes, by group ID.
    """

    nodes: list[JsonObject] = field(default_factory=list)
    pods: list[JsonObject] = field(default_factory=list)
    ready: dict[str, bool] = field(default_factory=dict)
    group_of_node: dict[str, str] = field(default_factory=dict)
    group_states: dict[str, GroupState] = field(default_factory=dict)
    templates: dict[str, JsonObject] = field(default_factory=dict)

    def schedulable_nodes(self) -> list[NodeState]:
        """Return the nodes that can accept pods, plus placeholders for upcoming nodes."""
        states = []
        for node in self.nodes:
            if self.ready[objects.name(node)] and not has_taint(node, TO_BE_DELETED_TAINT):
                node_pods = [pod for pod in self.pods if objects.spec(pod).get("nodeName") == objects.name(node)]
                states.append(node_state(node, node_pods))
        for group_state in self.group_states.values():
            template = self.templates.get(group_state.id)
            if template is not None:
                states.extend(template_states(template, group_state.upcoming))
        return states


class LoopStep:
    """The base class for the steps of the loop."""

    def __init__(self, context: AutoscalerContext) -> None:
        self._context = context
        self._cluster = context.cluster
        self._cloud = context.cloud
        self._clock = context.clock
        self._options = context.options
        self._times = context.options.times
        self._memory = context.memory

    def add_journal_entry(self, kind: str, subject: str, text: str = "") -> None:
        """Add an entry to the journal and log it."""
        self._memory.journal.append(JournalEntry(self._clock.monotonic(), kind, subject, text))
        log.info(kind, subject=subject, text=text)

    def group_of(self, node: JsonObject) -> NodeGroup | None:
        """Return the node's group, or None if it has none or the call fails."""
        try:
            return self._cloud.group_of(node)
        except CallError as error:
            self.add_journal_entry("NodeSkipped", objects.name(node), str(error))
            return None

    def record_failure(self, snapshot: ClusterSnapshot, group: str, reason: str) -> None:
        """Record a failure and put the group in backoff. A group without a template gets no backoff."""
        now = self._clock.monotonic()
        self._memory.failed_at = now
        if group in snapshot.templates:
            self._memory.back_off(group, reason, now, self._times)


def without_taint(node: JsonObject, key: str) -> list[JsonObject]:
    """Return the node's taints, except those with this key."""
    return [taint for taint in objects.spec(node).get("taints") or [] if taint.get("key") != key]


def unix_time(clock: Clock) -> str:
    """Return the current Unix time as a string, which the autoscaler uses as a taint value."""
    return str(int(clock.now().timestamp()))
