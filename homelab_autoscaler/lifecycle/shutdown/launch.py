"""Drains a machine that is no longer requested and launches its shutdown Job.

The writes happen in this order: lock the slot with the next sequence number, cordon and drain the Node, create the
suspended Job, count the attempt, unsuspend the Job.

Every reconcile calls `Shutdown.step` while the decision table requests a shutdown. All progress is stored on API
objects, so any process can continue after a crash. The `monitor` module follows the running Job, and the observation
controller decides whether the machine is off.

See docs/design/crash-safety.md.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, Node, SlotCondition
from homelab_autoscaler.lifecycle import conditions as waits
from homelab_autoscaler.lifecycle import events, pending_shutdown
from homelab_autoscaler.lifecycle.annotation_repair import shutdown_sequence
from homelab_autoscaler.lifecycle.api_denials import SlotKey
from homelab_autoscaler.lifecycle.fsm import LifecycleEvent, NodeFSM
from homelab_autoscaler.lifecycle.jobs.client import JobNameConflictError, was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import build_job, shutdown_job_name
from homelab_autoscaler.lifecycle.lock import LockKind, read_lock
from homelab_autoscaler.lifecycle.node.identity import WRONG_MACHINE_HINT
from homelab_autoscaler.lifecycle.node.patches import undrain_patch
from homelab_autoscaler.lifecycle.shutdown.drain import claim_drain_timeout, current_drain_start
from homelab_autoscaler.lifecycle.shutdown.monitor import latest_slot, requeue_soon
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord, next_attempt_or_retry_at
from homelab_autoscaler.phase import Operation, state
from homelab_autoscaler.power.request import Action
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION
from homelab_autoscaler.slot.job_identity import is_requested_by

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import Job
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.status import ClaimStatusWriter
    from homelab_autoscaler.lifecycle.api_denials import ApiDenials
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs.unsuspend import JobUnsuspender
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.node.patches import NodeWriter
    from homelab_autoscaler.lifecycle.shutdown.drain import DrainWait, ShutdownDrainer
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import EventRecorder
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_NAMESPACE_TERMINATING: Final = "NamespaceTerminating"
"""The API server's cause for rejecting a create, also used as the reason of the `NeedsHuman` condition."""


@dataclass(frozen=True, slots=True)
class ShutdownResult:
    """The result of one shutdown step.

    Attributes:
        requeue_at: When to run the next step, or None to wait for a watch event.
        conditions: Slot conditions that explain why the shutdown is not progressing.
    """

    requeue_at: datetime | None = None
    conditions: tuple[Condition, ...] = ()


@dataclass(frozen=True, slots=True)
class _LockedShutdown:
    """A shutdown that holds the slot's lock.

    Attributes:
        slot: The slot after the lock was written.
        record: The shutdown record on that slot.
        sequence: The sequence number in the Job's name.
        attempt: The attempt number to record after the Job is created and before it is unsuspended.
    """

    slot: Node
    record: ShutdownRecord
    sequence: int
    attempt: int


