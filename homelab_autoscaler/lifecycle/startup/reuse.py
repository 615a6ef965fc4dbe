"""Decides whether a claim can reuse the startup of the claim it superseded.

A claim is superseded when a new claim for the same slot replaces it. Both claims request the same machine, so one power
command is enough. The superseded claim's Job is allowed to finish. If it succeeds, the new claim creates no Job and
just waits for the Node.

In case of doubt, the new claim sends its own power command. That happens in these cases:

- The earlier Job failed or is gone.
- The Node has not registered in time.
- The machine may have been powered off since the earlier command: its heartbeat stopped, a shutdown began, or a claim
  ended without being superseded.

In the names below, a *predecessor* is the superseded claim. All functions here are pure.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.lifecycle.jobs.client import was_unsuspended_by_operator
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class ReusableStartup:
    """A successful startup Job of a superseded claim.

    Attributes:
        job: The startup Job.
        claim: The superseded claim.
        requested_at: When the power command was sent.
    """

    job: Job
    claim: NodeClaim
    requested_at: datetime


def running_predecessor_job(snapshot: SlotSnapshot) -> Job | None:
    """Return a superseded claim's running startup Job, if the owning claim has not launched its own."""
    if not _can_reuse(snapshot):
        return None
    jobs = (job for claim in _predecessors(snapshot) for job in _startup_jobs(snapshot, claim))
    return next((job for job in jobs if not job.finished and not job.suspended and not job.deleting), None)


def find_reusable_startup(snapshot: SlotSnapshot, settings: Settings) -> ReusableStartup | None:
    """Return the startup that the owning claim can reuse, or None if there is none."""
    if not _can_reuse(snapshot):
        return None
    if snapshot.power is PowerState.ON:
        return None  # The machine has finished booting, so no startup is left to reuse.
    group = snapshot.group
    registration_timeout = settings.registration_timeout(snapshot.slot.spec.startup_timeout)
    registration_timeout += settings.extra_provision_time(group.spec.max_node_provision_time if group else None)
    for claim in _predecessors(snapshot):
        for job in _startup_jobs(snapshot, claim):
            requested_at = job.status.start_time or claim.status.power_requested_at
            if not job.succeeded or not was_unsuspended_by_operator(job) or requested_at is None:
                continue
            may_still_register = snapshot.now < requested_at + timedelta(seconds=registration_timeout)
            if may_still_register and not _may_have_been_undone(snapshot, requested_at):
                return ReusableStartup(job, claim, requested_at)
    return None


def has_predecessor_job(snapshot: SlotSnapshot) -> bool:
    """Return whether a superseded claim had a startup Job that the owning claim might reuse.

    This is a cheap first check. If it is true, the caller reads the Job's result from the API server.
    """
    return _can_reuse(snapshot) and any(claim.status.job_name for claim in _predecessors(snapshot))


def _can_reuse(snapshot: SlotSnapshot) -> bool:
    """Return whether the owning claim wants the machine and has no startup yet. False for a reclaimed machine."""
    claim = snapshot.owning_claim
    if claim is None or not claim.wants_machine or snapshot.reclaim is not None:
        return False
    return claim.phase is ClaimPhase.PENDING or awaits_startup_retry(claim)


def _predecessors(snapshot: SlotSnapshot) -> list[NodeClaim]:
    """Return the claims that were superseded before they became ready. Any other has no startup left to reuse."""
    return [
        claim
        for claim in snapshot.claims
        if claim.phase is ClaimPhase.FAILED
        and claim.status.reason is Reason.SUPERSEDED
        and claim.status.ready_at is None
    ]


def _startup_jobs(snapshot: SlotSnapshot, claim: NodeClaim) -> list[Job]:
    """Return the claim's startup Jobs, including one that it reused."""
    return [
        job
        for job in snapshot.jobs
        if job_type(job) == names.JOB_TYPE_STARTUP
        and (is_requested_by(job, claim.uid) or job.name == claim.status.job_name)
    ]


def _may_have_been_undone(snapshot: SlotSnapshot, requested_at: datetime) -> bool:
    """Return whether anything since the power command may have powered the machine off again."""
    shutdowns = [job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN]
    pending_shutdown = PendingShutdown.read(snapshot.slot)
    event_times = [
        *snapshot.shutdown_record.recent_shutdown_times,
        *(job.metadata.creation_timestamp for job in shutdowns),
        *(claim.status.finished_at for claim in snapshot.claims if claim.status.reason is not Reason.SUPERSEDED),
        pending_shutdown.completed_at if pending_shutdown else None,
        _heartbeat_lost_at(snapshot),
    ]
    return any(at is not None and at >= requested_at for at in event_times)


def _heartbeat_lost_at(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the Node became Ready=Unknown, or None. A booting kubelet reports Ready=False instead."""
    ready = snapshot.node_ready_condition
    return ready.last_transition_time if ready is not None and ready.status == "Unknown" else None
