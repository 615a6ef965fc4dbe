"""The shutdown of a machine that nobody wants: the write order from the lock to a released shutdown Job.

`step` is called by every pass over the slot while the law asks for a shutdown, and does what can be done now. What it
has done stands on objects (lock, sequence number, taint, counter, Job), so any pass of any process goes on from there.
What becomes of the released Job is the business of `shutdown_end`, and whether the machine is off that of observation.

It is one write order, and long because each step of it says what it leaves behind and what takes it back.
Source: model sections 4 (attempts) and 6 (Shutdown); state management, "A shutdown Job that succeeded …".
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, Node, SlotCondition
from homelab_autoscaler.claim.job_identity import asked_by
from homelab_autoscaler.claim.standstill import LONGEST_FREEZE
from homelab_autoscaler.lifecycle import events, owed, waits
from homelab_autoscaler.lifecycle.clearing import drain_limit, drain_since
from homelab_autoscaler.lifecycle.job_spec import build_job, shutdown_job_name
from homelab_autoscaler.lifecycle.jobs import ForeignJobError, released_by_us
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger, next_attempt
from homelab_autoscaler.lifecycle.lock import LockKind, read_lock
from homelab_autoscaler.lifecycle.machine import Event, NodeMachine
from homelab_autoscaler.lifecycle.mended import sequence
from homelab_autoscaler.lifecycle.node_marks import undrain_patch
from homelab_autoscaler.lifecycle.power_command import command
from homelab_autoscaler.lifecycle.refusals import Place
from homelab_autoscaler.lifecycle.shutdown_end import slot_now, soon
from homelab_autoscaler.lifecycle.which_machine import WHAT_ENDS_IT
from homelab_autoscaler.phase import Operation, state
from homelab_autoscaler.power.order import Way
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import Job
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.lifecycle.clearing import NodeClearing, Uncleared
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.job_spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.refusals import Refusals
    from homelab_autoscaler.lifecycle.release import Releaser
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import EventRecorder
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_TERMINATING: Final = "NamespaceTerminating"
"""Kubernetes' word for why nothing can be created, and ours for why a delete is parked."""


@dataclass(frozen=True, slots=True)
class ShutdownStep:
    """What a step came to.

    Attributes:
        again_at: when the next step is due; None when only an event can bring the shutdown further.
        conditions: of the slot: why a shutdown that is asked for does not run.
    """

    again_at: datetime | None = None
    conditions: tuple[Condition, ...] = ()


@dataclass(frozen=True, slots=True)
class _Opened:
    """A sequence number that a shutdown works under.

    Attributes:
        slot: as it is after the lock was taken.
        ledger: as it is on the slot.
        sequence: the number.
        attempt: to be counted once the Job is made, and before it can run.
    """

    slot: Node
    ledger: ShutdownLedger
    sequence: int
    attempt: int


