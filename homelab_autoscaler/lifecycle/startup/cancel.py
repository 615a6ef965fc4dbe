"""Cancels startups that are no longer needed, before any other operation runs on the slot.

The record of the startup stays, so that its boot counts as the operator's and is followed by a power-off. It is removed
only if it is certain that no container of the Job ever ran. This evidence is kept in memory. After a restart, the
command is assumed to have been sent.

If a new claim has superseded the one that created the Job, the Job keeps running while the new claim waits for that
boot (see `earlier_startup`). See docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_autoscaler.lifecycle.rules.earlier_startup import earlier_startup_end
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.slot.job_identity import is_requested_by

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


def cancel_obsolete_startup(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Delete the startup Jobs of claims that were deleted or have ended."""
    current_claim_uid = snapshot.live_claim.uid if snapshot.live_claim else ""
    is_awaited = earlier_startup_end(snapshot) is not None
    obsolete_jobs = [
        job
        for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP)
        if not is_awaited and not is_requested_by(job, current_claim_uid)
    ]
    for job in obsolete_jobs:
        log.info("deleting startup Job of cancelled startup", slot=snapshot.slot.name, job=job.name)
        deps.job_stopper.stop(snapshot, job)
    return stop_and_requeue(deps, snapshot) if obsolete_jobs else CONTINUE
