"""The steps that restart a slot's timers after the cluster's clock was set back. See docs/design/crash-safety.md."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Maintenance
from homelab_autoscaler.claim.sources import MAINTENANCE, MANUAL_POWER_ON, source_of
from homelab_autoscaler.controllers.claim.cleanup import write_summary
from homelab_autoscaler.lifecycle.power_on import keep_for
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.future_times import is_far_ahead, rewound_fields, times_of
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.power_on_record import PowerOnRecord
from homelab_autoscaler.slot.probe_record import ProbeRecord
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

_RECORDS: Final = (ActivityRecord, MovedPods, PendingShutdown, PowerOnRecord, ProbeRecord, ShutdownRecord)
"""Every time in these records is that of a past event."""


def rewind_times(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Reset the timestamps from a clock that was ahead to now. Return whether anything was written.

    The slot's records come first, then the claims, then `status.lastClaim`. A retry after a crash writes later
    timestamps, so this order keeps the events in sequence.
    """
    slot, last, now = snapshot.slot, snapshot.slot.status.last_claim, snapshot.now.replace(microsecond=0)
    annotations: dict[str, str] = {}
    for record_type in _RECORDS:
        if (record := record_type.read(slot)) and _has_wrong_time(now, record):
            annotations |= replace(record, **rewound_fields(record, now)).to_annotation()
    if annotations:
        slot = patch_metadata(deps.client, slot, {"annotations": annotations})
    claims = [claim for claim in snapshot.claims if _rewind_claim(deps, snapshot, claim, now)]
    if last is not None and is_far_ahead(last.finished_at, now):
        write_summary(deps, slot, last.model_copy(update=rewound_fields(last, now)))
        return True
    return bool(annotations or claims)


def delete_future_jobs(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    """Delete the Jobs from a wrong clock once their result is recorded, or once they are stuck.

    Their times cannot be changed. They would never time out or expire, and would seem to follow every later startup.
    """
    now, claim = snapshot.now, snapshot.owning_claim
    for job in snapshot.jobs:
        if job.deleting or not is_far_ahead(job_ended_at(job) or job.status.start_time, now):
            continue
        if job.finished:
            is_in_use = claim is not None and claim.is_starting_up and claim.status.job_name == job.name
            is_due = not is_in_use and snapshot.unrecorded_operation() is None
        else:
            started_at = max(times_of(claim.status if claim else snapshot.shutdown_record).values(), default=now)
            spec = snapshot.slot.spec
            timeout = max(map(deps.settings.effective_job_timeout, (spec.startup_timeout, spec.shutdown_timeout)))
            is_due = now >= started_at + timedelta(seconds=timeout)
        if is_due:
            deps.jobs.delete(job)


def _rewind_claim(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim, now: datetime) -> bool:
    # The spec comes first, because only the status shows that its expiry is wrong.
    if spec := _moved_limits(snapshot, claim, now):
        claim = patch_metadata(deps.client, claim, {}, spec={key: format_time(at) for key, at in spec.items()})
    if not _has_wrong_time(now, claim.status, *claim.status.conditions):
        return bool(spec)
    deps.claim_status.rewind_times(claim, now)
    return True


def _moved_limits(snapshot: SlotSnapshot, claim: NodeClaim, now: datetime) -> dict[str, datetime]:
    """Return the spec fields that restart the time limits that were computed, and not chosen by a user."""
    spec, source, ready_at, moved = claim.spec, source_of(claim), claim.status.ready_at, {}
    if spec.unsupported_reason or names.ANNOTATION_REQUEST_ID not in claim.metadata.annotations:
        return {}
    if (start := spec.requested_at) and is_far_ahead(start, now):
        moved["requestedAt"] = now
        if spec.deadline_at and spec.deadline_at > start and not PausedTimers.read_active(claim, now):
            moved["deadlineAt"] = now + (spec.deadline_at - start)
        length = (spec.expires_at or start) - start
        if source is MANUAL_POWER_ON and timedelta() < length <= (keep_for(snapshot) or timedelta()):
            moved["expiresAt"] = now + length
    if (
        source is MAINTENANCE
        and ready_at
        and is_far_ahead(ready_at, now)
        and spec.expires_at
        and spec.expires_at > ready_at
    ):
        maintenance = snapshot.group.spec.maintenance if snapshot.group else None
        moved["expiresAt"] = now + max(spec.expires_at - ready_at, (maintenance or Maintenance()).duration)
    return moved


def _has_wrong_time(now: datetime, *objects: object) -> bool:
    return any(is_far_ahead(at, now) for obj in objects for at in times_of(obj).values())
