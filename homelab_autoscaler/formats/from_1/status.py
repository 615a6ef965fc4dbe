"""Converts the status of slots, claims and Groups."""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.from_1.records import MaintenanceRecord, time_of, time_text, was_run_by_format_2

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

_DISPLAY_STATUSES: Final = {
    "Pending": "Starting",
    "Booting": "Starting",
    "Ready": "On",
    "Cordoned": "On",
    "KeptOn": "On",
    "ScalingDown": "Stopping",
    "Draining": "Stopping",
    "PoweringOff": "Stopping",
    "NotReady": "Problem",
    "Unmanaged": "Problem",
    "Unknown": "Problem",
}
_REMOVED_CONDITIONS: Final = {
    "Node": {"CircuitLimitsDiffer", "JobLost", "KubeletAlive"},
    "NodeClaim": {"KubeletAlive", "NoDeadline", "RequestDenied"},
    "Group": {"RequestDenied"},
}
"""By kind, the conditions that no controller would ever clear."""


def convert_status(obj: JsonObject) -> JsonObject:
    """Return a slot, claim or Group with its status in format 2."""
    if "status" not in obj:
        return obj
    status = _with_new_reason(obj["status"])
    if "conditions" in status:
        removed = _REMOVED_CONDITIONS[obj["kind"]]
        status["conditions"] = [entry for entry in status["conditions"] if entry["type"] not in removed]
    if "lastClaim" in status:
        status["lastClaim"] = _with_new_reason(status["lastClaim"])
    if "displayStatus" in status:
        status["displayStatus"] = _DISPLAY_STATUSES.get(status["displayStatus"], status["displayStatus"])
    if "displayStatusHistory" in status:
        status["displayStatusHistory"] = [
            entry | {"to": _DISPLAY_STATUSES.get(entry["to"], entry["to"])} for entry in status["displayStatusHistory"]
        ]
    return obj | {"status": status | _maintenance_time(obj)}


def _with_new_reason(body: JsonObject) -> JsonObject:
    return body | ({"reason": "DeadlineExceeded"} if body.get("reason") == "SlotLocked" else {})


def _maintenance_time(slot: JsonObject) -> JsonObject:
    """Format 2 times a maintenance wake by `lastShutdownTime`, which lacks a power-off that no claim has seen."""
    record, shut_down_at = MaintenanceRecord.read(slot), time_of(slot["status"].get("lastShutdownTime"))
    if record is None or record.was_on or was_run_by_format_2(slot):
        return {}
    known = shut_down_at or time_of(slot["metadata"]["creationTimestamp"])
    return {"lastShutdownTime": time_text(record.off_since)} if known and record.off_since > known else {}
