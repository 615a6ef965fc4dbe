"""The boot of a machine: the write order from a pending claim to a released startup Job, and what follows the Job.

Every step can be the last one of a process: names are deterministic, so a repeat finds what the first try wrote, and
`begin` run again from any point does the rest. The power-on is asked for once, by the release.
Source: model section 6 (Boot, Ready), section 3 (row 4).

It is one write order, and long because each step says what it leaves behind; the readiness gate is the next file.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.control_plane import is_control_plane
from homelab_api.core import Job
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import Call, ClaimCondition, ClaimPhase, NodeClaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import in_boot_window, not_asked_yet
from homelab_autoscaler.claim.job_identity import asked_by, job_type, slot_name
from homelab_autoscaler.lifecycle import events, owed, succession, waits
from homelab_autoscaler.lifecycle.gate import GateStart
from homelab_autoscaler.lifecycle.job_pods import Ran
from homelab_autoscaler.lifecycle.job_spec import build_job, startup_job_name
from homelab_autoscaler.lifecycle.jobs import ForeignJobError, counts_from, unreleased
from homelab_autoscaler.lifecycle.lock import LockKind, LockRefusedError
from homelab_autoscaler.lifecycle.machine import Event, NodeMachine
from homelab_autoscaler.lifecycle.power_command import command
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.lifecycle.refusals import Place
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.lifecycle.waits import OperationWaitsError
from homelab_autoscaler.phase import MachineState, Operation, going, state, waits_for
from homelab_autoscaler.power.order import Way
from homelab_autoscaler.runtime import ApiError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.lifecycle.device_says import DeviceSays
    from homelab_autoscaler.lifecycle.gate import ReadinessGate
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.job_spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.pulse import KubeletPulse
    from homelab_autoscaler.lifecycle.refusals import Refusals
    from homelab_autoscaler.lifecycle.release import Releaser, Verdict
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.succession import Legacy
    from homelab_autoscaler.lifecycle.unasked import Unasked
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings


class Boot:
    """Starts machines, and follows their startup Jobs to the readiness gate."""

    def __init__(
        self,
        *,
        client: Client,
        claims: ClaimRecorder,
        locks: Locks,
        jobs: Jobs,
        releaser: Releaser,
        marks: NodeMarks,
        pulse: KubeletPulse,
        gate: ReadinessGate,
        recorder: EventRecorder,
        settings: Settings,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
        pods: JobPods,
        refusals: Refusals,
        unasked: Unasked,
        says: DeviceSays,
    ) -> None:
        self._says = says
        self._client = client
        self._claims = claims
        self._locks = locks
        self._jobs = jobs
        self._releaser = releaser
        self._marks = marks
        self._pulse = pulse
        self._gate = gate
        self._events = recorder
        self._settings = settings
        self._options = options
        self._pool_nodes = pool_nodes
        self._pods = pods
        self._refusals = refusals
        self._unasked = unasked

    def begin(self, scope: SlotScope, claim: NodeClaim, adopting: Job | None = None) -> datetime | None:
        """Fire StartNode for the claim, or finish the StartNode that an earlier try began.

        Args:
            scope: of the pass.
            claim: the owner, pending; or booting with `adopting`.
            adopting: the suspended startup Job that an earlier try left.

        Returns:
            When to try again, None when the boot is under way or was withdrawn.

        Raises:
            LockRefusedError: another operation owns the slot; nothing was written.
            OperationWaitsError: something else has to go first.
            ConflictError: an object changed under a write; the next pass decides anew.
        """
        value = scope.law_input(releasing=adopting.uid if adopting else "")
        wait = self._releaser.rests_until(adopting, scope.now) if adopting else None
        if wait is not None:
            return wait

        def work() -> None:
            nonlocal wait
            wait = self._commit(scope, claim)

        NodeMachine(state(value)).fire(Event.START_NODE, work)
        return wait

    def _commit(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        try:
            present = self._client.get(NodeClaim, claim.name, claim.namespace)
        except NotFoundError:
            return None
        if present.uid != claim.uid or not present.wants_machine or present.phase is ClaimPhase.READY:
            return None
        if succession.expected(scope):
            known = self._releaser.look(scope)
            if known is None or succession.running(known) is not None:
                return scope.now + timedelta(seconds=self._settings.drain_pass)
            legacy = succession.left_by(known, self._settings)
            if legacy is not None:
                return self._take_over(scope, present, legacy)
        waits_for_node = self._await_departure(scope)
        if waits_for_node is not None:
            return waits_for_node
        return self._ask(scope, present)

    def _ask(self, scope: SlotScope, present: NodeClaim) -> datetime | None:
        name = startup_job_name(present.name, present.uid)
        try:
            known = self._jobs.check_name(name, present.namespace, present.uid)
        except ForeignJobError as error:
            raise self._name_taken(scope, error) from error
        slot = self._lock(scope, present)
        if not known and owed.commitment(scope.slot, present.uid, scope.now):
            self._unasked.committed(scope.key, present.uid)
        present = self._finalize(present)
        self._clear_stale_node(scope)
        body = build_job(
            name,
            names.JOB_TYPE_STARTUP,
            slot,
            present,
            command(slot, Way.ON, self._options.driver_image()),
            self._options,
            self._pool_nodes(),
        )
        try:
            job = self._made(scope, body, present.uid)
        except ForeignJobError as error:
            self._locks.release(scope.slot, owed.nothing_asked(slot, present.uid))
            raise self._name_taken(scope, error) from error
        if present.phase is ClaimPhase.PENDING:
            present = self._claims.move(
                present,
                ClaimPhase.BOOTING,
                Reason.STARTUP_JOB_CREATED,
                jobName=name,
                nodeName=scope.slot.spec.kubernetes_node_name,
            )
        elif not_asked_yet(present):
            present = self._claims.asked_again(present, name, scope.slot.spec.kubernetes_node_name)
        if job.suspended:
            verdict = self._released(scope, slot, job, present)
            if not verdict.released:
                return verdict.again_at
        self._claims.committed(present, _asked(name, scope.slot.name), power_requested=True)
        return None

    def _take_over(self, scope: SlotScope, claim: NodeClaim, legacy: Legacy) -> datetime | None:
        """The machine was asked already, for a claim that this one superseded: go on from there, without a command.

        Write order: lock and debt, finalizer, then the claim's move with all that says what it waits for. A crash
        before the move leaves a pending claim, and the next pass takes the same step or, if the machine's time to
        register is over by then, asks it anew.
        """
        self._unasked.forget(scope.key)
        self._lock(scope, claim)
        present = self._finalize(claim)
        text = f"{_asked(legacy.job.name, scope.slot.name)}, for claim {legacy.claim.name}, which this one superseded"
        asked = condition(ClaimCondition.MACHINE_COMMITTED, True, "PowerRequested", text)
        node_name = scope.slot.spec.kubernetes_node_name
        if present.phase is ClaimPhase.PENDING:
            self._claims.move(
                present,
                ClaimPhase.BOOTING,
                Reason.STARTUP_JOB_CREATED,
                text,
                conditions=[asked],
                jobName=legacy.job.name,
                nodeName=node_name,
                powerRequestedAt=format_time(legacy.asked_at),
            )
        else:
            present = self._claims.asked_again(present, legacy.job.name, node_name)
            self._claims.committed(present, text, power_requested=True, at=legacy.asked_at)
        return None

    def _made(self, scope: SlotScope, body: JsonObject, claim_uid: str) -> Job:
        """The startup Job. Only of one that was refused is it certain that it is not there."""
        try:
            job = self._jobs.ensure(body, claim_uid)
        except ApiError as error:
            if not error.refused:
                self._unasked.forget(scope.key)
            raise
        self._unasked.forget(scope.key)
        return job

    def _name_taken(self, scope: SlotScope, error: ForeignJobError) -> OperationWaitsError:
        self._events.event(scope.slot, "Warning", events.JOB_NAME_TAKEN, str(error))
        again = scope.now + timedelta(seconds=self._settings.finalizer_poll)
        return OperationWaitsError(waits.job_name_taken(str(error)), again)

    def _lock(self, scope: SlotScope, claim: NodeClaim) -> Node:
        """Lock, debt and finalizer of the slot in one write, before anything can be asked of the machine."""
        marks = owed.commitment(scope.slot, claim.uid, scope.now)
        return self._locks.acquire(scope.slot, LockKind.SCALE_UP, marks, finalizers=owed.with_finalizer(scope.slot))

    def _released(self, scope: SlotScope, slot: Node, job: Job, claim: NodeClaim) -> Verdict:
        verdict = self._releaser.release(scope, job, Operation.START_NODE, claim.uid)
        if verdict.released or verdict.again_at is not None:
            return verdict
        text = f"Job {job.name} was not released: {verdict.because}"
        self._events.event(scope.slot, "Normal", events.SCALE_UP_DEFERRED, text)
        never_ran = verdict.never_ran
        if verdict.early or verdict.outdated:
            # The claim first: a death in between leaves a Job that the next pass takes up, and asks about anew.
            self._claims.not_asked(claim, f"Job {job.name} was taken back: {verdict.because}")
            never_ran = self._jobs.withdraw(job, spare_released=verdict.early)
        if verdict.withdrawn or verdict.outdated or never_ran:
            self._locks.release(scope.slot, owed.nothing_asked(slot, claim.uid) if never_ran else None)
        return verdict

    def _finalize(self, claim: NodeClaim) -> NodeClaim:
        """From here on a delete of the claim is a request to switch the machine off, not the end of the object."""
        if claim.committed:
            return claim
        finalizers = [*claim.metadata.finalizers, names.FINALIZER_MACHINE]
        metadata = {"uid": claim.uid, "resourceVersion": claim.metadata.resource_version, "finalizers": finalizers}
        return self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))

    def _await_departure(self, scope: SlotScope) -> datetime | None:
        """When to look again at a node object that is on its way out; None if there is none and the boot may begin.

        A kubelet that boots now would take the object over, and not register again once it is gone: a machine that
        is on and that nobody sees. So it is asked to go before anything else is begun, and nothing is switched on
        until those whose finalizers it carries have let it go. Its end wakes the slot.
        """
        node = scope.node
        if node is None:
            return None
        if not node.marked:
            if not node.metadata.finalizers or not self._is_stale(scope, node) or not self._deleted(scope, node):
                return None
            text = f"node {node.name} of an earlier boot was asked to go: {waits_for(node)}"
            self._events.event(scope.slot, "Normal", events.NODE_DELETION_WAITS, text)
            return scope.now + timedelta(seconds=self._settings.drain_pass)
        text = f"machine {scope.slot.name} is not switched on yet: {going(node)}"
        self._events.event(scope.slot, "Normal", events.SCALE_UP_DEFERRED, text)
        raise OperationWaitsError(waits.node_leaves(text), scope.now + timedelta(seconds=self._settings.idle_resync))

    def _is_stale(self, scope: SlotScope, node: CoreNode) -> bool:
        """Whether the node object is of an earlier boot, and ours to delete.

        Only while the kubelet behind it is silent: one that lives would not register again.
        """
        group = scope.group
        if group is None or scope.slot.keeps_node(group) or is_control_plane(node) or scope.which.wrong:
            return False
        return scope.power is PowerState.OFF and self._pulse.read(node, closely=True) is Pulse.SILENT

    def _clear_stale_node(self, scope: SlotScope) -> None:
        """Delete the node object of an earlier boot: reused, it comes back old, tainted and cordoned."""
        node = scope.node
        if node is not None and self._is_stale(scope, node) and self._deleted(scope, node):
            self._events.event(
                scope.slot, "Normal", events.STALE_NODE_DELETED, f"node {node.name} of an earlier boot was deleted"
            )

    def _deleted(self, scope: SlotScope, node: CoreNode) -> bool:
        """Delete the node object; False where the API server does not allow it: then the machine takes it over."""
        try:
            self._marks.delete(node)
        except ApiError as error:
            if not error.refused:
                raise
            text = f"node {node.name} of an earlier boot could not be deleted, and is used again: {error.message}"
            self._events.event(scope.slot, "Warning", events.NODE_DELETE_REFUSED, text)
            return False
        return True

    def follow(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """One step of the monitor: from the released Job to the gate's answer.

        Returns:
            When to look again at the latest; None when this boot needs no monitor any more.
        """
        group = scope.group
        if group is None:
            return scope.now + timedelta(seconds=self._settings.monitor_poll)
        before = succession.running(scope)
        if before is not None:
            return self._await_predecessor(scope, before)
        job = next((job for job in scope.jobs if _is_startup(job) and _serves(job, claim)), None)
        if job is not None and not job.suspended and claim.status.power_requested_at is None:
            asked_at = counts_from(job, scope.now)
            told = _asked(job.name, scope.slot.name)
            claim = self._claims.committed(claim, told, power_requested=True, at=asked_at)
        if job is not None and not (job.finished and job.succeeded):
            return self._judge_failed(scope, claim, job) if job.failed else self._await_job(scope, claim, job)
        if claim.phase is ClaimPhase.PENDING:
            return self._take_up_running(scope, claim)
        if not_asked_yet(claim) and scope.power is PowerState.OFF:
            return None  # The slot's pass tries it again.
        return self._to_the_gate(scope, claim, group, job)

    def _to_the_gate(self, scope: SlotScope, claim: NodeClaim, group: Group, job: Job | None) -> datetime | None:
        if job is None:
            claim = self._miss(scope, claim)
            return self._gate.step(scope, claim, group, GateStart(claim.status.started_at or scope.now))
        self._says.hear(scope, job)
        ended = ended_at(job) or scope.now
        asked = job.status.start_time or claim.status.power_requested_at or claim.status.started_at or ended
        if not asked_by(job, claim.uid) and claim.status.started_at is not None:
            # Taken over: this claim has as much time as any other, from when it began to wait.
            ended, asked = max(ended, claim.status.started_at), max(asked, claim.status.started_at)
        return self._gate.step(scope, claim, group, GateStart(ended, asked, lambda: self._said(job)))

    def _said(self, job: Job) -> str:
        """What the power driver of a Job that succeeded said last; "" for a script, and when its pod is gone."""
        self._pods.look(job)
        return self._pods.words(job)

    def _judge_failed(self, scope: SlotScope, claim: NodeClaim, job: Job) -> datetime | None:
        """The end of a boot whose Job failed; its pod has a moment to go, since it tells whether it ever ran."""
        self._locks.renew(scope.slot, LockKind.SCALE_UP)  # What is owed is written with the lock, also by a successor.
        ran = self._pods.ran(job, ended_at(job) or scope.now, scope.now)
        if ran is Ran.OPEN:
            return scope.now + timedelta(seconds=self._settings.drain_pass)
        self._says.hear(scope, job)
        failure = job.condition("Failed")
        timeout = failure is not None and failure.reason == "DeadlineExceeded"
        self._fail(scope, claim, job, failure.message if failure else "", timed_out=timeout, ran=ran)
        return None

    def _miss(self, scope: SlotScope, claim: NodeClaim) -> NodeClaim:
        """The startup Job is not there: no verdict, and no second command, but said at once.

        A Job that was released long enough ago to have outlived its TTL went as it should: it succeeded, or its
        failure would have ended the claim.
        """
        name, asked = claim.status.job_name, claim.status.power_requested_at
        if name != startup_job_name(claim.name, claim.uid):
            return claim  # That of a boot that was taken over: its success is why it was.
        known = claim.condition(ClaimCondition.JOB_LOST)
        kept = timedelta(seconds=scope.slot.spec.startup_kept)
        if not name or known is not None or (asked is not None and scope.now >= asked + kept):
            return claim
        try:
            found = self._client.get(Job, name, scope.slot.namespace)
        except NotFoundError:
            found = None
        if found is not None and slot_name(found) == scope.slot.name:
            return claim  # The cache is late.
        text = f"Job {name} is gone, and nobody saw how it ended"
        self._events.event(claim, "Warning", events.JOB_VANISHED, text)
        return self._claims.conditions(claim, lost(events.JOB_VANISHED, text))

    def _await_predecessor(self, scope: SlotScope, job: Job) -> datetime:
        """The startup Job of the claim that this one superseded is under way: it asks for what this one wants.

        The Job controller ends an overdue Job itself; the poll on top is for one that does not.
        """
        self._locks.renew(scope.slot, LockKind.SCALE_UP)
        limit = self._settings.job_timeout_of(scope.slot.spec.startup_timeout)
        until = counts_from(job, scope.now) + timedelta(seconds=limit + self._settings.monitor_poll)
        if scope.now >= until:
            self._jobs.delete(job)
        return max(until, scope.now + timedelta(seconds=self._settings.drain_pass))

    def _await_job(self, scope: SlotScope, claim: NodeClaim, job: Job) -> datetime | None:
        self._locks.renew(scope.slot, LockKind.SCALE_UP)
        if job.status.active:
            self._refusals.pod_made(Place(*scope.key))
        words = self._pods.refused(job, scope.now)
        if words:
            return self._without_pod(scope, claim, job, words)
        target = job.condition("FailureTarget")
        if target is not None or scope.now >= counts_from(job, scope.now) + self._pods.wait:
            self._pods.look(job)  # It may be gone when the Job has failed.
        if target is not None and target.last_transition_time is not None:
            judged = target.last_transition_time + timedelta(seconds=self._settings.job_failure_target_grace)
            if scope.now >= judged:
                ran = self._pods.ran(job, judged - self._pods.wait, scope.now)
                self._jobs.delete(job)
                self._fail(scope, claim, job, target.message, timed_out=target.reason == "DeadlineExceeded", ran=ran)
                return None
            return judged
        since = scope.runs_from(counts_from(job, scope.now))
        limit = timedelta(seconds=self._settings.job_timeout_of(scope.slot.spec.startup_timeout))
        # The Job controller ends an overdue Job itself; the poll on top is for one that does not.
        until = since + limit + timedelta(seconds=self._settings.monitor_poll)
        if scope.now >= until and unreleased(job) and self._may_be_refused(scope):
            return scope.now + timedelta(seconds=self._settings.monitor_poll)
        if scope.now >= until:
            self._jobs.delete(job)
            self._fail(scope, claim, job, f"it did not finish within {format_duration(limit)}", timed_out=True)
            return None
        due = self._pods.due_at(job, scope.now)
        return until if due is None or due <= scope.now else min(until, due)

    def _may_be_refused(self, scope: SlotScope) -> bool:
        """Whether a refusal keeps a Job from its release: then no boot failed, and the claim's deadline ends it.

        A process that has just begun does not know yet.
        """
        return not self._refusals.settled or self._refusals.again_at(Place(*scope.key)) is not None

    def _without_pod(self, scope: SlotScope, claim: NodeClaim, job: Job, words: str) -> datetime | None:
        """No pod of the Job is taken, and it is gone: nothing was asked of the machine, and nothing is counted.

        The claim first: while it says that the machine was asked, nobody asks again. Between the two writes the slot
        remembers a debt that nothing stands behind, and the next try pays no heed to it.
        """
        self._refusals.pod_refused(Place(*scope.key), job.name, words)
        self._claims.not_asked(claim, f"Job {job.name} was withdrawn: {words}")
        try:
            slot = self._locks.present(scope.slot)
        except NotFoundError:
            return None
        self._locks.release(slot, owed.nothing_asked(slot, claim.uid))
        text = f"Job {job.name} was withdrawn, since its pod is refused: {words}"
        self._events.event(scope.slot, "Normal", events.SCALE_UP_DEFERRED, text)
        return None

    def _fail(
        self, scope: SlotScope, claim: NodeClaim, job: Job, why: str, *, timed_out: bool, ran: Ran = Ran.MAYBE
    ) -> None:
        text = self._pods.failure(job, why, ran)
        reason = Reason.STARTUP_JOB_TIMEOUT if timed_out else Reason.STARTUP_JOB_FAILED

        def work() -> None:
            present = self._client.get(NodeClaim, claim.name, claim.namespace)
            if present.uid == claim.uid and in_boot_window(present):
                self._claims.fail(present, reason, text)

        event = Event.JOB_TIMEOUT if timed_out else Event.JOB_FAILED
        NodeMachine(MachineState.STARTINGUP).fire(event, work)
        self._locks.release(scope.slot, owed.nothing_asked(scope.slot, claim.uid) if ran is Ran.NEVER else None)

    def window_until(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """Until when a machine that was on before it was asked for is only watched; None if it need not be."""
        if claim.spec.call is Call.ADOPT:
            return None
        if scope.asked_in_return(claim):
            # What was sent to a machine that its owner had is known: nothing since they took it.
            sent = list(scope.ledger.releases)
        else:
            sent = [end for job in scope.jobs if (end := ended_at(job))]
            sent.append(claim.metadata.creation_timestamp or scope.now)
        if not sent:
            return None
        until = max(sent) + timedelta(seconds=self._settings.lock_timeout)
        return until if scope.now < until else None

    def _take_up_running(self, scope: SlotScope, claim: NodeClaim) -> datetime | None:
        """Row 4: the machine is on before anybody asked for it. Commit to it, then let the gate judge it.

        A lock window has to pass first, since a power-off may be under way that nobody sees any more.
        """
        if scope.power is not PowerState.ON:
            return None
        if scope.which.wrong:
            return scope.now + timedelta(seconds=self._settings.monitor_poll)  # Not ours to commit to.
        if claim.committed and claim.status.started_at is not None:
            group = scope.group
            assert group is not None
            return self._gate.step(scope, claim, group, GateStart(claim.status.started_at))
        if scope.unfinished() or self._jobs.stop_strays(scope.slot):
            return scope.now + timedelta(seconds=self._settings.monitor_poll)
        until = self.window_until(scope, claim)
        if until is not None:
            return self._listen(scope, until)
        try:
            self._lock(scope, claim)
        except LockRefusedError as refusal:
            self._events.event(scope.slot, "Normal", events.SCALE_UP_DEFERRED, str(refusal))
            raise
        present = self._client.get(NodeClaim, claim.name, claim.namespace)
        if present.uid == claim.uid and present.wants_machine:
            text = f"machine {scope.slot.name} was on already"
            self._claims.committed(self._finalize(present), text, power_requested=False)
        return scope.now + timedelta(seconds=self._settings.drain_pass)  # The claim's own event comes first.

    def _listen(self, scope: SlotScope, until: datetime) -> datetime:
        """Look at the kubelet's Lease shortly before the wait ends, so that the gate then knows whether it moves."""
        look = until - timedelta(seconds=self._pulse.lately)
        if scope.now < look:
            return look
        self._pulse.heard_lately(scope.node)
        return until


def _asked(job_name: str, slot_name: str) -> str:
    return f"Job {job_name} asked machine {slot_name} to start"


def lost(reason: str, text: str) -> Condition:
    """The claim's condition while its boot is judged without its Job."""
    waits = "whether its machine comes is seen by its node, until the claim's deadline"
    return condition(ClaimCondition.JOB_LOST, True, reason, f"{text}: {waits}")


def _serves(job: Job, claim: NodeClaim) -> bool:
    """Whether the claim asked for the Job, or has taken over the boot that it began."""
    return asked_by(job, claim.uid) or (
        job.name == claim.status.job_name and claim.status.power_requested_at is not None
    )


def _is_startup(job: Job) -> bool:
    return job_type(job) == names.JOB_TYPE_STARTUP
