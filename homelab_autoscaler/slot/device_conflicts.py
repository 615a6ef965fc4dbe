"""Finds slots that use the same power device, and decides which of them keeps it.

The operator records a slot's devices in an annotation, except those that it has lost. A slot that has recorded a device
keeps it, so editing an old slot cannot take a device from a newer one. Otherwise the older slot keeps it. See
docs/design/power-drivers.md#one-slot-per-device.
"""

import hashlib
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, override

from homelab_api import names
from homelab_api.driver_catalog import DRIVERS
from homelab_autoscaler.slot.record import RecordWithDefaults, Text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from homelab_api.device_identity import Device
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node

INDEX_POWER_DEVICE: Final = "power-device"
"""Index of slots by the devices that their drivers switch."""
type SlotsByDevice = Callable[[str], Iterable[Node]]
"""Returns the slots that have a key in `INDEX_POWER_DEVICE`."""
_NO_CREATION_TIME: Final = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True)
class PowerDevices(RecordWithDefaults):
    """The slot's power devices, each as a hash of its address and the slot's UID. Remove it to confirm the devices."""

    annotation = f"{names.GROUP}/power-devices"
    operator_only = True

    kept: tuple[Text, ...] = ()
    """The devices that the slot keeps if another slot refers to them too."""
    shared: dict[str, tuple[Text, ...]] = field(default_factory=dict)
    """For each device, the UIDs of the other slots that used it while their machines may have been on."""


@dataclass(frozen=True, slots=True)
class DeviceConflict:
    """A device that two slots use.

    Attributes:
        slot: The slot that was checked.
        path: The field of `slot` that refers to the device.
        device: The device, as `slot` refers to it.
        other: The other slot.
        keeps_device: Whether `slot` takes precedence over `other`.
    """

    slot: Node
    path: str
    device: Device
    other: Node
    keeps_device: bool

    @property
    def problem(self) -> str:
        """The conflict in words for the author of `slot`, who may not be allowed to read other namespaces."""
        is_visible = self.other.namespace == self.slot.namespace
        other = f"slot {self.other.name}" if is_visible else "a slot in another namespace"
        return f"{self.device} is also used by {other}"

    @property
    def fix(self) -> str:
        """What the user should do."""
        fix = "A device can have only one slot, so correct or delete one of them"
        if self.other.namespace == self.slot.namespace:
            return fix
        return f"{fix}. An administrator can find the other slot with `homelab-autoscaler doctor -A`"

    @override
    def __str__(self) -> str:
        return f"{self.path}: {self.problem}. {self.fix}"


@dataclass(frozen=True, slots=True)
class FormerConflict:
    """A device that a deleted slot also used. It may still belong to that slot's machine, which was left on."""

    slot: Node
    path: str
    device: Device

    @property
    def problem(self) -> str:
        """The conflict in words."""
        return f"{self.device} was also used by a slot that was deleted while its machine may have been on"

    @property
    def fix(self) -> str:
        """What the user should do."""
        return (
            "Correct this slot. If the device belongs to its machine, run `kubectl annotate "
            f"nodes.{names.GROUP} {self.slot.name} -n {self.slot.namespace} {PowerDevices.annotation}-`"
        )


def find_device_conflicts(slot: Node, slots_by_device: SlotsByDevice) -> list[DeviceConflict]:
    """Return a conflict for each device of the slot and each other slot that uses it.

    The conflicts in which the other slot keeps the device come first.
    Slots with the same node name describe one machine, which is a different error.
    """
    conflicts = []
    for path, device in devices_of_slot(slot):
        for other in _other_users(slot, device, slots_by_device):
            if slot.spec.probe or other.spec.kubernetes_node_name != slot.spec.kubernetes_node_name:
                other_rank = min(_rank(other, own) for _, own in devices_of_slot(other) if _overlap(device, own))
                conflicts.append(DeviceConflict(slot, path, device, other, _rank(slot, device) < other_rank))
    return sorted(conflicts, key=lambda conflict: (conflict.keeps_device, creation_order(conflict.other)))


