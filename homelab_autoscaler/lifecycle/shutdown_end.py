"""What becomes of a shutdown Job that was released: it is followed to its end, or nobody will know how it ended.

Either stands on the slot with the write that gives the lock back: how the shutdown ended, when, and whether it paid for
what the machine owes. Source: model section 6 (Shutdown); state management, "Async operations".
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_duration
from homelab_autoscaler.claim.job_identity import job_type, slot_name
from homelab_autoscaler.lifecycle import events, owed
from homelab_autoscaler.lifecycle.job_pods import Ran
from homelab_autoscaler.lifecycle.jobs import counts_from, released_by_us
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.lock import LockKind, read_lock
from homelab_autoscaler.lifecycle.machine import Event, NodeMachine
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.phase import MachineState
from homelab_autoscaler.runtime import NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.device_says import DeviceSays
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings


class ShutdownEnd:
    """Follows shutdown Jobs, and records how they ended."""

    def __init__(
        self,
        *,
        client: Client,
        locks: Locks,
        jobs: Jobs,
        recorder: EventRecorder,
        settings: Settings,
        pods: JobPods,
        says: DeviceSays,
    ) -> None:
        self._says = says
        self._client = client
        self._locks = locks
        self._jobs = jobs
        self._events = recorder
        self._settings = settings
        self._pods = pods

    def follow(self, scope: SlotScope) -> datetime | None:
        """One step of the monitor: watch the slot's shutdown Job to its end and give the lock back.

        Returns:
            When to look again at the latest; None when there is no shutdown to follow.
        """
        jobs = [job for job in scope.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN and not job.suspended]
        if not jobs:
            return None
        named = next((entry for entry in jobs if entry.name == scope.ledger.job_name), None)
        job = named or max(jobs, key=lambda entry: entry.metadata.creation_timestamp or scope.now)
        if not job.finished:
            return self._await_job(scope, job)
        if _of_another(scope.ledger, job):
            return None  # The lock is of a later shutdown, whose Job is not made or not released yet.
        lock = read_lock(scope.slot)
        if lock is not None and lock.kind == LockKind.SCALE_DOWN and self._locks.ours_to_take(lock):
            return self._ended(scope, job)
        if lock is None:
            self.settle_account(scope)
        return None

    def miss(self, scope: SlotScope) -> datetime | None:
        """A shutdown Job was made, and it is not there: say so, and count its end from now.

        Whoever deleted it may have left its pod, which sends its command whenever it gets to: that is seen off first.

        Returns:
            When to look again, because a cache is late, or its absence was recorded; None when nothing is missing.
        """
        name = scope.missing_shutdown
        if not name:
            return None
        try:
            found = self._client.get(Job, name, scope.slot.namespace)
        except NotFoundError:
            found = None
        if found is not None and slot_name(found) == scope.slot.name:
            return soon(scope, self._settings)
        if not self._jobs.stop_strays(scope.slot):
            self.lose(scope, name, events.JOB_VANISHED, f"Job {name} is gone, and nobody saw how it ended")
        return soon(scope, self._settings)

    def lose(self, scope: SlotScope, job_name: str, reason: str, text: str) -> None:
        """Nobody will know how this shutdown Job ended: no success, the debt stays, the machine gets time to go."""
        slot = slot_now(self._locks, scope)
        ledger = ShutdownLedger.read(slot)
        if not ledger.open or ledger.job_name != job_name:
            return
        self._locks.finish(slot, {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.ended(scope.now, reason).text()})
        settle = format_duration(timedelta(seconds=self._settings.off_settle))
        self._events.event(
            scope.owner or slot, "Warning", reason, f"{text}: after {settle} it is judged by whether its machine is on"
        )

    def settle_account(self, scope: SlotScope) -> bool:
        """Record the end of a shutdown Job that nobody was there to follow, before anything can take the Job away.

        Returns:
            True if there was one to record.
        """
        ledger = scope.ledger
        job = next((entry for entry in scope.jobs if entry.name == ledger.job_name), None)
        if not ledger.open or job is None or not job.finished or not released_by_us(job):
            return False
        self._ended(scope, job)
        return True

    def _await_job(self, scope: SlotScope, job: Job) -> datetime | None:
        self._locks.renew(scope.slot, LockKind.SCALE_DOWN)
        limit = timedelta(seconds=self._settings.job_timeout_of(scope.slot.spec.shutdown_timeout))
        since = counts_from(job, scope.now)
        until = since + limit + timedelta(seconds=self._settings.monitor_poll)
        target = job.condition("FailureTarget")
        if target is not None or scope.now >= since + self._pods.wait:
            self._pods.look(job)  # It may be gone when the Job has failed.
        if target is not None and target.last_transition_time is not None:
            until = target.last_transition_time + timedelta(seconds=self._settings.job_failure_target_grace)
        if scope.now < until:
            return until
        self._jobs.delete(job)
        words = self._pods.trouble(job)
        text = f"Job {job.name} did not finish within {format_duration(limit)}{f': {words}' if words else ''}"
        self._finish(scope, job, Event.JOB_TIMEOUT, text, lambda ledger, at: ledger.ended(at, said=words))
        return None

    def _ended(self, scope: SlotScope, job: Job) -> datetime | None:
        """Record the end; when to look again, while the pod of one that failed is on its way out."""
        if job.succeeded:
            self._says.hear(scope, job)
            self._finish(scope, job, Event.JOB_COMPLETED, "")
            return None
        ran = self._pods.ran(job, ended_at(job) or scope.now, scope.now)
        if ran is Ran.OPEN:
            return soon(scope, self._settings)
        self._says.hear(scope, job)
        failure = job.condition("Failed")
        timed_out = failure is not None and failure.reason == "DeadlineExceeded"
        text = self._pods.failure(job, failure.message if failure else "", ran)
        words = self._pods.complaint(job) or self._pods.trouble(job)
        idle, nobody = ran is Ran.NEVER, self._pods.nobody(job)
        event = Event.JOB_TIMEOUT if timed_out else Event.JOB_FAILED
        self._finish(scope, job, event, text, lambda ledger, at: ledger.ended(at, idle=idle, nobody=nobody, said=words))
        return None

    def _finish(
        self,
        scope: SlotScope,
        job: Job,
        event: Event,
        text: str,
        ended: Callable[[ShutdownLedger, datetime], ShutdownLedger] = ShutdownLedger.ended,
    ) -> None:
        """The lock goes, and with the same write the slot remembers how the shutdown ended, and that it paid.

        Once for each shutdown: its end, heard again after the next boot, must not pay for that.
        """
        at = ended_at(job) or scope.now

        def work() -> None:
            slot = slot_now(self._locks, scope)
            lock, ledger = read_lock(slot), ShutdownLedger.read(slot)
            if (lock is not None and lock.kind != LockKind.SCALE_DOWN) or _of_another(ledger, job):
                return
            marks: dict[str, str | None] = {}
            if ledger.open:
                marks[names.ANNOTATION_SHUTDOWN_LEDGER] = ended(ledger, at).text()
            if event is Event.JOB_COMPLETED and (ledger.open or owed.settled_by(slot, job)):
                marks |= owed.payment(slot, at)
            self._locks.finish(slot, marks)

        NodeMachine(MachineState.SHUTTINGDOWN).fire(event, work)
        if event is Event.JOB_FAILED:
            self._events.event(scope.slot, "Warning", events.SHUTDOWN_JOB_FAILED, text)
        elif event is Event.JOB_TIMEOUT:
            self._events.event(scope.slot, "Warning", events.SHUTDOWN_JOB_TIMEOUT, text)


def slot_now(locks: Locks, scope: SlotScope) -> Node:
    """The slot as it is now: what an end writes must not undo what a cache does not show yet."""
    try:
        return locks.present(scope.slot)
    except NotFoundError:
        return scope.slot


def soon(scope: SlotScope, settings: Settings) -> datetime:
    """When to look again at what is about to change."""
    return scope.now + timedelta(seconds=settings.drain_pass)


def _of_another(ledger: ShutdownLedger, job: Job) -> bool:
    """Whether the shutdown that is under way is not this Job's."""
    return ledger.open and ledger.job_name != job.name
