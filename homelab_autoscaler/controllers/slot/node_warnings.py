"""Conditions that report differences between a slot's spec and its Node. None of them affects the machine's power."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.lifecycle.node.features import has_been_ready_for
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import describe_keys

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_TOLERANCE_PERCENT: Final = 5
_DEVICE_PLUGIN_WAIT: Final = timedelta(minutes=5)


def skipped_metadata_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if the slot or its Group has a label, annotation or taint that is not applied."""
    skipped = configured_metadata(snapshot.slot, snapshot.group).skipped
    if not skipped:
        return None
    message = skipped[0] + (f". {len(skipped)} entries are skipped in total" if len(skipped) > 1 else "")
    return new_condition(SlotCondition.NODE_METADATA_SKIPPED, True, "KeyNotAllowed", message)


def capacity_mismatch_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if a resource in `nodeCapacity` differs too much from what the Ready Node reports."""
    node = snapshot.node
    if node is None or snapshot.power is not PowerState.ON:
        return None
    allocatable = valid_quantities(node.status.allocatable)
    is_settled = not node.spec.unschedulable and has_been_ready_for(node, _DEVICE_PLUGIN_WAIT, snapshot.now)
    differences = []
    for name, text in sorted(valid_quantities(snapshot.slot.spec.node_capacity).items()):
        reported = allocatable.get(name, "0")
        expected, actual = parse_quantity(text), parse_quantity(reported)
        may_wait_for_device_plugin = "/" in name and not actual and not is_settled
        if abs(actual - expected) * 100 > expected * _TOLERANCE_PERCENT and not may_wait_for_device_plugin:
            differences.append(f"{name} (slot: {text}, node: {reported})")
    if not differences:
        return None
    message = (
        f"spec.nodeCapacity differs from the allocatable resources of node {node.name} by more than "
        f"{_TOLERANCE_PERCENT}%: {describe_keys(differences, len(differences))}. Check the field and the machine"
    )
    return new_condition(SlotCondition.NODE_CAPACITY_MISMATCH, True, "AllocatableDiffers", message)
