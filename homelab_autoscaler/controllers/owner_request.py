"""Takes down what a machine's owner asks by annotations of its node.

From the moment in which a request is written nothing is sent to the machine (`SlotScope.held`); here it becomes a
NodeReclaim. Nothing that the annotations say can keep it from that. Source: finos/5-spot, emergency reclaim.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import Node, NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.claim.owner_request import repeated, request_of
from homelab_autoscaler.controllers.slot_checks import rightful
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.scopes import INDEX_NODE_NAME
from homelab_autoscaler.reclaim.on_node import clear_request, date_request
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, Result

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.claim.owner_request import OwnerRequest
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request

_SOON: Final = 0.5
_UNHEARD_AGAIN: Final = 86400.0


class OwnerRequestReconciler:
    """Reconciles nodes that carry a request.

    Args:
        without_slot: the ScheduledMachines of Cluster API that have a node; they carry out what is not refused.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        recorder: EventRecorder,
        nodes: Lister[CoreNode],
        slots: Lister[Node],
        scopes: CachedScopes,
        without_slot: Callable[[str], Sequence[KubeObject]],
        protection: Protection,
    ) -> None:
        self._client = client
        self._clock = clock
        self._events = recorder
        self._nodes = nodes
        self._slots = slots
        self._scopes = scopes
        self._without_slot = without_slot
        self._protection = protection

    def reconcile(self, request: Request) -> Result:
        """One pass over a node."""
        node = self._nodes.get(request.name)
        asked = request_of(node)
        if node is None or asked is None:
            return Result()
        named = self._slots.by_index(INDEX_NODE_NAME, node.name)
        slot = next((slot for slot in named if rightful(slot, named) is None), None)
        scope = self._scopes.read(slot.namespace, slot.name) if slot is not None else None
        if scope is None or not scope.has_owner:
            machines = self._without_slot(node.name)
            if not machines:
                self._unheard(node, asked)
            elif why := self._protection.of(node):
                self._refuse(node, asked, why, machines)
            return Result()
        if repeated(asked, scope.slot):
            clear_request(self._client, node)
            return Result()
        if why := self._protection.of(node, scope.slot):
            self._refuse(node, asked, why, [scope.slot, *scope.schedules])
            return Result()
        if not asked.dated:
            date_request(self._client, node, self._clock.now())
            return Result()
        return self._take_down(scope, asked)

    def _refuse(self, node: CoreNode, asked: OwnerRequest, why: str, concerned: Sequence[KubeObject]) -> None:
        text = f"{why}: the request ({asked.reason}) is refused"
        for about in (*concerned, node):
            self._events.event(about, "Warning", events.NODE_PROTECTED, text)
        clear_request(self._client, node)

    def _take_down(self, scope: SlotScope, asked: OwnerRequest) -> Result:
        """From here on a NodeReclaim stands for the request; one that is on its way out is waited for."""
        present = scope.reclaim
        if present is not None and present.marked:
            return Result(requeue_after=_SOON)
        spec = NodeReclaimSpec(
            slot_ref=SlotRef(name=scope.slot.name),
            node_uid=asked.node_uid,
            reason=asked.reason,
            requested_at=annotated.instant(asked.requested_at),
            source=ReclaimSource.AGENT,
            scheduled_machine=scope.schedules[0].name if scope.schedules else None,
        )
        marks = {names.ANNOTATION_RECLAIM_REQUESTED_AT: asked.requested_at}
        if present is None:
            metadata = ObjectMeta(name=scope.slot.name, namespace=scope.slot.namespace, annotations=marks)
            try:
                self._client.create(NodeReclaim(metadata=metadata, spec=spec))
            except AlreadyExistsError:
                return Result(requeue_after=_SOON)
        elif present.spec.source is ReclaimSource.POWER_BUTTON:
            # Somebody sat down at the machine, and now works on it: from here on it is a reclaim like any other.
            body = {"metadata": {"uid": present.uid, "annotations": marks}, "spec": spec.to_json()}
            self._client.patch(NodeReclaim, present.name, present.namespace, MergePatch(body))
        return Result()

    def _unheard(self, node: CoreNode, asked: OwnerRequest) -> None:
        """Nobody here is responsible for the machine: the annotations stay, and somebody should know."""
        text = (
            f"the request to give the machine back ({asked.reason}) is not followed: no slot or ScheduledMachine with "
            "killIfCommands stands for this node"
        )
        self._events.event(
            node, "Warning", events.RECLAIM_UNHEARD, text, dedupe=(asked.identity,), window=_UNHEARD_AGAIN
        )
