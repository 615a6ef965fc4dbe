"""Moves what the operator has learned about a machine into the records of format 2.

Version 0.5.0 left the old records on a slot. They stay true, so they fill the gaps in what that version has stored.
"""

from typing import TYPE_CHECKING

from homelab_autoscaler.formats.from_1.records import (
    PREFIX,
    LocalStorage,
    MachineIdentity,
    MovedPods,
    SharedDevices,
    was_last_run_by_format_1,
)
from homelab_autoscaler.formats.stored import annotations_of, read_record, record_text, without_empty

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject


def record_changes(slot: JsonObject) -> dict[str, str | None]:
    """Return the annotations that change."""
    conversions = {
        "activity-record": _activity_record,
        "power-devices": _power_devices,
        "remembered-node": _remembered_node,
        "wake-backoff": _wake_backoff,
    }
    changes: dict[str, str | None] = {}
    for name, convert in conversions.items():
        old = read_record(slot, PREFIX + name)
        if (new := convert(slot, old)) != old:
            changes[PREFIX + name] = record_text(new) if new else None
    return changes


def _activity_record(slot: JsonObject, record: JsonObject) -> JsonObject:
    """Format 1 had no answer for a guest. Any use of a host stopped even a forced shutdown."""
    is_host = f"{PREFIX}host-record" in annotations_of(slot)
    may_have_guest = is_host and was_last_run_by_format_1(slot) and record.get("answer") == "InUse"
    return record | {"answer": "Guest", "hasGuest": True} if may_have_guest else record


def _power_devices(slot: JsonObject, record: JsonObject) -> JsonObject:
    shared: dict[str, list[str]] = {}
    for device in (SharedDevices.read(slot) or SharedDevices()).devices:
        shared.setdefault(device.digest, []).append(device.other_slot_uid)
    converted = without_empty({"kept": record.get("digests"), "shared": shared or None})
    return converted | {key: value for key, value in record.items() if key != "digests"}


def _remembered_node(slot: JsonObject, record: JsonObject) -> JsonObject:
    identity, storage = MachineIdentity.read(slot), LocalStorage.read(slot)
    converted = without_empty(identity.stored()) if identity else {}
    converted |= {"localStorage": [storage.reason, storage.detail]} if storage else {}
    if not converted:
        return record
    return {"name": slot["spec"].get("kubernetesNodeName", "")} | converted | record


def _wake_backoff(slot: JsonObject, record: JsonObject) -> JsonObject:
    moved = MovedPods.read(slot)
    converted = {"moved": without_empty(moved.stored()) | moved.stored("owner_uids")} if moved else {}
    return converted | {key: value for key, value in record.items() if key != "claimUid"}
