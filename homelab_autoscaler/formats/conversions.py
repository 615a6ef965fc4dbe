"""The table of conversions, and the functions that apply those that an object needs."""

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_autoscaler.formats.from_1 import objects as from_1
from homelab_autoscaler.formats.from_2 import objects as from_2
from homelab_autoscaler.formats.from_3 import objects as from_3
from homelab_autoscaler.formats.stored import annotations_of, with_annotations
from homelab_autoscaler.formats.version import FORMAT, stored_format

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine


class Conversion(NamedTuple):
    """The pure functions from one format to the next. Each must also accept partly converted objects."""

    machine: Callable[[StoredMachine, datetime], StoredMachine]
    group: Callable[[JsonObject, Sequence[JsonObject]], JsonObject]


CONVERSIONS: Final = {
    1: Conversion(from_1.convert_machine, from_1.convert_group),
    2: Conversion(from_2.convert_machine, from_2.convert_group),
    3: Conversion(from_3.convert_machine, from_3.convert_group),
}
"""By the format that they read."""


def convert_machine(machine: StoredMachine, now: datetime) -> StoredMachine:
    """Return the machine in the current format. It is unchanged if its format is not an earlier one.

    Raises:
        DamagedRecordError: A record of the earlier format is invalid.
    """
    for number in _earlier_formats(machine.slot):
        machine = CONVERSIONS[number].machine(machine, now)
        machine = replace(machine, slot=_with_format(machine.slot, number + 1))
    return machine


def convert_group(group: JsonObject, slots: Sequence[JsonObject]) -> JsonObject:
    """Return the Group in the current format. `slots` are those of its pool."""
    for number in _earlier_formats(group):
        group = _with_format(CONVERSIONS[number].group(group, slots), number + 1)
    return group


def _earlier_formats(obj: JsonObject) -> range:
    return range(stored_format(annotations_of(obj)) or FORMAT, FORMAT)


def _with_format(obj: JsonObject, number: int) -> JsonObject:
    return with_annotations(obj, {names.ANNOTATION_FORMAT: str(number)})
