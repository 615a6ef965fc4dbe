"""Converts a schedule's skip, and finds when its window would have ended a user's claim."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.from_1.claims import earliest, is_live, skips_window
from homelab_autoscaler.formats.from_1.records import time_text, was_last_run_by_format_1
from homelab_autoscaler.formats.stored import annotations_of, with_annotations

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine

_OVERRIDE: Final = "5spot.finos.org/override"
_MAX_SKIP: Final = timedelta(hours=24)


def window_end(machine: StoredMachine) -> str | None:
    """Return when the open window closes, or None if no window limits the machine's claims now."""
    end: str | None = _limiting_status(machine).get("nextCleanup")
    return end


def is_closed(machine: StoredMachine) -> bool:
    """Return whether the machine's schedule allows no claim now."""
    return _limiting_status(machine).get("inSchedule") is False


def _limiting_status(machine: StoredMachine) -> JsonObject:
    """Return the status of the schedule that the slot follows, or {} unless it forbids claims between its windows."""
    schedules = (schedule for schedule in machine.schedules if "deletionTimestamp" not in schedule["metadata"])
    schedule = min(schedules, key=lambda entry: entry["metadata"]["creationTimestamp"], default=None)
    return schedule.get("status", {}) if schedule and schedule["spec"].get("mode") != "OnDemandOutsideWindows" else {}


def convert_skip(schedule: JsonObject, machine: StoredMachine) -> JsonObject:
    """Turn `status.skipUntil` into an override. That also ends other requests, so a claimed machine gets none."""
    status = dict(schedule.get("status", {}))
    if (until := status.pop("skipUntil", None) or _unrecorded_skip_end(status, machine)) is None:
        return schedule
    needs_override = not (any(map(is_live, machine.claims)) or _is_closed_until(schedule, until))
    return with_annotations(schedule, {_OVERRIDE: f"{until}/off"} if needs_override else {}) | {"status": status}


def _unrecorded_skip_end(status: JsonObject, machine: StoredMachine) -> str | None:
    """Return the end of the skip that follows if the schedule's claim was deleted just before the upgrade."""
    uid = status.get("claimRef", {}).get("uid")
    claim = next((entry for entry in machine.claims if entry["metadata"]["uid"] == uid), None)
    is_open = status.get("inSchedule") and "shutdownStartedAt" not in status
    if not (claim and is_open and was_last_run_by_format_1(machine.slot) and skips_window(claim)):
        return None
    deleted_at = datetime.fromisoformat(claim["metadata"]["deletionTimestamp"])
    return earliest(status.get("nextCleanup"), time_text(deleted_at + _MAX_SKIP))


def _is_closed_until(schedule: JsonObject, until: str) -> bool:
    """Return whether an override closes the schedule for at least as long."""
    end, _, state = annotations_of(schedule).get(_OVERRIDE, "").partition("/")
    try:
        return state == "off" and datetime.fromisoformat(end) >= datetime.fromisoformat(until)
    except TypeError, ValueError:
        return False  # An invalid override has no effect.
