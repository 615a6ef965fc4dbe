"""How a slot goes, and what goes with it: its finalizer, its owner's veto, and the mark that gave its machine up."""

from __future__ import annotations

import contextlib
from datetime import timedelta
from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.controllers.slot_account import write_metadata
from homelab_autoscaler.lifecycle import events, owed
from homelab_autoscaler.lifecycle.node_marks import freed_patch
from homelab_autoscaler.phase.stretch import in_doubt
from homelab_autoscaler.reclaim.on_node import clear_request
from homelab_autoscaler.runtime import ConflictError, NotFoundError, Result

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Request
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)


class SlotDeparture:
    """Lets slots go that are deleted, once nothing of ours depends on them."""

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        recorder: EventRecorder,
        scopes: CachedScopes,
        jobs: Jobs,
        marks: NodeMarks,
    ) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._events = recorder
        self._scopes = scopes
        self._jobs = jobs
        self._marks = marks

    def leave(self, scope: SlotScope, namesakes: Iterable[Node]) -> bool:
        """Let a deleted slot go once nothing of ours depends on it; True if it went.

        A machine that belongs to another slot is that one's to switch off, and holds nobody here.
        """
        slot = scope.slot
        held = any(claim.live or claim.committed for claim in scope.claims)
        if names.FINALIZER_SLOT not in slot.metadata.finalizers:
            return not (held or scope.owed)  # Somebody took it off: while the slot is there, its machine is seen to.
        if slot_checks.abandoned(slot):
            self._let_go(slot)
            return True
        if scope.reclaim is not None:
            return self._leave_to_owner(scope)
        value = scope.law_input()
        if held or scope.unfinished():
            return False
        runs = value.counts_as_on or slot.spec.too_new or (scope.node is not None and not value.off_confirmed)
        if runs and not scope.foreign and slot_checks.rightful(slot, namesakes) is None:
            return False
        self._let_go(slot)
        return True

    def _let_go(self, slot: Node) -> None:
        write_metadata(self._client, slot, {"finalizers": owed.without_finalizer(slot)})

    def _leave_to_owner(self, scope: SlotScope) -> bool:
        """The owner keeps the machine: no Job, our marks go, the slot goes, and with it the veto.

        The veto is the last to go: without it, a slot that is still there would be asked by row 2 to switch its
        owner's machine off. A crash before the last write leaves a NodeReclaim without a slot, which holds nothing.
        """
        for job in scope.unfinished():
            self._jobs.delete(job)
        if scope.node is not None:
            _, error = self._marks.attempt(scope.node, freed_patch(scope.node))
            if error is not None:
                text = f"node {scope.node.name} stays cordoned: {error.message}"
                self._events.event(scope.slot, "Warning", events.UNCORDON_REFUSED, text)
        if scope.unfinished() or any(claim.live or claim.committed for claim in scope.claims):
            return False
        try:
            reclaim = self._client.get(NodeReclaim, scope.slot.name, scope.slot.namespace)
        except NotFoundError:
            return False  # Given back meanwhile: the next pass sees that.
        if scope.node is not None:
            clear_request(self._client, scope.node)  # Nobody else will: without a slot it is nobody's request.
        self._let_go(scope.slot)
        if not reclaim.marked:
            with contextlib.suppress(NotFoundError, ConflictError):
                self._client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)
        return True

    def collect_veto(self, request: Request) -> Result:
        """A NodeReclaim whose slot is gone holds nothing, and would hold a later slot of that name from its first day.

        A slot goes at once if nothing was ever asked of its machine, or in the last instant of `_leave_to_owner`.
        One that was declared together with its slot, and came first, has a little time before it counts as left behind.
        """
        orphan = self._scopes.orphan(request.namespace, request.name)
        if orphan is None or orphan.marked:
            return Result()
        now = self._clock.now()
        waits = timedelta(seconds=self._settings.never_used_wait)
        until = (orphan.metadata.creation_timestamp or now) + waits
        if now < until:
            return Result(requeue_after=max(0.01, (until - now).total_seconds()))
        try:
            self._client.get(Node, request.name, request.namespace)
        except NotFoundError:
            log.info("NodeReclaim without a slot collected", slot=request.name)
            with contextlib.suppress(NotFoundError, ConflictError):
                self._client.delete(NodeReclaim, orphan.name, orphan.namespace, uid=orphan.uid)
        return Result()

    def consume_abandon(self, scope: SlotScope) -> None:
        """A slot that was given up is so once: what its owner said must not end the next claim's machine, too.

        The annotation goes when nothing waits for it any more: no claim that is being reversed, no doubt about power.
        """
        slot = scope.slot
        if slot.marked or not slot_checks.abandoned(slot) or in_doubt(slot):
            return
        if any((claim.live and claim.marked) or (not claim.live and claim.committed) for claim in scope.claims):
            return
        write_metadata(self._client, slot, {"annotations": {names.ANNOTATION_ABANDON: None}})
