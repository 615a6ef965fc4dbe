"""The claim controller: how a request ends, and what is kept of it.

One pass over a claim is a list of small steps, each of which decides from the present objects and either moves the
claim or lets the next step look. Power commands are not its business: a claim that ended is what makes the slot
controller switch the machine off. Source: state management, "Claim phases", "Deadlines and attempts", "A ready claim
whose machine is gone", "Collection"; model sections 4 and 6 (Claim end).

The steps are one file: which end a claim comes to is decided by their order.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    Node,
    NodeClaim,
    NodeClaimSpec,
    PowerState,
    Reason,
    SlotCondition,
)
from homelab_autoscaler.claim.attempts import digest, seed_attempt, undigested
from homelab_autoscaler.claim.deadlines import boot_window, expired, in_boot_window, overdue
from homelab_autoscaler.claim.debt import settles
from homelab_autoscaler.claim.ends import end_reason
from homelab_autoscaler.claim.job_identity import asked_by
from homelab_autoscaler.claim.owner_request import asked_in_return
from homelab_autoscaler.claim.recorder import holds
from homelab_autoscaler.claim.slot_debt import SlotDebt
from homelab_autoscaler.claim.standstill import keep_time
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.controllers.slot_account import write_metadata
from homelab_autoscaler.lifecycle import owed, words
from homelab_autoscaler.lifecycle.pool import held_until, last_gone, pool_claims, silent_since, stragglers, suspicion
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.lifecycle.refusals import Place
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.lifecycle.scopes import INDEX_GROUP, INDEX_NODE_NAME
from homelab_autoscaler.phase import going, may_release
from homelab_autoscaler.runtime import ConflictError, MergePatch, NotFoundError, Result

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.claim.create import ClaimFactory
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.controllers.slot_conditions import SlotConditions
    from homelab_autoscaler.lifecycle.farewell import NodeFarewell
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.refusals import Refusals
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.runtime import Client, Clock, Lister, Request
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)


class ClaimReconciler:
    """Reconciles `NodeClaim`."""

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        scopes: CachedScopes,
        claims: Lister[NodeClaim],
        slots: Lister[Node],
        claim_recorder: ClaimRecorder,
        factory: ClaimFactory,
        slot_conditions: SlotConditions,
        farewell: NodeFarewell,
        policy: PodPolicy,
        refusals: Refusals,
        locks: Locks,
    ) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._scopes = scopes
        self._claims = claims
        self._slots = slots
        self._recorder = claim_recorder
        self._factory = factory
        self._slot_conditions = slot_conditions
        self._farewell = farewell
        self._policy = policy
        self._refusals = refusals
        self._locks = locks

    def reconcile(self, request: Request) -> Result:
        """One pass over a claim; see the module."""
        claim = self._claims.get(request.name, request.namespace)
        if claim is None:
            return Result()
        scope = self._scopes.read(claim.namespace, claim.slot_name)
        now = self._clock.now()
        if scope is None:
            again = self._without_slot(claim, now)
        elif claim.spec.too_new and claim.wants_machine and not (scope.reclaim or scope.slot.marked):
            again = None  # What would end it may be what cannot be read. Its slot says so.
        elif claim.live:
            again = self._before_expiry(claim, self._live(scope, claim), now)
        else:
            again = self._ended(scope, claim)
        if again is None:
            return Result(requeue_after=self._settings.idle_resync)
        return Result(requeue_after=max(0.01, (again - now).total_seconds()))

    # --- live ---------------------------------------------------------------------------------------------------

    def _live(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """Steps for a live claim, in their order of precedence. Returns when the next look is due."""
        ended = self._overruled(scope, claim)
        if ended is not None:
            self._recorder.fail(claim, *ended)
            return None
        if claim.marked:
            return self._reverse(scope, claim)
        if claim.status.attempt == 0:
            claim = self._seed(scope, claim)
        if _stripped(scope, claim):
            return self._restore(claim, scope.now)
        claim = self._keep_time(scope, claim)
        if expired(claim, scope.now):
            self._expire(claim)
            return None
        claim = self._recorder.observe(claim)
        if claim.phase is ClaimPhase.READY:
            if holds(claim, ClaimCondition.NO_DEADLINE):
                claim = self._recorder.conditions(claim, _BOOT_OVER)
            return self._watch_machine(scope, self._recorder.clear_deadline(claim))
        if not self._end_boot(scope, claim):
            self._say_deadline(claim)
        return claim.spec.deadline_at

    def _say_deadline(self, claim: NodeClaim) -> None:
        """NoDeadline: that nothing ends a boot which never starts."""
        if claim.spec.deadline_at is None:
            self._recorder.conditions(claim, _NO_DEADLINE)
        elif holds(claim, ClaimCondition.NO_DEADLINE):
            self._recorder.conditions(claim, _DEADLINE_SET)

    def _before_expiry(self, claim: NodeClaim, again: datetime | None, now: datetime) -> datetime | None:
        """The next look, no later than the instant at which the claim's time is over."""
        until = claim.spec.expires_at
        if until is None or until <= now or not claim.wants_machine:
            return again
        return min(until, again or now + timedelta(seconds=self._settings.idle_resync))

    def _expire(self, claim: NodeClaim) -> None:
        """Its time is over: from here on everything is as if its owner had withdrawn it.

        One whose boot has not begun ends as it stands instead of being deleted: so it is known what became of it, and
        a schedule does not take it for a machine that somebody sent away.
        """
        if claim.committed or claim.phase is not ClaimPhase.PENDING:
            self._factory.expire(claim)
            return
        until = format_time(claim.spec.expires_at) if claim.spec.expires_at else ""
        self._recorder.move(claim, ClaimPhase.COMPLETED, Reason.EXPIRED, f"wanted until {until}: no boot had begun")

    def _keep_time(self, scope: SlotScope, claim: NodeClaim) -> NodeClaim:
        """While nothing of the pool is switched the claim's time stands still: its deadline moves, in one write."""
        kept = keep_time(claim, scope.group, scope.standstill, scope.now)
        if kept is None:
            return claim
        metadata = {
            "resourceVersion": claim.metadata.resource_version,
            "annotations": {names.ANNOTATION_STOOD_STILL: kept.text()},
        }
        body: JsonObject = {"metadata": metadata}
        if kept.deadline is not None and in_boot_window(claim):
            body["spec"] = {"deadlineAt": format_time(kept.deadline)}
        return self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch(body))

    def _restore(self, claim: NodeClaim, now: datetime) -> datetime:
        """Somebody took the finalizer off a claim whose machine may be on: without it, a delete would be the end."""
        finalizers = [*claim.metadata.finalizers, names.FINALIZER_MACHINE]
        metadata = {"uid": claim.uid, "resourceVersion": claim.metadata.resource_version, "finalizers": finalizers}
        log.warning("claim finalizer restored", claim=claim.name)
        self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
        return now

    def _overruled(self, scope: SlotScope, claim: NodeClaim) -> tuple[Reason, str] | None:
        """What ends a live claim whatever it is doing: a newer claim, the machine's owner, the slot's deletion."""
        owner = scope.owner
        if owner is not None and owner.uid != claim.uid:
            return Reason.SUPERSEDED, f"claim {owner.name} is newer and owns slot {claim.slot_name}"
        if scope.reclaim is not None and not scope.returning:
            why = scope.reclaim.spec.reason or "no reason given"
            return Reason.EMERGENCY_RECLAIM, f"the machine went back to its owner: {why}"
        if scope.slot.marked and not claim.marked:
            return Reason.SLOT_DELETED, f"slot {claim.slot_name} is being deleted"
        if claim.phase is ClaimPhase.PENDING and not claim.committed:
            namesakes = self._slots.by_index(INDEX_NODE_NAME, scope.slot.spec.kubernetes_node_name)
            fault = slot_checks.problem(scope, namesakes, self._policy)
            if fault is not None and fault.type == SlotCondition.INVALID_SLOT:
                return Reason.INVALID_SLOT, fault.message
        return None

    def _seed(self, scope: SlotScope, claim: NodeClaim) -> NodeClaim:
        """Stamp the attempt, after every ended claim of the slot was digested: the number counts from their streak."""
        slot = scope.slot
        for ended in sorted(_undigested(scope), key=lambda entry: entry.status.finished_at or scope.now):
            slot = self._digest(slot, ended)
        last = slot.status.last_claim
        return self._recorder.seed(claim, seed_attempt(last, claim.spec.call, scope.now, self._settings))

    def _end_boot(self, scope: SlotScope, claim: NodeClaim) -> bool:
        if claim.phase is ClaimPhase.PENDING and claim.status.attempt > self._settings.max_attempts:
            text = f"{self._settings.max_attempts} boots failed in a row: slot {claim.slot_name} rests"
            self._recorder.fail(claim, Reason.ATTEMPT_LIMIT_EXCEEDED, text)
            return True
        if overdue(claim, scope.now):
            since = claim.spec.requested_at or claim.metadata.creation_timestamp or scope.now
            refused = self._refusals.text(Place(*scope.key))
            text = f"not ready {format_duration(scope.now - since)} after it was requested"
            lock = self._held_by_lock(scope, claim)
            if lock:
                self._recorder.fail(claim, Reason.SLOT_LOCKED, f"{text}: {lock}")
                return True
            text = f"{text}: {refused}" if refused else text
            if holds(claim, ClaimCondition.JOB_LOST):
                text += f"; Job {claim.status.job_name} was lost before anybody saw how it ended"
            leaving = going(scope.node) if scope.node is not None else None
            text += f": {leaving}" if leaving else ""
            self._recorder.fail(claim, Reason.DEADLINE_EXCEEDED, text)
            return True
        return False

    def _held_by_lock(self, scope: SlotScope, claim: NodeClaim) -> str:
        """The lock that took this boot's time; "" if none did, or the boot had all the time that a boot needs."""
        binding = self._locks.binding(scope.slot)
        if claim.phase is ClaimPhase.PENDING and not claim.committed and binding is not None:
            return str(binding)
        wait, deadline = claim.condition(ClaimCondition.LOCKED), claim.spec.deadline_at
        if wait is None or wait.last_transition_time is None or deadline is None or wait.status == "True":
            return wait.message if wait is not None and wait.status == "True" else ""
        needs = self._settings.boot_budget - self._settings.deadline_slack
        return "" if deadline - wait.last_transition_time >= timedelta(seconds=needs) else wait.message

    def _watch_machine(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """A ready claim whose machine is silent: the condition's time is the clock, so no restart resets it.

        A kubelet that says "not Ready" is no machine that is gone, however long it says so. While it is not known
        which of the two it is, the clock neither starts nor stops, and nothing ends.
        """
        claim = self._say_speaks(scope, claim)
        if scope.power is PowerState.ON and silent_since(claim) is None:
            return None
        claim = self._say_silence(scope, claim)
        poll = scope.now + timedelta(seconds=self._settings.monitor_poll)
        since = silent_since(claim)
        if since is None:
            return None if scope.power is PowerState.ON else poll
        until = scope.runs_from(since) + boot_window(claim, scope.slot, self._settings)
        if scope.now < until:
            return min(until, poll)
        if scope.fell_silent is None:
            return poll
        held = self._mass_failure(scope, claim)
        if held is not None:
            return min(held, poll)
        text = f"the machine was silent for {format_duration(scope.now - since)}: it is off, hung or cut off"
        self._recorder.fail(claim, Reason.MACHINE_GONE, text)
        return None

    def _say_silence(self, scope: SlotScope, claim: NodeClaim) -> NodeClaim:
        """MachineObservedOff: since when the machine is silent."""
        silent, since = scope.fell_silent, silent_since(claim)
        kind = ClaimCondition.MACHINE_OBSERVED_OFF
        if silent is True and since is None:
            return self._recorder.conditions(claim, condition(kind, True, "MachineSilent", words.of_scope(scope)))
        if silent is False and since is not None:
            return self._recorder.conditions(claim, condition(kind, False, "KubeletSpeaks", words.of_scope(scope)))
        return claim

    def _say_speaks(self, scope: SlotScope, claim: NodeClaim) -> NodeClaim:
        """KubeletAlive: a machine that is on and not usable, in its kubelet's words."""
        alive = scope.law_input().kubelet_alive
        known = claim.condition(ClaimCondition.KUBELET_ALIVE)
        if not alive and not holds(claim, ClaimCondition.KUBELET_ALIVE):
            return claim
        text = words.steady(words.of_scope(scope), known.message if known else "")
        return self._recorder.conditions(
            claim, condition(ClaimCondition.KUBELET_ALIVE, alive, words.REASONS[words.known_of(scope)], text)
        )

    def _mass_failure(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        slots = self._slots.by_index(INDEX_GROUP, f"{scope.slot.namespace}/{scope.slot.group}")
        pool = pool_claims(slots, self._claims)
        waiting = sorted(entry.uid for entry in pool if entry.phase is ClaimPhase.READY and silent_since(entry))
        position = waiting.index(claim.uid) if claim.uid in waiting else 0
        found = suspicion(pool, self._settings) or stragglers(pool, self._settings)
        if found is not None:
            # Its own grace begins when the pool's wait ends: both are one boot window, and side by side they would
            # hold up nothing but the pace.
            found = replace(found, until=found.until + boot_window(claim, scope.slot, self._settings))
        return held_until(found, position, scope.now, self._settings, last=last_gone(pool))

    # --- marked -------------------------------------------------------------------------------------------------

    def _reverse(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """A deleted claim with a machine: it ends when the machine is confirmed off, or when a person says so."""
        if self._abandoned(scope, claim):
            self._end(claim, Reason.ABANDONED, "given up by hand: the machine may still be on")
            return None
        running = any(asked_by(job, claim.uid) for job in scope.unfinished())
        if not running and may_release(scope.law_input()):
            self._end(claim, end_reason(claim), "")
            return None
        if not running and self._power_unknown(scope, claim):
            doubt = words.unproven(scope.ledger)
            self._unknown_power(scope, doubt)
            self._end(claim, end_reason(claim), doubt, unknown=True)
            return None
        self._say_speaks(scope, claim)
        return scope.now + timedelta(seconds=self._settings.finalizer_poll)

    def _end(self, claim: NodeClaim, reason: Reason, doubt: str, *, unknown: bool = False) -> None:
        """The claim ends; `doubt` says why its machine may still be on, "" if it is confirmed off."""
        told = "ConfirmedOff" if not doubt else (reason if reason is Reason.ABANDONED else "ShutdownUnproven")
        said = [condition(ClaimCondition.MACHINE_OBSERVED_OFF, None if doubt else True, told, doubt)]
        if unknown:
            said.append(condition(ClaimCondition.POWER_UNKNOWN, True, "ShutdownUnproven", doubt))
        self._recorder.move(claim, ClaimPhase.COMPLETED, reason, doubt, conditions=said)

    def _abandoned(self, scope: SlotScope, claim: NodeClaim) -> bool:
        said = (
            claim.metadata.annotations.get(names.ANNOTATION_ABANDON),
            scope.slot.metadata.annotations.get(names.ANNOTATION_ABANDON),
        )
        return claim.uid in said or scope.slot.uid in said

    def _power_unknown(self, scope: SlotScope, claim: NodeClaim) -> bool:
        """Debt that cannot be paid: observed off, no living kubelet, and the shutdown attempts are spent.

        One attempt is enough for a machine that never came and where nobody was found.
        """
        if scope.power is PowerState.ON or scope.pulse not in {Pulse.SILENT, Pulse.MISSING} or not scope.owes(claim):
            return False
        if scope.found_nobody(claim):
            return True
        spent = claim.status.shutdown_attempts >= self._settings.max_attempts
        settling = scope.shutdown_ended_at()
        quiet = settling is None or scope.now >= settling + timedelta(seconds=self._settings.off_settle)
        return spent and quiet

    # --- ended --------------------------------------------------------------------------------------------------

    def _ended(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        if claim in _undigested(scope):
            self._digest(scope.slot, claim)
        if claim.committed:
            return self._let_go(scope, claim)
        return None if claim.marked else self._collect(scope, claim)

    def _digest(self, slot: Node, claim: NodeClaim) -> Node:
        kept = digest(claim, slot.status.last_claim, in_return=asked_in_return(claim, slot))
        if slot.status.last_claim == kept:
            return slot
        log.info("claim digested", slot=slot.name, claim=claim.name, reason=claim.status.reason)
        return self._client.patch_status(
            slot, {"lastClaim": kept.to_replacement()}, resource_version=slot.metadata.resource_version
        )

    def _let_go(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """Take the finalizer off when the machine of this ended claim needs nobody any more."""
        again = scope.now + timedelta(seconds=self._settings.finalizer_poll)
        if any(asked_by(job, claim.uid) for job in scope.unfinished()):
            return again
        if claim.phase is ClaimPhase.COMPLETED or self._abandoned(scope, claim):
            return self._release(scope, claim)
        owner = scope.owner
        if owner is not None and owner.live:
            return self._hand_over(scope, claim, owner)
        # Whatever ended it: of a slot that goes while its owner has the machine, nobody will switch that machine off.
        left_to_owner = scope.reclaim is not None and scope.slot.marked
        if left_to_owner or claim.status.reason is Reason.EMERGENCY_RECLAIM:
            return self._after_reclaim(scope, claim)
        off = owner is not None and owner.uid == claim.uid and may_release(scope.law_input())
        if not off and not self._power_unknown(scope, claim):
            return again
        if not off:
            self._unknown_power(scope, words.unproven(scope.ledger))
        return self._release(scope, claim, forget_node=off)

    def _hand_over(self, scope: SlotScope, claim: NodeClaim, owner: NodeClaim) -> datetime | None:
        """A live claim has the slot: once it carries the machine, its debt is the owner's."""
        if not owner.committed:
            return scope.now + timedelta(seconds=self._settings.finalizer_poll)
        if scope.owes(claim) and not owner.status.inherited_debt:
            self._recorder.inherit_debt(owner)
        return self._release(scope, claim, forget_node=False)

    def _after_reclaim(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """The owner had the machine: wait for the veto to end; nobody knows what became of its power.

        A slot that is being deleted leaves its machine to the owner for good: then there is nothing to wait for.
        """
        if scope.held and not scope.slot.marked:
            return scope.now + timedelta(seconds=self._settings.finalizer_poll)
        if scope.power is PowerState.OFF and scope.owes(claim):
            self._unknown_power(scope, "the owner had the machine, and nobody saw it going off")
        return self._release(scope, claim, forget_node=False)

    def _unknown_power(self, scope: SlotScope, why: str) -> None:
        self._slot_conditions.set(
            scope.slot, condition(SlotCondition.POWER_UNKNOWN, True, "ShutdownUnproven", f"{why}; look at it")
        )

    def _release(self, scope: SlotScope, claim: NodeClaim, *, forget_node: bool = True) -> datetime | None:
        """Node object first, finalizer last: a crash between leaves a claim that still remembers the machine.

        What the slot remembers of this claim goes before the finalizer, too: nothing is owed any more.

        Returns:
            When to look again, while the node object has to wait; None when the finalizer is off.
        """
        if forget_node and not scope.watching and scope.proven_off and may_release(scope.law_input()):
            ended = claim.status.finished_at if claim.phase is ClaimPhase.COMPLETED else scope.shutdown_ended_at()
            waits = self._farewell.step(scope, ended)
            if waits is not None:
                return waits
        record = SlotDebt.read(scope.slot)
        if record is not None and record.claim == claim.uid and record.stands:
            # The end of its shutdown may not be on the slot yet: whoever writes first, the slot says the same.
            paid = max(filter(None, (ended_at(job) for job in scope.jobs if settles(job, claim))), default=None)
            marks = owed.payment(scope.slot, paid) if paid else owed.remitted(scope.slot)
            write_metadata(self._client, scope.slot, {"annotations": marks})
        kept = [entry for entry in claim.metadata.finalizers if entry != names.FINALIZER_MACHINE]
        metadata = {"uid": claim.uid, "resourceVersion": claim.metadata.resource_version, "finalizers": kept or None}
        try:
            self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
        except NotFoundError:
            return None
        return None

    def _collect(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """Delete an ended, digested claim after its TTL, unless a Job of it still runs."""
        finished = claim.status.finished_at or claim.metadata.creation_timestamp or scope.now
        kept = max(self._ttl(claim), self._settings.collect_min)
        until = finished + timedelta(seconds=kept)
        if scope.now < until:
            return until
        if any(asked_by(job, claim.uid) for job in scope.unfinished()):
            return scope.now + timedelta(seconds=self._settings.finalizer_poll)
        self._delete(claim)
        return None

    def _ttl(self, claim: NodeClaim) -> float:
        """The claim's own TTL; the CRD's default means the setting."""
        own = claim.spec.ttl_seconds_after_finished
        return self._settings.claim_ttl if own == _DEFAULT_TTL else float(own)

    def _delete(self, claim: NodeClaim) -> None:
        try:
            self._client.delete(NodeClaim, claim.name, claim.namespace, uid=claim.uid)
        except (NotFoundError, ConflictError):
            return

    # --- no slot ------------------------------------------------------------------------------------------------

    def _without_slot(self, claim: NodeClaim, now: datetime) -> datetime | None:
        """The slot is not there. Say so where people look; a committed claim keeps its finalizer until abandoned."""
        if self._slot_exists(claim):
            return now + timedelta(seconds=self._settings.drain_pass)
        if claim.live:
            text = (
                f'spec.slotRef.name: "{claim.slot_name}" is no slot in namespace "{claim.namespace}": '
                "create the slot first, or name another one"
            )
            unknown = in_boot_window(claim) and all(owner.kind != "Node" for owner in claim.metadata.owner_references)
            self._recorder.fail(claim, Reason.INVALID_SLOT if unknown else Reason.SLOT_DELETED, text)
            return None
        if claim.committed:
            if claim.metadata.annotations.get(names.ANNOTATION_ABANDON) == claim.uid:
                kept = [entry for entry in claim.metadata.finalizers if entry != names.FINALIZER_MACHINE]
                metadata = {"resourceVersion": claim.metadata.resource_version, "finalizers": kept or None}
                self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
                return None
            self._recorder.conditions(
                claim,
                condition(
                    ClaimCondition.NEEDS_HUMAN,
                    True,
                    "SlotMissing",
                    f"slot {claim.slot_name} is gone, so nobody can switch its machine off: do it by hand, then "
                    f"annotate this claim with {names.ANNOTATION_ABANDON}={claim.uid}",
                ),
            )
            return None
        finished = claim.status.finished_at or now
        until = finished + timedelta(seconds=max(self._ttl(claim), self._settings.collect_min))
        if now < until:
            return until
        if not claim.marked:
            self._delete(claim)
        return None

    def _slot_exists(self, claim: NodeClaim) -> bool:
        try:
            self._client.get(Node, claim.slot_name, claim.namespace)
        except NotFoundError:
            return False
        return True


_NO_DEADLINE: Final = condition(
    ClaimCondition.NO_DEADLINE,
    True,
    "NoDeadline",
    "spec.deadlineAt is not set: a boot that never starts holds its slot until the claim is deleted",
)
_DEADLINE_SET: Final = condition(ClaimCondition.NO_DEADLINE, False, "DeadlineSet", "spec.deadlineAt is set")
_BOOT_OVER: Final = condition(ClaimCondition.NO_DEADLINE, False, "BootOver", "the machine is ready: no boot is limited")
_DEFAULT_TTL: Final = NodeClaimSpec.model_fields["ttl_seconds_after_finished"].default


def _stripped(scope: SlotScope, claim: NodeClaim) -> bool:
    """Whether the claim's machine was committed, and the claim carries no finalizer of ours that says so."""
    if claim.committed:
        return False
    record = SlotDebt.read(scope.slot)
    asked = claim.status.started_at is not None or claim.phase is ClaimPhase.READY
    return asked or (record is not None and record.claim == claim.uid and record.stands and claim.status.job_name != "")


def _undigested(scope: SlotScope) -> list[NodeClaim]:
    """Ended claims newer than the digest. None while a claim is live that was seeded after them."""
    if any(claim.live and claim.status.attempt for claim in scope.claims):
        return []
    return [claim for claim in scope.claims if undigested(claim, scope.slot.status.last_claim)]
