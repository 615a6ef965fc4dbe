"""Converts a machine's objects, and a Group."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_autoscaler.formats.from_2.power_test import convert_passed_test

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine


def convert_machine(machine: StoredMachine, _now: datetime) -> StoredMachine:
    """Return the machine in format 3."""
    return replace(machine, slot=convert_passed_test(machine.slot))


def convert_group(group: JsonObject, _slots: Sequence[JsonObject]) -> JsonObject:
    """Return the Group, which is the same in format 3."""
    return group
