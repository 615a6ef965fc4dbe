"""Converts a machine's objects, and a Group.

Objects in formats 1 and 2 have no format annotation, and neither has a new object. So these functions change only what
they recognize as format 1.
"""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.meta import parse_duration
from homelab_autoscaler.formats.from_1.boots import boot_changes
from homelab_autoscaler.formats.from_1.claims import convert_claim
from homelab_autoscaler.formats.from_1.machine_records import record_changes
from homelab_autoscaler.formats.from_1.records import PREFIX, REMOVED_KEYS
from homelab_autoscaler.formats.from_1.requests import request_changes
from homelab_autoscaler.formats.from_1.schedules import convert_skip, window_end
from homelab_autoscaler.formats.from_1.status import convert_status
from homelab_autoscaler.formats.stored import record_text, with_annotations

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine


def convert_machine(machine: StoredMachine, now: datetime) -> StoredMachine:
    """Return the machine in format 2.

    Raises:
        DamagedRecordError: One of the slot's records is invalid.
    """
    changes = request_changes(machine, now) | boot_changes(machine) | record_changes(machine.slot)
    return replace(
        machine,
        slot=with_annotations(convert_status(machine.slot), dict.fromkeys(REMOVED_KEYS) | changes),
        claims=[convert_claim(convert_status(claim), window_end(machine)) for claim in machine.claims],
        schedules=[convert_skip(schedule, machine) for schedule in machine.schedules],
    )


def convert_group(group: JsonObject, slots: Sequence[JsonObject]) -> JsonObject:
    """Return the Group in format 2. `slots` are those of its pool."""
    metadata = dict(group["metadata"])
    if "finalizers" in metadata:
        metadata["finalizers"] = [entry for entry in metadata["finalizers"] if entry != f"{PREFIX}group"]
    group = convert_status(group | {"metadata": metadata})
    if not parse_duration(group["spec"].get("bootSpacing", "0s")):
        return group
    circuits = sorted({slot["spec"]["circuit"]["name"] for slot in slots if "circuit" in slot["spec"]})
    return with_annotations(group, {f"{PREFIX}serial-boots": record_text({"circuits": circuits})})
