"""Keeps the agent on the machines whose owners want it there, and nowhere else."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.controllers.slot_checks import rightful
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.scopes import INDEX_NODE_NAME
from homelab_autoscaler.runtime import Result

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.reclaim.projection import Projection
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import EventRecorder, Lister, Request

_NOT_INSTALLED_AGAIN = 3600.0


class AgentReconciler:
    """Reconciles label and ConfigMap of nodes.

    Args:
        without_slot: the ScheduledMachines of Cluster API that have a node; they see to its agent themselves.
    """

    def __init__(
        self,
        *,
        recorder: EventRecorder,
        nodes: Lister[CoreNode],
        slots: Lister[Node],
        scopes: CachedScopes,
        without_slot: Callable[[str], Sequence[object]],
        projection: Projection,
        protection: Protection,
    ) -> None:
        self._events = recorder
        self._nodes = nodes
        self._slots = slots
        self._scopes = scopes
        self._without_slot = without_slot
        self._projection = projection
        self._protection = protection

    def reconcile(self, request: Request) -> Result:
        """One pass over a node."""
        node = self._nodes.get(request.name)
        if node is None:
            return Result()
        named = self._slots.by_index(INDEX_NODE_NAME, node.name)
        slot = next((slot for slot in named if rightful(slot, named) is None), None)
        scope = self._scopes.read(slot.namespace, slot.name) if slot is not None else None
        if self._without_slot(node.name) and not (scope is not None and scope.has_owner):
            return Result()
        named_by_owner = patterns(scope) if scope is not None and _watched(scope) else ()
        wanted = () if self._protection.of(node, slot) else named_by_owner
        if self._projection.bring(node, wanted) or slot is None:
            return Result(requeue_after=self._protection.good_for(node.name) if named_by_owner else None)
        text = (
            "killIfCommands has no effect: the agent is not installed. `homelab-autoscaler manifests agent` prints it"
        )
        self._events.event(slot, "Warning", events.AGENT_NOT_INSTALLED, text, dedupe=(), window=_NOT_INSTALLED_AGAIN)
        return Result(requeue_after=_NOT_INSTALLED_AGAIN)


def patterns(scope: SlotScope) -> tuple[str, ...]:
    """What the owners of a slot's machine may start to get it back: those of the slot and of its schedules, once."""
    found = [*scope.slot.spec.kill_if_commands]
    for machine in scope.schedules:
        found += machine.spec.kill_if_commands or ()
    return tuple(dict.fromkeys(found))


def _watched(scope: SlotScope) -> bool:
    """Whether the machine is in our hands and may be taken out of them."""
    return scope.has_owner and not scope.slot.marked and (not scope.held or scope.returning)
