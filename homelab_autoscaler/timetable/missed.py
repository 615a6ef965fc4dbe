"""Finds the tasks that were due while their machine was down, and the cause."""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.claim.sources import TIMETABLE
from homelab_autoscaler.lifecycle.rules.requests import find_veto
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.timetable_record import MissedTask, TimetableRecord
from homelab_autoscaler.timetable.tasks import tasks_of
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import RequestInput

_MAX_STORED: Final = 10
_MAX_CAUSE_LENGTH: Final = 200
_MAX_AGE: Final = timedelta(days=366)
"""Limits the search after a jump of the clock."""
_MAX_DELAY: Final = timedelta(minutes=2)
"""A working operator reconciles a slot within this time of a task."""
_NOT_OBSERVED: Final = "the operator was not running, or could not reach the cluster"


def find_missed(inputs: RequestInput) -> list[MissedTask]:
    """Return the last missed run of each task, unless it is stored. The boot record must not have the next boot yet."""
    snapshot = inputs.snapshot
    tasks, down_since = tasks_of(snapshot.slot).waking, _down_since(snapshot)
    if not tasks or down_since is None:
        return []
    stored = (entry.at for entry in TimetableRecord.read(snapshot.slot).missed)
    start = max(down_since, snapshot.now - _MAX_AGE, *stored)
    up_since = snapshot.observation.since if snapshot.is_running else None
    times = ((task.last_run(start, min(up_since or snapshot.now, snapshot.now)), task.name) for task in tasks)
    return [_missed(inputs, name, at) for at, name in sorted({(at, name) for at, name in times if at})]


def with_missed(record: TimetableRecord, missed: list[MissedTask]) -> TimetableRecord:
    """Return the record with the result of `find_missed`. It keeps only the last entry of each task."""
    latest = {entry.name: entry for entry in (*record.missed, *missed)}
    return replace(record, missed=tuple(sorted(latest.values(), key=lambda entry: entry.at)[-_MAX_STORED:]))


def describe_missed(machine: str, missed: MissedTask) -> str:
    """Return a message about a missed task, without a full stop."""
    task = f"its task {missed.name} at {format_in_zone(missed.at)}"
    if missed.is_uncertain:
        return sanitize_message(f"{machine} may have missed {task}. It was not known to be on, and {missed.cause}")
    return sanitize_message(f"{machine} missed {task}. It was off, because {missed.cause}")


def _down_since(snapshot: SlotSnapshot) -> datetime | None:
    """Return since when the boot record shows the machine down, or None if it shows it up."""
    boot = snapshot.boot
    if boot.state in {State.UP, State.STOPPING}:
        return None
    if boot.command.succeeded and boot.command.at:
        return boot.command.at
    # A slot that is new or was replaced has only its probe.
    return boot.silent_since or (None if snapshot.is_running else snapshot.observation.since)


def _missed(inputs: RequestInput, name: str, at: datetime) -> MissedTask:
    snapshot = inputs.snapshot
    was_observed = snapshot.now - at <= _MAX_DELAY
    cause = _find_cause(inputs) if was_observed else _NOT_OBSERVED
    was_off = was_observed and snapshot.boot.is_shut_down and not snapshot.is_running
    return MissedTask(name, at, sanitize_message(cause, _MAX_CAUSE_LENGTH).rstrip("."), is_uncertain=not was_off)


def _find_cause(inputs: RequestInput) -> str:
    snapshot = inputs.snapshot
    if obstacle := find_veto(inputs, TIMETABLE) or snapshot.power_cut or snapshot.freeze:
        return obstacle.message.partition(". ")[0]  # A fix may follow, which is outdated later.
    if reported_host_problem(snapshot.slot) or snapshot.awaited_host:
        return "its host was not ready"
    if snapshot.boot.has_failed_boot:
        return "its boot had failed"
    if snapshot.boot.startup:
        return "its boot had not finished"
    return "the operator could not power it on in time"
