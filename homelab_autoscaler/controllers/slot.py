"""The slot controller: asks the law what a slot's machine needs, and starts it.

One pass: read the scope → settle what an earlier process left suspended → ask the law → fire the operation, or make
sure that a running one is followed → record the report. It never waits: whatever takes time is a requeue, or a step of
the operation controller. Source: state management, "The node state machine"; model sections 3 and 6.

The branches of a pass are read together, in the order in which they are taken: that is why they are one file.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import without
from homelab_api.v2alpha1 import (
    Call,
    ClaimPhase,
    Group,
    Node,
    NodeClaim,
    PowerState,
    Reason,
    SlotCondition,
)
from homelab_autoscaler.claim.alarms import raise_alarms
from homelab_autoscaler.claim.create import Request as ClaimRequest
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.claim.deadlines import expired, overdue, stuck_after
from homelab_autoscaler.claim.job_identity import asked_by, identity, job_type
from homelab_autoscaler.claim.recorder import waits_over
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.controllers.slot_account import write_metadata
from homelab_autoscaler.controllers.would_do import would_do
from homelab_autoscaler.lifecycle import events, owed, succession, waits
from homelab_autoscaler.lifecycle.job_failure import last_failure
from homelab_autoscaler.lifecycle.lock import LockKind, LockRefusedError, read_lock
from homelab_autoscaler.lifecycle.machine import Event, NodeMachine
from homelab_autoscaler.lifecycle.monitor import needed
from homelab_autoscaler.lifecycle.node_marks import undrain_patch
from homelab_autoscaler.lifecycle.pool import held_until, pool_claims, suspicion
from homelab_autoscaler.lifecycle.probes import mismatch
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.lifecycle.refusals import Place, standing
from homelab_autoscaler.lifecycle.scopes import INDEX_GROUP, INDEX_NODE_NAME
from homelab_autoscaler.lifecycle.waits import OperationWaitsError
from homelab_autoscaler.lifecycle.which_machine import to_remember
from homelab_autoscaler.phase import MachineState, Operation, fires, next_expiry, row
from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, Result

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.claim.create import ClaimFactory
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.controllers.operation import OperationReconciler
    from homelab_autoscaler.controllers.slot_account import SlotAccount
    from homelab_autoscaler.controllers.slot_departure import SlotDeparture
    from homelab_autoscaler.lifecycle.boot import Boot
    from homelab_autoscaler.lifecycle.device_says import DeviceSays
    from homelab_autoscaler.lifecycle.farewell import NodeFarewell
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.outsiders import Outsiders
    from homelab_autoscaler.lifecycle.probes import Probes
    from homelab_autoscaler.lifecycle.refusals import Refusals
    from homelab_autoscaler.lifecycle.report import Reporter
    from homelab_autoscaler.lifecycle.reversal import Reversal
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import CachedScopes
    from homelab_autoscaler.lifecycle.shutdown import Shutdown
    from homelab_autoscaler.lifecycle.shutdown_end import ShutdownEnd
    from homelab_autoscaler.lifecycle.sleep import NodeSleep
    from homelab_autoscaler.lifecycle.turns import BootTurns
    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.reclaim.at_work import AtWork
    from homelab_autoscaler.reclaim.giving_back import GivingBack
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_OWN_CONDITIONS: Final = (
    SlotCondition.UNKNOWN_GROUP,
    SlotCondition.INVALID_SLOT,
    SlotCondition.EXHAUSTED,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.PROTECTED,
    SlotCondition.KUBELET_ALIVE,
    SlotCondition.DRAIN_BLOCKED,
    SlotCondition.ANNOTATION_UNREADABLE,
    SlotCondition.LOCKED,
    SlotCondition.WAITING,
    SlotCondition.POWER_OWED,
    SlotCondition.JOB_FAILED,
    SlotCondition.JOB_LOST,
    SlotCondition.TOKEN_NOT_MOUNTED,
    SlotCondition.WRONG_MACHINE,
    SlotCondition.SHARED_MACHINE_ID,
    SlotCondition.CIRCUIT_LIMITS_DIFFER,
    SlotCondition.POWER_MISMATCH,
)
"""Conditions that this controller sets while they hold and drops when they do not."""


class _Pass:
    """What one pass has to say and to wait for."""

    def __init__(self, now: datetime) -> None:
        self.now = now
        self.conditions: list[Condition] = []
        self.wake_at: list[datetime] = []

    def again(self, at: datetime | None) -> None:
        """Ask for a pass at an instant."""
        if at is not None:
            self.wake_at.append(at)

    def result(self, idle: float) -> Result:
        """The soonest wish, or the idle resync."""
        waits = [(at - self.now).total_seconds() for at in self.wake_at]
        return Result(requeue_after=max(0.01, min([idle, *waits])))


class SlotReconciler:
    """Reconciles `Node` (slots).

    Args:
        due: whether the claim of a schedule is about to come for the slot's machine.
        hosts_manager: whether the slot's machine is spared because this manager runs on it.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        recorder: EventRecorder,
        scopes: CachedScopes,
        slots: Lister[Node],
        claims: Lister[NodeClaim],
        claim_recorder: ClaimRecorder,
        factory: ClaimFactory,
        locks: Locks,
        jobs: Jobs,
        farewell: NodeFarewell,
        policy: PodPolicy,
        boot: Boot,
        shutdown: Shutdown,
        shutdown_end: ShutdownEnd,
        account: SlotAccount,
        outsiders: Outsiders,
        operations: OperationReconciler,
        reporter: Reporter,
        refusals: Refusals,
        reversal: Reversal,
        departure: SlotDeparture,
        due: Callable[[Node], bool],
        hosts_manager: Callable[[Node], bool],
        at_work: AtWork,
        turns: BootTurns,
        giving_back: GivingBack,
        sleep: NodeSleep,
        says: DeviceSays,
        probes: Probes,
        pods: JobPods,
    ) -> None:
        self._pods = pods
        self._turns = turns
        self._client = client
        self._clock = clock
        self._settings = settings
        self._events = recorder
        self._scopes = scopes
        self._slots = slots
        self._claims = claims
        self._claim_recorder = claim_recorder
        self._factory = factory
        self._locks = locks
        self._jobs = jobs
        self._farewell = farewell
        self._policy = policy
        self._boot = boot
        self._shutdown = shutdown
        self._shutdown_end = shutdown_end
        self._account = account
        self._outsiders = outsiders
        self._operations = operations
        self._reporter = reporter
        self._refusals = refusals
        self._reversal = reversal
        self._departure = departure
        self._due = due
        self._hosts_manager = hosts_manager
        self._at_work = at_work
        self._giving_back = giving_back
        self._sleep = sleep
        self._says = says
        self._probes = probes
        self._started_at = clock.now()

    def reconcile(self, request: Request) -> Result:
        """One pass over a slot; see the module."""
        read_at = self._clock.monotonic()
        scope = self._scopes.read(request.namespace, request.name)
        if scope is None:
            return self._departure.collect_veto(request)
        if scope.watching:
            return self._watch(scope)
        if scope.slot.marked and scope.group is None:
            scope = replace(scope, group=_rules_of_nobody(scope))
        namesakes = self._slots.by_index(INDEX_NODE_NAME, scope.slot.spec.kubernetes_node_name)
        if scope.slot.marked and self._departure.leave(scope, namesakes):
            return Result()
        this = _Pass(scope.now)
        fault = slot_checks.problem(scope, namesakes, self._policy)
        mended = self._account.keep(scope) or self._giving_back.make_up_for(scope)
        if mended or (not scope.held and self._outsiders.end(scope)):
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
            return this.result(self._settings.idle_resync)
        if fault is not None:
            self._say_fault(scope, fault)
            this.conditions.append(fault)
        elif scope.held:
            self._unlock_held(scope, this)
        elif not scope.extra_claims:
            this.conditions += last_failure(scope)
            scope = self._operate(scope, this, read_at)
        self._report(scope, this)
        self._departure.consume_abandon(scope)
        return this.result(self._settings.idle_resync)

    def _watch(self, scope: SlotScope) -> Result:
        """A pass of a manager that only watches: what would be done is said, and neither begun nor carried on."""
        this = _Pass(scope.now)
        fault = slot_checks.problem(
            scope, self._slots.by_index(INDEX_NODE_NAME, scope.slot.spec.kubernetes_node_name), self._policy
        )
        would = would_do(scope) if fault is None else None
        if fault is not None:
            self._say_fault(scope, fault)
            this.conditions.append(fault)
        elif would is not None:
            known = next((entry for entry in scope.slot.status.conditions if entry.type == would.type), None)
            if known is None or known.message != would.message:
                self._events.event(scope.slot, "Normal", events.WOULD_SWITCH, would.message)
            this.conditions.append(would)
        self._tell_claim(scope, this)
        self._report(scope, this)
        return this.result(self._settings.idle_resync)

    def _unlock_held(self, scope: SlotScope, this: _Pass) -> None:
        """The machine went back to its owner in the middle of an operation: nobody else gives that one's lock back."""
        cleared = scope.reclaim is not None and scope.carried_out(scope.reclaim)
        if cleared and not scope.unfinished() and self._locks.clear_stale(scope.slot):
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))  # It may have met a conflict.

    # --- the law ------------------------------------------------------------------------------------------------

    def _operate(self, scope: SlotScope, this: _Pass, read_at: float) -> SlotScope:
        """Bring the slot's operation on. What is refused for good bounds it; the report goes on, and says it.

        Returns:
            The scope, with the slot as it is if its lock had to be noted first.
        """
        try:
            if self._account.mend(scope):
                this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
                return scope
            scope = self._notice_lock(scope)
            self._work(scope, this, read_at)
            self._tell_claim(scope, this)
            self._sleep.tell(scope)
        except ApiError as error:
            if not standing(error):
                raise
            this.again(self._refusals.again_at(Place(*scope.key)))
            if needed(scope):
                self._operations.ensure(*scope.key)
        return scope

    def _notice_lock(self, scope: SlotScope) -> SlotScope:
        """Keep the first sight of a lock that does not say how long it holds, and say what cannot be read of it."""
        slot = self._locks.notice(scope.slot)
        lock = read_lock(slot)
        if slot is scope.slot:
            return scope
        if lock is not None and lock.unreadable:
            text = f"the lock for {lock.described()}: it holds one lock window; correct its annotations, or remove them"
            self._events.event(slot, "Warning", events.LOCK_UNREADABLE, text)
        return replace(scope, slot=slot)

    def _tell_claim(self, scope: SlotScope, this: _Pass) -> None:
        """What its slot waits for stands on the claim as well; no write while nothing is waited for."""
        owner = scope.owner
        if owner is None or not owner.live:
            return
        said = waits.for_claim(this.conditions)
        told = {entry.type for entry in said}
        over = [entry for entry in waits_over(owner) if entry.type not in told]
        try:
            self._claim_recorder.conditions(owner, *said, *over)
        except (ConflictError, NotFoundError):
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))

    def _work(self, scope: SlotScope, this: _Pass, read_at: float) -> None:
        try:
            if self._settle_suspended(scope, this):
                return
            if self._reversal.step(scope):
                this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
                return
            this.again(self._reversal.look_at(scope))
            if scope.settle_until() is None and self._shutdown_end.settle_account(scope):
                this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
                return
            match fires(scope.law_input()):
                case Operation.START_NODE:
                    self._start(scope, this)
                case Operation.SHUTDOWN_NODE:
                    self._stop(scope, this, read_at)
                case None:
                    self._tend(scope, this)
        except LockRefusedError as refusal:
            wants = scope.owner is not None and scope.owner.wants_machine
            reason = events.SCALE_UP_DEFERRED if wants else events.SCALE_DOWN_DEFERRED
            self._events.event(scope.slot, "Normal", reason, str(refusal))
            this.conditions.append(waits.locked(refusal))
            this.again(refusal.until)
            if needed(scope):
                self._operations.ensure(*scope.key)
        except OperationWaitsError as wait:
            this.conditions.append(wait.condition)
            this.again(wait.until)

    def _settle_suspended(self, scope: SlotScope, this: _Pass) -> bool:
        """Take up the suspended Jobs that an earlier try left: release or delete each after the second read."""
        suspended = [
            job
            for job in scope.unfinished(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN)
            if job.suspended and not job.marked
        ]
        owner, waiting = scope.owner, 0
        for job in suspended:
            ours = owner is not None and asked_by(job, owner.uid)
            asked = fires(scope.law_input(releasing=job.uid))
            if job_type(job) == names.JOB_TYPE_STARTUP:
                if owner is not None and ours and asked is Operation.START_NODE:
                    if self._stands_still(scope, this):
                        waiting += 1
                        continue
                    this.again(self._boot.begin(scope, owner, job))
                    continue
            elif asked is Operation.SHUTDOWN_NODE and (ours or (owner is None and asked_by(job, scope.slot.uid))):
                if self._stands_still(scope, this):
                    waiting += 1
                    continue
                step = self._shutdown.resume(scope, job)
                this.again(step.again_at)
                this.conditions.extend(step.conditions)
                continue
            log.info("suspended Job withdrawn", slot=scope.slot.name, job=job.name)
            self._withdraw(scope, job)
        if len(suspended) > waiting:
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
        return bool(suspended)

    def _stands_still(self, scope: SlotScope, this: _Pass) -> bool:
        """Whether an operation that is due waits, since nothing of the pool is switched now. It says so."""
        stands = scope.standstill
        if stands is None:
            return False
        this.conditions.append(waits.standstill(stands))
        this.again(stands.until)
        return True

    def _withdraw(self, scope: SlotScope, job: Job) -> None:
        """A suspended Job that nobody asks for any more; what the slot remembers of it goes with it."""
        never_ran = self._jobs.withdraw(job)
        if job_type(job) == names.JOB_TYPE_SHUTDOWN:
            self._shutdown.close(scope, job.name)
            return
        asker = identity(job)
        marks = owed.nothing_asked(scope.slot, asker.asker) if never_ran and asker else {}
        if marks:
            self._locks.finish(scope.slot, marks)

    def _start(self, scope: SlotScope, this: _Pass) -> None:
        owner = scope.owner
        assert owner is not None
        # Before its number is seeded, and past bound, deadline or its time, the claim's controller has the next word.
        seeded = 0 < owner.status.attempt <= self._settings.max_attempts
        if not seeded or overdue(owner, scope.now) or expired(owner, scope.now) or self._stands_still(scope, this):
            return
        if scope.node is not None and self._renamed(scope) and not scope.proven_off:
            # The boot would fail, and its shutdown would hit pods on a node that nobody has drained.
            this.again(scope.now + timedelta(seconds=self._settings.monitor_poll))
            return
        self._refusals.pod_awaited()
        rests = self._refusals.resting(Place(*scope.key), scope.now)
        if rests is not None:
            this.again(rests)
            return
        if self._jobs.stop_strays(scope.slot):
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
            return
        with self._turns.turn(scope, owner):
            this.again(self._boot.begin(scope, owner))
        self._operations.ensure(*scope.key)

    def _renamed(self, scope: SlotScope) -> Condition | None:
        return slot_checks.renamed(scope, lambda name: self._slots.by_index(INDEX_NODE_NAME, name))

    def _stop(self, scope: SlotScope, this: _Pass, read_at: float) -> None:
        if scope.owner is None and not scope.which.wrong and self._wait_before_first_stop(scope, this, read_at):
            return
        if self._account.give_up(scope):
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
            return
        if scope.owner_came:
            # Somebody has pressed the button of their own machine: it is theirs until they are done.
            if self._due(scope.slot):  # The claim of its schedule takes it as it is.
                this.again(scope.now + timedelta(seconds=self._settings.finalizer_poll))
            else:
                self._at_work.leave(scope.slot, "the machine came on by itself")
            return
        if self._stands_still(scope, this):
            self._shutdown.stand_still(scope)
            return
        held = self._mass_failure(scope)
        if held is not None:
            this.conditions.append(waits.pool_suspect(held))
        elif scope.returned_until is not None:
            held = scope.returned_until
            this.conditions.append(waits.returned(held))
        if held is not None:
            this.again(held)
            return
        self._refusals.pod_awaited()
        step = self._shutdown.step(scope)
        this.again(step.again_at)
        this.conditions.extend(step.conditions)
        if step.again_at is None:
            self._operations.ensure(*scope.key)

    def _tend(self, scope: SlotScope, this: _Pass) -> None:
        """Nothing fires: call off what is not wanted any more, keep running operations company, clean up after them."""
        missing = self._shutdown_end.miss(scope)
        if missing is not None:
            this.again(missing)
            return
        lock = read_lock(scope.slot)
        ours = lock is not None and self._locks.ours_to_take(lock)
        if ours and lock is not None and lock.kind == LockKind.SCALE_DOWN and self._drains_in_vain(scope):
            self._shutdown.abort(scope)
            self._locks.clear_stale(scope.slot)
            lock = None
        if needed(scope):
            self._refusals.pod_awaited()
            this.again(self._shutdown.without_pod(scope))
            before = succession.running(scope)
            if before is not None:
                this.conditions.append(waits.predecessor(before.name))
            self._say_row_four(scope, this)
            self._force_cleanup(scope, this)
            self._operations.ensure(*scope.key)
            self._say_hindrance(scope, this)
            return
        this.again(scope.settle_until())
        self._say_held_up(scope, this)
        serves = scope.owner is not None and scope.owner.wants_machine and scope.owner.phase is ClaimPhase.READY
        # A machine that serves has no operation, however short ago its last shutdown was.
        if lock is not None and (serves or scope.settle_until() is None) and not self._locks.clear_stale(scope.slot):
            binding = self._locks.binding(scope.slot)
            this.again(binding.until if binding else scope.now)
        if lock is None:
            self._remember_machine(scope)
        self._rest(scope, this)
        this.again(self._probes.step(scope))

    def _say_hindrance(self, scope: SlotScope, this: _Pass) -> None:
        """Why a Job does not come to run is said at once. It may yet: only its end is judged."""
        for job in scope.unfinished(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
            why, again = self._pods.hindrance(job, scope.now)
            this.again(again)
            if why:
                said = waits.job_cannot_start(job.name, why)
                self._say_fault(scope, said, events.JOB_CANNOT_START)
                this.conditions = [*without(this.conditions, said.type), said]

    def _say_row_four(self, scope: SlotScope, this: _Pass) -> None:
        """A claim of a machine that was on before: its monitor waits out a window, and then any lock."""
        owner = scope.owner
        if owner is None or owner.phase is not ClaimPhase.PENDING or owner.committed or scope.power is PowerState.OFF:
            return
        until = self._boot.window_until(scope, owner)
        refusal = self._locks.binding(scope.slot)
        if until is not None and not scope.unfinished():
            this.conditions.append(waits.lock_window(until))
            this.again(until)
        elif until is None and refusal is not None:
            this.conditions.append(waits.locked(refusal))
            this.again(refusal.until)

    def _say_held_up(self, scope: SlotScope, this: _Pass) -> None:
        """A lock keeps a machine that is wanted again from losing the marks of the drain that was called off."""
        owner = scope.owner
        if owner is None or not owner.wants_machine:
            return
        refusal = self._locks.binding(scope.slot)
        if refusal is not None and scope.node is not None and undrain_patch(scope.node) and self._drains_in_vain(scope):
            this.conditions.append(waits.locked(refusal))

    def _pool_claims(self, scope: SlotScope) -> list[NodeClaim]:
        slots = self._slots.by_index(INDEX_GROUP, f"{scope.slot.namespace}/{scope.slot.group}")
        return pool_claims(slots, self._claims)

    def _remember_machine(self, scope: SlotScope) -> None:
        """Record what the gate could not: of a machine that was ready before, or whose lock was gone by then."""
        owner, node = scope.owner, scope.node
        if owner is None or owner.phase is not ClaimPhase.READY or node is None or scope.unusable or scope.which.doubt:
            return
        known = scope.slot.metadata.annotations
        missing = {key: value for key, value in to_remember(scope.slot, node).items() if key not in known}
        if missing:
            write_metadata(self._client, scope.slot, {"annotations": missing})

    def _drains_in_vain(self, scope: SlotScope) -> bool:
        """Whether a claim wants the machine that a shutdown without a Job holds cordoned.

        With a Job, or shortly after one, the machine may be going off: then its claim waits for that.
        """
        wanted = scope.owner is not None and scope.owner.wants_machine
        return wanted and scope.settle_until() is None and not scope.unfinished(names.JOB_TYPE_SHUTDOWN)

    def _rest(self, scope: SlotScope, this: _Pass) -> None:
        """A machine that is off and unwanted: its node object goes, and row 2's attempts start anew.

        The node object of a machine that merely fell silent stays until its next boot. A kubelet that was cut off, or
        hung, would not register a second time: its machine would run on, and nobody would ever see it again.
        """
        value = scope.law_input()
        if scope.power is PowerState.ON or row(value).number not in {1, 12}:
            return
        if scope.pulse in {Pulse.UNKNOWN, Pulse.ALIVE} and scope.node is not None:
            this.again(scope.now + timedelta(seconds=self._settings.lease_silence))
        if value.off_confirmed and scope.owner is None and scope.proven_off:
            waits = self._farewell.step(scope, scope.shutdown_ended_at())
            if waits is not None:
                this.again(waits)
                return
        self._account.rest(scope)

    # --- waits --------------------------------------------------------------------------------------------------

    def _wait_before_first_stop(self, scope: SlotScope, this: _Pass, read_at: float) -> bool:
        """A machine that is on and whose slot was never used: adopt it, or give its people a minute."""
        slot, group = scope.slot, scope.group
        if not scope.never_used or slot.marked or scope.standstill is not None:
            return False
        assert group is not None
        # Adopted, the manager's node would get the pool's label, which keeps the manager and all Jobs off it.
        if group.spec.adopt_running_machines and not self._hosts_manager(slot):
            if scope.power is PowerState.OFF:
                return True  # It runs and is not Ready: a claim would ask it to start. Its node wakes the slot.
            try:
                claim = self._factory.create(slot, ClaimRequest(call=Call.ADOPT), read_at=read_at)
                log.info("running machine adopted", slot=slot.name, claim=claim.name)
            except SlotUnavailableError as refusal:
                log.info("running machine not adopted", slot=slot.name, because=str(refusal))
            this.again(scope.now + timedelta(seconds=self._settings.drain_pass))
            return True
        born = [self._started_at, slot.metadata.creation_timestamp, group.metadata.creation_timestamp]
        until = max(at for at in born if at) + timedelta(seconds=self._settings.never_used_wait)
        if scope.now >= until:
            return False
        this.conditions.append(waits.never_used(until))
        this.again(until)
        return True

    def _mass_failure(self, scope: SlotScope) -> datetime | None:
        """Rows 2 and 11 wait while much of the pool went off at once; a marked claim is a wish and does not wait."""
        if scope.owner is not None and scope.owner.live:
            return None
        return held_until(suspicion(self._pool_claims(scope), self._settings), 0, scope.now, self._settings)

    def _force_cleanup(self, scope: SlotScope, this: _Pass) -> None:
        """An operation without a deadline of its own must not last for ever."""
        owner = scope.owner
        if owner is None or owner.phase is not ClaimPhase.BOOTING or owner.status.started_at is None or owner.marked:
            return
        until = scope.runs_from(owner.status.started_at) + stuck_after(owner, scope.slot, self._settings)
        if scope.now < until:
            this.again(until)
            return

        def work() -> None:
            self._claim_recorder.fail(owner, Reason.STUCK_TRANSITION, "the boot came to no end")

        NodeMachine(MachineState.STARTINGUP).fire(Event.FORCE_CLEANUP, work)
        self._locks.clear_stale(scope.slot)

    # --- the report ---------------------------------------------------------------------------------------------

    def _say_fault(self, scope: SlotScope, fault: Condition, reason: str = "") -> None:
        known = next((entry for entry in scope.slot.status.conditions if entry.type == fault.type), None)
        if known is None or known.message != fault.message:
            self._events.event(scope.slot, "Warning", reason or fault.type, fault.message)

    def _report(self, scope: SlotScope, this: _Pass) -> None:
        told = slot_checks.which_machine(scope)
        if scope.which.wrong:
            self._say_fault(scope, told[0])
        changes = [*this.conditions, *slot_checks.standing(scope, self._settings, self._policy), *told]
        renamed = self._renamed(scope)
        if renamed is not None and all(entry.type != renamed.type for entry in changes):
            changes.append(renamed)
        changes += self._turns.differing(scope.slot)
        changes += [entry for entry in (self._says.report(scope), mismatch(scope.slot)) if entry is not None]
        said = {entry.type for entry in changes}
        soon = scope.now + timedelta(seconds=self._settings.drain_pass)
        without_device = () if scope.slot.spec.power else (SlotCondition.POWER,)
        drop = [kind for kind in (*_OWN_CONDITIONS, *without_device) if kind not in said]
        raise_alarms(self._events, scope.slot, changes)
        if not self._reporter.pass_over(scope, changes, drop):
            this.again(soon)
        expiry = next_expiry(scope.slot.status, self._settings)
        if expiry is not None:
            this.again(max(expiry, soon))


def _rules_of_nobody(scope: SlotScope) -> Group:
    """Defaults for a slot that leaves after its pool: its machine still is drained and switched off."""
    return Group.from_json({"metadata": {"name": scope.slot.group, "namespace": scope.slot.namespace}, "spec": {}})
