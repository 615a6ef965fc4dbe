"""An immutable view of one slot and its related objects, taken once per reconcile.

The input of the decision table is derived from it. `snapshot_readers` builds snapshots from the informer caches or
directly from the API server.

Terms that are used below (docs/reference/glossary.md has more):

- A pending shutdown means that the operator may have powered the machine on and has no evidence that it is off again.
- The shutdown record is a slot annotation with the current shutdown's progress and recent history.
- In a reclaim, the person who owns a machine takes it out of the cluster. A return ends the reclaim.
- A claim "wants the machine" while it is active and not being deleted.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.lifecycle.lock import LockKind, read_lock
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat
from homelab_autoscaler.lifecycle.node.identity import IdentityCheck
from homelab_autoscaler.lifecycle.node.patches import foreign_namespace
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.phase import (
    ClaimInput,
    Input,
    Operation,
    find_owning_claim,
    has_duplicate_claims,
    observed_power,
    superseded_claims,
    unusable_reason,
)
from homelab_autoscaler.slot.freeze import ActiveFreeze, find_active_freeze
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown, find_orphaned_shutdown, needs_shutdown
from homelab_autoscaler.slot.power_cut import PowerCut, find_power_cut
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState
from homelab_autoscaler.slot.reclaim_request import (
    is_created_before_return_grace_end,
    is_reclaimable,
    last_handled_request,
    pending_reclaim_request,
    return_grace_end,
)
from homelab_autoscaler.slot.takeover import is_inherited_claim, is_inherited_slot

if TYPE_CHECKING:
    from homelab_api.core import CoreNode, Job, NodeCondition
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.slot.reclaim_request import ReclaimRequest


@dataclass(frozen=True)
class SlotSnapshot:
    """A slot and every object that affects its power decisions, at one point in time.

    Attributes:
        slot: The slot.
        group: The slot's pool. None if the slot names no Group or the Group does not exist.
        claims: All claims for the slot, including terminal ones.
        reclaim: The slot's NodeReclaim, if there is one.
        node: The Kubernetes Node that the machine's kubelet registered.
        jobs: The slot's lifecycle Jobs.
        heartbeat: The kubelet's heartbeat. UNKNOWN when no decision depends on it.
        now: When the snapshot was taken.
        power_off_wait: Seconds for which a machine may still appear to be on after its shutdown Job ended.
        identity: Whether the Node belongs to this slot's physical machine.
        schedules: The ScheduledMachines that refer to the slot.
        dry_run: Whether the operator runs in dry-run mode.
    """

    slot: Node
    group: Group | None
    claims: tuple[NodeClaim, ...]
    reclaim: NodeReclaim | None
    node: CoreNode | None
    jobs: tuple[Job, ...]
    heartbeat: Heartbeat
    now: datetime
    power_off_wait: float
    identity: IdentityCheck = field(default_factory=IdentityCheck)
    schedules: tuple[ScheduledMachine, ...] = ()
    dry_run: bool = False

    # The slot, its claims and its pool

    @property
    def key(self) -> tuple[str, str]:
        """The slot's (namespace, name)."""
        return self.slot.namespace, self.slot.name

    @cached_property
    def owning_claim(self) -> NodeClaim | None:
        """The active claim, or else a terminal claim that may have left the machine on.

        A terminal claim does not count if it has no finalizer or a reclaim ended it. See `claim_if_responsible`.
        """
        return claim_if_responsible(find_owning_claim(self.claims))

    @cached_property
    def extra_claims(self) -> list[NodeClaim]:
        """Active claims other than the owning claim. The claim controller will fail them as superseded."""
        return superseded_claims(self.claims)

    @property
    def never_used(self) -> bool:
        """Whether the slot has no record of ever being claimed."""
        status = self.slot.status
        used = (
            status.last_claim is not None
            or status.activations_total
            or self.claims
            or self.orphaned_shutdown is not None
        )
        return not used

    @property
    def needs_takeover(self) -> bool:
        """Whether the slot or one of its claims still has to be taken over from the previous controller."""
        return is_inherited_slot(self.slot) or any(map(is_inherited_claim, self.claims))

    @property
    def unsupported_spec(self) -> str:
        """A message about a field that this operator version cannot parse, or "".

        The slot, its Kubernetes Node, its active claims and its enabled schedules are checked.
        """
        if self.slot.spec.unsupported_reason:
            return self.slot.spec.unsupported_reason
        if self.node is not None and self.node.unreadable_reason:
            return f"Kubernetes Node {self.node.name}, {self.node.unreadable_reason}"
        obj = self.unreadable_requester
        return f"{obj.resource.kind} {obj.name}, {obj.spec.unsupported_reason}" if obj else ""

    @property
    def unreadable_requester(self) -> NodeClaim | ScheduledMachine | None:
        """An active claim or enabled schedule of the slot that cannot be parsed, or None."""
        requesters: list[NodeClaim | ScheduledMachine] = [
            *(claim for claim in self.claims if claim.active),
            *(obj for obj in self.schedules if obj.spec.is_enabled and not obj.spec.kill_switch),
        ]
        return next((obj for obj in requesters if obj.spec.unsupported_reason and not obj.deleting), None)

    @cached_property
    def freeze(self) -> ActiveFreeze | None:
        """The freeze or dry run that forbids powering, draining and cordoning the machine, or None."""
        return find_active_freeze(self.group, self.now, dry_run=self.dry_run)

    @cached_property
    def power_cut(self) -> PowerCut | None:
        """The power cut that forbids powering the machine on, or None."""
        return find_power_cut(self.group)

    @property
    def is_shed(self) -> bool:
        """Whether the pool was shed and has not resumed, so that no claim can be created."""
        return self.power_cut is not None and self.power_cut.forbids_claims

    def must_postpone_release(self, claim: NodeClaim) -> bool:
        """Return whether a freeze forbids the claim's shutdown, or the claim cannot be parsed and must stay."""
        is_frozen = self.freeze is not None and claim.committed
        return claim.wants_machine and (is_frozen or bool(claim.spec.unsupported_reason))

    # The Node and its kubelet

    @property
    def node_name(self) -> str:
        """The Node name that operations use: the one recorded on the owning claim, or else the slot's."""
        return recorded_node_name(self.owning_claim, self.slot)

    @property
    def node_ready_condition(self) -> NodeCondition | None:
        """The Node's Ready condition, or None if the Node or the condition is missing."""
        return self.node.condition("Ready") if self.node else None

    @property
    def power(self) -> PowerState:
        """The observed power state. ON means that the Node is Ready."""
        return observed_power(self.node)

    @cached_property
    def unusable_reason(self) -> str | None:
        """Why the Node cannot accept pods, or None if it can."""
        taints = self.group.spec.node_readiness_taints if self.group else ()
        return self.identity.wrong_machine_message or unusable_reason(self.node, taints)

    def gate_blocker(self, node: CoreNode) -> str | None:
        """Return why `node` cannot accept pods, ignoring the cordon that the readiness gate removes."""
        taints = self.group.spec.node_readiness_taints if self.group else ()
        return unusable_reason(node, taints, ignore_own_cordon=True)

    @property
    def namespace_conflict(self) -> str:
        """A message if the Node belongs to a slot in another namespace, otherwise ""."""
        namespace = foreign_namespace(self.node, self.slot)
        return f'"{self.node_name}" belongs to a slot in namespace "{namespace}"' if namespace else ""

    @cached_property
    def is_kubelet_running(self) -> bool:
        """Whether the kubelet appears to be running: it reports Ready or NotReady, or renews its Lease.

        Ready=False counts unless the heartbeat is known to have stopped, because only a running kubelet writes it.
        About 40 seconds after the kubelet stops, the node lifecycle controller replaces it with Ready=Unknown.
        """
        if self.power is PowerState.ON or self.heartbeat is Heartbeat.ALIVE:
            return True
        ready = self.node_ready_condition
        return ready is not None and ready.status == "False" and self.heartbeat is not Heartbeat.STOPPED

    @cached_property
    def is_kubelet_stopped(self) -> bool:
        """Whether the kubelet is known to have stopped.

        A missing Node or Lease counts as stopped only if no shutdown is pending. Otherwise the operator may have
        powered the machine on, and it may still be booting.
        """
        if self.heartbeat is not Heartbeat.NOT_FOUND:
            return self.heartbeat is Heartbeat.STOPPED
        return not self.has_pending_shutdown

    @property
    def may_be_running(self) -> bool:
        """Whether the kubelet runs, a shutdown is pending, or the Node exists and is not confirmed off."""
        if self.slot.spec.unsupported_reason:
            return True  # The spec cannot be parsed, so assume that the machine is on.
        inputs = self.decision_input()
        return inputs.counts_as_on or (self.node is not None and not inputs.off_confirmed)

    @property
    def heartbeat_lost(self) -> bool | None:
        """Whether the heartbeat of a claimed machine has stopped. A missing Node counts as stopped.

        None means that it is not known yet, for example because it takes two reads to see that a Lease is not renewed.
        """
        if self.power is PowerState.ON or self.heartbeat is Heartbeat.ALIVE:
            return False
        if self.node is None or self.heartbeat is Heartbeat.STOPPED:
            return True
        return None

    @property
    def needs_drain(self) -> bool:
        """Whether a drain must precede the power-off: the Node exists and its heartbeat has not stopped.

        This includes NotReady Nodes, because their pods may still be running.
        """
        return self.node is not None and (self.power is PowerState.ON or self.heartbeat is not Heartbeat.STOPPED)

    # Reclaim and return

    @cached_property
    def is_reclaimable(self) -> bool:
        """Whether a person uses this machine and is allowed to reclaim it."""
        return is_reclaimable(self.slot, self.schedules)

    @cached_property
    def reclaim_request(self) -> ReclaimRequest | None:
        """The reclaim request on the Node that has not been handled yet, or None."""
        return pending_reclaim_request(self.node, self.slot, self.schedules)

    @property
    def is_reclaimed(self) -> bool:
        """Whether the slot has a NodeReclaim or its Node has an unhandled reclaim request.

        A request therefore takes effect as soon as it is written, before any controller has processed it.
        """
        return self.reclaim is not None or self.reclaim_request is not None

    @cached_property
    def power_on_record(self) -> PowerOnRecord | None:
        """The stored record of who powered the machine on. `power_on.current_record` adds the latest evidence."""
        return PowerOnRecord.read(self.slot)

    @property
    def is_recorded_as_owners(self) -> bool:
        """Whether the slot records that the machine is on for its owner."""
        return self.power_on_record is not None and self.power_on_record.state is PowerOnState.BY_OWNER

    def was_ejected(self, reclaim: NodeReclaim) -> bool:
        """Return whether the slot records that the Node was emptied for this reclaim."""
        last_reclaim = last_handled_request(self.slot)
        return last_reclaim is not None and last_reclaim.reclaim_uid == reclaim.uid

    def needs_ejection(self, reclaim: NodeReclaim) -> bool:
        """Return whether the Node has not been emptied for this reclaim yet, or the owner has made a new request."""
        return not self.was_ejected(reclaim) or self.reclaim_request is not None

    @property
    def is_returning(self) -> bool:
        """Whether the owner is returning the machine. It still counts as reclaimed, but new claims are allowed."""
        return self.reclaim is not None and self.reclaim.deleting and not self.needs_ejection(self.reclaim)

    @property
    def return_grace_until(self) -> datetime | None:
        """The end of the grace period in which a returned machine stays on without a claim, or None.

        This keeps the machine from powering off while its owner is still sitting at it. A terminal claim, such as one
        that failed before the reclaim, counts as no claim. So does a claim that a schedule or the autoscaler is
        deleting. See docs/design/reclaim.md.
        """
        until = return_grace_end(self.slot)
        if until is None or self.now >= until:
            return None
        claim = self.owning_claim
        is_unclaimed = claim is None or claim.phase.terminal or _is_deleted_automatically(claim)
        return until if is_unclaimed else None

    def claimed_during_return_grace(self, claim: NodeClaim) -> bool:
        """Return whether the claim was created before the return grace period ended."""
        return is_created_before_return_grace_end(claim, self.slot)

    # Whether the machine still has to be shut down

    @cached_property
    def has_pending_shutdown(self) -> bool:
        """Whether the owning claim or the slot still requires a shutdown of the machine."""
        if self.orphaned_shutdown is not None:
            return True
        return self.owning_claim is not None and self.claim_needs_shutdown(self.owning_claim)

    @cached_property
    def orphaned_shutdown(self) -> PendingShutdown | None:
        """The pending shutdown that only the slot records, because its claim is gone or lost its finalizer."""
        return find_orphaned_shutdown(self.slot, self.claims, self.jobs)

    def claim_needs_shutdown(self, claim: NodeClaim) -> bool:
        """Return whether the claim has a pending shutdown.

        A machine that was ready and then lost its heartbeat normally counts as off and needs no shutdown. However, it
        may only be hung or cut off from the network. A claim that is being deleted therefore gets one shutdown attempt
        first, which is harmless for a machine that is already off. A machine that stays on for its owner gets none.
        """
        heartbeat_stopped = self.power is PowerState.OFF and self.heartbeat is Heartbeat.STOPPED
        needs_attempt = claim.deleting and not (self.is_recorded_as_owners and _is_deleted_automatically(claim))
        stopped_counts_as_off = heartbeat_stopped and (not needs_attempt or self._shutdown_was_attempted(claim))
        return needs_shutdown(
            claim, self.jobs, appears_off=stopped_counts_as_off, record=PendingShutdown.read(self.slot)
        )

    def _shutdown_was_attempted(self, claim: NodeClaim) -> bool:
        """Return whether a shutdown attempt for the claim has finished, successfully or not.

        If an attempt is recorded but the snapshot has no Job for it, the Job may just not be visible yet. The attempt
        then counts as finished only after the settle time.
        """
        record = self.shutdown_record
        is_for_this_or_no_claim = record.claim_uid in {claim.uid, ""}
        if record.sent_no_command and not record.unreachable and is_for_this_or_no_claim:
            return False  # The latest Job did not even try to reach the machine.
        if any(is_requested_by(job, claim.uid) for job in self._shutdown_jobs):
            return not self.unfinished_jobs(names.JOB_TYPE_SHUTDOWN)
        # `job_lost_reason` normally explains a Job that disappeared. While the shutdown is still in progress, it is set
        # only if the namespace is terminating, where no Job can be created.
        cannot_create_job = record.in_progress and bool(record.job_lost_reason)
        if cannot_create_job and record.claim_uid == claim.uid and record.start_times:
            return self.now >= record.start_times[-1] + timedelta(seconds=self.power_off_wait)
        last_attempt_at = claim.status.last_shutdown_attempt_at
        return last_attempt_at is not None and self.now >= last_attempt_at + timedelta(seconds=self.power_off_wait)

    def never_booted_and_unreachable(self, claim: NodeClaim) -> bool:
        """Return whether the claim's machine never booted and its shutdown Job could not reach it.

        Another shutdown attempt would fail in the same way.
        """
        record = self.shutdown_record
        was_unreachable = record.claim_uid == claim.uid and not record.in_progress and record.unreachable
        if not was_unreachable or claim.status.ready_at is not None:
            return False
        if self.power is PowerState.ON or self.heartbeat not in {Heartbeat.STOPPED, Heartbeat.NOT_FOUND}:
            return False
        ready = self.node_ready_condition
        if ready is None:
            return True
        # A Node from an earlier boot exists. The machine has not booted if its Ready condition has not changed since.
        changed_at = ready.last_transition_time
        requested_at = claim.status.power_requested_at
        return changed_at is not None and requested_at is not None and changed_at <= requested_at

    # Past shutdowns

    @cached_property
    def shutdown_record(self) -> ShutdownRecord:
        """The slot's shutdown record."""
        return ShutdownRecord.read(self.slot)

    def shutdown_ended_at(self) -> datetime | None:
        """Return when the latest shutdown Job ended or was found missing, or None. The Job may be gone."""
        return _latest(
            *(job_ended_at(job) for job in self._shutdown_jobs if job.finished),
            self._unless_in_future(self.shutdown_record.ended_at),
            self._unless_in_future(self._shutdown_succeeded_at),
        )

    @property
    def shutdown_succeeded_since_boot(self) -> bool:
        """Whether a shutdown Job succeeded after the Node was created and after the last power-on.

        This is independent of "confirmed off" (`Input.off_confirmed`), which is based on the kubelet's heartbeat. The
        last power-on matters because a machine that sleeps keeps the same Node across boots.
        """
        powered_off_at = _latest(
            *(job_ended_at(job) for job in self._shutdown_jobs if job.succeeded),
            self._unless_in_future(self._shutdown_succeeded_at),
        )
        if powered_off_at is None:
            return False
        node_created_at = self.node.metadata.creation_timestamp if self.node else None
        powered_on_at = _latest(node_created_at, *(claim.status.power_requested_at for claim in self.claims))
        return powered_on_at is None or powered_off_at >= powered_on_at

    def settle_until(self) -> datetime | None:
        """Return the end of the settle time after a shutdown Job, or None if there is nothing to wait for.

        The wait applies while the kubelet appears to be running, or a shutdown is pending and no claim wants the
        machine. Without the wait, the decision table would repeat a successful shutdown until the heartbeat is known to
        have stopped. A new claim waits too, because a machine that is about to power off would ignore a power-on
        command. A manual power-on ends the wait.
        """
        ended, record = self.shutdown_ended_at(), self.power_on_record
        powered_on_at = record.since if record and record.is_manual else None
        # The record names a boot once a shutdown has begun, which orders two events in the same second.
        if record and ended and powered_on_at and (powered_on_at > ended if record.boot else powered_on_at >= ended):
            return None
        if record is not None and record.lease_renewed_at:
            ended = _latest(ended, self._unless_in_future(record.since))  # Leave time for the next renewal.
        claim = self.owning_claim
        not_requested = claim is None or not claim.wants_machine
        shutdown_pending = not_requested and self.has_pending_shutdown
        if ended is None or not (self.is_kubelet_running or shutdown_pending):
            return None
        until = ended + timedelta(seconds=self.power_off_wait)
        return until if self.now < until else None

    @property
    def _shutdown_succeeded_at(self) -> datetime | None:
        """When a successful Job cleared the pending shutdown, according to the slot's annotation."""
        record = PendingShutdown.read(self.slot)
        return record.completed_at if record else None

    @property
    def _shutdown_jobs(self) -> list[Job]:
        return [job for job in self.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN]

    def _unless_in_future(self, at: datetime | None) -> datetime | None:
        """Ignore a future time in an annotation, which comes from a wrong clock or a manual edit."""
        return at if at is not None and at <= self.now else None

    # Operations whose end is not recorded yet
    #
    # After a Job ends, the operator still has to store its result on the slot or claim and release the slot lock.

    def unfinished_jobs(self, *job_types: str) -> list[Job]:
        """Return the unfinished lifecycle Jobs of the given types, or of all types if none is given."""
        return [job for job in self.jobs if not job.finished and (not job_types or job_type(job) in job_types)]

    @cached_property
    def missing_shutdown_job(self) -> str:
        """The name of a shutdown Job that was created but disappeared before its result was seen, or "".

        The Job may have been unsuspended before it was deleted, so it may have sent its power command.
        """
        record = self.shutdown_record
        if not record.in_progress or not record.job_name or any(job.name == record.job_name for job in self.jobs):
            return ""
        # The record names the Job before it is created, but it is counted as an attempt only afterwards. The count
        # therefore proves that the Job existed. If the claim that held the count is gone, assume that it did.
        counted_on_slot = record.counted_job == record.job_name
        counted_on_claim = any(claim.status.shutdown_job_name == record.job_name for claim in self.claims)
        claim_is_gone = bool(record.claim_uid) and all(claim.uid != record.claim_uid for claim in self.claims)
        may_have_existed = claim_is_gone and not self.is_recorded_as_owners  # No Job follows a drain for an owner.
        return record.job_name if counted_on_slot or counted_on_claim or may_have_existed else ""

    @cached_property
    def unrecorded_shutdown_job(self) -> Job | None:
        """The unsuspended shutdown Job whose end the slot has not recorded yet, or None."""
        record = self.shutdown_record
        jobs = [job for job in self._shutdown_jobs if not job.suspended]
        job = next((entry for entry in jobs if entry.name == record.job_name), None)
        if job is None:
            # A Job can run although the record does not name it, for example if a user removed the annotation.
            job = max(jobs, key=lambda entry: entry.metadata.creation_timestamp or self.now, default=None)
        if job is None or not job.finished:
            return job
        if record.in_progress:
            return job if record.job_name == job.name else None
        # The record was removed while the Job ran, so only the lock shows that its end is not recorded yet.
        return job if record.ended_at is None and self._is_locked_for(LockKind.SCALE_DOWN) else None

    @cached_property
    def unrecorded_startup_job(self) -> Job | None:
        """The owning claim's finished startup Job, if its end still has to be recorded, or None.

        While the claim is pending or booting, only a failed Job is returned, because the readiness gate takes over
        after a successful one. If the claim is being deleted or is terminal, the Job is returned whatever its result,
        as long as the slot is still locked for the startup.
        """
        claim = self.owning_claim
        if claim is None:
            return None
        jobs = (job for job in self.jobs if job.finished and job_type(job) == names.JOB_TYPE_STARTUP)
        job = next((entry for entry in jobs if is_requested_by(entry, claim.uid)), None)
        if claim.wants_machine:
            return job if job is not None and job.failed and claim.is_starting_up else None
        return job if self._is_locked_for(LockKind.SCALE_UP) else None

    def unrecorded_operation(self, ignore_job_uid: str = "") -> Operation | None:
        """Return the operation whose end is not recorded yet, or None. `ignore_job_uid` is as in `decision_input`."""
        job_names = [job.name for job in self.unfinished_jobs(names.JOB_TYPE_SHUTDOWN) if job.uid != ignore_job_uid]
        is_recorded_job_unfinished = self.shutdown_record.in_progress and self.shutdown_record.job_name in job_names
        shutdown_job = self.unrecorded_shutdown_job
        has_unrecorded_job = shutdown_job is not None and shutdown_job.uid != ignore_job_uid
        if is_recorded_job_unfinished or self.missing_shutdown_job or has_unrecorded_job:
            return Operation.SHUTDOWN_NODE
        startup_jobs = self.unfinished_jobs(names.JOB_TYPE_STARTUP)
        is_starting = any(not job.suspended and job.uid != ignore_job_uid for job in startup_jobs)
        return Operation.START_NODE if is_starting or self.unrecorded_startup_job is not None else None

    def _is_locked_for(self, kind: LockKind) -> bool:
        lock = read_lock(self.slot)
        return lock is not None and lock.kind == kind

    # The input of the decision table

    def decision_input(self, *, ignore_job_uid: str = "") -> Input:
        """Build the input of the decision table.

        A booting claim is passed as pending while no power command has been sent for it. That is the case if
        `ignore_job_uid` is given, or if the claim's startup was rolled back and will be retried.

        Args:
            ignore_job_uid: During the uncached check, the UID of the Job that is about to be unsuspended. It is left
                out, so that the table decides as if the Job had not been created.
        """
        claim = self.owning_claim
        claim_input = None
        if claim is not None:
            claim_input = ClaimInput.from_claim(claim)
            if claim_input.phase is ClaimPhase.BOOTING and (ignore_job_uid or awaits_startup_retry(claim)):
                claim_input = replace(claim_input, phase=ClaimPhase.PENDING)
        unfinished = [job for job in self.unfinished_jobs() if job.uid != ignore_job_uid]
        shutdown_job_unfinished = any(job_type(job) == names.JOB_TYPE_SHUTDOWN for job in unfinished)
        shutdown_in_flight = (
            shutdown_job_unfinished or bool(self.missing_shutdown_job) or self.settle_until() is not None
        )
        off = self.power is PowerState.OFF
        # Without an owning claim, Ready=False alone must not trigger a shutdown, so only the Lease counts. The machine
        # may be booting, or may have lost power after it reported Ready=False.
        # An owner's machine gets no shutdown, and must be cordoned before it becomes Ready.
        trusts_not_ready = claim is not None or self.is_recorded_as_owners
        kubelet_alive = self.heartbeat is Heartbeat.ALIVE or (trusts_not_ready and self.is_kubelet_running)
        return Input(
            reclaimed=self.is_reclaimed,
            claim=claim_input,
            power=self.power,
            usable=self.unusable_reason is None,
            off_confirmed=off and self.is_kubelet_stopped,
            shutdown_pending=self.has_pending_shutdown,
            not_ready_but_alive=off and kubelet_alive,
            shutdown_in_flight=shutdown_in_flight,
            unrecorded_operation=self.unrecorded_operation(ignore_job_uid),
            has_duplicate_claims=has_duplicate_claims(self.claims),
            other_job_unfinished=any(job_type(job) != names.JOB_TYPE_SHUTDOWN for job in unfinished),
        )


