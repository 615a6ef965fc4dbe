"""The record that makes the machines of a pool boot one at a time. `lifecycle/rules/throttle.py` applies it."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.slot.record import Name, Record

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node


@dataclass(frozen=True)
class SerialBoots(Record):
    """The pool boots one machine at a time, except for slots that have a new `spec.circuit`. Remove it to end that."""

    annotation = f"{names.GROUP}/serial-boots"
    kind = Group

    circuits: tuple[Name, ...] = ()
    """The circuits that are not new."""


def boots_serially(slot: Node, group: Group | None) -> bool:
    """Return whether the machine's startup waits for every other boot in its pool."""
    record, circuit = SerialBoots.read(group), slot.spec.circuit
    return record is not None and (circuit is None or circuit.name in record.circuits)
