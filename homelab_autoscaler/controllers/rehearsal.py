"""Ends rehearsals: a machine that was found serving is claimed again, and its slot goes back to its pool.

The command that rehearses only says when it is over. So the way back is the same whether it lives to see that or not.
A machine that was found off needs nothing: the claim of its rehearsal expires.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.claim.create import ClaimFactory, SlotUnavailableError
from homelab_autoscaler.claim.create import Request as ClaimRequest
from homelab_autoscaler.claim.of_slot import claims_of_slots
from homelab_autoscaler.claim.rehearsal import Rehearsal
from homelab_autoscaler.controllers.slot_account import write_metadata
from homelab_autoscaler.runtime import Result

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Call
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.runtime import Client, Clock, Request
    from homelab_autoscaler.settings import Settings


class RehearsalReconciler:
    """Reconciles slots that carry the annotation `rehearsal`."""

    def __init__(self, client: Client, clock: Clock, settings: Settings, scopes: CachedScopes) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._scopes = scopes
        self._claims = ClaimFactory(client, clock, settings)

    def reconcile(self, request: Request) -> Result:
        """The claim first, then the annotation goes: a crash in between finds a machine that is wanted already."""
        scope = self._scopes.read(request.namespace, request.name)
        if scope is None or names.ANNOTATION_REHEARSAL not in scope.slot.metadata.annotations:
            return Result()
        read_at = self._clock.monotonic()
        slot = self._client.get(Node, request.name, request.namespace)
        said = Rehearsal.read(slot)
        if said is not None and not scope.held and not slot.marked:
            if said.lasts(scope.now):
                return Result(requeue_after=(said.until - scope.now).total_seconds())
            if said.found is not None and not self._wanted_again(scope, slot, said.found, read_at):
                return Result(requeue_after=self._settings.finalizer_poll)
        write_metadata(self._client, slot, {"annotations": {names.ANNOTATION_REHEARSAL: None}})
        return Result()

    def _wanted_again(self, scope: SlotScope, slot: Node, call: Call, read_at: float) -> bool:
        """False while the claim that was withdrawn is still on its way out. A cache may not know of that yet."""
        live = [claim for claim in claims_of_slots(self._client, slot.namespace, {slot.name}) if claim.live]
        if live:
            return any(claim.wants_machine for claim in live)
        allowed = scope.group.spec.max_node_provision_time if scope.group else None
        wish = ClaimRequest(call, allowed, annotations={names.ANNOTATION_REHEARSAL: "true"})
        try:
            self._claims.create(slot, wish, read_at=read_at)
        except SlotUnavailableError:
            return False
        return True
