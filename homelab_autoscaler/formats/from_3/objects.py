"""Converts a machine's objects, and a Group."""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.from_1.records import time_of, time_text
from homelab_autoscaler.formats.from_3.records import BOOT, COMMAND, OldBoot, OldCommand, read_records
from homelab_autoscaler.formats.stored import annotations_of, read_record, record_text, with_annotations, without_empty

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine

_END_REASON: Final = "infra.homecluster.dev/end-reason"
_SEQUENCE: Final = "infra.homecluster.dev/shutdown-sequence"
_SHED: Final = "UpsShed"


def convert_machine(machine: StoredMachine, now: datetime) -> StoredMachine:
    """Return the machine in format 4."""
    slot = _without_pending_shutdown(machine.slot)
    if (records := read_records(slot)) is not None:
        slot = with_annotations(slot, {BOOT: record_text(_boot(machine, *records, now)), COMMAND: None})
    return replace(machine, slot=slot)


def convert_group(group: JsonObject, _slots: Sequence[JsonObject]) -> JsonObject:
    """Return the Group, which is the same in format 4."""
    return group


def _without_pending_shutdown(slot: JsonObject) -> JsonObject:
    """Remove the condition `ShutdownPending`, which no controller would remove any more."""
    conditions = slot.get("status", {}).get("conditions", [])
    kept = [entry for entry in conditions if entry["type"] != "ShutdownPending"]
    return slot if kept == conditions else slot | {"status": slot["status"] | {"conditions": kept}}


def _boot(machine: StoredMachine, old: OldBoot, command: OldCommand, now: datetime) -> JsonObject:
    """Return the new record. Its state is the last known one, and the operator then observes what has changed."""
    stored = annotations_of(machine.slot)
    new_command = without_empty(read_record(machine.slot, COMMAND))
    if COMMAND not in stored and _SEQUENCE in stored:
        new_command = {"outcome": "Unknown"}  # The record was lost.
    if new_command.get("outcome", "NotSent") != "NotSent":
        new_command.setdefault("at", time_text(now))
    since = time_text(old.since) if old.id or not old.manual else None  # Otherwise only the device has shown the boot.
    is_outside = old.manual and not _was_adopted(machine, old)
    return (old.model_extra or {}) | {
        "state": _state(old, command),
        "id": old.id,
        "since": since,
        "beganAt": since,
        "origin": since and ("Outside" if is_outside else "Unknown" if old.manual else "Operator"),
        "hasOwner": old.has_owner,
        "keptSince": since if is_outside and not old.has_owner else None,
        "isReclaimDue": bool(since) and is_outside and old.has_owner,
        "hasGrace": is_outside or old.immediate_restarts > 0,
        "restarts": old.immediate_restarts,
        "restartedAt": since if old.immediate_restarts else None,
        "wasShed": _was_shed(machine),
        "command": new_command or None,
        "startup": _startup(old, command),
    }


def _was_adopted(machine: StoredMachine, old: OldBoot) -> bool:
    """Return whether the machine was adopted during this boot. Format 1 stored such a boot as a manual one."""
    adoptions = (claim for claim in machine.claims if claim["spec"]["request"]["call"] == "Adopt")
    times = (time_of(claim["metadata"].get("creationTimestamp")) for claim in adoptions)
    return any(at and old.since and at >= old.since for at in times)


def _state(old: OldBoot, command: OldCommand) -> str:
    if _startup(old, command):
        return "Starting"
    if command.outcome != "NotSent":
        return "Off" if command.last_heartbeat else "Stopping"
    return "Up" if old.since else "Off"


def _startup(old: OldBoot, command: OldCommand) -> JsonObject | None:
    """Return the startup. Format 3 kept it after the shutdown that followed a failed boot."""
    if old.startup_at is None or old.startup_until is None:
        return None
    if command.outcome in {"Sent", "AlreadyOff"} and command.at and command.at > old.startup_at:
        return None
    times = {"at": time_text(old.startup_at), "until": time_text(old.startup_until)}
    return without_empty(times | {"claimUid": old.claim_uid})


def _was_shed(machine: StoredMachine) -> bool:
    """Return whether a power cut has ended the machine's claim, and the machine has not been ready since."""
    unfinished = [claim for claim in machine.claims if claim["metadata"].get("finalizers")]
    if ready := next((claim for claim in unfinished if claim.get("status", {}).get("readyAt")), None):
        return annotations_of(ready).get(_END_REASON) == _SHED
    last = machine.slot.get("status", {}).get("lastClaim", {})
    has_resumed = "resumedAt" in machine.group.get("status", {}).get("ups", {})
    has_restore_failed = "lastFailureAt" in last and last.get("call") in {"Adopt", "PowerTest"}
    return last.get("reason") == _SHED or (has_resumed and (has_restore_failed or last.get("reason") == "Superseded"))
