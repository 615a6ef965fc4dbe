"""Starts a machine for a pending claim and monitors the startup Job until the readiness gate takes over.

The writes happen in this order: lock the slot and record a pending shutdown, add the claim's finalizer, delete the
stale Node, create the suspended Job, move the claim to booting, unsuspend the Job. Only the last of these sends the
power command, and it does so once.

The process can crash after any write. Job names are deterministic, so calling `Startup.begin` again finds the earlier
writes and does the rest. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.control_plane import is_control_plane
from homelab_api.core import Job
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import Call, ClaimCondition, ClaimPhase, NodeClaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.lifecycle import conditions, events, pending_shutdown
from homelab_autoscaler.lifecycle.api_denials import SlotKey
from homelab_autoscaler.lifecycle.conditions import OperationBlockedError
from homelab_autoscaler.lifecycle.fsm import LifecycleEvent, NodeFSM
from homelab_autoscaler.lifecycle.jobs.client import JobNameConflictError, is_awaiting_unsuspend, job_timeout_start
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.pods import RunStatus
from homelab_autoscaler.lifecycle.jobs.spec import build_job, startup_job_name
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.startup import takeover
from homelab_autoscaler.lifecycle.startup.readiness import GateStart
from homelab_autoscaler.phase import MachineState, Operation, describe_deletion, describe_finalizers, state
from homelab_autoscaler.power.request import Action
from homelab_autoscaler.runtime import ApiError, MergePatch, NotFoundError
from homelab_autoscaler.slot.job_identity import is_requested_by, job_slot_name, job_type

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.claim.status import ClaimStatusWriter
    from homelab_autoscaler.lifecycle.api_denials import ApiDenials
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs.unsuspend import JobUnsuspender, UnsuspendResult
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.node.patches import NodeWriter
    from homelab_autoscaler.lifecycle.power_status.condition import PowerConditionTracker
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.startup.cancel import UnlaunchedStartups
    from homelab_autoscaler.lifecycle.startup.readiness import ReadinessGate
    from homelab_autoscaler.lifecycle.startup.takeover import InheritedStartup
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings


class Startup:
    """Creates and monitors startup Jobs."""

    def __init__(
        self,
        *,
        client: Client,
        claims: ClaimStatusWriter,
        locks: SlotLocks,
        jobs: JobClient,
        unsuspender: JobUnsuspender,
        nodes: NodeWriter,
        heartbeats: HeartbeatTracker,
        gate: ReadinessGate,
        recorder: EventRecorder,
        settings: Settings,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
        pods: JobPodInspector,
        denials: ApiDenials,
        unlaunched: UnlaunchedStartups,
        power_condition: PowerConditionTracker,
    ) -> None:
        self._power_condition = power_condition
        self._client = client
        self._claims = claims
        self._locks = locks
        self._jobs = jobs
        self._unsuspender = unsuspender
        self._nodes = nodes
        self._heartbeats = heartbeats
        self._gate = gate
        self._recorder = recorder
        self._settings = settings
        self._options = options
        self._pool_nodes = pool_nodes
        self._pods = pods
        self._denials = denials
        self._unlaunched = unlaunched

    def begin(self, snapshot: SlotSnapshot, claim: NodeClaim, suspended_job: Job | None = None) -> datetime | None:
        """Trigger StartNode for the claim, or finish a startup that was interrupted.

        Args:
            snapshot: The slot's snapshot.
            claim: The owning claim. It is pending, or may be booting if `suspended_job` is given.
            suspended_job: The suspended startup Job that an earlier attempt left behind.

        Returns:
            When to requeue, or None if the startup is running or was cancelled.

        Raises:
            LockHeldError: Another operation holds the slot's lock. Nothing was written.
            OperationBlockedError: The startup has to wait for something else.
            ConflictError: An object changed since it was read. The next reconcile decides again.
        """
        inputs = snapshot.decision_input(unsuspending=suspended_job.uid if suspended_job else "")
        requeue_at = self._unsuspender.cooldown_until(suspended_job, snapshot.now) if suspended_job else None
        if requeue_at is not None:
            return requeue_at

        def start_node() -> None:
            nonlocal requeue_at
            requeue_at = self._start_node(snapshot, claim)

        NodeFSM(state(inputs)).trigger(LifecycleEvent.START_NODE, start_node)
        return requeue_at

    def _start_node(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Re-read the claim, then take over a superseded claim's startup or launch a new one."""
        try:
            fresh_claim = self._client.get(NodeClaim, claim.name, claim.namespace)
        except NotFoundError:
            return None
        if fresh_claim.uid != claim.uid or not fresh_claim.wants_machine or fresh_claim.phase is ClaimPhase.READY:
            return None
        if takeover.has_predecessor_job(snapshot):
            uncached = self._unsuspender.read_uncached(snapshot)
            if uncached is None or takeover.running_predecessor_job(uncached) is not None:
                return snapshot.now + timedelta(seconds=self._settings.drain_pass)
            inherited = takeover.find_inherited_startup(uncached, self._settings)
            if inherited is not None:
                return self._take_over(snapshot, fresh_claim, inherited)
        requeue_at = self._wait_for_node_deletion(snapshot)
        if requeue_at is not None:
            return requeue_at
        return self._launch(snapshot, fresh_claim)

    def _launch(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Perform the writes from locking the slot to unsuspending the Job. Return when to requeue, or None."""
        name = startup_job_name(claim.name, claim.uid)
        try:
            job_exists = self._jobs.check_name(name, claim.namespace, claim.uid)
        except JobNameConflictError as error:
            raise self._job_name_conflict(snapshot, error) from error
        slot = self._lock_slot(snapshot, claim)
        if not job_exists and pending_shutdown.pending_annotation(snapshot.slot, claim.uid, snapshot.now):
            self._unlaunched.add(snapshot.key, claim.uid)
        claim = self._add_finalizer(claim)
        self._delete_stale_node(snapshot)
        body = build_job(
            name,
            names.JOB_TYPE_STARTUP,
            slot,
            claim,
            build_power_command(slot, Action.ON, self._options.driver_image()),
            self._options,
            self._pool_nodes(),
        )
        try:
            job = self._ensure_job(snapshot, body, claim.uid)
        except JobNameConflictError as error:
            self._locks.release(snapshot.slot, pending_shutdown.cancelled_annotation(slot, claim.uid))
            raise self._job_name_conflict(snapshot, error) from error
        if claim.phase is ClaimPhase.PENDING:
            claim = self._claims.transition(
                claim,
                ClaimPhase.BOOTING,
                Reason.STARTUP_JOB_CREATED,
                jobName=name,
                nodeName=snapshot.slot.spec.kubernetes_node_name,
            )
        elif awaits_startup_retry(claim):
            claim = self._claims.record_startup_retry(claim, name, snapshot.slot.spec.kubernetes_node_name)
        if job.suspended:
            result = self._unsuspend(snapshot, slot, job, claim)
            if not result.unsuspended:
                return result.requeue_at
        self._claims.record_commit(claim, _power_requested_message(name, snapshot.slot.name), power_requested=True)
        return None

    def _take_over(self, snapshot: SlotSnapshot, claim: NodeClaim, inherited: InheritedStartup) -> datetime | None:
        """Continue the startup of a superseded claim without sending another power command.

        The lock and pending shutdown are written first, then the finalizer, then the claim's status. A crash before the
        last write leaves the claim pending. The next reconcile repeats the takeover, or launches a new startup if the
        registration timeout has passed by then.
        """
        self._unlaunched.discard(snapshot.key)
        self._lock_slot(snapshot, claim)
        fresh_claim = self._add_finalizer(claim)
        message = (
            f"{_power_requested_message(inherited.job.name, snapshot.slot.name)}, for claim {inherited.claim.name}, "
            "which this one superseded"
        )
        committed_condition = new_condition(ClaimCondition.MACHINE_COMMITTED, True, "PowerRequested", message)
        node_name = snapshot.slot.spec.kubernetes_node_name
        if fresh_claim.phase is ClaimPhase.PENDING:
            self._claims.transition(
                fresh_claim,
                ClaimPhase.BOOTING,
                Reason.STARTUP_JOB_CREATED,
                message,
                conditions=[committed_condition],
                jobName=inherited.job.name,
                nodeName=node_name,
                powerRequestedAt=format_time(inherited.requested_at),
            )
        else:
            fresh_claim = self._claims.record_startup_retry(fresh_claim, inherited.job.name, node_name)
            self._claims.record_commit(fresh_claim, message, power_requested=True, at=inherited.requested_at)
        return None

    def _ensure_job(self, snapshot: SlotSnapshot, body: JsonObject, claim_uid: str) -> Job:
        """Create the startup Job or return the existing one.

        Only a denial proves that no Job exists. After any other outcome, the startup is no longer tracked as
        unlaunched.
        """
        try:
            job = self._jobs.ensure(body, claim_uid)
        except ApiError as error:
            if not error.refused:
                self._unlaunched.discard(snapshot.key)
            raise
        self._unlaunched.discard(snapshot.key)
        return job

    def _job_name_conflict(self, snapshot: SlotSnapshot, error: JobNameConflictError) -> OperationBlockedError:
        self._recorder.event(snapshot.slot, "Warning", events.JOB_NAME_TAKEN, str(error))
        retry_at = snapshot.now + timedelta(seconds=self._settings.finalizer_poll)
        return OperationBlockedError(conditions.job_name_taken(str(error)), retry_at)

    def _lock_slot(self, snapshot: SlotSnapshot, claim: NodeClaim) -> Node:
        """Write the lock, the pending shutdown and the slot's finalizer in one patch, before any power command."""
        annotations = pending_shutdown.pending_annotation(snapshot.slot, claim.uid, snapshot.now)
        return self._locks.acquire(
            snapshot.slot, LockKind.SCALE_UP, annotations, finalizers=pending_shutdown.with_finalizer(snapshot.slot)
        )

    def _unsuspend(self, snapshot: SlotSnapshot, slot: Node, job: Job, claim: NodeClaim) -> UnsuspendResult:
        """Try to unsuspend the Job, and roll back the claim and the lock if the Job is cancelled."""
        result = self._unsuspender.unsuspend(snapshot, job, Operation.START_NODE, claim.uid)
        if result.unsuspended or result.requeue_at is not None:
            return result
        message = f"Job {job.name} was not released: {result.reason}"
        self._recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, message)
        never_ran = result.never_ran
        if result.throttled or result.outdated:
            # Update the claim first. A crash before the delete leaves a suspended Job, which the next reconcile checks
            # again.
            self._claims.reset_startup(claim, f"Job {job.name} was taken back: {result.reason}")
            never_ran = self._jobs.cancel(job, keep_if_started=result.throttled)
        if result.cancelled or result.outdated or never_ran:
            self._locks.release(
                snapshot.slot, pending_shutdown.cancelled_annotation(slot, claim.uid) if never_ran else None
            )
        return result

    def _add_finalizer(self, claim: NodeClaim) -> NodeClaim:
        """Add the claim's finalizer, so that deleting the claim from now on shuts the machine down first."""
        if claim.committed:
            return claim
        finalizers = [*claim.metadata.finalizers, names.FINALIZER_MACHINE]
        metadata = {"uid": claim.uid, "resourceVersion": claim.metadata.resource_version, "finalizers": finalizers}
        return self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))

    def _wait_for_node_deletion(self, snapshot: SlotSnapshot) -> datetime | None:
        """Hold the startup back while the previous boot's Node is being deleted.

        A kubelet that booted now would reuse that Node and would not register again once it is gone. The machine would
        then be on but invisible. So a stale Node with finalizers is deleted before anything else, and the startup waits
        until it is gone. The Node's deletion triggers a reconcile.

        Returns:
            When to requeue if the deletion was just requested, or None if the startup can proceed.

        Raises:
            OperationBlockedError: The Node is already terminating.
        """
        node = snapshot.node
        if node is None:
            return None
        if not node.deleting:
            if (
                not node.metadata.finalizers
                or not self._is_stale_node(snapshot, node)
                or not self._try_delete_node(snapshot, node)
            ):
                return None
            message = f"node {node.name} of an earlier boot was asked to go: {describe_finalizers(node)}"
            self._recorder.event(snapshot.slot, "Normal", events.NODE_DELETION_WAITS, message)
            return snapshot.now + timedelta(seconds=self._settings.drain_pass)
        message = f"machine {snapshot.slot.name} is not switched on yet: {describe_deletion(node)}"
        self._recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, message)
        raise OperationBlockedError(
            conditions.node_deletion_pending(message), snapshot.now + timedelta(seconds=self._settings.idle_resync)
        )

    def _is_stale_node(self, snapshot: SlotSnapshot, node: CoreNode) -> bool:
        """Return whether the Node is left over from an earlier boot and the operator may delete it.

        The heartbeat must have stopped, because a running kubelet does not register again.
        """
        group = snapshot.group
        if (
            group is None
            or snapshot.slot.keeps_node(group)
            or is_control_plane(node)
            or snapshot.identity.wrong_machine
        ):
            return False
        return snapshot.power is PowerState.OFF and self._heartbeats.read(node, verify_lease=True) is Heartbeat.STOPPED

    def _delete_stale_node(self, snapshot: SlotSnapshot) -> None:
        """Delete the previous boot's Node. If reused, it would keep its old age, taints and cordon."""
        node = snapshot.node
        if node is not None and self._is_stale_node(snapshot, node) and self._try_delete_node(snapshot, node):
            self._recorder.event(
                snapshot.slot, "Normal", events.STALE_NODE_DELETED, f"node {node.name} of an earlier boot was deleted"
            )

    def _try_delete_node(self, snapshot: SlotSnapshot, node: CoreNode) -> bool:
        """Delete the Node. Return False if that is denied, in which case the kubelet reuses it."""
        try:
            self._nodes.delete(node)
        except ApiError as error:
            if not error.refused:
                raise
            message = f"node {node.name} of an earlier boot could not be deleted, and is used again: {error.message}"
            self._recorder.event(snapshot.slot, "Warning", events.NODE_DELETE_REFUSED, message)
            return False
        return True

    def monitor(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Advance the startup by one step, from the unsuspended Job through the readiness gate.

        Returns:
            The latest time to requeue, or None if this startup needs no more monitoring.
        """
        group = snapshot.group
        if group is None:
            return snapshot.now + timedelta(seconds=self._settings.monitor_poll)
        predecessor_job = takeover.running_predecessor_job(snapshot)
        if predecessor_job is not None:
            return self._wait_for_predecessor(snapshot, predecessor_job)
        job = next((job for job in snapshot.jobs if _is_startup_job(job) and _belongs_to_claim(job, claim)), None)
        if job is not None and not job.suspended and claim.status.power_requested_at is None:
            requested_at = job_timeout_start(job, snapshot.now)
            message = _power_requested_message(job.name, snapshot.slot.name)
            claim = self._claims.record_commit(claim, message, power_requested=True, at=requested_at)
        if job is not None and not (job.finished and job.succeeded):
            return (
                self._handle_failed_job(snapshot, claim, job)
                if job.failed
                else self._wait_for_job(snapshot, claim, job)
            )
        if claim.phase is ClaimPhase.PENDING:
            return self._use_running_machine(snapshot, claim)
        if awaits_startup_retry(claim) and snapshot.power is PowerState.OFF:
            return None  # The slot controller retries the startup.
        return self._run_readiness_gate(snapshot, claim, group, job)

    def _run_readiness_gate(
        self, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, job: Job | None
    ) -> datetime | None:
        if job is None:
            claim = self._report_missing_job(snapshot, claim)
            return self._gate.step(snapshot, claim, group, GateStart(claim.status.started_at or snapshot.now))
        self._power_condition.record_once(snapshot, job)
        ended = job_ended_at(job) or snapshot.now
        requested_at = job.status.start_time or claim.status.power_requested_at or claim.status.started_at or ended
        if not is_requested_by(job, claim.uid) and claim.status.started_at is not None:
            # The Job was taken over. Count from when this claim started, so that it gets the full timeout.
            ended, requested_at = max(ended, claim.status.started_at), max(requested_at, claim.status.started_at)
        return self._gate.step(
            snapshot, claim, group, GateStart(ended, requested_at, lambda: self._driver_message(job))
        )

    def _driver_message(self, job: Job) -> str:
        """Return the power driver's termination message, or "" for a script or if the pod is gone."""
        self._pods.observe(job)
        return self._pods.driver_message(job)

    def _handle_failed_job(self, snapshot: SlotSnapshot, claim: NodeClaim, job: Job) -> datetime | None:
        """Fail the claim for a failed Job, after waiting briefly to learn whether its pod ever ran."""
        # A new leader must own the lock, because the unlock also updates the pending shutdown.
        self._locks.renew(snapshot.slot, LockKind.SCALE_UP)
        run_status = self._pods.run_status(job, job_ended_at(job) or snapshot.now, snapshot.now)
        if run_status is RunStatus.UNDETERMINED:
            return snapshot.now + timedelta(seconds=self._settings.drain_pass)
        self._power_condition.record_once(snapshot, job)
        failure = job.condition("Failed")
        timed_out = failure is not None and failure.reason == "DeadlineExceeded"
        self._fail_claim(
            snapshot, claim, job, failure.message if failure else "", timed_out=timed_out, run_status=run_status
        )
        return None

    def _report_missing_job(self, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
        """Report that the startup Job has disappeared, and return the updated claim.

        This neither fails the claim nor sends a second power command. A Job that is older than its TTL is not reported.
        It must have succeeded, because a failure would have ended the claim.
        """
        name, requested_at = claim.status.job_name, claim.status.power_requested_at
        if name != startup_job_name(claim.name, claim.uid):
            return claim  # The Job was taken over from another claim, which requires that it succeeded.
        already_reported = claim.condition(ClaimCondition.JOB_LOST)
        job_ttl = timedelta(seconds=snapshot.slot.spec.startup_job_ttl)
        if (
            not name
            or already_reported is not None
            or (requested_at is not None and snapshot.now >= requested_at + job_ttl)
        ):
            return claim
        try:
            job = self._client.get(Job, name, snapshot.slot.namespace)
        except NotFoundError:
            job = None
        if job is not None and job_slot_name(job) == snapshot.slot.name:
            return claim  # The cache is stale.
        message = f"Job {name} is gone, and nobody saw how it ended"
        self._recorder.event(claim, "Warning", events.JOB_VANISHED, message)
        return self._claims.set_conditions(claim, job_lost_condition(events.JOB_VANISHED, message))

    def _wait_for_predecessor(self, snapshot: SlotSnapshot, job: Job) -> datetime:
        """Wait for the superseded claim's startup Job, which powers on the same machine.

        The Job controller normally enforces the Job's deadline. If it has not done so one poll interval later, the Job
        is deleted here.
        """
        self._locks.renew(snapshot.slot, LockKind.SCALE_UP)
        timeout = self._settings.effective_job_timeout(snapshot.slot.spec.startup_timeout)
        deadline = job_timeout_start(job, snapshot.now) + timedelta(seconds=timeout + self._settings.monitor_poll)
        if snapshot.now >= deadline:
            self._jobs.delete(job)
        return max(deadline, snapshot.now + timedelta(seconds=self._settings.drain_pass))

    def _wait_for_job(self, snapshot: SlotSnapshot, claim: NodeClaim, job: Job) -> datetime | None:
        """Monitor an unfinished startup Job, and fail the claim if the Job is failing or overdue."""
        self._locks.renew(snapshot.slot, LockKind.SCALE_UP)
        if job.status.active:
            self._denials.record_pod_created(SlotKey(*snapshot.key))
        denial_message = self._pods.delete_job_if_pod_denied(job, snapshot.now)
        if denial_message:
            return self._roll_back_denied_pod(snapshot, claim, job, denial_message)
        failure_target = job.condition("FailureTarget")
        if failure_target is not None or snapshot.now >= job_timeout_start(job, snapshot.now) + self._pods.pod_timeout:
            self._pods.observe(job)  # Inspect the pod now. It may be gone by the time the Job has failed.
        if failure_target is not None and failure_target.last_transition_time is not None:
            fail_at = failure_target.last_transition_time + timedelta(seconds=self._settings.job_failure_target_grace)
            if snapshot.now >= fail_at:
                run_status = self._pods.run_status(job, fail_at - self._pods.pod_timeout, snapshot.now)
                self._jobs.delete(job)
                self._fail_claim(
                    snapshot,
                    claim,
                    job,
                    failure_target.message,
                    timed_out=failure_target.reason == "DeadlineExceeded",
                    run_status=run_status,
                )
                return None
            return fail_at
        started_at = snapshot.timeout_start(job_timeout_start(job, snapshot.now))
        timeout = timedelta(seconds=self._settings.effective_job_timeout(snapshot.slot.spec.startup_timeout))
        # The Job controller normally enforces the deadline. Give it one more poll interval to do so.
        deadline = started_at + timeout + timedelta(seconds=self._settings.monitor_poll)
        if snapshot.now >= deadline and is_awaiting_unsuspend(job) and self._may_be_denied(snapshot):
            return snapshot.now + timedelta(seconds=self._settings.monitor_poll)
        if snapshot.now >= deadline:
            self._jobs.delete(job)
            self._fail_claim(
                snapshot, claim, job, f"it did not finish within {format_duration(timeout)}", timed_out=True
            )
            return None
        pod_check_at = self._pods.missing_pod_check_at(job, snapshot.now)
        return deadline if pod_check_at is None or pod_check_at <= snapshot.now else min(deadline, pod_check_at)

    def _may_be_denied(self, snapshot: SlotSnapshot) -> bool:
        """Return whether an API denial may be the reason that the Job is still suspended.

        In that case the startup has not failed, and the claim's deadline ends it instead. A process that has just
        started does not know its denials yet and assumes that there is one.
        """
        return not self._denials.is_warmed_up or self._denials.next_retry_at(SlotKey(*snapshot.key)) is not None

    def _roll_back_denied_pod(
        self, snapshot: SlotSnapshot, claim: NodeClaim, job: Job, denial_message: str
    ) -> datetime | None:
        """Roll back a startup whose Job was deleted because its pod was denied. No attempt is counted.

        The claim is updated first, because no retry happens while it records a power request. A crash between the two
        writes leaves an unnecessary pending shutdown on the slot, which does not affect the retry.
        """
        self._denials.record_pod_denied(SlotKey(*snapshot.key), job.name, denial_message)
        self._claims.reset_startup(claim, f"Job {job.name} was withdrawn: {denial_message}")
        try:
            slot = self._locks.refresh_slot(snapshot.slot)
        except NotFoundError:
            return None
        self._locks.release(slot, pending_shutdown.cancelled_annotation(slot, claim.uid))
        message = f"Job {job.name} was withdrawn, since its pod is refused: {denial_message}"
        self._recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, message)
        return None

    def _fail_claim(
        self,
        snapshot: SlotSnapshot,
        claim: NodeClaim,
        job: Job,
        detail: str,
        *,
        timed_out: bool,
        run_status: RunStatus = RunStatus.MAY_HAVE_RUN,
    ) -> None:
        message = self._pods.failure_message(job, detail, run_status)
        reason = Reason.STARTUP_JOB_TIMEOUT if timed_out else Reason.STARTUP_JOB_FAILED

        def fail_claim() -> None:
            fresh_claim = self._client.get(NodeClaim, claim.name, claim.namespace)
            if fresh_claim.uid == claim.uid and fresh_claim.in_boot_window:
                self._claims.fail(fresh_claim, reason, message)

        event = LifecycleEvent.JOB_TIMEOUT if timed_out else LifecycleEvent.JOB_FAILED
        NodeFSM(MachineState.STARTINGUP).trigger(event, fail_claim)
        self._locks.release(
            snapshot.slot,
            pending_shutdown.cancelled_annotation(snapshot.slot, claim.uid)
            if run_status is RunStatus.NEVER_RAN
            else None,
        )

    def running_machine_wait_until(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Return how long the claim of an already running machine must wait, or None if it can proceed.

        A power-off whose Job is no longer visible may still take effect. The claim waits one lock timeout to rule that
        out.
        """
        if claim.spec.call is Call.ADOPT:
            return None
        if snapshot.claimed_during_return_grace(claim):
            # No command was sent while the machine was reclaimed, so only recorded shutdowns matter.
            last_activity = list(snapshot.shutdown_record.start_times)
        else:
            last_activity = [end for job in snapshot.jobs if (end := job_ended_at(job))]
            last_activity.append(claim.metadata.creation_timestamp or snapshot.now)
        if not last_activity:
            return None
        until = max(last_activity) + timedelta(seconds=self._settings.lock_timeout)
        return until if snapshot.now < until else None

    def _use_running_machine(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Commit a pending claim to a machine that is already on, then run the readiness gate.

        The claim first waits until `running_machine_wait_until`, because an earlier power-off may still take effect.
        """
        if snapshot.power is not PowerState.ON:
            return None
        if snapshot.identity.wrong_machine:
            return snapshot.now + timedelta(seconds=self._settings.monitor_poll)  # The Node is another slot's machine.
        if claim.committed and claim.status.started_at is not None:
            group = snapshot.group
            assert group is not None
            return self._gate.step(snapshot, claim, group, GateStart(claim.status.started_at))
        if snapshot.unfinished_jobs() or self._jobs.stop_orphaned_pods(snapshot.slot):
            return snapshot.now + timedelta(seconds=self._settings.monitor_poll)
        until = self.running_machine_wait_until(snapshot, claim)
        if until is not None:
            return self._sample_heartbeat_before(snapshot, until)
        try:
            self._lock_slot(snapshot, claim)
        except LockHeldError as error:
            self._recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, str(error))
            raise
        fresh_claim = self._client.get(NodeClaim, claim.name, claim.namespace)
        if fresh_claim.uid == claim.uid and fresh_claim.wants_machine:
            message = f"machine {snapshot.slot.name} was on already"
            self._claims.record_commit(self._add_finalizer(fresh_claim), message, power_requested=False)
        # Only a fallback: the claim's watch event normally comes first.
        return snapshot.now + timedelta(seconds=self._settings.drain_pass)

    def _sample_heartbeat_before(self, snapshot: SlotSnapshot, until: datetime) -> datetime:
        """Read the kubelet's Lease shortly before the wait ends, so that the gate can detect a renewal."""
        sample_at = until - timedelta(seconds=self._heartbeats.recent_seconds)
        if snapshot.now < sample_at:
            return sample_at
        self._heartbeats.renewed_recently(snapshot.node)
        return until


def _power_requested_message(job_name: str, slot_name: str) -> str:
    return f"Job {job_name} asked machine {slot_name} to start"


def job_lost_condition(reason: str, message: str) -> Condition:
    """Return the `JobLost` condition for a claim whose startup continues without its Job."""
    outlook = "whether its machine comes is seen by its node, until the claim's deadline"
    return new_condition(ClaimCondition.JOB_LOST, True, reason, f"{message}: {outlook}")


def _belongs_to_claim(job: Job, claim: NodeClaim) -> bool:
    """Return whether the Job was created for the claim or was taken over by it."""
    return is_requested_by(job, claim.uid) or (
        job.name == claim.status.job_name and claim.status.power_requested_at is not None
    )


def _is_startup_job(job: Job) -> bool:
    return job_type(job) == names.JOB_TYPE_STARTUP
