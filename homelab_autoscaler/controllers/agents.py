"""Keeps the agent on the machines whose owners want it there, and nowhere else."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID, MachineReason, ScheduledMachine
from homelab_autoscaler.claim.owner_request import request_of
from homelab_autoscaler.controllers.slot_checks import rightful
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.scopes import INDEX_NODE_NAME
from homelab_autoscaler.reclaim.comeback import with_owner
from homelab_autoscaler.runtime import Result
from homelab_autoscaler.schedule.machine_rules import pattern_faults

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
        without_slot: the ScheduledMachines of Cluster API whose status names a node.
    """

    def __init__(
        self,
        *,
        recorder: EventRecorder,
        nodes: Lister[CoreNode],
        slots: Lister[Node],
        scopes: CachedScopes,
        without_slot: Callable[[str], Sequence[ScheduledMachine]],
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
        if slot is not None:
            self._tell_faults(slot)
        asker, named_by_owner = _wished(node, scope, self._without_slot(node.name))
        # Admission may not be installed, and a blank is a part of nearly every command line.
        usable = [pattern for pattern in named_by_owner if not any(pattern_faults([pattern]))]
        wanted = () if self._protection.of(node, slot) else usable
        if self._projection.bring(node, wanted) or asker is None:
            return Result(requeue_after=self._protection.good_for(node.name) if named_by_owner else None)
        text = (
            "killIfCommands has no effect: the agent is not installed. `homelab-autoscaler manifests agent` prints it"
        )
        self._events.event(asker, "Warning", events.AGENT_NOT_INSTALLED, text, dedupe=(), window=_NOT_INSTALLED_AGAIN)
        return Result(requeue_after=_NOT_INSTALLED_AGAIN)

    def _tell_faults(self, slot: Node) -> None:
        """A schedule has a condition for this."""
        for fault in pattern_faults(slot.spec.kill_if_commands):
            text = f"{fault}; it is not looked for"
            self._events.event(slot, "Warning", MachineReason.INVALID_SPEC, text, dedupe=(text,))


def _wished(
    node: CoreNode, scope: SlotScope | None, machines: Sequence[ScheduledMachine]
) -> tuple[Node | ScheduledMachine | None, Sequence[str]]:
    """Who has the say over a node's agent, and what it is to look for now. A slot comes before Cluster API."""
    if scope is not None and (scope.has_owner or scope.held):
        return scope.slot, patterns(scope) if _watched(scope) else ()
    signed = node.metadata.annotations.get(ANNOTATION_MACHINE_UID)
    machine = next((machine for machine in machines if machine.uid == signed), None)
    if machine is None or with_owner(machine) or request_of(node) is not None:
        return machine, ()
    return machine, machine.spec.kill_if_commands or ()


def patterns(scope: SlotScope) -> tuple[str, ...]:
    """What the owners of a slot's machine may start to get it back: those of the slot and of its schedules, once."""
    found = [*scope.slot.spec.kill_if_commands]
    for machine in scope.schedules:
        found += machine.spec.kill_if_commands or ()
    return tuple(dict.fromkeys(found))


def _watched(scope: SlotScope) -> bool:
    """Whether the machine is in our hands and may be taken out of them."""
    return scope.has_owner and not scope.slot.marked and (not scope.held or scope.returning)
