"""Our own drain of a machine's node, before its Machine is deleted: Cluster API's has no end while a budget says no."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Drain
from homelab_autoscaler.lifecycle.node_marks import closed, drain_patch
from homelab_autoscaler.schedule.backend.capi_node import marked_patch

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.lifecycle.drain import Drainer
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.schedule.backend.base import Ending

_SOON: Final = timedelta(seconds=1)
_IF_BARRED: Final = timedelta(seconds=15)
_NAMED_PODS: Final = 3


@dataclass(frozen=True, slots=True)
class Draining:
    """A drain that is not over: when to go on, and what is to be said of it."""

    again_at: datetime
    text: str


class NodeDrain:
    """Cordons and evicts, one step at a time."""

    def __init__(self, marks: NodeMarks, drainer: Drainer) -> None:
        self._marks = marks
        self._drainer = drainer

    def step(self, machine: ScheduledMachine, node: CoreNode, ending: Ending, now: datetime) -> Draining | None:
        """Do what can be done now; None when the drain is over, by its end or by its limit.

        Raises:
            ConflictError: the node changed since it was read; the next pass decides anew.
            ApiError: the pods cannot be listed.
        """
        until = ending.drain_since + ending.drain_timeout
        if now >= until and closed(node):
            return None
        since = ending.drain_since
        node, refusal = self._marks.attempt(node, marked_patch(node, machine, drain_patch(node, since)))
        if now >= until:
            return None  # Closed even without a drain: the node may outlive its Machine, and would take pods.
        if not closed(node):
            # What is evicted from an open node comes back to it.
            why = refusal.message if refusal else "its cordon did not hold"
            return Draining(min(until, now + _IF_BARRED), _words(node, f"it cannot be cordoned: {why}", until))
        progress = self._drainer.step(node, since, Drain(timeout=ending.drain_timeout, force=False))
        if progress.done:
            return None
        more = len(progress.waiting) - _NAMED_PODS
        pods = "; ".join(progress.waiting[:_NAMED_PODS]) + (f" and {more} more" if more > 0 else "")
        pause = _IF_BARRED if progress.barred else _SOON
        return Draining(min(until, now + pause), _words(node, pods or "its pods leave", until))


def _words(node: CoreNode, what: str, until: datetime) -> str:
    return f"node {node.name} is drained: {what}; at {format_time(until)} the machine leaves with what is left there"
