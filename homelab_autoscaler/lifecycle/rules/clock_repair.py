"""Decides which stored times of a slot to correct after a wrong clock. See docs/design/clocks.md. Nothing writes."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.rules import holds
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import Startup
from homelab_autoscaler.slot.future_times import event_times, is_far_ahead, plan_rewind, rewound
from homelab_autoscaler.slot.reclaim_request import return_grace_end
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.requests import SCRIPT_EXPIRY, StoredRequests
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.record import Record


def restarted_waits(snapshot: SlotSnapshot, settings: Settings) -> dict[str, str | None]:
    """Return the annotations that restart the waits which a jump of the clock has cut short."""
    jump, slot = snapshot.clock_jump, snapshot.slot
    if jump is None:
        return {}
    changes: dict[str, str | None] = {}
    boot, before = snapshot.boot, replace(snapshot, now=jump.before)
    if jump.skipped_since(boot.kept_since) and holds.kept_until(before):
        boot = replace(boot, kept_since=jump.after)
    if jump.skipped_since(boot.since) and holds.grace_until(before):
        boot = replace(boot, since=jump.after)
    if jump.skipped_since(boot.restarted_at) and holds.restart_wait_until(before):
        boot = replace(boot, restarted_at=jump.after)
    if jump.skipped_since(boot.command.at, within=timedelta(seconds=settings.take_back_wait)):
        boot = replace(boot, command=replace(boot.command, at=jump.after))
    if boot != snapshot.boot:
        changes |= boot.changes_to(slot)
    grace, grace_end = timedelta(seconds=settings.return_grace), return_grace_end(slot)
    if grace_end and jump.skipped_since(grace_end - grace, within=grace):
        changes[names.ANNOTATION_RETURN_UNTIL] = format_time(jump.after + grace)
    return changes


def plan_slot_rewind(snapshot: SlotSnapshot) -> dict[datetime, datetime]:
    """Return the new time for each future event in the slot's records and status, and in the status of its claims."""
    stored = [_read_records(snapshot.slot), snapshot.slot.status, [claim.status for claim in snapshot.claims]]
    return plan_rewind(event_times(stored), snapshot.now.replace(microsecond=0))


def rewound_annotations(
    snapshot: SlotSnapshot, plan: Mapping[datetime, datetime], settings: Settings
) -> dict[str, str | None]:
    """Return the annotations whose events the plan moves, or that have an end which the operator set too far ahead."""
    now = snapshot.now.replace(microsecond=0)
    changes: dict[str, str | None] = {}
    for record in _read_records(snapshot.slot):
        if (corrected := _corrected(record, plan, now, settings)) != record:
            changes |= corrected.changes_to(snapshot.slot)
    grace_limit = now + timedelta(seconds=settings.return_grace)
    if plan and is_far_ahead(return_grace_end(snapshot.slot), grace_limit):
        changes[names.ANNOTATION_RETURN_UNTIL] = format_time(grace_limit)
    return changes


def obsolete_future_jobs(snapshot: SlotSnapshot, steady_for: timedelta, settings: Settings) -> list[Job]:
    """Return the Jobs with future times that are recorded or stuck. They would never time out or expire."""
    spec, claim = snapshot.slot.spec, snapshot.owning_claim
    timeout = max(map(settings.effective_job_timeout, (spec.startup_timeout, spec.shutdown_timeout)))

    def is_obsolete(job: Job) -> bool:
        if not job.finished:
            return steady_for.total_seconds() >= timeout
        is_in_use = claim is not None and claim.is_starting_up and claim.status.job_name == job.name
        return not is_in_use and snapshot.unrecorded_operation() is None

    future = (job for job in snapshot.jobs if is_far_ahead(job_ended_at(job) or job.status.start_time, snapshot.now))
    return [job for job in future if not job.deleting and is_obsolete(job)]


def _read_records(slot: Node) -> list[Record]:
    """Return the slot's readable records."""
    types, annotations = record_types(), slot.metadata.annotations
    parsed = (types[key].parse(text) for key, text in annotations.items() if key in types and types[key].kind is Node)
    return [record for record in parsed if record is not None]


def _corrected(record: Record, plan: Mapping[datetime, datetime], now: datetime, settings: Settings) -> Record:
    moved: Record = rewound(record, plan)
    match record, moved:
        case ActivityRecord(), ActivityRecord() if moved != record:
            # An old answer must not look recent, and its Job must not be read again.
            return replace(record.without_answer(), job_uid=record.job_uid)
        case Boot(startup=Startup() as old), Boot(startup=Startup() as new):
            return replace(moved, startup=replace(new, until=old.until - (old.at - new.at)))
        case _, StoredRequests():
            return replace(moved, scripts=_with_limit(moved.scripts, now + SCRIPT_EXPIRY))
        case _, WakeBackoff():
            limit = now + timedelta(seconds=settings.wake_backoff_max)
            return replace(moved, backoffs=_with_limit(moved.backoffs, limit))
    return moved


def _with_limit(entries: Mapping[str, Any], limit: datetime) -> dict[str, Any]:
    """Return the entries, with `limit` in place of each `until` that is far beyond it."""
    return {key: replace(it, until=limit) if is_far_ahead(it.until, limit) else it for key, it in entries.items()}
