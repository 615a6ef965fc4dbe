"""The controller of NodeReclaims: ejects, holds, gives back.

Which of the three it is follows from facts: whether the slot says that this reclaim was carried out, and whether the
NodeReclaim is being deleted. Its phase only reports it. Nothing here sends a power command, but for the slot's own
`reclaimPodSpec`. Source: model section 10; finos/5-spot, emergency reclaim.
"""

from __future__ import annotations

import contextlib
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import merge_conditions
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeReclaim, ReclaimPhase, ReclaimSource
from homelab_autoscaler.claim.owner_request import HandledRequest, repeated, request_of
from homelab_autoscaler.controllers.slot_account import write_metadata
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.reclaim.on_node import clear_request
from homelab_autoscaler.runtime import ConflictError, MergePatch, NotFoundError, Result

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.reclaim.ejection import Ejection
    from homelab_autoscaler.reclaim.giving_back import GivingBack
    from homelab_autoscaler.reclaim.leaving import Leaving
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request

_LOOK_AGAIN: Final = 0.5
_CLAIM_WAIT: Final = timedelta(seconds=5)
"""How long a machine that was given back waits for a claim that is due."""
_REMINDER: Final = timedelta(days=1)


class ReclaimReconciler:
    """Reconciles `NodeReclaim`."""

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        recorder: EventRecorder,
        reclaims: Lister[NodeReclaim],
        nodes: Lister[CoreNode],
        scopes: CachedScopes,
        ejection: Ejection,
        leaving: Leaving,
        giving_back: GivingBack,
        protection: Protection,
    ) -> None:
        self._client = client
        self._clock = clock
        self._events = recorder
        self._reclaims = reclaims
        self._nodes = nodes
        self._scopes = scopes
        self._ejection = ejection
        self._leaving = leaving
        self._giving_back = giving_back
        self._protection = protection

    def reconcile(self, request: Request) -> Result:
        """One pass; see the module."""
        reclaim = self._reclaims.get(request.name, request.namespace)
        if reclaim is None:
            return Result()
        scope = self._scopes.read(request.namespace, request.name)
        kept = names.FINALIZER_RECLAIM in reclaim.metadata.finalizers
        if scope is None:  # Collected with its slot. A pass that had begun before may have closed the node since.
            if reclaim.marked and kept:
                node = self._nodes.get(reclaim.metadata.annotations.get(names.ANNOTATION_CLOSED_NODE, ""))
                if node is not None:
                    self._giving_back.leave(node)
                self._let_go(reclaim)
            return Result()
        if not kept:
            if reclaim.marked:
                return Result()
            marks = {names.ANNOTATION_CLOSED_NODE: scope.node_name}
            reclaim = self._finalizers(reclaim, [*reclaim.metadata.finalizers, names.FINALIZER_RECLAIM], marks)
        if scope.node is not None and (why := scope.foreign or self._protection.of(scope.node, scope.slot)):
            return self._protected(scope, reclaim, why)
        if not scope.carried_out(reclaim):
            return self._eject(scope, reclaim)
        return self._give_back(scope, reclaim) if reclaim.marked else self._hold(scope, reclaim)

    # --- the three ----------------------------------------------------------------------------------------------

    def _eject(self, scope: SlotScope, reclaim: NodeReclaim) -> Result:
        if reclaim.marked and scope.ejected(reclaim):
            # Its owner asks anew while the machine returns. That request holds it, and gets a reclaim of its own.
            self._let_go(reclaim)
            return Result()
        if reclaim.spec.source is ReclaimSource.POWER_BUTTON and scope.request is not None and not reclaim.marked:
            return Result(requeue_after=_LOOK_AGAIN)  # It is about to become one of the agent's, which does more.
        node_uid, instant = _stands_for(scope, reclaim)
        found = self._ejection.step(scope, reclaim, f"{node_uid}/{instant}" if instant else reclaim.uid)
        # Before the slot says that it is over: from then on no pass looks for these outcomes, and a crash loses them.
        self._report(reclaim, ReclaimPhase.EJECTING, scope, found.conditions)
        if not found.over:
            return Result(requeue_after=_LOOK_AGAIN)
        self._ejection.keep(scope, recorded=False)
        since = instant or format_time(reclaim.metadata.creation_timestamp or scope.now)
        done = HandledRequest(node_uid, since, reclaim.uid).text()
        write_metadata(self._client, scope.slot, {"annotations": {names.ANNOTATION_LAST_RECLAIM: done}})
        asked = request_of(scope.node)
        if scope.node is not None and asked is not None and asked.identity == f"{node_uid}/{instant}":
            clear_request(self._client, scope.node)
        self._ejection.forget(reclaim)
        self._report(reclaim, ReclaimPhase.HELD, scope, found.conditions)
        text = f"the machine is its owner's: {reclaim.spec.reason or 'no reason given'}"
        self._events.event(scope.slot, "Warning", events.MACHINE_RECLAIMED, text)
        return Result(requeue_after=_LOOK_AGAIN)

    def _hold(self, scope: SlotScope, reclaim: NodeReclaim) -> Result:
        """The machine stays clear; nothing else is done to it until its owner gives it back.

        Whoever only pressed its button gives it back by switching it off.
        """
        if reclaim.spec.source is ReclaimSource.POWER_BUTTON and scope.law_input().off_confirmed:
            with contextlib.suppress(NotFoundError, ConflictError):
                self._client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)
            return Result()
        self._clear_repeat(scope)
        self._ejection.end_jobs(scope)
        self._ejection.keep(scope, recorded=True)
        left = self._leaving.step(scope, reclaim)
        self._report(reclaim, ReclaimPhase.HELD, scope, left.conditions)
        since = reclaim.metadata.creation_timestamp or scope.now
        if scope.now >= since + _REMINDER:
            text = f"the machine is its owner's since {format_time(since)}; {how_back(scope.slot.name)}"
            self._events.event(
                scope.slot, "Normal", events.STILL_HELD, text, dedupe=(), window=_REMINDER.total_seconds()
            )
        waits = [_REMINDER.total_seconds()]
        if left.again_at is not None:
            waits.append(max(0.01, (left.again_at - scope.now).total_seconds()))
        return Result(requeue_after=min(waits))

    def _give_back(self, scope: SlotScope, reclaim: NodeReclaim) -> Result:
        """The machine rejoins, as soon as a claim that is due is there, or after a moment without one."""
        marked_at = reclaim.metadata.deletion_timestamp or scope.now
        self._giving_back.step(scope, marked_at)
        self._clear_repeat(scope)
        self._report(reclaim, ReclaimPhase.RETURNING, scope, ())
        waits = (marked_at + _CLAIM_WAIT - scope.now).total_seconds()
        if waits > 0 and not any(claim.wants_machine for claim in scope.claims):
            return Result(requeue_after=waits)
        self._let_go(reclaim)
        self._events.event(scope.slot, "Normal", events.MACHINE_RETURNED, "its owner gave the machine back")
        return Result()

    def _protected(self, scope: SlotScope, reclaim: NodeReclaim, why: str) -> Result:
        """A machine that the cluster stands on, or that a slot of another namespace has, holds, and is not ejected."""
        if reclaim.marked:
            self._let_go(reclaim)
            return Result()
        text = f"{why}: nothing is ejected from it; no power command is sent"
        self._events.event(scope.slot, "Warning", events.NODE_PROTECTED, text, dedupe=())
        self._report(reclaim, ReclaimPhase.HELD, scope, ())
        return Result(requeue_after=self._protection.good_for(scope.node_name))

    # --- writes -------------------------------------------------------------------------------------------------

    def _clear_repeat(self, scope: SlotScope) -> None:
        """Annotations of a request that was carried out say nothing any more."""
        asked = request_of(scope.node)
        if scope.node is not None and asked is not None and repeated(asked, scope.slot):
            clear_request(self._client, scope.node)

    def _report(
        self, reclaim: NodeReclaim, phase: ReclaimPhase, scope: SlotScope, changes: Iterable[Condition]
    ) -> None:
        merged = merge_conditions(reclaim.status.conditions, changes, scope.now)
        status = {
            "phase": phase.value,
            "nodeName": scope.node_name,
            "conditions": [entry.to_json() for entry in merged],
            "observedGeneration": reclaim.metadata.generation,
        }
        self._client.patch_status(reclaim, status)

    def _let_go(self, reclaim: NodeReclaim) -> None:
        self._finalizers(reclaim, [entry for entry in reclaim.metadata.finalizers if entry != names.FINALIZER_RECLAIM])

    def _finalizers(
        self, reclaim: NodeReclaim, finalizers: list[str], marks: Mapping[str, str] | None = None
    ) -> NodeReclaim:
        metadata = {
            "uid": reclaim.uid,
            "resourceVersion": reclaim.metadata.resource_version,
            "finalizers": finalizers or None,
            **({"annotations": marks} if marks else {}),
        }
        return self._client.patch(NodeReclaim, reclaim.name, reclaim.namespace, MergePatch({"metadata": metadata}))


def how_back(slot: str) -> str:
    """What gives the machine back."""
    return f"`homelab-autoscaler return {slot}` gives it back"


def _stands_for(scope: SlotScope, reclaim: NodeReclaim) -> tuple[str, str]:
    """Node and instant of the request that is carried out; "" for what a reclaim by hand does not have.

    It is the latest one on the node. A reclaim that ends carries out its own alone: the next one is none of its end.
    """
    latest = scope.request
    if latest is None or not latest.dated or reclaim.marked:
        return reclaim.spec.node_uid, reclaim.metadata.annotations.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, "")
    return latest.node_uid, latest.requested_at
