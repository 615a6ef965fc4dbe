"""A ScheduledMachine that names a slot: its machine serves by a claim like everybody else's.

Whoever asked for the machine, a claim inside the window is what the schedule wants, and at the window's end it ends.
The power is switched by the slot's own law; nothing here sends a command. Guarantee: a claim of a schedule is made only
when nothing else has the slot, and only by the ScheduledMachine that the slot follows.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import condition
from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_MACHINE_UID,
    ANNOTATION_OUTSIDE_WINDOW,
    ClaimRef,
    MachineCondition,
    MachineReason,
    Mode,
    ObjectRef,
)
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, ClaimPhase, NodeReclaim, PowerState, Reason, ReclaimSource
from homelab_autoscaler.claim.attempts import exhausted_until
from homelab_autoscaler.claim.availability import Cause, SlotFacts, obstacles
from homelab_autoscaler.claim.create import Request, SlotUnavailableError
from homelab_autoscaler.claim.ends import end_reason
from homelab_autoscaler.claim.owner_request import last_handled
from homelab_autoscaler.lifecycle.node_marks import bars_scale_down, scale_down_patch
from homelab_autoscaler.lifecycle.scopes import INDEX_NODE_NAME, INDEX_SCHEDULED_SLOT
from homelab_autoscaler.reclaim.comeback import counted, due_at, given_back, pause_told, recorded, with_flip
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.schedule.backend.base import End, Ending, Outcome, Refs, Seen
from homelab_autoscaler.schedule.of_slot import followed

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.claim.create import ClaimFactory
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.reclaim.at_work import AtWork
    from homelab_autoscaler.runtime import Client, Clock, Lister
    from homelab_autoscaler.schedule.pace import Pace
    from homelab_autoscaler.schedule.rush import Rush
    from homelab_autoscaler.settings import Settings

_SOON: Final = timedelta(seconds=1)
_FIRST_RETRY: Final = timedelta(seconds=10)
_LAST_RETRY: Final = timedelta(minutes=5)
_WISHES: Final = frozenset({Reason.DELETED_BY_HAND, Reason.ABANDONED})
"""Ends by which somebody says that the machine is not to serve now."""
_WISHES_IF_READY: Final = frozenset({Reason.NODE_DELETED, Reason.CANCELLED_BY_DECREASE})
"""The same of the autoscaler: it says so of a machine that it had."""
_REASONS: Final = {
    Cause.LEAVING: MachineReason.SLOT_INVALID,
    Cause.SHARED_NODE: MachineReason.SLOT_INVALID,
    Cause.TOO_NEW: MachineReason.SLOT_INVALID,
    Cause.PAUSED: MachineReason.SLOT_PAUSED,
    Cause.EXHAUSTED: MachineReason.SLOT_EXHAUSTED,
}
_TAKEN_OVER: Final = frozenset({Cause.ON, Cause.OWED})
"""No obstacles to a schedule while the machine is on: its claim takes the machine over as it is."""


class SlotBackend:
    """See `Backend`.

    Args:
        fault: what makes a slot unfit for any operation; None if nothing does.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        scopes: CachedScopes,
        slots: Lister[Node],
        machines: Lister[ScheduledMachine],
        factory: ClaimFactory,
        pace: Pace,
        rush: Rush,
        marks: NodeMarks,
        at_work: AtWork,
        fault: Callable[[SlotScope], Condition | None],
    ) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._scopes = scopes
        self._slots = slots
        self._machines = machines
        self._factory = factory
        self._pace = pace
        self._rush = rush
        self._marks = marks
        self._at_work = at_work
        self._fault = fault

    def look(self, machine: ScheduledMachine, now: datetime) -> Seen:
        """See Backend."""
        scope = self._scope(machine)
        if scope is None:
            return Seen(conditions=(_not_found(machine),))
        taken = self._taken(machine)
        owner = scope.owner
        if taken is not None or owner is None or (owner.live and _outside_window(owner)):
            return Seen(
                held=scope.held,
                returning=scope.returning,
                dismissed_at=None if taken else _dismissed_at(machine, scope, now),
                conditions=(taken or _machine_ready(False, MachineReason.NO_MACHINE, "no claim wants the machine"),),
            )
        wanted = owner.wants_machine
        return Seen(
            child=True,
            going=not wanted,
            serving=wanted and owner.phase is ClaimPhase.READY,
            held=scope.held,
            returning=scope.returning,
            asked_at=owner.spec.requested_at if _is_of(owner, machine) else None,
            dismissed_at=_dismissed_at(machine, scope, now),
            refs=_refs(scope, owner) if wanted else Refs(),
            conditions=(_told(scope, owner),),
        )

    def create(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend. A reason to wait is no failure: most of them end by themselves."""
        del seen
        read_at = self._clock.monotonic()
        scope = self._scope(machine)
        if scope is None:
            return Outcome(done=False)
        waits = self._wait(machine, scope, now)
        if waits is not None:
            return waits
        turn = self._pace.turn(machine.uid, now)
        if turn > now:
            text = f"boots of schedules begin one after the other: its turn is at {format_time(turn)}"
            return _waiting(MachineReason.SLOT_BUSY, text, turn)
        request = Request(
            call=Call.SCHEDULE,
            max_node_provision_time=scope.group.spec.max_node_provision_time if scope.group else None,
            annotations={ANNOTATION_MACHINE_UID: machine.uid},
        )
        self._rush.claims(scope.key)
        try:
            claim = self._factory.create(scope.slot, request, read_at=read_at)
        except SlotUnavailableError as refusal:
            return _waiting(MachineReason.SLOT_BUSY, str(refusal), now + _SOON)
        if self._rush.holds_back(scope.key):
            return Outcome(tell_later=True, again_at=now + _SOON)
        return Outcome(refs=_refs(scope, claim), conditions=(_told(scope, claim),))

    def serve(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend. The autoscaler leaves a machine alone that its schedule wants."""
        del seen, now
        self._bar_scale_down(machine, scheduled=machine.spec.mode is Mode.ALWAYS)
        return Outcome(reclaim=given_back(machine))

    def reclaim(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend. Never asked for: there is no node of its own that a request could stand on."""
        del machine, seen, now
        return Outcome()

    def hold(self, machine: ScheduledMachine, seen: Seen, now: datetime, *, window: bool) -> Outcome:
        """See Backend. A machine returns by itself where its schedule was enabled again; see `reclaim.comeback`.

        The return is counted first: it is the NodeReclaim that says that one is due, and it goes with it.
        A schedule that the slot does not follow takes the machine from nobody.
        """
        del seen
        scope = self._scope(machine)
        reclaim = scope.reclaim if scope is not None else None
        handled = last_handled(scope.slot) if scope is not None else None
        if scope is None or reclaim is None or handled is None or not scope.carried_out(reclaim) or reclaim.marked:
            return Outcome()
        status = with_flip(machine, recorded(machine, reclaim, handled, now), reclaim.uid)
        due = due_at(machine, reclaim, status, window=window) if self._taken(machine) is None else None
        if due is None or now < due:
            return Outcome(reclaim=status, again_at=due, conditions=(pause_told(due),) if due else ())
        returning = counted(status, now)
        if returning is not None:
            return Outcome(reclaim=returning, again_at=now)
        if reclaim.spec.source is ReclaimSource.POWER_BUTTON:
            self._at_work.lend(scope.slot, handled)
        with suppress(NotFoundError, ConflictError):
            self._client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)
        return Outcome(reclaim=status)

    def end(self, machine: ScheduledMachine, seen: Seen, ending: Ending, now: datetime) -> Outcome:
        """See Backend. The claim's end is the end of this step: cordon, drain and power follow from it.

        A machine that was on before its window opened was switched on by whoever works there, and is left to them. A
        slot that follows another schedule is not ours to end anything of, whatever the kill switch says.
        """
        del seen, now
        scope = self._scope(machine) if self._taken(machine) is None else None
        if scope is not None and ending.why is End.WINDOW and _was_on_before(scope, machine):
            self._at_work.leave(scope.slot, "the machine was on before its window opened")
            return Outcome()
        for claim in scope.claims if scope is not None else ():
            if _ends(claim, machine, ending.why):
                self._factory.withdraw(claim, Reason.SCHEDULE_ENDED, drain_timeout=ending.drain_timeout)
        return Outcome()

    def forget(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend."""
        del seen, now
        if self._taken(machine) is None:
            self._bar_scale_down(machine, scheduled=False)
        return Outcome()

    # --- inside -------------------------------------------------------------------------------------------------

    def _scope(self, machine: ScheduledMachine) -> SlotScope | None:
        assert machine.spec.slot_ref is not None
        return self._scopes.read(machine.namespace, machine.spec.slot_ref.name)

    def _taken(self, machine: ScheduledMachine) -> Condition | None:
        """That the slot follows another ScheduledMachine; None if it is this one's."""
        assert machine.spec.slot_ref is not None
        rivals = self._machines.by_index(INDEX_SCHEDULED_SLOT, f"{machine.namespace}/{machine.spec.slot_ref.name}")
        first = followed(rivals)
        if machine.marked or first is None or first.uid == machine.uid:
            return None
        text = (
            f'spec.slotRef.name: slot "{machine.spec.slot_ref.name}" follows ScheduledMachine "{first.name}", which is '
            "older: delete one of the two"
        )
        return _machine_ready(False, MachineReason.SLOT_TAKEN, text)

    def _bar_scale_down(self, machine: ScheduledMachine, *, scheduled: bool) -> None:
        """Bring the node's mark for the autoscaler in step. A refusal hangs nothing up: the mark is told anew."""
        scope = self._scope(machine)
        if scope is None or scope.node is None or scope.owner is None or scope.owner.phase is not ClaimPhase.READY:
            return
        wanted = bars_scale_down(scope.owner, scheduled=scheduled)
        with suppress(ConflictError, NotFoundError):
            self._marks.attempt(scope.node, scale_down_patch(scope.node, wanted=wanted))

    def _wait(self, machine: ScheduledMachine, scope: SlotScope, now: datetime) -> Outcome | None:
        """Why the slot cannot be claimed for a schedule now; None if it can."""
        taken = self._taken(machine)
        if taken is not None:
            return Outcome(done=False, conditions=(taken,))
        fault = self._fault(scope)
        if fault is not None:
            return _waiting(MachineReason.SLOT_INVALID, f"slot {scope.slot.name}: {fault.message}", None)
        named = self._slots.by_index(INDEX_NODE_NAME, scope.slot.spec.kubernetes_node_name)
        rivals = [slot.name for slot in named if slot.uid != scope.slot.uid]
        facts = SlotFacts(scope.slot, scope.claims, scope.jobs, scope.node, scope.held and not scope.returning, rivals)
        on = scope.power is PowerState.ON
        for obstacle in obstacles(facts, now, self._settings):
            if on and obstacle.cause in _TAKEN_OVER:
                continue
            last = scope.slot.status.last_claim
            again = exhausted_until(last, self._settings) if obstacle.cause is Cause.EXHAUSTED else None
            reason = _REASONS.get(obstacle.cause, MachineReason.SLOT_BUSY)
            return _waiting(reason, f"slot {scope.slot.name}: {obstacle.text}", again)
        return _rest_after_failure(scope.slot, now)


def _ends(claim: NodeClaim, machine: ScheduledMachine, why: End) -> bool:
    """Whether an end of that cause is one of this claim."""
    match why:
        case End.KILL_SWITCH:
            return claim.live
        case End.DELETION:
            return claim.wants_machine and _is_of(claim, machine)
        case End.WINDOW:
            return claim.wants_machine and not _outside_window(claim)


def _was_on_before(scope: SlotScope, machine: ScheduledMachine) -> bool:
    """Whether the claim that ends with the window took over an owner's machine as it was: no Job of ours started it.

    One that came in the middle of a shutdown took over that debt as well.
    """
    owner = scope.owner
    return (
        scope.has_owner
        and scope.kubelet_speaks
        and owner is not None
        and _ends(owner, machine, End.WINDOW)
        and owner.status.power_requested_at is None
        and not owner.status.inherited_debt
    )


def _is_of(claim: NodeClaim, machine: ScheduledMachine) -> bool:
    """Whether the claim was made for this very ScheduledMachine."""
    return claim.metadata.annotations.get(ANNOTATION_MACHINE_UID) == machine.uid


def _outside_window(claim: NodeClaim) -> bool:
    """Whether a person wants the machine whatever its schedule says."""
    return claim.metadata.annotations.get(ANNOTATION_OUTSIDE_WINDOW) == "true"


def _refs(scope: SlotScope, claim: NodeClaim) -> Refs:
    node = scope.node
    known = node is not None and (claim.phase is ClaimPhase.READY or scope.power is PowerState.ON)
    return Refs(
        node=ObjectRef(api_version="v1", kind="Node", name=node.name, uid=node.uid) if known and node else None,
        provider_id=node.spec.provider_id if known and node else "",
        claim=ClaimRef(name=claim.name, uid=claim.uid, call=claim.spec.call),
    )


def _told(scope: SlotScope, owner: NodeClaim) -> Condition:
    """MachineReady, by the claim that owns the slot."""
    if not owner.wants_machine:
        text = f"claim {owner.name} has ended: the machine is drained and switched off"
        return _machine_ready(False, MachineReason.NO_MACHINE, text)
    if owner.phase is not ClaimPhase.READY:
        return _machine_ready(False, MachineReason.MACHINE_NOT_READY, f"claim {owner.name} is {owner.phase}")
    if scope.unusable is not None:
        return _machine_ready(False, MachineReason.NODE_NOT_READY, scope.unusable)
    return _machine_ready(True, MachineReason.MACHINE_READY, f"claim {owner.name} has it")


def _dismissed_at(machine: ScheduledMachine, scope: SlotScope, now: datetime) -> datetime | None:
    """When the claim that the machine served by was ended on purpose, and not for its schedule."""
    known = machine.status.claim_ref
    if known is None or machine.status.shutdown_started_at is not None:
        return None
    claim = next((claim for claim in scope.claims if claim.uid == known.uid), None)
    last = scope.slot.status.last_claim
    if claim is not None:
        if claim.wants_machine:
            return None
        reason = claim.status.reason if claim.phase.terminal else end_reason(claim)
        ready, at = claim.status.ready_at is not None, claim.metadata.deletion_timestamp or claim.status.finished_at
    elif last is not None and last.uid == known.uid:
        reason, ready, at = last.reason, last.reached_ready, last.withdrawn_at or last.finished_at
    else:
        # It went before its boot had begun, and left no trace: nobody but a person does that to such a claim.
        return now if known.call in {Call.SCHEDULE, Call.MANUAL} else None
    wished = reason in _WISHES or (ready and reason in _WISHES_IF_READY)
    return at if wished else None


def _rest_after_failure(slot: Node, now: datetime) -> Outcome | None:
    """A schedule whose boot has just failed gives the machine time, longer with each failure."""
    last = slot.status.last_claim
    if last is None or last.call is not Call.SCHEDULE or last.phase is not ClaimPhase.FAILED or not last.finished_at:
        return None
    if last.reason is Reason.EMERGENCY_RECLAIM:
        return None  # Its owner ended it, and no boot.
    rest = min(_FIRST_RETRY * 2 ** min(max(last.attempt - 1, 0), 8), _LAST_RETRY)
    until = last.finished_at + rest
    if not now < until <= now + _LAST_RETRY:
        return None
    text = f"claim {last.name} failed ({last.reason}): the next one follows at {format_time(until)}"
    return _waiting(MachineReason.MACHINE_CREATION_FAILED, text, until)


def _not_found(machine: ScheduledMachine) -> Condition:
    name = machine.spec.slot_ref.name if machine.spec.slot_ref else ""
    text = f'spec.slotRef.name: "{name}" is no slot in namespace "{machine.namespace}": create it'
    return _machine_ready(False, MachineReason.SLOT_NOT_FOUND, text)


def _waiting(reason: MachineReason, text: str, again_at: datetime | None) -> Outcome:
    return Outcome(done=False, again_at=again_at, conditions=(_machine_ready(False, reason, text),))


def _machine_ready(status: bool, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - as in `condition`
    return condition(MachineCondition.MACHINE_READY, status, reason, text)