class Shutdown:
    """Drains machines and switches them off."""

    def __init__(
        self,
        *,
        claims: ClaimRecorder,
        locks: Locks,
        jobs: Jobs,
        releaser: Releaser,
        marks: NodeMarks,
        clearing: NodeClearing,
        recorder: EventRecorder,
        settings: Settings,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
        refusals: Refusals,
        pods: JobPods,
    ) -> None:
        self._claims = claims
        self._locks = locks
        self._jobs = jobs
        self._releaser = releaser
        self._marks = marks
        self._clearing = clearing
        self._events = recorder
        self._settings = settings
        self._options = options
        self._pool_nodes = pool_nodes
        self._refusals = refusals
        self._pods = pods

    def step(self, scope: SlotScope) -> ShutdownStep:
        """Bring the shutdown that the law asks for as far as it goes now.

        Raises:
            LockRefusedError: another operation owns the slot; nothing was written.
            ConflictError: an object changed under a write; the next pass decides anew.
            ApiError: the Job would be refused (`refused`); nothing was written, or it was taken back.
        """
        refused = self._refusal(scope)
        if refused is not None:
            return refused
        if self._jobs.stop_strays(scope.slot):
            return ShutdownStep(soon(scope, self._settings))
        if self._begins_in_vain(scope):
            return ShutdownStep(soon(scope, self._settings))
        stranded = self._rehearse(scope)
        if stranded is not None:
            return stranded
        opened = self._take_lock(scope)
        left = opened.ledger.left_since
        uncleared = self._clearing.step(scope, opened.ledger.drain_since, told=left is not None)
        if uncleared is None:
            uncleared = self._clearing.detached(scope, left)
        if uncleared is None:
            opened, uncleared = self._overlooked(scope, opened)
        if uncleared is not None:
            self._refusals.worked_towards()
            self._keep_start(opened, uncleared.detaching_since)
            return _waits(uncleared)
        outcome = ShutdownStep()

        def work() -> None:
            nonlocal outcome
            outcome = self._command(scope, opened)

        NodeMachine(state(scope.law_input())).fire(Event.SHUTDOWN_NODE, work)
        return outcome

    def resume(self, scope: SlotScope, job: Job) -> ShutdownStep:
        """Finish the shutdown whose suspended Job an earlier try left: drain, second read, then release or delete.

        That the drain was done is a fact of an earlier moment, and maybe of an earlier process. A Job that the slot
        does not remember, because somebody took its ledger off meanwhile, is entered before it can run.
        """
        rests = self._releaser.rests_until(job, scope.now)
        if rests is not None:
            return ShutdownStep(rests)
        marks = {}
        if scope.ledger.job_name != job.name:
            window = timedelta(seconds=self._settings.flapping_window)
            asker = scope.owner.uid if scope.owner else ""
            entered = scope.ledger.opened(scope.now, window, job.name, asker)
            entered = entered.draining(drain_since(scope), drain_limit(scope))
            marks = {names.ANNOTATION_SHUTDOWN_LEDGER: entered.text()}
        kept = owed.with_finalizer(scope.slot)
        slot = self._locks.acquire(scope.slot, LockKind.SCALE_DOWN, marks, finalizers=kept)
        following = self._next_attempt(scope, scope.ledger)
        scope = self._count(scope, slot, job.name, 1 if isinstance(following, datetime) else following)
        protection = self._protection(scope)
        if protection is not None:
            self._jobs.delete(job)
            self._uncount(scope, job.name)
            return protection
        uncleared = self._clearing.step(scope, drain_since(scope))
        if uncleared is not None:
            self._jobs.delete(job)
            self._uncount(scope, job.name)
            return _waits(uncleared)
        return self._release(scope, job)

    def abort(self, scope: SlotScope, because: str = "") -> None:
        """The machine is not to go off any more, before its Job ran: take back cordon, taint and lock.

        A refusal of the first keeps nobody from the rest: the readiness gate tries it again, and says what it meets.
        """
        refusal = None
        if scope.node is not None:
            _, refusal = self._marks.attempt(scope.node, undrain_patch(scope.node))
        self.close(scope)
        text = because or f"machine {scope.slot.name} is wanted again"
        self._events.event(scope.slot, "Normal", events.SHUTDOWN_ABORTED, text)
        if refusal is not None and scope.node is not None:
            text = f"node {scope.node.name} stays cordoned: {refusal.message}"
            self._events.event(scope.slot, "Warning", events.UNCORDON_REFUSED, text)

    def stand_still(self, scope: SlotScope) -> None:
        """Nothing of the pool is drained now: a drain that is under way stops where it is.

        Cordon and taint stay. Its time is counted anew when it goes on, which is written now: an end that lies ahead is
        none (`drain_since`), so that neither a crash nor an early end of the standstill makes it shorter.
        """
        stands = scope.standstill
        if stands is None or not scope.ledger.open or drain_since(scope) is None:
            return
        ledger = scope.ledger.standing_still(stands.until or scope.now.replace(microsecond=0) + LONGEST_FREEZE)
        self._locks.acquire(scope.slot, LockKind.SCALE_DOWN, {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.text()})

    def close(self, scope: SlotScope, job_name: str = "") -> None:
        """Give the lock back; the shutdown that was open is over, and nothing of it was asked of the machine.

        A shutdown with another Job than the one that is named, if one is, goes on.
        """
        slot = slot_now(self._locks, scope)
        ledger = ShutdownLedger.read(slot)
        if job_name and ledger.open and ledger.job_name != job_name:
            return
        self._locks.finish(slot, {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.closed().text()} if ledger.open else {})

    def without_pod(self, scope: SlotScope) -> datetime | None:
        """Take a released shutdown back whose pods are refused: no machine was asked for anything.

        Asked by the slot's own pass: it must not meet a Job that is gone and a ledger that does not know why.

        Returns:
            When to ask for the Job's pod, or to look again; None when there is nothing to wait for.
        """
        job = next(iter(scope.unfinished(names.JOB_TYPE_SHUTDOWN)), None)
        if job is None or job.marked or not released_by_us(job):
            return None
        place = Place(*scope.key)
        self._refusals.pod_awaited()
        if job.status.active:
            self._refusals.pod_made(place)
        words = self._pods.refused(job, scope.now)
        if words:
            self._refusals.pod_refused(place, job.name, words)
            self._take_back(scope, job.name, words)
            return soon(scope, self._settings)
        due = self._pods.due_at(job, scope.now)
        poll = scope.now + timedelta(seconds=self._settings.monitor_poll)
        return due if due is None or due > scope.now else poll

    # --- may it run? --------------------------------------------------------------------------------------------

    def _refusal(self, scope: SlotScope) -> ShutdownStep | None:
        rests = self._refusals.resting(Place(*scope.key), scope.now)
        if rests is None and scope.owner is not None and scope.found_nobody(scope.owner):
            # Its claim has had its one try, and is about to end.
            rests = scope.now + timedelta(seconds=self._settings.finalizer_poll)
        if rests is not None:
            return ShutdownStep(rests)
        if scope.which.wrong:
            return self._someone_elses(scope)
        protection = self._protection(scope)
        if protection is not None:
            return protection
        ledger = ShutdownLedger.read(scope.slot)
        if self._reusable(scope, ledger):
            return None
        until = ledger.flapping_until(scope.now, self._settings)
        if until is not None:
            window = format_duration(timedelta(seconds=self._settings.flapping_window))
            text = f"{len(ledger.releases)} shutdowns within {window}: pausing until {format_time(until)}"
            self._events.event(scope.slot, "Warning", events.POWER_FLAPPING, text)
            flapping = condition(SlotCondition.POWER_FLAPPING, True, events.POWER_FLAPPING, text)
            return ShutdownStep(until, (flapping,))
        attempt = self._next_attempt(scope, ledger)
        return self._spent(scope, attempt) if isinstance(attempt, datetime) else None

    def _someone_elses(self, scope: SlotScope) -> ShutdownStep:
        """Another slot's machine answers under this node name: what is done by that name would be done to it.

        Whether a script goes by the name cannot be known, since every script is told it. So none is released.
        """
        if scope.node is not None and undrain_patch(scope.node):
            self.abort(scope, scope.which.wrong)  # A drain of this slot's own machine had begun under the name.
        text = f"{scope.which.wrong}: nothing is drained or switched off by the name of this node. {WHAT_ENDS_IT}"
        if scope.owner is not None:
            self._claims.conditions(
                scope.owner, condition(ClaimCondition.NEEDS_HUMAN, True, SlotCondition.WRONG_MACHINE, text)
            )
        human = condition(SlotCondition.NEEDS_HUMAN, True, SlotCondition.WRONG_MACHINE, text)
        return ShutdownStep(conditions=(human,))

    def _protection(self, scope: SlotScope) -> ShutdownStep | None:
        protected = self._clearing.protected(scope)
        if not protected:
            return None
        if scope.node is not None and undrain_patch(scope.node):
            self.abort(scope, protected)  # It was not protected when the drain began.
        self._events.event(scope.slot, "Warning", events.NODE_PROTECTED, protected)
        if scope.owner is not None:
            self._claims.conditions(scope.owner, condition(ClaimCondition.PROTECTED, True, "NodeProtected", protected))
        return ShutdownStep(conditions=(condition(SlotCondition.PROTECTED, True, "NodeProtected", protected),))

    def _spent(self, scope: SlotScope, until: datetime) -> ShutdownStep:
        owner = scope.owner
        said = scope.ledger.said
        suspect = "the shutdown script" if scope.slot.spec.shutdown_pod_spec else "what its slot says under power"
        text = (
            f"{self._settings.max_attempts} shutdown Jobs did not switch machine {scope.slot.name} off"
            f"{f' ({said})' if said else ''}: pausing until {format_time(until)}; "
            f"check {suspect}, or switch it off by hand"
        )
        self._events.event(owner or scope.slot, "Warning", events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, text)
        if owner is not None:
            self._claims.conditions(
                owner, condition(ClaimCondition.NEEDS_HUMAN, True, events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, text)
            )
        human = condition(SlotCondition.NEEDS_HUMAN, True, events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, text)
        return ShutdownStep(until, (human,))

    def _stranded(self, scope: SlotScope, owner: NodeClaim | None) -> ShutdownStep:
        """No Job can be created any more, so nobody but a person can switch the machine off, or give it up."""
        text = (
            f"namespace {scope.slot.namespace} is being deleted, so no Job can switch machine {scope.slot.name} off: "
            f"do it by hand, or annotate slot and claim with {names.ANNOTATION_ABANDON} and their uid"
        )
        human = ClaimCondition.NEEDS_HUMAN
        slot = slot_now(self._locks, scope)
        ledger = ShutdownLedger.read(slot)
        if not ledger.open or ledger.asker != (owner.uid if owner else ""):
            opened = self._take_lock(scope)
            slot, ledger = opened.slot, opened.ledger
        if not ledger.lost:
            # No shutdown can be tried: silence alone tells from here on that a person switched the machine off.
            marks = {names.ANNOTATION_SHUTDOWN_LEDGER: replace(ledger, lost=_TERMINATING).text()}
            self._locks.acquire(slot, LockKind.SCALE_DOWN, marks)
        if owner is not None:
            self._claims.conditions(owner, condition(human, True, _TERMINATING, text))
        again = scope.now + timedelta(seconds=self._settings.finalizer_poll)
        return ShutdownStep(again, (condition(SlotCondition.NEEDS_HUMAN, True, _TERMINATING, text),))

    def _next_attempt(self, scope: SlotScope, ledger: ShutdownLedger) -> int | datetime:
        owner = scope.owner
        attempts = owner.status.shutdown_attempts if owner else ledger.attempts
        last = owner.status.last_shutdown_attempt_at if owner else ledger.last_attempt_at
        return next_attempt(attempts, last, scope.now, self._settings)

    # --- the write order ----------------------------------------------------------------------------------------

    def _take_lock(self, scope: SlotScope) -> _Opened:
        """Take the lock with the next sequence number, or go on with the one that is open.

        The start of the drain is written in the same patch, and with it the claim's own limit: from then on no hand and
        no crash moves its end to a later time.
        """
        slot, owner = scope.slot, scope.owner
        ledger = ShutdownLedger.read(slot)
        current = sequence(slot)
        following = self._next_attempt(scope, ledger)
        attempt = 1 if isinstance(following, datetime) else following
        kept = owed.with_finalizer(slot)
        if self._reusable(scope, ledger):
            begun = ledger.draining(self._drain_start(scope, drain_since(scope)), drain_limit(scope))
            beside = {names.ANNOTATION_SHUTDOWN_LEDGER: begun.text()} if begun != ledger else {}
            slot = self._locks.acquire(slot, LockKind.SCALE_DOWN, beside, finalizers=kept)
            return _Opened(slot, begun, current, attempt)
        name = shutdown_job_name(slot, current + 1)
        window = timedelta(seconds=self._settings.flapping_window)
        start = self._drain_start(scope, self._since_earlier(scope, ledger))
        ledger = ledger.opened(scope.now, window, name, owner.uid if owner else "").draining(start, drain_limit(scope))
        slot = self._locks.acquire(
            slot,
            LockKind.SCALE_DOWN,
            {names.ANNOTATION_SHUTDOWN_SEQ: str(current + 1), names.ANNOTATION_SHUTDOWN_LEDGER: ledger.text()},
            finalizers=kept,
        )
        return _Opened(slot, ledger, current + 1, attempt)

    def _keep_start(self, opened: _Opened, detaching_since: datetime | None) -> None:
        """Keep since when volumes are waited for: a restart must not make that wait longer."""
        if detaching_since is not None and opened.ledger.left_since != detaching_since:
            text = opened.ledger.detaching(detaching_since).text()
            self._locks.acquire(opened.slot, LockKind.SCALE_DOWN, {names.ANNOTATION_SHUTDOWN_LEDGER: text})

    def _overlooked(self, scope: SlotScope, opened: _Opened) -> tuple[_Opened, Uncleared | None]:
        """Clear what only the API server shows, as long as the cache of nodes is behind, before there is a Job.

        The second read would find it, and send each Job back to a drain that sees nothing to do.
        """
        live = self._releaser.look(scope)
        if live is None or not self._clearing.objection(live):
            return opened, None
        since = opened.ledger.drain_since
        if since is None:
            since = scope.now.replace(microsecond=0)
            ledger = opened.ledger.draining(since, drain_limit(live))
            marks = {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.text()}
            opened = replace(opened, ledger=ledger, slot=self._locks.acquire(opened.slot, LockKind.SCALE_DOWN, marks))
        seen = replace(scope, node=live.node, pulse=live.pulse)
        return opened, self._clearing.step(seen, since, told=opened.ledger.left_since is not None)

    def _drain_start(self, scope: SlotScope, since: datetime | None) -> datetime | None:
        """When the drain began: now, for one that is due and has not begun."""
        return scope.now.replace(microsecond=0) if since is None and scope.drain_due else since

    def _since_earlier(self, scope: SlotScope, ledger: ShutdownLedger) -> datetime | None:
        """Since when the asker is drained for, if this sequence number follows one of its own.

        A claim that was withdrawn is so for good. A machine that nobody asked for may have been wanted in between: only
        the Job of its last attempt says that it was not.
        """
        if scope.owner is None and not any(job.name == ledger.job_name for job in scope.jobs):
            return None
        return drain_since(scope)

    def _reusable(self, scope: SlotScope, ledger: ShutdownLedger) -> bool:
        """Whether the present sequence number is open: locked for a shutdown of this asker whose Job was never seen.

        A Job is counted once it exists: one that was counted and is missing has come and gone, and may have sent its
        command. It is not made again.
        """
        owner = scope.owner
        lock = read_lock(scope.slot)
        current = sequence(scope.slot)
        if lock is None or lock.kind != LockKind.SCALE_DOWN or not current:
            return False
        name = shutdown_job_name(scope.slot, current)
        if (ledger.job_name, ledger.asker) != (name, owner.uid if owner else ""):
            return False
        if any(job.name == name for job in scope.jobs):
            return False
        if owner is not None:
            return owner.status.shutdown_job_name != name
        return ledger.counted_job != name

    def _begins_in_vain(self, scope: SlotScope) -> bool:
        """Whether a drain that is about to begin is asked for by an old view only; then nothing is written."""
        node, owner = scope.node, scope.owner
        if node is None or not scope.drain_due or drain_since(scope) is not None:
            return False
        because = self._releaser.objection(scope, Operation.SHUTDOWN_NODE, owner.uid if owner else "")
        if because:
            text = f"the drain of node {node.name} did not begin: {because}"
            self._events.event(scope.slot, "Normal", events.SCALE_DOWN_DEFERRED, text)
        return bool(because)

    def _rehearse(self, scope: SlotScope) -> ShutdownStep | None:
        """Before anything is done to a machine: would its shutdown Job be taken? Once for each sequence number.

        What follows from a no is told by the pass; a namespace that is going has an exit of its own.
        """
        slot, owner = scope.slot, scope.owner
        ledger = ShutdownLedger.read(slot)
        begun = self._reusable(scope, ledger)
        if begun and not ledger.lost:
            return None
        try:
            body = self._body(slot, owner, shutdown_job_name(slot, sequence(slot) + (not begun)))
            self._jobs.rehearse(body, (owner or slot).uid)
        except ForeignJobError as error:
            return self._name_taken(scope, error)
        except ForbiddenError as error:
            if not error.namespace_terminating:
                raise
            return self._stranded(scope, owner)
        return None

    def _name_taken(self, scope: SlotScope, error: ForeignJobError) -> ShutdownStep:
        self._events.event(scope.slot, "Warning", events.JOB_NAME_TAKEN, str(error))
        again = scope.now + timedelta(seconds=self._settings.finalizer_poll)
        return ShutdownStep(again, (waits.job_name_taken(str(error)),))

    def _body(self, slot: Node, owner: NodeClaim | None, name: str) -> JsonObject:
        return build_job(
            name,
            names.JOB_TYPE_SHUTDOWN,
            slot,
            owner,
            command(slot, Way.OFF, self._options.driver_image()),
            self._options,
            self._pool_nodes(),
        )

    def _take_back(self, scope: SlotScope, job_name: str, why: str) -> None:
        """Something was refused after the drain: nothing of it is counted, and the machine goes on as before.

        Cordon and taint first: they are what keeps the pool's pods away. A crash in between leaves the sequence number
        open, and the next pass meets the same refusal. A refusal in here keeps nothing from the rest.
        """
        self._refusals.taken_back()
        if scope.node is not None:
            self._marks.reopen(scope.node.name)
        if scope.owner is not None:
            try:
                self._claims.uncount_shutdown(scope.owner, job_name)
            except ApiError as error:
                log.warning("attempt not taken back", slot=scope.slot.name, job=job_name, error=str(error))
        try:
            slot = self._locks.present(scope.slot)
        except NotFoundError:
            return
        ledger = ShutdownLedger.read(slot).never_made(job_name)
        self._locks.release(slot, {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.text()})
        self._events.event(scope.slot, "Normal", events.SHUTDOWN_ABORTED, f"Job {job_name}: {why}")

    def _command(self, scope: SlotScope, opened: _Opened) -> ShutdownStep:
        slot, owner = opened.slot, scope.owner
        name = shutdown_job_name(slot, opened.sequence)
        body = self._body(slot, owner, name)
        try:
            job = self._jobs.ensure(body, (owner or slot).uid)
        except ForeignJobError as error:
            return self._name_taken(scope, error)
        except ApiError as error:
            if error.namespace_terminating:
                return self._stranded(scope, owner)
            if error.refused:
                self._take_back(scope, name, error.message)
            raise
        try:
            scope = self._count(scope, opened.slot, name, opened.attempt)
        except ApiError as error:
            if error.refused:
                self._jobs.delete(job)
                self._take_back(scope, name, error.message)
            raise
        return self._release(scope, job) if job.suspended else ShutdownStep()

    def _count(self, scope: SlotScope, slot: Node, job_name: str, attempt: int) -> SlotScope:
        """Record that the Job exists, before it can run: whoever finds it gone knows that it may have sent its command.

        Returns:
            The scope with what was written.
        """
        owner = scope.owner
        if owner is not None:
            if owner.status.shutdown_job_name == job_name:
                return scope
            counted = self._claims.count_shutdown(owner, attempt, job_name)
            return replace(scope, claims=tuple(counted if one.uid == counted.uid else one for one in scope.claims))
        ledger = ShutdownLedger.read(slot)
        if ledger.job_name == job_name and ledger.counted_job != job_name:
            marks = {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.attempted(scope.now, attempt).text()}
            self._locks.acquire(slot, LockKind.SCALE_DOWN, marks)
        return scope

    def _release(self, scope: SlotScope, job: Job) -> ShutdownStep:
        owner = scope.owner
        asker = owner.uid if owner is not None and asked_by(job, owner.uid) else ""
        try:
            verdict = self._releaser.release(scope, job, Operation.SHUTDOWN_NODE, asker)
        except ApiError as error:
            if error.refused:
                self._jobs.delete(job)
                self._take_back(scope, job.name, error.message)
            raise
        if verdict.again_at is not None:
            return ShutdownStep(verdict.again_at)
        if not verdict.released:
            self._events.event(
                scope.slot, "Normal", events.SCALE_DOWN_DEFERRED, f"Job {job.name} was not released: {verdict.because}"
            )
            if verdict.withdrawn:
                self.abort(scope, verdict.because)
            elif verdict.uncleared:
                self._uncount(scope, job.name)
            elif verdict.outdated:
                self._uncount(scope, job.name)
                self._jobs.delete(job)
            return ShutdownStep(soon(scope, self._settings))
        self._events.event(scope.slot, "Normal", events.SHUTDOWN_STARTED, f"Job {job.name} asked the machine to stop")
        return ShutdownStep()

    def _uncount(self, scope: SlotScope, job_name: str) -> None:
        """The Job was deleted before it was released: it was no attempt, and its name is free for the next try."""
        if scope.owner is not None:
            self._claims.uncount_shutdown(scope.owner, job_name)
            return
        slot = self._locks.present(scope.slot)
        ledger = ShutdownLedger.read(slot)
        if ledger.counted_job == job_name:
            beside = {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.unattempted().text()}
            self._locks.acquire(slot, LockKind.SCALE_DOWN, beside)


def _waits(uncleared: Uncleared) -> ShutdownStep:
    return ShutdownStep(uncleared.again_at, uncleared.conditions)
