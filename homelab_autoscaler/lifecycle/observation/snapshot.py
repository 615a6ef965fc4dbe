"""An immutable view of one slot and its related objects, taken once per reconcile.

The input of the decision table is derived from it. `snapshot_readers` builds snapshots from the informer caches or
directly from the API server.

Terms that are used below:

- In a reclaim, the person who owns a machine takes it out of the cluster. A return ends the reclaim.
- A claim "wants the machine" while it is active and not being deleted.
"""

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.driver_catalog import DRIVERS
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start
from homelab_autoscaler.lifecycle.jobs.command import state_reporting_step
from homelab_autoscaler.lifecycle.observation.forced_silence import forced_shutdown_at
from homelab_autoscaler.lifecycle.observation.slot_objects import SlotObjects
from homelab_autoscaler.phase import ClaimInput, Input, Operation, has_duplicate_claims
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.boot.evidence import Evidence, find_evidence
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.power_test import is_under_test, needs_retest

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node

_BOOT_FAILURES: Final = STARTUP_FAILURES | {Reason.MACHINE_GONE}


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
    def has_unrecorded_boot(self) -> bool:
        """Whether the machine shows a new boot that its record does not have yet."""
        is_own = self.is_running and not self.is_foreign_node
        return is_own and find_evidence(self.slot, self.node, self.boot) is not Evidence.SAME_BOOT

    @cached_property
    def take_back(self) -> TakeBack:
        """The state of the machine's shutdown."""
        return TakeBack(self.slot, self.claims)

    @property
    def is_kept_from_pods(self) -> bool:
        """Whether no pod can stop the machine's shutdown, because of a user's instruction or a power cut."""
        is_ordered_off = self.keep_off or self.is_tested_off or self.has_kill_switch_on or self.is_shed
        return bool(is_ordered_off) or self.take_back.is_deleted_by_user

    @cached_property
    def awaits_retest(self) -> bool:
        """Whether changed startup settings keep the machine on. A user's instruction and an owner's boot come first."""
        return needs_retest(self.slot) and not (self.is_kept_from_pods or self.boot.is_reclaim_due)

    def must_postpone_release(self, claim: NodeClaim) -> bool:
        """Return whether a freeze forbids the claim's shutdown, or the claim cannot be parsed and must stay."""
        # A silent machine gets no shutdown. A postponed release could hit its next power-on.
        leads_to_shutdown = claim.committed and not (claim.status.ready_at and self.heartbeat_lost)
        is_frozen = self.freeze is not None and leads_to_shutdown
        return claim.wants_machine and (is_frozen or bool(claim.spec.unsupported_reason))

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

    @cached_property
    def silent_host(self) -> str:
        """The first name in `spec.dependsOn` that does not respond and may be the machine's power device, or ""."""
        device = state_reporting_step(self.slot) if self.slot.spec.depends_on else None
        if device is not None and DRIVERS[device.driver].is_bmc:
            return ""
        hosts = filter(None, map(self.related, self.slot.spec.depends_on))
        return next((host.slot.name for host in hosts if not host.is_running), "")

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
        return not (status.last_claim or status.activations_total or self.claims)

    @cached_property
    def is_kubelet_stopped(self) -> bool:
        """Whether the kubelet is known to have stopped.

        A missing Node or Lease does not count while the machine is assumed on, because it may still be booting. A
        kubelet can also register before it creates its Lease.
        """
        if self.heartbeat is not Heartbeat.NOT_FOUND:
            return self.heartbeat is Heartbeat.STOPPED
        return not (self.is_assumed_on or self.is_running)

    @property
    def may_be_running(self) -> bool:
        """Whether the kubelet runs, the machine is assumed on, or the Node exists and is not confirmed off."""
        if self.slot.spec.unsupported_reason or self.awaits_probe:
            return True  # Its state is unknown.
        inputs = self.decision_input()
        return inputs.counts_as_on or (self.node is not None and not inputs.off_confirmed)

    @property
    def responds(self) -> bool:
        """Whether the machine is running, or its activity check answers although its kubelet has died."""
        return self.is_running or self.boot.state is State.NO_KUBELET

    @cached_property
    def is_assumed_on(self) -> bool:
        """Whether the machine counts as on although it may have no heartbeat.

        That holds during a shutdown, while a boot is awaited, if its activity check answers, and for a forced shutdown.
        """
        if self.shutdown_progress.in_progress or self.boot.state is State.NO_KUBELET or self.awaits_boot:
            return True
        return self.is_silent_shutdown_due

    @property
    def awaits_boot(self) -> bool:
        """Whether the machine is expected to respond to a startup soon."""
        startup = self.boot.awaited_startup(self.now)
        return startup is not None and not self.has_boot_failed(startup.claim_uid)

    def has_boot_failed(self, claim_uid: str) -> bool:
        """Return whether this claim has failed because its machine did not come up."""
        return any(claim.uid == claim_uid and claim.status.reason in _BOOT_FAILURES for claim in self.claims)

    @property
    def is_silent_shutdown_due(self) -> bool:
        """Whether the machine does not respond, and gets a forced shutdown all the same."""
        due_at = forced_shutdown_at(self) if self.is_forced_off else None
        if due_at is None or self.now < due_at:
            return False
        return not (self.boot.state is State.OFF and self.silent_host)  # The host may be its power device.

    @property
    def has_outlived_claim(self) -> bool:
        """Whether a new boot has followed the shutdown of the owning claim."""
        claim, progress, since = self.owning_claim, self.shutdown_progress, self.boot.since
        if claim is None or progress.claim_uid != claim.uid or progress.ended_at is None or since is None:
            return False
        is_later_boot = since >= max(progress.recent_shutdown_times, default=progress.ended_at)
        return claim.deleting and is_later_boot and self.boot.is_outside and not self.command.ended_at

    # Past shutdowns

    def shutdown_ended_at(self) -> datetime | None:
        """Return when the latest shutdown Job for this boot ended or was found missing, or None."""
        job = self.unrecorded_shutdown_job
        at = job_ended_at(job) if job and job.finished else self.command.ended_at
        return at and min(at, self.now)

    def has_booted_during(self, job: Job) -> bool:
        """Return whether this is a shutdown Job, and an outside boot has begun since the Job did.

        The operator's own boot may be older than the Job, because its kubelet can register late.
        """
        booted_at = self.boot.since if self.boot.is_outside and job_type(job) == names.JOB_TYPE_SHUTDOWN else None
        return booted_at is not None and booted_at > job_timeout_start(job, self.now)

    def settle_until(self) -> datetime | None:
        """Return the end of the settle time after a shutdown Job, or None if there is nothing to wait for.

        The wait applies while the kubelet appears to be running, or the machine is assumed on and no claim wants
        it. Without the wait, the decision table would repeat a successful shutdown until the heartbeat is known to
        have stopped. A new claim waits too, because a machine that is about to power off would ignore a power-on
        command. A new boot ends the wait.
        """
        ended = self.shutdown_ended_at()
        if self.is_running and self.command.refused_at == ended:
            return None  # The guard `retry_backoff` delays the next Job, without delaying a take-back.
        claim = self.owning_claim
        is_requested = claim is not None and claim.wants_machine
        is_going_off = not is_requested and self.is_assumed_on
        # A probe can fail long before the machine is off.
        may_miss_startup = is_requested and self.slot.spec.probe and not has_harmless_startup(self.slot)
        if ended is None or not (self.is_running or is_going_off or may_miss_startup):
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
        is_drain_for_owner = self.boot.is_reclaim_due or self.is_left_to_owner  # No Job follows such a drain.
        may_have_existed = claim_is_gone and not is_drain_for_owner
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
        trusts_not_ready = claim is not None or self.boot.is_reclaim_due
        kubelet_alive = self.heartbeat is Heartbeat.ALIVE or (trusts_not_ready and self.is_running)
        return Input(
            reclaimed=self.is_reclaimed,
            claim=claim_input,
            power=self.power,
            usable=self.unusable_reason is None,
            off_confirmed=off and self.is_kubelet_stopped and not self.awaits_probe,
            assumed_on=self.is_assumed_on,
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