class Shutdown:
    """Drains machines and launches their shutdown Jobs."""

    def __init__(
        self,
        *,
        claims: ClaimStatusWriter,
        locks: SlotLocks,
        jobs: JobClient,
        unsuspender: JobUnsuspender,
        nodes: NodeWriter,
        drainer: ShutdownDrainer,
        recorder: EventRecorder,
        settings: Settings,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
        denials: ApiDenials,
        pods: JobPodInspector,
    ) -> None:
        self._claims = claims
        self._locks = locks
        self._jobs = jobs
        self._unsuspender = unsuspender
        self._nodes = nodes
        self._drainer = drainer
        self._recorder = recorder
        self._settings = settings
        self._options = options
        self._pool_nodes = pool_nodes
        self._denials = denials
        self._pods = pods

    def step(self, snapshot: SlotSnapshot) -> ShutdownResult:
        """Advance the shutdown as far as possible without blocking.

        Raises:
            LockHeldError: Another operation holds the slot's lock. Nothing was written.
            ConflictError: An object changed since it was read. The next reconcile decides again.
            ApiError: The API server denies the Job. Nothing was written, or the shutdown was rolled back.
        """
        blocked = self._check_guards(snapshot)
        if blocked is not None:
            return blocked
        if self._jobs.stop_orphaned_pods(snapshot.slot):
            return ShutdownResult(requeue_soon(snapshot, self._settings))
        if self._is_drain_obsolete(snapshot):
            return ShutdownResult(requeue_soon(snapshot, self._settings))
        dry_run_failure = self._dry_run_job(snapshot)
        if dry_run_failure is not None:
            return dry_run_failure
        locked = self._lock_slot(snapshot)
        detach_started_at = locked.record.detach_started_at
        drain_wait = self._drainer.step(
            snapshot, locked.record.drain_started_at, already_reported=detach_started_at is not None
        )
        if drain_wait is None:
            drain_wait = self._drainer.wait_for_volumes(snapshot, detach_started_at)
        if drain_wait is None:
            locked, drain_wait = self._drain_uncached(snapshot, locked)
        if drain_wait is not None:
            self._denials.keep_blocking_denials()
            self._record_detach_start(locked, drain_wait.detach_started_at)
            return _waiting_result(drain_wait)
        result = ShutdownResult()

        def shutdown_node() -> None:
            nonlocal result
            result = self._launch(snapshot, locked)

        NodeFSM(state(snapshot.decision_input())).trigger(LifecycleEvent.SHUTDOWN_NODE, shutdown_node)
        return result

    def resume(self, snapshot: SlotSnapshot, job: Job) -> ShutdownResult:
        """Continue an interrupted shutdown from its suspended Job, and unsuspend or delete that Job.

        The drain is checked again, because pods may have arrived since the Job was created. If the Job is missing from
        the shutdown record, for example because the annotation was removed, it is recorded before it can run.
        """
        cooldown_until = self._unsuspender.cooldown_until(job, snapshot.now)
        if cooldown_until is not None:
            return ShutdownResult(cooldown_until)
        annotations = {}
        if snapshot.shutdown_record.job_name != job.name:
            window = timedelta(seconds=self._settings.flapping_window)
            claim_uid = snapshot.owning_claim.uid if snapshot.owning_claim else ""
            record = snapshot.shutdown_record.started(snapshot.now, window, job.name, claim_uid)
            record = record.with_drain(current_drain_start(snapshot), claim_drain_timeout(snapshot))
            annotations = {names.ANNOTATION_SHUTDOWN_LEDGER: record.serialize()}
        finalizers = pending_shutdown.with_finalizer(snapshot.slot)
        slot = self._locks.acquire(snapshot.slot, LockKind.SCALE_DOWN, annotations, finalizers=finalizers)
        next_or_retry_at = self._next_attempt(snapshot, snapshot.shutdown_record)
        snapshot = self._count_attempt(
            snapshot, slot, job.name, 1 if isinstance(next_or_retry_at, datetime) else next_or_retry_at
        )
        blocked = self._block_if_protected(snapshot)
        if blocked is not None:
            self._jobs.delete(job)
            self._uncount_attempt(snapshot, job.name)
            return blocked
        drain_wait = self._drainer.step(snapshot, current_drain_start(snapshot))
        if drain_wait is not None:
            self._jobs.delete(job)
            self._uncount_attempt(snapshot, job.name)
            return _waiting_result(drain_wait)
        return self._unsuspend(snapshot, job)

    def abort(self, snapshot: SlotSnapshot, reason: str = "") -> None:
        """Abort a shutdown whose Job has not run: remove the cordon and taint and release the lock.

        If the uncordon is denied, the rest still happens. The readiness gate retries it and reports the error.
        """
        uncordon_error = None
        if snapshot.node is not None:
            _, uncordon_error = self._nodes.try_apply(snapshot.node, undrain_patch(snapshot.node))
        self.close(snapshot)
        message = reason or f"machine {snapshot.slot.name} is wanted again"
        self._recorder.event(snapshot.slot, "Normal", events.SHUTDOWN_ABORTED, message)
        if uncordon_error is not None and snapshot.node is not None:
            message = f"node {snapshot.node.name} stays cordoned: {uncordon_error.message}"
            self._recorder.event(snapshot.slot, "Warning", events.UNCORDON_REFUSED, message)

    def pause_drain(self, snapshot: SlotSnapshot) -> None:
        """Pause a drain in progress during a freeze. The cordon and taint stay.

        The drain timeout restarts when the freeze ends. To record that now, the drain's start is set to the end of the
        freeze. `current_drain_start` ignores a start in the future, so neither a crash nor an early unfreeze shortens
        the timeout.
        """
        freeze = snapshot.freeze
        if freeze is None or not snapshot.shutdown_record.in_progress or current_drain_start(snapshot) is None:
            return
        record = snapshot.shutdown_record.with_drain_paused(
            freeze.until or snapshot.now.replace(microsecond=0) + MAX_FREEZE_DURATION
        )
        self._locks.acquire(snapshot.slot, LockKind.SCALE_DOWN, {names.ANNOTATION_SHUTDOWN_LEDGER: record.serialize()})

    def close(self, snapshot: SlotSnapshot, job_name: str = "") -> None:
        """Release the lock and close the shutdown record without a power command having been sent.

        If `job_name` is given and the shutdown in progress uses another Job, nothing changes.
        """
        slot = latest_slot(self._locks, snapshot)
        record = ShutdownRecord.read(slot)
        if job_name and record.in_progress and record.job_name != job_name:
            return
        self._locks.release_and_annotate(
            slot, {names.ANNOTATION_SHUTDOWN_LEDGER: record.aborted().serialize()} if record.in_progress else {}
        )

    def roll_back_if_pod_denied(self, snapshot: SlotSnapshot) -> datetime | None:
        """Roll back a shutdown whose Job is unsuspended but whose pod the API server denies.

        This runs in the slot controller and not in the monitor. Otherwise the slot controller could see the Job gone
        before the shutdown record explains why.

        Returns:
            When to check again, or None if there is nothing to wait for.
        """
        job = next(iter(snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN)), None)
        if job is None or job.deleting or not was_unsuspended_by_operator(job):
            return None
        slot_key = SlotKey(*snapshot.key)
        self._denials.keep_pod_denial()
        if job.status.active:
            self._denials.record_pod_created(slot_key)
        denial_message = self._pods.delete_job_if_pod_denied(job, snapshot.now)
        if denial_message:
            self._denials.record_pod_denied(slot_key, job.name, denial_message)
            self._roll_back(snapshot, job.name, denial_message)
            return requeue_soon(snapshot, self._settings)
        pod_check_at = self._pods.missing_pod_check_at(job, snapshot.now)
        next_poll_at = snapshot.now + timedelta(seconds=self._settings.monitor_poll)
        return pod_check_at if pod_check_at is None or pod_check_at > snapshot.now else next_poll_at

    def _check_guards(self, snapshot: SlotSnapshot) -> ShutdownResult | None:
        """Return the result to report if something forbids or delays the shutdown, otherwise None."""
        retry_at = self._denials.jobs_blocked_until(SlotKey(*snapshot.key), snapshot.now)
        if (
            retry_at is None
            and snapshot.owning_claim is not None
            and snapshot.never_booted_and_unreachable(snapshot.owning_claim)
        ):
            # The claim has had its one attempt and is about to end.
            retry_at = snapshot.now + timedelta(seconds=self._settings.finalizer_poll)
        if retry_at is not None:
            return ShutdownResult(retry_at)
        if snapshot.identity.wrong_machine:
            return self._block_wrong_machine(snapshot)
        blocked = self._block_if_protected(snapshot)
        if blocked is not None:
            return blocked
        record = ShutdownRecord.read(snapshot.slot)
        if self._can_reuse_sequence(snapshot, record):
            return None
        until = record.flapping_until(snapshot.now, self._settings)
        if until is not None:
            window = format_duration(timedelta(seconds=self._settings.flapping_window))
            message = f"{len(record.start_times)} shutdowns within {window}: pausing until {format_time(until)}"
            self._recorder.event(snapshot.slot, "Warning", events.POWER_FLAPPING, message)
            flapping = new_condition(SlotCondition.POWER_FLAPPING, True, events.POWER_FLAPPING, message)
            return ShutdownResult(until, (flapping,))
        attempt = self._next_attempt(snapshot, record)
        return self._report_attempt_limit(snapshot, attempt) if isinstance(attempt, datetime) else None

    def _block_wrong_machine(self, snapshot: SlotSnapshot) -> ShutdownResult:
        """Block the shutdown because the Node is another slot's machine.

        Every script receives the Node name and might use it to reach that other machine, so no Job is allowed to run.
        """
        if snapshot.node is not None and undrain_patch(snapshot.node):
            self.abort(
                snapshot, snapshot.identity.wrong_machine
            )  # The drain began while the Node was still this slot's machine.
        message = (
            f"{snapshot.identity.wrong_machine}: nothing is drained or switched off by the name of this node. "
            f"{WRONG_MACHINE_HINT}"
        )
        if snapshot.owning_claim is not None:
            self._claims.set_conditions(
                snapshot.owning_claim,
                new_condition(ClaimCondition.NEEDS_HUMAN, True, SlotCondition.WRONG_MACHINE, message),
            )
        needs_human = new_condition(SlotCondition.NEEDS_HUMAN, True, SlotCondition.WRONG_MACHINE, message)
        return ShutdownResult(conditions=(needs_human,))

    def _block_if_protected(self, snapshot: SlotSnapshot) -> ShutdownResult | None:
        """Block the shutdown if the Node is protected. Return None if it is not."""
        reason = self._drainer.protection_reason(snapshot)
        if not reason:
            return None
        if snapshot.node is not None and undrain_patch(snapshot.node):
            self.abort(snapshot, reason)  # The Node was not protected when the drain began.
        self._recorder.event(snapshot.slot, "Warning", events.NODE_PROTECTED, reason)
        if snapshot.owning_claim is not None:
            self._claims.set_conditions(
                snapshot.owning_claim, new_condition(ClaimCondition.PROTECTED, True, "NodeProtected", reason)
            )
        return ShutdownResult(conditions=(new_condition(SlotCondition.PROTECTED, True, "NodeProtected", reason),))

    def _report_attempt_limit(self, snapshot: SlotSnapshot, until: datetime) -> ShutdownResult:
        claim = snapshot.owning_claim
        last_error = snapshot.shutdown_record.last_error
        suspect = "the shutdown script" if snapshot.slot.spec.shutdown_pod_spec else "what its slot says under power"
        message = (
            f"{self._settings.max_attempts} shutdown Jobs did not switch machine {snapshot.slot.name} off"
            f"{f' ({last_error})' if last_error else ''}: pausing until {format_time(until)}; "
            f"check {suspect}, or switch it off by hand"
        )
        self._recorder.event(claim or snapshot.slot, "Warning", events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, message)
        if claim is not None:
            self._claims.set_conditions(
                claim, new_condition(ClaimCondition.NEEDS_HUMAN, True, events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, message)
            )
        needs_human = new_condition(SlotCondition.NEEDS_HUMAN, True, events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, message)
        return ShutdownResult(until, (needs_human,))

    def _report_namespace_terminating(self, snapshot: SlotSnapshot, claim: NodeClaim | None) -> ShutdownResult:
        """Report that no Job can be created, so a person must power the machine off or abandon it."""
        message = (
            f"namespace {snapshot.slot.namespace} is being deleted, so no Job can switch machine {snapshot.slot.name} "
            f"off: do it by hand, or annotate slot and claim with {names.ANNOTATION_ABANDON} and their uid"
        )
        needs_human = ClaimCondition.NEEDS_HUMAN
        slot = latest_slot(self._locks, snapshot)
        record = ShutdownRecord.read(slot)
        if not record.in_progress or record.claim_uid != (claim.uid if claim else ""):
            locked = self._lock_slot(snapshot)
            slot, record = locked.slot, locked.record
        if not record.lost_reason:
            # No Job can run. From now on, a stopped heartbeat is enough to show that a person powered the machine off.
            annotations = {
                names.ANNOTATION_SHUTDOWN_LEDGER: replace(record, lost_reason=_NAMESPACE_TERMINATING).serialize()
            }
            self._locks.acquire(slot, LockKind.SCALE_DOWN, annotations)
        if claim is not None:
            self._claims.set_conditions(claim, new_condition(needs_human, True, _NAMESPACE_TERMINATING, message))
        retry_at = snapshot.now + timedelta(seconds=self._settings.finalizer_poll)
        return ShutdownResult(
            retry_at, (new_condition(SlotCondition.NEEDS_HUMAN, True, _NAMESPACE_TERMINATING, message),)
        )

    def _next_attempt(self, snapshot: SlotSnapshot, record: ShutdownRecord) -> int | datetime:
        claim = snapshot.owning_claim
        attempts = claim.status.shutdown_attempts if claim else record.attempts
        last_attempt_at = claim.status.last_shutdown_attempt_at if claim else record.last_attempt_at
        return next_attempt_or_retry_at(attempts, last_attempt_at, snapshot.now, self._settings)

    def _lock_slot(self, snapshot: SlotSnapshot) -> _LockedShutdown:
        """Acquire the lock with the next sequence number, or continue with the current one if it is unused.

        The same patch records the drain's start and the claim's drain timeout. After that, neither a crash nor a manual
        change to the Node can postpone the drain's deadline.
        """
        slot, claim = snapshot.slot, snapshot.owning_claim
        record = ShutdownRecord.read(slot)
        current_sequence = shutdown_sequence(slot)
        next_or_retry_at = self._next_attempt(snapshot, record)
        attempt = 1 if isinstance(next_or_retry_at, datetime) else next_or_retry_at
        finalizers = pending_shutdown.with_finalizer(slot)
        if self._can_reuse_sequence(snapshot, record):
            updated = record.with_drain(
                self._drain_start_or_now(snapshot, current_drain_start(snapshot)), claim_drain_timeout(snapshot)
            )
            annotations = {names.ANNOTATION_SHUTDOWN_LEDGER: updated.serialize()} if updated != record else {}
            slot = self._locks.acquire(slot, LockKind.SCALE_DOWN, annotations, finalizers=finalizers)
            return _LockedShutdown(slot, updated, current_sequence, attempt)
        name = shutdown_job_name(slot, current_sequence + 1)
        window = timedelta(seconds=self._settings.flapping_window)
        drain_start = self._drain_start_or_now(snapshot, self._previous_drain_start(snapshot, record))
        record = record.started(snapshot.now, window, name, claim.uid if claim else "").with_drain(
            drain_start, claim_drain_timeout(snapshot)
        )
        slot = self._locks.acquire(
            slot,
            LockKind.SCALE_DOWN,
            {
                names.ANNOTATION_SHUTDOWN_SEQ: str(current_sequence + 1),
                names.ANNOTATION_SHUTDOWN_LEDGER: record.serialize(),
            },
            finalizers=finalizers,
        )
        return _LockedShutdown(slot, record, current_sequence + 1, attempt)

    def _record_detach_start(self, locked: _LockedShutdown, detaching_since: datetime | None) -> None:
        """Record when the wait for volumes began, so that a restart does not extend it."""
        if detaching_since is not None and locked.record.detach_started_at != detaching_since:
            value = locked.record.with_detach_start(detaching_since).serialize()
            self._locks.acquire(locked.slot, LockKind.SCALE_DOWN, {names.ANNOTATION_SHUTDOWN_LEDGER: value})

    def _drain_uncached(
        self, snapshot: SlotSnapshot, locked: _LockedShutdown
    ) -> tuple[_LockedShutdown, DrainWait | None]:
        """Drain what only an uncached read shows, before the Job is created.

        With a stale Node cache, the uncached check would otherwise delete Job after Job, while the cached drain finds
        nothing to do.
        """
        uncached = self._unsuspender.read_uncached(snapshot)
        if uncached is None or not self._drainer.remaining_work(uncached):
            return locked, None
        drain_start = locked.record.drain_started_at
        if drain_start is None:
            drain_start = snapshot.now.replace(microsecond=0)
            record = locked.record.with_drain(drain_start, claim_drain_timeout(uncached))
            annotations = {names.ANNOTATION_SHUTDOWN_LEDGER: record.serialize()}
            locked = replace(
                locked, record=record, slot=self._locks.acquire(locked.slot, LockKind.SCALE_DOWN, annotations)
            )
        refreshed = replace(snapshot, node=uncached.node, heartbeat=uncached.heartbeat)
        return locked, self._drainer.step(
            refreshed, drain_start, already_reported=locked.record.detach_started_at is not None
        )

    def _drain_start_or_now(self, snapshot: SlotSnapshot, since: datetime | None) -> datetime | None:
        """Return `since`, or the current time if a drain is needed and has not begun."""
        return snapshot.now.replace(microsecond=0) if since is None and snapshot.needs_drain else since

    def _previous_drain_start(self, snapshot: SlotSnapshot, record: ShutdownRecord) -> datetime | None:
        """Return the drain start to carry over from the same requester's previous attempt, or None.

        Deleting a claim cannot be undone, so its drain start stays valid. An unclaimed machine may have been claimed in
        between, so its drain start is kept only while the previous attempt's Job still exists.
        """
        if snapshot.owning_claim is None and not any(job.name == record.job_name for job in snapshot.jobs):
            return None
        return current_drain_start(snapshot)

    def _can_reuse_sequence(self, snapshot: SlotSnapshot, record: ShutdownRecord) -> bool:
        """Return whether the current sequence number is locked for this requester and has no Job yet.

        A Job is counted only after it exists. A Job that was counted and is now missing may have sent its command, so
        it is not created again.
        """
        claim = snapshot.owning_claim
        lock = read_lock(snapshot.slot)
        current_sequence = shutdown_sequence(snapshot.slot)
        if lock is None or lock.kind != LockKind.SCALE_DOWN or not current_sequence:
            return False
        name = shutdown_job_name(snapshot.slot, current_sequence)
        if (record.job_name, record.claim_uid) != (name, claim.uid if claim else ""):
            return False
        if any(job.name == name for job in snapshot.jobs):
            return False
        if claim is not None:
            return claim.status.shutdown_job_name != name
        return record.counted_job != name

    def _is_drain_obsolete(self, snapshot: SlotSnapshot) -> bool:
        """Return whether an uncached check shows that a drain about to begin is no longer needed."""
        node, claim = snapshot.node, snapshot.owning_claim
        if node is None or not snapshot.needs_drain or current_drain_start(snapshot) is not None:
            return False
        reason = self._unsuspender.check_uncached(snapshot, Operation.SHUTDOWN_NODE, claim.uid if claim else "")
        if reason:
            message = f"the drain of node {node.name} did not begin: {reason}"
            self._recorder.event(snapshot.slot, "Normal", events.SCALE_DOWN_DEFERRED, message)
        return bool(reason)

    def _dry_run_job(self, snapshot: SlotSnapshot) -> ShutdownResult | None:
        """Create the Job with server-side dry run before touching the Node, once per sequence number.

        A denial is raised to the caller. A name conflict or a terminating namespace is returned as a result. None means
        that the shutdown can proceed.
        """
        slot, claim = snapshot.slot, snapshot.owning_claim
        record = ShutdownRecord.read(slot)
        reuse_sequence = self._can_reuse_sequence(snapshot, record)
        if reuse_sequence and not record.lost_reason:
            return None
        try:
            body = self._job_manifest(
                slot, claim, shutdown_job_name(slot, shutdown_sequence(slot) + (not reuse_sequence))
            )
            self._jobs.dry_run_create(body, (claim or slot).uid)
        except JobNameConflictError as error:
            return self._job_name_conflict(snapshot, error)
        except ForbiddenError as error:
            if not error.namespace_terminating:
                raise
            return self._report_namespace_terminating(snapshot, claim)
        return None

    def _job_name_conflict(self, snapshot: SlotSnapshot, error: JobNameConflictError) -> ShutdownResult:
        self._recorder.event(snapshot.slot, "Warning", events.JOB_NAME_TAKEN, str(error))
        retry_at = snapshot.now + timedelta(seconds=self._settings.finalizer_poll)
        return ShutdownResult(retry_at, (waits.job_name_taken(str(error)),))

    def _job_manifest(self, slot: Node, claim: NodeClaim | None, name: str) -> JsonObject:
        return build_job(
            name,
            names.JOB_TYPE_SHUTDOWN,
            slot,
            claim,
            build_power_command(slot, Action.OFF, self._options.driver_image()),
            self._options,
            self._pool_nodes(),
        )

    def _roll_back(self, snapshot: SlotSnapshot, job_name: str, reason: str) -> None:
        """Undo a shutdown after a denial that followed the drain. No attempt is counted.

        The cordon and taint are removed first, because they keep pods off the Node. After a crash in between, the
        sequence number is still open and the next reconcile runs into the same denial. A denial of the uncordon or of
        the claim update does not stop the remaining steps.
        """
        self._denials.record_rollback()
        if snapshot.node is not None:
            self._nodes.uncordon(snapshot.node.name)
        if snapshot.owning_claim is not None:
            try:
                self._claims.revert_shutdown_attempt(snapshot.owning_claim, job_name)
            except ApiError as error:
                log.warning(
                    "failed to roll back shutdown attempt count",
                    slot=snapshot.slot.name,
                    job=job_name,
                    error=str(error),
                )
        try:
            slot = self._locks.refresh_slot(snapshot.slot)
        except NotFoundError:
            return
        record = ShutdownRecord.read(slot).rolled_back(job_name)
        self._locks.release(slot, {names.ANNOTATION_SHUTDOWN_LEDGER: record.serialize()})
        self._recorder.event(snapshot.slot, "Normal", events.SHUTDOWN_ABORTED, f"Job {job_name}: {reason}")

    def _launch(self, snapshot: SlotSnapshot, locked: _LockedShutdown) -> ShutdownResult:
        """Create the suspended Job, count the attempt and unsuspend the Job."""
        slot, claim = locked.slot, snapshot.owning_claim
        name = shutdown_job_name(slot, locked.sequence)
        body = self._job_manifest(slot, claim, name)
        try:
            job = self._jobs.ensure(body, (claim or slot).uid)
        except JobNameConflictError as error:
            return self._job_name_conflict(snapshot, error)
        except ApiError as error:
            if error.namespace_terminating:
                return self._report_namespace_terminating(snapshot, claim)
            if error.refused:
                self._roll_back(snapshot, name, error.message)
            raise
        try:
            snapshot = self._count_attempt(snapshot, locked.slot, name, locked.attempt)
        except ApiError as error:
            if error.refused:
                self._jobs.delete(job)
                self._roll_back(snapshot, name, error.message)
            raise
        return self._unsuspend(snapshot, job) if job.suspended else ShutdownResult()

    def _count_attempt(self, snapshot: SlotSnapshot, slot: Node, job_name: str, attempt: int) -> SlotSnapshot:
        """Record the Job before it can run, so that it is assumed to have run if it later disappears.

        Returns:
            The snapshot, with the updated claim if there is one.
        """
        claim = snapshot.owning_claim
        if claim is not None:
            if claim.status.shutdown_job_name == job_name:
                return snapshot
            counted = self._claims.record_shutdown_attempt(claim, attempt, job_name)
            return replace(
                snapshot, claims=tuple(counted if entry.uid == counted.uid else entry for entry in snapshot.claims)
            )
        record = ShutdownRecord.read(slot)
        if record.job_name == job_name and record.counted_job != job_name:
            annotations = {names.ANNOTATION_SHUTDOWN_LEDGER: record.with_attempt(snapshot.now, attempt).serialize()}
            self._locks.acquire(slot, LockKind.SCALE_DOWN, annotations)
        return snapshot

    def _unsuspend(self, snapshot: SlotSnapshot, job: Job) -> ShutdownResult:
        claim = snapshot.owning_claim
        claim_uid = claim.uid if claim is not None and is_requested_by(job, claim.uid) else ""
        try:
            result = self._unsuspender.unsuspend(snapshot, job, Operation.SHUTDOWN_NODE, claim_uid)
        except ApiError as error:
            if error.refused:
                self._jobs.delete(job)
                self._roll_back(snapshot, job.name, error.message)
            raise
        if result.requeue_at is not None:
            return ShutdownResult(result.requeue_at)
        if not result.unsuspended:
            self._recorder.event(
                snapshot.slot, "Normal", events.SCALE_DOWN_DEFERRED, f"Job {job.name} was not released: {result.reason}"
            )
            if result.cancelled:
                self.abort(snapshot, result.reason)
            elif result.needs_drain:
                self._uncount_attempt(snapshot, job.name)
            elif result.outdated:
                self._uncount_attempt(snapshot, job.name)
                self._jobs.delete(job)
            return ShutdownResult(requeue_soon(snapshot, self._settings))
        self._recorder.event(
            snapshot.slot, "Normal", events.SHUTDOWN_STARTED, f"Job {job.name} asked the machine to stop"
        )
        return ShutdownResult()

    def _uncount_attempt(self, snapshot: SlotSnapshot, job_name: str) -> None:
        """Undo `_count_attempt` for a Job that is deleted while suspended. Its name can then be reused."""
        if snapshot.owning_claim is not None:
            self._claims.revert_shutdown_attempt(snapshot.owning_claim, job_name)
            return
        slot = self._locks.refresh_slot(snapshot.slot)
        record = ShutdownRecord.read(slot)
        if record.counted_job == job_name:
            annotations = {names.ANNOTATION_SHUTDOWN_LEDGER: record.without_attempt().serialize()}
            self._locks.acquire(slot, LockKind.SCALE_DOWN, annotations)


def _waiting_result(drain_wait: DrainWait) -> ShutdownResult:
    return ShutdownResult(drain_wait.requeue_at, drain_wait.conditions)