def find_lost_device(slot: Node, slots_by_device: SlotsByDevice) -> DeviceConflict | None:
    """Return a conflict in which the other slot keeps the device, or None. Such a conflict makes the slot invalid."""
    return next((entry for entry in find_device_conflicts(slot, slots_by_device) if not entry.keeps_device), None)


def find_former_conflict(slot: Node) -> FormerConflict | None:
    """Return a device of the slot that is in `PowerDevices.shared`, or None."""
    digests = PowerDevices.read(slot).shared
    shared = (FormerConflict(slot, *entry) for entry in devices_of_slot(slot) if _digest(slot, entry[1]) in digests)
    return next(shared, None)


def device_record(
    slot: Node, conflicts: Sequence[DeviceConflict], may_be_on: Callable[[Node], bool], exists: Callable[[str], bool]
) -> PowerDevices | None:
    """Return the record to store, or None if the slot has no device.

    Args:
        slot: The slot.
        conflicts: All conflicts of the slot.
        may_be_on: Whether another slot's machine may be on.
        exists: Whether a slot has this UID. A deleted slot stays in `shared` while `slot` uses the device.
    """
    kept, shared = set(), {}
    for _, device in devices_of_slot(slot):
        digest, rivals = _digest(slot, device), [conflict for conflict in conflicts if conflict.device == device]
        if all(conflict.keeps_device for conflict in rivals):
            kept.add(digest)
        deleted = {uid for uid in PowerDevices.read(slot).shared.get(digest, ()) if not exists(uid)}
        if uids := deleted | {conflict.other.uid for conflict in rivals if may_be_on(conflict.other)}:
            shared[digest] = tuple(sorted(uids))
    return PowerDevices(tuple(sorted(kept)), shared) if kept or shared else None


def devices_of_slot(slot: Node) -> Iterator[tuple[str, Device]]:
    """Yield the path of each driver in the slot's spec with the device that it switches. Scripts have none."""
    for path, driver, settings in slot.spec.power.drivers() if slot.spec.power else ():
        for device in DRIVERS[driver].devices(settings):
            yield path, device


def device_index_keys(slot: Node) -> set[str]:
    """Return a slot's `INDEX_POWER_DEVICE` keys: two per device, with and without `Device.part`."""
    return {_key(slot, device, part) for _, device in devices_of_slot(slot) for part in (None, device.part)}


def index_by_device(slots: Iterable[Node]) -> SlotsByDevice:
    """Index a list of slots, for callers that have no cache."""
    index: dict[str, list[Node]] = defaultdict(list)
    for slot in slots:
        for key in device_index_keys(slot):
            index[key].append(slot)
    return index.__getitem__


def creation_order(obj: KubeObject) -> tuple[datetime, str]:
    """Return a sort key that puts older objects first."""
    return (obj.metadata.creation_timestamp or _NO_CREATION_TIME, obj.uid)


def _other_users(slot: Node, device: Device, slots_by_device: SlotsByDevice) -> Iterable[Node]:
    keys = [_key(slot, device, part) for part in ((device.part, "") if device.part else (None,))]
    users = {(user.namespace, user.name): user for key in keys for user in slots_by_device(key)}
    users.pop((slot.namespace, slot.name), None)
    return users.values()


def _overlap(first: Device, second: Device) -> bool:
    same_address = (first.kind, first.address) == (second.kind, second.address)
    return same_address and (first.part == second.part or "" in {first.part, second.part})


def _key(slot: Node, device: Device, part: str | None) -> str:
    return repr((slot.namespace if device.is_namespaced else "", device.kind, device.address, part))


def _rank(slot: Node, device: Device) -> tuple[bool, tuple[datetime, str]]:
    """Return a sort key. The slot with the lowest key keeps the device."""
    is_new_to_slot = _digest(slot, device) not in PowerDevices.read(slot).kept
    return is_new_to_slot, creation_order(slot)


def _digest(slot: Node, device: Device) -> str:
    """Return the device's entry in the annotation. It hashes the UID, so a copy of the slot does not inherit it."""
    return hashlib.sha256(f"{slot.uid} {_key(slot, device, device.part)}".encode()).hexdigest()[:12]