def _latest(*times: datetime | None) -> datetime | None:
    """Return the latest of the times that are not None, or None if there is none."""
    return max((at for at in times if at is not None), default=None)


def _is_deleted_automatically(claim: NodeClaim) -> bool:
    """Return whether a schedule or the autoscaler, and not a person, is deleting the claim."""
    return claim.deleting and end_reason(claim) is not Reason.DELETED_BY_HAND


def claim_if_responsible(claim: NodeClaim | None) -> NodeClaim | None:
    """Return the claim if it is responsible for the machine (it is active or committed), otherwise None.

    A committed claim still has the operator's finalizer, because its machine may have been powered on.

    This differs from `NodeClaim.holds_machine` in one case: a claim that a reclaim ended is never responsible. When the
    owner returns the machine, it is then unclaimed and gets the return grace period. With a terminal claim it would be
    powered off immediately, in front of its owner.
    """
    if claim is None or claim.active:
        return claim
    ended_by_reclaim = claim.status.reason is Reason.EMERGENCY_RECLAIM
    return claim if claim.committed and not ended_by_reclaim else None


def recorded_node_name(claim: NodeClaim | None, slot: Node) -> str:
    """Return the Node name recorded on the claim, or else the slot's.

    The recorded name keeps track of a running machine if `spec.kubernetesNodeName` changes.
    """
    return (claim.status.node_name if claim else "") or slot.spec.kubernetes_node_name


def job_ended_at(job: Job) -> datetime | None:
    """Return a Job's completion time or the time of its final condition, or None if it has neither."""
    if job.status.completion_time:
        return job.status.completion_time
    final = job.condition("Complete") or job.condition("Failed")
    return final.last_transition_time if final else None
