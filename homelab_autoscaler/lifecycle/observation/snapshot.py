"""An immutable view of one slot and its related objects, taken once per reconcile.

The input of the decision table is derived from it. `snapshot_readers` builds snapshots from the informer caches or
directly from the API server.

Terms that are used below:

- A pending shutdown means that the operator may have powered the machine on and has no evidence that it is off again.
- In a reclaim, the person who owns a machine takes it out of the cluster. A return ends the reclaim.
- A claim "wants the machine" while it is active and not being deleted.
"""

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, PowerState, WakeOnDemand
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start
from homelab_autoscaler.lifecycle.observation.boot import Records, current_records
from homelab_autoscaler.lifecycle.observation.slot_objects import SlotObjects
from homelab_autoscaler.phase import ClaimInput, Input, Operation, has_duplicate_claims
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.boot_record import Boot, has_orphaned_shutdown, needs_shutdown
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.power_off_command import Failure, PowerOffCommand
from homelab_autoscaler.slot.power_test import is_under_test, needs_retest

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node


@dataclass(frozen=True)
class SlotSnapshot(SlotObjects):
    """A slot's objects, and what follows from them about its startups and shutdowns."""

    read_related: Callable[[str], SlotSnapshot | None] | None = field(default=None, compare=False, repr=False)
    """Reads another slot of the namespace by name, from the same source as this snapshot."""

    @cached_property
    def found_requests(self) -> dict[object, list[Any]]:
        """The cache of `RequestInput.requests`."""
        return {}

    # The boot and its power-off command

    @cached_property
    def records(self) -> Records:
        """The slot's records, including what the observation shows and the slot does not store yet."""
        return current_records(self)

    @property
    def boot(self) -> Boot:
        """The machine's latest boot."""
        return self.records.boot

    @property
    def command(self) -> PowerOffCommand:
        """The last power-off command for that boot."""
        return self.records.command

    @cached_property
    def take_back(self) -> TakeBack:
        """The state of the machine's shutdown."""
        return TakeBack(self.slot, self.claims, self.command)

    @property
    def is_kept_from_pods(self) -> bool:
        """Whether no pod can stop the machine's shutdown, because of a user's instruction or a power cut."""
        is_ordered_off = self.keep_off or self.is_tested_off or self.has_kill_switch_on or self.is_shed
        return bool(is_ordered_off) or self.take_back.is_deleted_by_user

    @cached_property
    def awaits_retest(self) -> bool:
        """Whether changed startup settings keep the machine on. A user's instruction and an owner's boot come first."""
        return needs_retest(self.slot) and not (self.is_kept_from_pods or self.boot.is_owners)

    @property
    def has_owner(self) -> bool:
        """Whether the machine is reclaimable, or was when it was powered on or lost its kubelet."""
        return self.is_reclaimable or self.boot.is_owners or (self.boot.has_owner and self.power is PowerState.OFF)

    @property
    def must_respond_for_shutdown(self) -> bool:
        """Whether the machine gets no power-off while it is down, because it may then be in use."""
        return self.has_owner or self.is_host or self.slot.spec.probe is not None

    def must_postpone_release(self, claim: NodeClaim) -> bool:
        """Return whether a freeze forbids the claim's shutdown, or the claim cannot be parsed and must stay."""
        # An owner's machine without a kubelet gets no shutdown. A postponed release could hit its next power-on.
        leads_to_shutdown = claim.committed and not (self.has_owner and claim.status.ready_at and self.heartbeat_lost)
        is_frozen = self.freeze is not None and leads_to_shutdown
        return claim.wants_machine and (is_frozen or bool(claim.spec.unsupported_reason))

    @property
    def kept_on_until(self) -> datetime | None:
        """Until when a machine without an owner stays on after a boot without a claim, or None."""
        boot, group, spec, off = self.boot, self.group, self.slot.spec, self.keep_off
        if not boot.manual or boot.has_owner or boot.since is None or group is None:
            return None
        if off and off.set_at and off.set_at >= boot.since:
            return None
        duration = (group.spec.manual_power_on and group.spec.manual_power_on.keep_for) or timedelta()
        if spec.activity_check or spec.probe:  # A person needs time to begin to use the machine.
            duration = max(duration, (group.spec.wake_on_demand or WakeOnDemand()).idle_timeout)
        return boot.since + duration if self.now < boot.since + duration else None

    # Hosts and dependents

    def related(self, name: str) -> SlotSnapshot | None:
        """Return the snapshot of a host or dependent, or None if it does not exist. It is read on first use."""
        if name not in self._related:
            self._related[name] = self.read_related(name) if self.read_related else None
        return self._related[name]

    def related_slot(self, name: str) -> Node | None:
        """Like `related`, but return only the slot."""
        return other.slot if (other := self.related(name)) else None

    @cached_property
    def _related(self) -> dict[str, SlotSnapshot | None]:
        return {}

    @cached_property
    def dependents(self) -> list[SlotSnapshot]:
        """The slots that depend on this one, except in a cycle, whose machines would keep each other on."""
        hosts = paths_to_hosts(self.slot, self.related_slot) if self.dependent_names else {}
        return [other for name in self.dependent_names if name not in hosts and (other := self.related(name))]

    @cached_property
    def awaited_host(self) -> str:
        """The first name in `spec.dependsOn` that a startup has to wait for, or ""."""
        hosts = ((name, self.related(name)) for name in self.slot.spec.depends_on)
        return next((name for name, host in hosts if host is None or not host.accepts_dependents), "")

    @property
    def accepts_dependents(self) -> bool:
        """Whether the machine is usable, and has a ready claim that is not about to end."""
        claim = self.owning_claim
        if self.keep_off or self.power_cut or self.is_reclaimed or is_under_test(self.slot):
            return False
        return claim is not None and claim.wants_machine and claim.phase is ClaimPhase.READY and self.is_usable

    # Whether the machine still has to be shut down

    @property
    def never_used(self) -> bool:
        """Whether the slot has no record of ever being claimed."""
        status = self.slot.status
        return not (status.last_claim or status.activations_total or self.claims or self.has_orphaned_shutdown)

    @cached_property
    def is_kubelet_stopped(self) -> bool:
        """Whether the kubelet is known to have stopped.

        A missing Node or Lease counts as stopped only if no shutdown is pending. Otherwise the operator may have
        powered the machine on, and it may still be booting. A kubelet can also register before it creates its Lease.
        """
        if self.heartbeat is not Heartbeat.NOT_FOUND:
            return self.heartbeat is Heartbeat.STOPPED
        return not (self.has_pending_shutdown or self.is_running)

    @property
    def may_be_running(self) -> bool:
        """Whether the kubelet runs, a shutdown is pending, or the Node exists and is not confirmed off."""
        if self.slot.spec.unsupported_reason or self.awaits_probe:
            return True  # Its state is unknown.
        inputs = self.decision_input()
        return inputs.counts_as_on or (self.node is not None and not inputs.off_confirmed)

    @cached_property
    def has_pending_shutdown(self) -> bool:
        """Whether the owning claim or the slot still requires a shutdown of the machine."""
        claim = self.owning_claim
        return self.has_orphaned_shutdown or (claim is not None and self.claim_needs_shutdown(claim))

    @property
    def has_orphaned_shutdown(self) -> bool:
        """Whether only the slot records a pending shutdown, because its claim is gone or has lost its finalizer."""
        return has_orphaned_shutdown(self.boot, self.claims)

    @property
    def has_outlived_claim(self) -> bool:
        """Whether the machine stays on for a boot that followed the released claim's shutdown."""
        return not self.has_pending_shutdown and (self.boot.is_owners or self.kept_on_until is not None)

    def claim_needs_shutdown(self, claim: NodeClaim) -> bool:
        """Return whether the claim has a pending shutdown.

        A machine that was ready and then lost its heartbeat counts as off while it is requested. However, it may only
        be hung or cut off from the network. So when the last request ends, the operator tries one shutdown, which is
        harmless for a machine that is already off. A machine that was in use gets none.
        """
        skips_attempt = self.is_unreachable_after_use and not self.shutdown_progress.in_progress
        may_be_booting = self.now < (self.boot.startup_until or self.now)
        is_settled = not may_be_booting and (skips_attempt or self._shutdown_was_attempted(claim))
        stopped_counts_as_off = self.heartbeat is Heartbeat.STOPPED and (claim.wants_machine or is_settled)
        appears_off = self.power is PowerState.OFF and (stopped_counts_as_off or self.is_requested_without_wake(claim))
        return needs_shutdown(claim, self.boot, appears_off=appears_off)

    def is_requested_without_wake(self, claim: NodeClaim) -> bool:
        """Return whether the claim has ended, but an adoption or the wait for a power test still requests the machine.

        These requests do not power it on, so the next claim waits until it is up. Until then, the old claim keeps its
        finalizer and its pending shutdown, because a power cut or a user can still require that shutdown.
        """
        is_requested = self.stored_requests.adopted or self.stored_requests.untested
        is_overruled = claim.deleting or claim.status.shutdown_job_name or self.is_kept_from_pods
        return is_requested and not claim.active and not is_overruled

    def _shutdown_was_attempted(self, claim: NodeClaim) -> bool:
        """Return whether a shutdown Job for the claim has tried to reach the machine, and has ended."""
        has_ended = self.shutdown_progress.claim_uid == claim.uid and self.shutdown_progress.ended_at is not None
        return has_ended and (self.command.refused_at is None or self.command.failure is Failure.UNREACHABLE)

    def never_booted_and_unreachable(self, claim: NodeClaim) -> bool:
        """Return whether no boot has followed the last startup, and the claim's shutdown Job got no response.

        Another shutdown attempt would fail in the same way.
        """
        record = self.shutdown_progress
        has_ended = record.claim_uid == claim.uid and record.ended_at is not None
        if not has_ended or self.command.failure is not Failure.UNREACHABLE or self.boot.startup_at is None:
            return False
        return self.power is PowerState.OFF and self.heartbeat in {Heartbeat.STOPPED, Heartbeat.NOT_FOUND}

    # Past shutdowns

    def shutdown_ended_at(self) -> datetime | None:
        """Return when the latest shutdown Job for this boot ended or was found missing, or None."""
        job = self.unrecorded_shutdown_job
        at = job_ended_at(job) if job and job.finished else self.command.ended_at
        return at and min(at, self.now)

    @property
    def shutdown_succeeded_since_boot(self) -> bool:
        """Whether a shutdown Job has succeeded, and neither a boot nor a claim's startup has followed.

        This is independent of "confirmed off" (`Input.off_confirmed`), which is based on the kubelet's heartbeat.
        """
        return self.command.succeeded and not self.boot.claim_uid

    def has_booted_during(self, job: Job) -> bool:
        """Return whether this is a shutdown Job, and a boot without a claim has begun since the Job did.

        The operator's own boot may be older than the Job, because its kubelet can register late.
        """
        booted_at = self.boot.since if self.boot.manual and job_type(job) == names.JOB_TYPE_SHUTDOWN else None
        return booted_at is not None and booted_at > job_timeout_start(job, self.now)

    def settle_until(self) -> datetime | None:
        """Return the end of the settle time after a shutdown Job, or None if there is nothing to wait for.

        The wait applies while the kubelet appears to be running, or a shutdown is pending and no claim wants the
        machine. Without the wait, the decision table would repeat a successful shutdown until the heartbeat is known to
        have stopped. A new claim waits too, because a machine that is about to power off would ignore a power-on
        command. A new boot ends the wait.
        """
        ended = self.shutdown_ended_at()
        if self.is_running and self.command.refused_at == ended:
            return None  # The guard `retry_backoff` delays the next Job, without delaying a take-back.
        claim = self.owning_claim
        is_requested = claim is not None and claim.wants_machine
        shutdown_pending = not is_requested and self.has_pending_shutdown
        # A probe can fail long before the machine is off.
        may_miss_startup = is_requested and self.slot.spec.probe and not has_harmless_startup(self.slot)
        if ended is None or not (self.is_running or shutdown_pending or may_miss_startup):
            return None
        until = ended + timedelta(seconds=self.power_off_wait)
        return until if self.now < until else None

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
        record = self.shutdown_progress
        if not record.in_progress or not record.job_name or any(job.name == record.job_name for job in self.jobs):
            return ""
        # The record names the Job before it is created, but it is counted as an attempt only afterwards. The count
        # therefore proves that the Job existed. If the claim that held the count is gone, assume that it did.
        counted_on_slot = record.last_attempt_job_name == record.job_name
        counted_on_claim = any(claim.status.shutdown_job_name == record.job_name for claim in self.claims)
        claim_is_gone = bool(record.claim_uid) and all(claim.uid != record.claim_uid for claim in self.claims)
        may_have_existed = claim_is_gone and not self.boot.is_owners  # No Job follows a drain for an owner.
        return record.job_name if counted_on_slot or counted_on_claim or may_have_existed else ""

    @cached_property
    def unrecorded_shutdown_job(self) -> Job | None:
        """The unsuspended shutdown Job whose end the slot has not recorded yet, or None."""
        record = self.shutdown_progress
        jobs = [job for job in self.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN and not job.suspended]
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

        While the claim is pending or booting, only a failed Job is returned, because the readiness gate continues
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
        is_recorded_job_unfinished = self.shutdown_progress.in_progress and self.shutdown_progress.job_name in job_names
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
        trusts_not_ready = claim is not None or self.boot.is_owners
        kubelet_alive = self.heartbeat is Heartbeat.ALIVE or (trusts_not_ready and self.is_running)
        return Input(
            reclaimed=self.is_reclaimed,
            claim=claim_input,
            power=self.power,
            usable=self.unusable_reason is None,
            off_confirmed=off and self.is_kubelet_stopped and not self.awaits_probe,
            shutdown_pending=self.has_pending_shutdown,
            not_ready_but_alive=off and kubelet_alive,
            shutdown_in_flight=shutdown_in_flight,
            unrecorded_operation=self.unrecorded_operation(ignore_job_uid),
            has_duplicate_claims=has_duplicate_claims(self.claims),
            other_job_unfinished=any(job_type(job) != names.JOB_TYPE_SHUTDOWN for job in unfinished),
        )


def job_ended_at(job: Job) -> datetime | None:
    """Return a Job's completion time or the time of its final condition, or None if it has neither."""
    final = job.condition("Complete") or job.condition("Failed")
    return job.status.completion_time or (final.last_transition_time if final else None)
