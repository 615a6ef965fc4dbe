"""The slot controller: starts the power operation that the decision table requires for each slot.

One reconcile does the following:

1. Read a snapshot of the slot and its related objects.
2. Resume or delete Jobs that an earlier reconcile left suspended.
3. Evaluate the decision table. Start the operation that is due, or make sure that a running one is monitored.
4. Update the slot's status.

A reconcile never waits. Slow work continues after a requeue or in the Job monitor controller. See
docs/design/state-machine.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import without_conditions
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
from homelab_autoscaler.claim.create import ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.deadlines import is_expired, is_past_deadline, stuck_timeout
from homelab_autoscaler.claim.status import cleared_wait_conditions, publish_condition_warnings
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.dry_run import dry_run_condition
from homelab_autoscaler.controllers.slot.pending_shutdown import patch_slot_metadata
from homelab_autoscaler.lifecycle import conditions as waits
from homelab_autoscaler.lifecycle import events, pending_shutdown
from homelab_autoscaler.lifecycle.api_denials import SlotKey, is_persistent_error
from homelab_autoscaler.lifecycle.conditions import OperationBlockedError, last_job_failure
from homelab_autoscaler.lifecycle.fsm import LifecycleEvent, NodeFSM
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind, read_lock
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat
from homelab_autoscaler.lifecycle.node.identity import identity_annotations
from homelab_autoscaler.lifecycle.node.patches import undrain_patch
from homelab_autoscaler.lifecycle.power_status.probes import power_mismatch_condition
from homelab_autoscaler.lifecycle.shutdown.mass_failure import delayed_until, detect_mass_failure, pool_claims
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP, INDEX_NODE_NAME
from homelab_autoscaler.lifecycle.startup import takeover
from homelab_autoscaler.phase import MachineState, Operation, matching_rule, next_event, next_history_expiry
from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, Result
from homelab_autoscaler.slot.job_identity import identify_job, is_requested_by, job_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.claim.create import ClaimFactory
    from homelab_autoscaler.claim.status import ClaimStatusWriter
    from homelab_autoscaler.controllers.job_monitor import JobMonitorReconciler
    from homelab_autoscaler.controllers.slot.finalizer import SlotFinalizer
    from homelab_autoscaler.controllers.slot.pending_shutdown import PendingShutdownTracker
    from homelab_autoscaler.lifecycle.api_denials import ApiDenials
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.jobs.tampering import TamperedJobCleaner
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.node.sleep import SuspendedConditionWriter
    from homelab_autoscaler.lifecycle.power_status.condition import PowerConditionTracker
    from homelab_autoscaler.lifecycle.power_status.probes import PowerProber
    from homelab_autoscaler.lifecycle.shutdown.launch import Shutdown
    from homelab_autoscaler.lifecycle.shutdown.monitor import ShutdownMonitor
    from homelab_autoscaler.lifecycle.shutdown.node_deletion import NodeDeleter
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import CachedSnapshotReader
    from homelab_autoscaler.lifecycle.startup.cancel import StartupCanceller
    from homelab_autoscaler.lifecycle.startup.launch import Startup
    from homelab_autoscaler.lifecycle.startup.throttle import StartupThrottle
    from homelab_autoscaler.lifecycle.status import SlotStatusWriter
    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.reclaim.manual_power_on import ManualPowerOn
    from homelab_autoscaler.reclaim.restore import Restorer
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_MANAGED_CONDITIONS: Final = (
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
"""The conditions that this controller sets while they apply and removes afterwards."""


class _ReconcileOutcome:
    """Collects the conditions and requeue times of one reconcile."""

    def __init__(self, now: datetime) -> None:
        self.now = now
        self.conditions: list[Condition] = []
        self.requeue_times: list[datetime] = []

    def requeue_at(self, at: datetime | None) -> None:
        """Request another reconcile at the given time. None is ignored."""
        if at is not None:
            self.requeue_times.append(at)

    def to_result(self, resync: float) -> Result:
        """Return a result that requeues at the earliest requested time, or after `resync` seconds at most."""
        delays = [(at - self.now).total_seconds() for at in self.requeue_times]
        return Result(requeue_after=max(0.01, min([resync, *delays])))


class SlotReconciler:
    """Reconciles slots, which are `Node` custom resources.

    Args:
        is_schedule_claim_due: Returns whether a schedule is about to claim the slot.
        hosts_manager: Returns whether the slot's machine is protected because this manager runs on it.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        recorder: EventRecorder,
        snapshots: CachedSnapshotReader,
        slots: Lister[Node],
        claims: Lister[NodeClaim],
        claim_status: ClaimStatusWriter,
        factory: ClaimFactory,
        locks: SlotLocks,
        jobs: JobClient,
        node_deleter: NodeDeleter,
        policy: PodPolicy,
        startup: Startup,
        shutdown: Shutdown,
        shutdown_monitor: ShutdownMonitor,
        shutdown_tracker: PendingShutdownTracker,
        job_tampering: TamperedJobCleaner,
        job_monitor: JobMonitorReconciler,
        slot_status: SlotStatusWriter,
        denials: ApiDenials,
        startup_canceller: StartupCanceller,
        finalizer: SlotFinalizer,
        is_schedule_claim_due: Callable[[Node], bool],
        hosts_manager: Callable[[Node], bool],
        manual_power_on: ManualPowerOn,
        startup_throttle: StartupThrottle,
        restorer: Restorer,
        sleep: SuspendedConditionWriter,
        power_status: PowerConditionTracker,
        probes: PowerProber,
        pods: JobPodInspector,
    ) -> None:
        self._pods = pods
        self._startup_throttle = startup_throttle
        self._client = client
        self._clock = clock
        self._settings = settings
        self._events = recorder
        self._snapshots = snapshots
        self._slots = slots
        self._claims = claims
        self._claim_status = claim_status
        self._factory = factory
        self._locks = locks
        self._jobs = jobs
        self._node_deleter = node_deleter
        self._policy = policy
        self._startup = startup
        self._shutdown = shutdown
        self._shutdown_monitor = shutdown_monitor
        self._shutdown_tracker = shutdown_tracker
        self._job_tampering = job_tampering
        self._job_monitor = job_monitor
        self._slot_status = slot_status
        self._denials = denials
        self._startup_canceller = startup_canceller
        self._finalizer = finalizer
        self._is_schedule_claim_due = is_schedule_claim_due
        self._hosts_manager = hosts_manager
        self._manual_power_on = manual_power_on
        self._restorer = restorer
        self._sleep = sleep
        self._power_status = power_status
        self._probes = probes
        self._started_at = clock.now()

    def reconcile(self, request: Request) -> Result:
        """Reconcile one slot."""
        read_at = self._clock.monotonic()
        snapshot = self._snapshots.read(request.namespace, request.name)
        if snapshot is None:
            return self._finalizer.delete_orphaned_reclaim(request)
        if snapshot.dry_run:
            return self._reconcile_dry_run(snapshot)
        if snapshot.slot.deleting and snapshot.group is None:
            snapshot = replace(snapshot, group=_default_group(snapshot))
        node_slots = self._slots.by_index(INDEX_NODE_NAME, snapshot.slot.spec.kubernetes_node_name)
        if snapshot.slot.deleting and self._finalizer.finalize(snapshot, node_slots):
            return Result()
        outcome = _ReconcileOutcome(snapshot.now)
        config_error = conditions.find_config_error(snapshot, node_slots, self._policy)
        patched = self._shutdown_tracker.sync(snapshot) or self._restorer.finish_missed_return(snapshot)
        if patched or (not snapshot.is_reclaimed and self._job_tampering.delete_tampered(snapshot)):
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
            return outcome.to_result(self._settings.idle_resync)
        if config_error is not None:
            self._warn_if_changed(snapshot, config_error)
            outcome.conditions.append(config_error)
        elif snapshot.is_reclaimed:
            self._unlock_after_reclaim(snapshot, outcome)
        elif not snapshot.extra_claims:
            outcome.conditions += last_job_failure(snapshot)
            snapshot = self._reconcile_power(snapshot, outcome, read_at)
        self._update_status(snapshot, outcome)
        self._finalizer.clear_abandon_annotation(snapshot)
        return outcome.to_result(self._settings.idle_resync)

    def _reconcile_dry_run(self, snapshot: SlotSnapshot) -> Result:
        """Report what the operator would do, without starting or continuing any operation."""
        outcome = _ReconcileOutcome(snapshot.now)
        config_error = conditions.find_config_error(
            snapshot, self._slots.by_index(INDEX_NODE_NAME, snapshot.slot.spec.kubernetes_node_name), self._policy
        )
        planned = dry_run_condition(snapshot) if config_error is None else None
        if config_error is not None:
            self._warn_if_changed(snapshot, config_error)
            outcome.conditions.append(config_error)
        elif planned is not None:
            existing = next((entry for entry in snapshot.slot.status.conditions if entry.type == planned.type), None)
            if existing is None or existing.message != planned.message:
                self._events.event(snapshot.slot, "Normal", events.WOULD_SWITCH, planned.message)
            outcome.conditions.append(planned)
        self._copy_conditions_to_claim(snapshot, outcome)
        self._update_status(snapshot, outcome)
        return outcome.to_result(self._settings.idle_resync)

    def _unlock_after_reclaim(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Release the lock of an operation that a reclaim interrupted. Nothing else would release it."""
        ejected = snapshot.reclaim is not None and snapshot.is_reclaim_complete(snapshot.reclaim)
        if ejected and not snapshot.unfinished_jobs() and self._locks.clear_stale(snapshot.slot):
            # Check again, because the unlock may have hit a conflict.
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))

    def _reconcile_power(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome, read_at: float) -> SlotSnapshot:
        """Advance the slot's power operation. After an API denial, requeue and let the status update proceed.

        Returns:
            The snapshot, with the updated slot if its lock annotations were patched.
        """
        try:
            if self._shutdown_tracker.repair_annotations(snapshot):
                outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
                return snapshot
            snapshot = self._record_lock_first_seen(snapshot)
            self._run_next_operation(snapshot, outcome, read_at)
            self._copy_conditions_to_claim(snapshot, outcome)
            self._sleep.update(snapshot)
        except ApiError as error:
            if not is_persistent_error(error):
                raise
            outcome.requeue_at(self._denials.next_retry_at(SlotKey(*snapshot.key)))
            if needs_monitor(snapshot):
                self._job_monitor.track(*snapshot.key)
        return snapshot

    def _record_lock_first_seen(self, snapshot: SlotSnapshot) -> SlotSnapshot:
        """Record when a lock without a usable expiry was first seen, and warn if the lock is unreadable."""
        slot = self._locks.record_first_seen(snapshot.slot)
        lock = read_lock(slot)
        if slot is snapshot.slot:
            return snapshot
        if lock is not None and lock.unreadable:
            message = (
                f"the lock for {lock.describe()}: it holds one lock window; correct its annotations, or remove them"
            )
            self._events.event(slot, "Warning", events.LOCK_UNREADABLE, message)
        return replace(snapshot, slot=slot)

    def _copy_conditions_to_claim(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Copy the conditions that explain a delay to the active claim, and clear those that no longer apply."""
        claim = snapshot.owning_claim
        if claim is None or not claim.active:
            return
        copied = waits.for_claim(outcome.conditions)
        copied_types = {entry.type for entry in copied}
        cleared = [entry for entry in cleared_wait_conditions(claim) if entry.type not in copied_types]
        try:
            self._claim_status.set_conditions(claim, *copied, *cleared)
        except (ConflictError, NotFoundError):
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))

    def _run_next_operation(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome, read_at: float) -> None:
        """Clean up after earlier operations, then act on the decision table's result."""
        try:
            if self._resolve_suspended_jobs(snapshot, outcome):
                return
            if self._startup_canceller.step(snapshot):
                outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
                return
            outcome.requeue_at(self._startup_canceller.next_check_at(snapshot))
            if snapshot.settle_until() is None and self._shutdown_monitor.record_unmonitored_result(snapshot):
                outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
                return
            match next_event(snapshot.decision_input()):
                case Operation.START_NODE:
                    self._start_machine(snapshot, outcome)
                case Operation.SHUTDOWN_NODE:
                    self._stop_machine(snapshot, outcome, read_at)
                case None:
                    self._handle_no_transition(snapshot, outcome)
        except LockHeldError as lock_error:
            is_requested = snapshot.owning_claim is not None and snapshot.owning_claim.wants_machine
            reason = events.SCALE_UP_DEFERRED if is_requested else events.SCALE_DOWN_DEFERRED
            self._events.event(snapshot.slot, "Normal", reason, str(lock_error))
            outcome.conditions.append(waits.locked(lock_error))
            outcome.requeue_at(lock_error.until)
            if needs_monitor(snapshot):
                self._job_monitor.track(*snapshot.key)
        except OperationBlockedError as delay:
            outcome.conditions.append(delay.condition)
            outcome.requeue_at(delay.until)

    def _resolve_suspended_jobs(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> bool:
        """Resume each suspended Job that is still needed and delete the others. Return True if there were any.

        A resumed Job is unsuspended only after the uncached check passes.
        """
        suspended = [
            job
            for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN)
            if job.suspended and not job.deleting
        ]
        claim, frozen_jobs = snapshot.owning_claim, 0
        for job in suspended:
            belongs_to_claim = claim is not None and is_requested_by(job, claim.uid)
            operation = next_event(snapshot.decision_input(unsuspending=job.uid))
            if job_type(job) == names.JOB_TYPE_STARTUP:
                if claim is not None and belongs_to_claim and operation is Operation.START_NODE:
                    if self._defer_if_frozen(snapshot, outcome):
                        frozen_jobs += 1
                        continue
                    outcome.requeue_at(self._startup.begin(snapshot, claim, job))
                    continue
            elif operation is Operation.SHUTDOWN_NODE and (
                belongs_to_claim or (claim is None and is_requested_by(job, snapshot.slot.uid))
            ):
                if self._defer_if_frozen(snapshot, outcome):
                    frozen_jobs += 1
                    continue
                step = self._shutdown.resume(snapshot, job)
                outcome.requeue_at(step.requeue_at)
                outcome.conditions.extend(step.conditions)
                continue
            log.info("deleting suspended Job that is no longer needed", slot=snapshot.slot.name, job=job.name)
            self._discard_suspended_job(snapshot, job)
        if len(suspended) > frozen_jobs:
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
        return bool(suspended)

    def _defer_if_frozen(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> bool:
        """If the pool is frozen, add a Waiting condition, requeue for the end of the freeze and return True."""
        active_freeze = snapshot.freeze
        if active_freeze is None:
            return False
        outcome.conditions.append(waits.frozen(active_freeze))
        outcome.requeue_at(active_freeze.until)
        return True

    def _discard_suspended_job(self, snapshot: SlotSnapshot, job: Job) -> None:
        """Delete a suspended Job that is no longer needed, and clear its record on the slot."""
        never_ran = self._jobs.cancel(job)
        if job_type(job) == names.JOB_TYPE_SHUTDOWN:
            self._shutdown.close(snapshot, job.name)
            return
        job_id = identify_job(job)
        annotation_patch = (
            pending_shutdown.cancelled_annotation(snapshot.slot, job_id.requester_uid) if never_ran and job_id else {}
        )
        if annotation_patch:
            self._locks.release_and_annotate(snapshot.slot, annotation_patch)

    def _start_machine(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        claim = snapshot.owning_claim
        assert claim is not None
        # The claim controller must act first if the claim has no attempt number yet, or has exceeded its attempt limit,
        # deadline or expiry.
        has_valid_attempt = 0 < claim.status.attempt <= self._settings.max_attempts
        if (
            not has_valid_attempt
            or is_past_deadline(claim, snapshot.now)
            or is_expired(claim, snapshot.now)
            or self._defer_if_frozen(snapshot, outcome)
        ):
            return
        if snapshot.node is not None and self._renamed_node_condition(snapshot) and not snapshot.is_proven_off:
            # The machine runs under another node name. The startup would fail, and the following shutdown would kill
            # pods on a node that was never drained.
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.monitor_poll))
            return
        self._denials.keep_pod_denial()
        backoff_until = self._denials.jobs_blocked_until(SlotKey(*snapshot.key), snapshot.now)
        if backoff_until is not None:
            outcome.requeue_at(backoff_until)
            return
        if self._jobs.stop_orphaned_pods(snapshot.slot):
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
            return
        with self._startup_throttle.admit(snapshot, claim):
            outcome.requeue_at(self._startup.begin(snapshot, claim))
        self._job_monitor.track(*snapshot.key)

    def _renamed_node_condition(self, snapshot: SlotSnapshot) -> Condition | None:
        return conditions.renamed_node_condition(snapshot, lambda name: self._slots.by_index(INDEX_NODE_NAME, name))

    def _stop_machine(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome, read_at: float) -> None:
        if (
            snapshot.owning_claim is None
            and not snapshot.identity.wrong_machine
            and self._adopt_or_delay_first_shutdown(snapshot, outcome, read_at)
        ):
            return
        if self._shutdown_tracker.give_up_if_unprovable(snapshot):
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
            return
        if snapshot.powered_on_by_owner:
            # The owner powered the machine on manually, so it stays on until they are done with it.
            if self._is_schedule_claim_due(snapshot.slot):  # The schedule's claim will take over the running machine.
                outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.finalizer_poll))
            else:
                self._manual_power_on.reclaim_for_owner(snapshot.slot, "the machine came on by itself")
            return
        if self._defer_if_frozen(snapshot, outcome):
            self._shutdown.pause_drain(snapshot)
            return
        delay_end = self._mass_failure_delay(snapshot)
        if delay_end is not None:
            outcome.conditions.append(waits.mass_failure_suspected(delay_end))
        elif snapshot.return_grace_until is not None:
            delay_end = snapshot.return_grace_until
            outcome.conditions.append(waits.return_grace(delay_end))
        if delay_end is not None:
            outcome.requeue_at(delay_end)
            return
        self._denials.keep_pod_denial()
        step = self._shutdown.step(snapshot)
        outcome.requeue_at(step.requeue_at)
        outcome.conditions.extend(step.conditions)
        if step.requeue_at is None:
            self._job_monitor.track(*snapshot.key)

    def _handle_no_transition(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Handle a slot with no operation due: abort an obsolete drain, monitor a running Job or clean up."""
        recheck_at = self._shutdown_monitor.handle_missing_job(snapshot)
        if recheck_at is not None:
            outcome.requeue_at(recheck_at)
            return
        lock = read_lock(snapshot.slot)
        can_take_lock = lock is not None and self._locks.can_take(lock)
        if (
            can_take_lock
            and lock is not None
            and lock.kind == LockKind.SCALE_DOWN
            and self._is_drain_obsolete(snapshot)
        ):
            self._shutdown.abort(snapshot)
            self._locks.clear_stale(snapshot.slot)
            lock = None
        if needs_monitor(snapshot):
            self._denials.keep_pod_denial()
            outcome.requeue_at(self._shutdown.roll_back_if_pod_denied(snapshot))
            predecessor_job = takeover.running_predecessor_job(snapshot)
            if predecessor_job is not None:
                outcome.conditions.append(waits.predecessor_starting(predecessor_job.name))
            self._report_already_on_wait(snapshot, outcome)
            self._fail_stuck_startup(snapshot, outcome)
            self._job_monitor.track(*snapshot.key)
            self._report_blocked_jobs(snapshot, outcome)
            return
        outcome.requeue_at(snapshot.settle_until())
        self._report_blocked_uncordon(snapshot, outcome)
        is_serving = (
            snapshot.owning_claim is not None
            and snapshot.owning_claim.wants_machine
            and snapshot.owning_claim.phase is ClaimPhase.READY
        )
        # A machine with a ready claim has no operation in progress, even if its last shutdown ended very recently.
        if (
            lock is not None
            and (is_serving or snapshot.settle_until() is None)
            and not self._locks.clear_stale(snapshot.slot)
        ):
            blocking_lock = self._locks.conflict(snapshot.slot)
            outcome.requeue_at(blocking_lock.until if blocking_lock else snapshot.now)
        if lock is None:
            self._backfill_machine_identity(snapshot)
        self._clean_up_powered_off(snapshot, outcome)
        outcome.requeue_at(self._probes.step(snapshot))

    def _report_blocked_jobs(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Report why a Job's pod cannot start. The Job is not failed, because the pod may still start."""
        for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
            cause, recheck_at = self._pods.check_start_problem(job, snapshot.now)
            outcome.requeue_at(recheck_at)
            if cause:
                blocked = waits.job_cannot_start(job.name, cause)
                self._warn_if_changed(snapshot, blocked, events.JOB_CANNOT_START)
                outcome.conditions = [*without_conditions(outcome.conditions, blocked.type), blocked]

    def _report_already_on_wait(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Report the wait of a pending claim whose machine is already on.

        The claim first waits one lock timeout, in case a shutdown is still in progress, and then for any lock.
        """
        claim = snapshot.owning_claim
        if (
            claim is None
            or claim.phase is not ClaimPhase.PENDING
            or claim.committed
            or snapshot.power is PowerState.OFF
        ):
            return
        until = self._startup.running_machine_wait_until(snapshot, claim)
        blocking_lock = self._locks.conflict(snapshot.slot)
        if until is not None and not snapshot.unfinished_jobs():
            outcome.conditions.append(waits.lock_window(until))
            outcome.requeue_at(until)
        elif until is None and blocking_lock is not None:
            outcome.conditions.append(waits.locked(blocking_lock))
            outcome.requeue_at(blocking_lock.until)

    def _report_blocked_uncordon(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Report a lock that prevents undoing the drain of a machine that is requested again."""
        claim = snapshot.owning_claim
        if claim is None or not claim.wants_machine:
            return
        blocking_lock = self._locks.conflict(snapshot.slot)
        if (
            blocking_lock is not None
            and snapshot.node is not None
            and undrain_patch(snapshot.node)
            and self._is_drain_obsolete(snapshot)
        ):
            outcome.conditions.append(waits.locked(blocking_lock))

    def _pool_claims(self, snapshot: SlotSnapshot) -> list[NodeClaim]:
        slots = self._slots.by_index(INDEX_GROUP, f"{snapshot.slot.namespace}/{snapshot.slot.group}")
        return pool_claims(slots, self._claims)

    def _backfill_machine_identity(self, snapshot: SlotSnapshot) -> None:
        """Record the identity of a ready machine on its slot if the readiness gate did not.

        That happens if the claim was already ready, or the gate no longer held the lock.
        """
        claim, node = snapshot.owning_claim, snapshot.node
        if (
            claim is None
            or claim.phase is not ClaimPhase.READY
            or node is None
            or snapshot.unusable_reason
            or snapshot.identity.unconfirmed
        ):
            return
        existing = snapshot.slot.metadata.annotations
        missing = {
            key: value for key, value in identity_annotations(snapshot.slot, node).items() if key not in existing
        }
        if missing:
            patch_slot_metadata(self._client, snapshot.slot, {"annotations": missing})

    def _is_drain_obsolete(self, snapshot: SlotSnapshot) -> bool:
        """Return whether a claim requests the machine again before a shutdown Job was created.

        While a shutdown Job runs, and shortly afterwards, the machine may be powering off and the claim must wait.
        """
        is_requested = snapshot.owning_claim is not None and snapshot.owning_claim.wants_machine
        return (
            is_requested and snapshot.settle_until() is None and not snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN)
        )

    def _clean_up_powered_off(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Delete the node of an unclaimed machine that is proven off, and reset the slot's shutdown attempts.

        If the machine only lost its heartbeat, the node is kept until the next startup. A kubelet that was disconnected
        or hung does not register again, so the machine would keep running unnoticed.
        """
        inputs = snapshot.decision_input()
        if snapshot.power is PowerState.ON or matching_rule(inputs).number not in {1, 12}:
            return
        if snapshot.heartbeat in {Heartbeat.UNKNOWN, Heartbeat.ALIVE} and snapshot.node is not None:
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.lease_silence))
        if inputs.off_confirmed and snapshot.owning_claim is None and snapshot.is_proven_off:
            requeue_at = self._node_deleter.step(snapshot, snapshot.shutdown_ended_at())
            if requeue_at is not None:
                outcome.requeue_at(requeue_at)
                return
        self._shutdown_tracker.clean_up(snapshot)

    def _adopt_or_delay_first_shutdown(
        self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome, read_at: float
    ) -> bool:
        """Adopt a running machine whose slot was never used, or delay its shutdown so that users can react.

        Returns:
            True if the shutdown must not start now.
        """
        slot, group = snapshot.slot, snapshot.group
        if not snapshot.never_used or slot.deleting or snapshot.freeze is not None:
            return False
        assert group is not None
        # Never adopt the manager's node. It would get the pool's label, which keeps the manager and all Jobs off it.
        if group.spec.adopt_running_machines and not self._hosts_manager(slot):
            if snapshot.power is PowerState.OFF:
                # The machine runs but is not Ready, so a claim would send a power-on command. A node event triggers the
                # next reconcile.
                return True
            try:
                claim = self._factory.create(slot, ClaimRequest(call=Call.ADOPT), read_at=read_at)
                log.info("adopted running machine", slot=slot.name, claim=claim.name)
            except SlotUnavailableError as error:
                log.info("could not adopt running machine", slot=slot.name, because=str(error))
            outcome.requeue_at(snapshot.now + timedelta(seconds=self._settings.drain_pass))
            return True
        start_times = [self._started_at, slot.metadata.creation_timestamp, group.metadata.creation_timestamp]
        until = max(at for at in start_times if at) + timedelta(seconds=self._settings.never_used_wait)
        if snapshot.now >= until:
            return False
        outcome.conditions.append(waits.never_used(until))
        outcome.requeue_at(until)
        return True

    def _mass_failure_delay(self, snapshot: SlotSnapshot) -> datetime | None:
        """Return the time until which a suspected mass failure delays automatic shutdowns, or None.

        Deleting an active claim is an explicit request and bypasses the delay.
        """
        if snapshot.owning_claim is not None and snapshot.owning_claim.active:
            return None
        return delayed_until(
            detect_mass_failure(self._pool_claims(snapshot), self._settings), 0, snapshot.now, self._settings
        )

    def _fail_stuck_startup(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        """Fail a startup that exceeds the stuck threshold. This also covers claims without a deadline."""
        claim = snapshot.owning_claim
        if claim is None or claim.phase is not ClaimPhase.BOOTING or claim.status.started_at is None or claim.deleting:
            return
        stuck_at = snapshot.timeout_start(claim.status.started_at) + stuck_timeout(claim, snapshot.slot, self._settings)
        if snapshot.now < stuck_at:
            outcome.requeue_at(stuck_at)
            return

        def fail_claim() -> None:
            self._claim_status.fail(claim, Reason.STUCK_TRANSITION, "the boot came to no end")

        NodeFSM(MachineState.STARTINGUP).trigger(LifecycleEvent.FORCE_CLEANUP, fail_claim)
        self._locks.clear_stale(snapshot.slot)

    def _warn_if_changed(self, snapshot: SlotSnapshot, change: Condition, reason: str = "") -> None:
        """Publish a warning event for the condition, unless the slot already has it with the same message."""
        existing = next((entry for entry in snapshot.slot.status.conditions if entry.type == change.type), None)
        if existing is None or existing.message != change.message:
            self._events.event(snapshot.slot, "Warning", reason or change.type, change.message)

    def _update_status(self, snapshot: SlotSnapshot, outcome: _ReconcileOutcome) -> None:
        identity_changes = conditions.machine_identity_conditions(snapshot)
        if snapshot.identity.wrong_machine:
            self._warn_if_changed(snapshot, identity_changes[0])
        changes = [
            *outcome.conditions,
            *conditions.common_conditions(snapshot, self._settings, self._policy),
            *identity_changes,
        ]
        renamed = self._renamed_node_condition(snapshot)
        if renamed is not None and all(entry.type != renamed.type for entry in changes):
            changes.append(renamed)
        changes += self._startup_throttle.limit_mismatch_conditions(snapshot.slot)
        changes += [
            entry
            for entry in (self._power_status.current_condition(snapshot), power_mismatch_condition(snapshot.slot))
            if entry is not None
        ]
        reported_types = {entry.type for entry in changes}
        retry_at = snapshot.now + timedelta(seconds=self._settings.drain_pass)
        device_types = () if snapshot.slot.spec.power else (SlotCondition.POWER,)
        stale_types = [
            condition_type
            for condition_type in (*_MANAGED_CONDITIONS, *device_types)
            if condition_type not in reported_types
        ]
        publish_condition_warnings(self._events, snapshot.slot, changes)
        if not self._slot_status.write_reconciled(snapshot, changes, stale_types):
            outcome.requeue_at(retry_at)
        expiry = next_history_expiry(snapshot.slot.status, self._settings)
        if expiry is not None:
            outcome.requeue_at(max(expiry, retry_at))


def _default_group(snapshot: SlotSnapshot) -> Group:
    """Return a Group with default settings, so that a slot deleted after its Group is still shut down."""
    return Group.from_json(
        {"metadata": {"name": snapshot.slot.group, "namespace": snapshot.slot.namespace}, "spec": {}}
    )
