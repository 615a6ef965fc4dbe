"""Remembers the features of a machine: its resources, its DRA drivers and the labels that its agents set.

Features appear some time after the node is Ready, disappear during the shutdown, and may be absent for one bad boot.
So the record keeps them until they have been missing in several boots. See docs/design/remembered-nodes.md.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.meta import format_time
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.lifecycle.node.applied import applied_keys
from homelab_autoscaler.phase import has_lasting_cordon, labels_in_service
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import (
    DRIVER,
    FEATURE_WAIT,
    LABEL,
    RESOURCE,
    UNSEEN_DRIVER,
    RememberedNode,
    describe_keys,
    is_discovered_label,
)

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime, timedelta

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_BOOTS_TO_FORGET: Final = 3


def with_features(
    record: RememberedNode,
    old: RememberedNode | None,
    snapshot: SlotSnapshot,
    node: CoreNode,
    drivers: Mapping[str, int] | None,
) -> RememberedNode:
    """Add the features to a new record.

    Args:
        record: The record of the Node's current metadata.
        old: The previous record of the same machine, or None if the machine is seen for the first time.
        snapshot: The slot's snapshot.
        node: The slot's Node.
        drivers: The number of devices that each DRA driver publishes for the Node, or None if that is not known.
    """
    old = old or RememberedNode(missing=dict.fromkeys(_expected_in_first_boot(snapshot, node), 0))
    is_in_service = snapshot.power is PowerState.ON and not node.spec.unschedulable
    resources = {name: text for name, text in valid_quantities(node.status.allocatable).items() if parse_quantity(text)}
    held_resources = {name: text for name, text in old.allocatable.items() if _is_reduced(name, text, resources)}
    labels, held_labels = _node_labels(snapshot, node), _held_labels(old, snapshot, node)
    progress = old
    if is_in_service:
        absent = {RESOURCE + name for name in held_resources} | {LABEL + key for key in held_labels}
        absent |= _absent_drivers(old, snapshot, node, drivers) | _absent_configured(old, snapshot, node, resources)
        progress = _track(old, absent, snapshot, node, may_count=drivers is not None)
    forgotten = {key for key, boots in progress.missing.items() if boots >= _BOOTS_TO_FORGET}
    known_drivers = old.device_drivers
    if drivers or (drivers is not None and is_in_service):
        known_drivers = sorted(name for name in {*drivers, *(known_drivers or ())} if DRIVER + name not in forgotten)
    counts = {name: max(count, old.device_counts.get(name, 0)) for name, count in (drivers or {}).items()}
    current = {key: value for key, value in labels.items() if is_in_service or key in old.running_labels}
    labels = current | {key: value for key, value in held_labels.items() if LABEL + key not in forgotten}
    new = replace(
        record,
        allocatable=resources
        | {name: text for name, text in held_resources.items() if RESOURCE + name not in forgotten},
        running_labels={key: value for key, value in labels.items() if record.labels.get(key) != value},
        device_drivers=known_drivers,
        device_counts=old.device_counts | counts,
        missing={key: boots for key, boots in progress.missing.items() if key not in forgotten},
        boot=progress.boot,
        waiting_since=progress.waiting_since,
        arrived_at=progress.arrived_at,
    ).with_valid_features()
    has_new_driver = new.waiting_since is not None and set(new.device_drivers or ()) - set(old.device_drivers or ())
    return replace(new, arrived_at=snapshot.now.replace(microsecond=0)) if has_new_driver else new


def missing_features_condition(slot: Node) -> Condition | None:
    """Return a condition if the machine has lacked a remembered feature for a whole wait."""
    record = RememberedNode.read(slot)
    absent = {key: boots for key, boots in record.missing.items() if boots} if record else {}
    if record is None or not absent:
        return None
    message = (
        f"node {record.name} no longer has {describe_keys(list(absent), len(absent))} (boot {max(absent.values())} of "
        f"{_BOOTS_TO_FORGET}). After {_BOOTS_TO_FORGET} such boots in a row, pods that need this no longer wake the "
        "machine. Check the driver, device plugin or agent on the node"
    )
    return new_condition(SlotCondition.NODE_FEATURES_MISSING, True, "MissingAfterBoot", message)


def _track(
    old: RememberedNode, absent: set[str], snapshot: SlotSnapshot, node: CoreNode, *, may_count: bool
) -> RememberedNode:
    """Start, continue or end the wait for the absent features. Each boot has at most one wait, so it counts once.

    Args:
        old: The previous record.
        absent: The keys for `missing`.
        snapshot: The slot's snapshot.
        node: The slot's Node, which is in service.
        may_count: False while the ResourceSlices are unknown, for example just after a restart of the operator.
    """
    now, missing = snapshot.now.replace(microsecond=0), {key: old.missing.get(key, 0) for key in absent}
    boot = _boot_of(old, snapshot, node)
    if boot != old.boot and absent:
        return replace(old, missing=missing, boot=boot, waiting_since=now)
    if boot != old.boot or old.waiting_since is None:
        return replace(old, missing={key: boots for key, boots in missing.items() if boots}, waiting_since=None)
    if now < old.waiting_since + FEATURE_WAIT:
        arrived_at = now if old.missing.keys() - absent else old.arrived_at
        return replace(old, missing=missing, waiting_since=min(old.waiting_since, now), arrived_at=arrived_at)
    if not may_count and any(key.startswith(DRIVER) for key in absent & old.features):
        return old
    # A feature that is only configured is not counted, because there is nothing to forget.
    counted = {key: missing[key] + 1 for key in absent & old.features if key in old.missing}
    return replace(old, missing=counted, waiting_since=None)


def _boot_of(old: RememberedNode, snapshot: SlotSnapshot, node: CoreNode) -> str:
    """Identify the current boot. A machine that sleeps keeps its boot ID, so each startup Job also begins a boot."""
    prefix, claim = f"{node.status.node_info.boot_id[:36]}/", snapshot.live_claim
    if claim and claim.status.power_requested_at:
        return prefix + format_time(claim.status.power_requested_at)
    return old.boot if old.boot.startswith(prefix) else prefix


def _is_reduced(name: str, remembered: str, resources: dict[str, str]) -> bool:
    """Return whether a resource is gone, or the node has fewer devices of it."""
    if name not in resources:
        return True
    return "/" in name and parse_quantity(resources[name]) < parse_quantity(remembered)


def _node_labels(snapshot: SlotSnapshot, node: CoreNode) -> dict[str, str]:
    """Return the Node's labels that do not come from a spec."""
    from_spec = applied_keys(node, "labels") | configured_metadata(snapshot.slot, snapshot.group).labels.keys()
    return {key: value for key, value in labels_in_service(node).items() if key not in from_spec}


def _held_labels(old: RememberedNode, snapshot: SlotSnapshot, node: CoreNode) -> dict[str, str]:
    """Return the remembered labels to keep, although the Node may no longer have them.

    These are the labels that change while the operator drains the node, and those that an agent has removed or set to
    false. Any other change is a user's, and the record follows it.
    """
    is_starting = snapshot.owning_claim is not None and snapshot.owning_claim.is_starting_up
    is_down = not is_starting and (snapshot.power is not PowerState.ON or node.spec.unschedulable)
    is_stopping = is_down and not node.status_unknown and node.spec.unschedulable and not has_lasting_cordon(node)
    configured = configured_metadata(snapshot.slot, snapshot.group).labels

    def is_held(key: str, value: str) -> bool:
        current = node.metadata.labels.get(key)
        is_switched_off = current != value and current in {None, "false", "0"}
        if key in old.running_labels:  # `old.labels` has the value that the last shutdown left behind.
            return is_down or is_switched_off or current == old.labels.get(key)
        return (is_stopping and current != value) or (is_switched_off and is_discovered_label(key, old))

    return {key: value for key, value in old.fit_labels.items() if key not in configured and is_held(key, value)}


def _absent_drivers(
    old: RememberedNode, snapshot: SlotSnapshot, node: CoreNode, drivers: Mapping[str, int] | None
) -> set[str]:
    if drivers is None:
        is_same_boot = old.boot == _boot_of(old, snapshot, node)
        still_missing = (key for key, boots in old.missing.items() if boots or is_same_boot or key == UNSEEN_DRIVER)
        return {key for key in still_missing if key.startswith(DRIVER)}
    absent = {DRIVER + name for name in old.device_drivers or () if name not in drivers}
    is_first_look = old.device_drivers is None and not has_been_ready_for(node, FEATURE_WAIT, snapshot.now)
    return absent | ({UNSEEN_DRIVER} if is_first_look or UNSEEN_DRIVER in old.missing else set())


def _absent_configured(
    old: RememberedNode, snapshot: SlotSnapshot, node: CoreNode, resources: dict[str, str]
) -> set[str]:
    """Return the absent devices of `nodeCapacity`, and what is still absent of `_expected_in_first_boot`."""
    expected = {key for key in old.missing.keys() - old.features if not key.startswith(DRIVER)}
    expected |= _devices_in(snapshot.slot.spec.node_capacity)
    return expected - {RESOURCE + name for name in resources} - {LABEL + key for key in node.metadata.labels}


def _expected_in_first_boot(snapshot: SlotSnapshot, node: CoreNode) -> set[str]:
    """Return the devices and labels of the Group's template, for which the machine may have been woken."""
    template = snapshot.group.spec.template if snapshot.group else None
    if template is None or has_been_ready_for(node, FEATURE_WAIT, snapshot.now):
        return set()
    return _devices_in(template.capacity | template.allocatable) | {LABEL + key for key in template.labels}


def _devices_in(resources: dict[str, str]) -> set[str]:
    amounts = valid_quantities(resources).items()
    return {RESOURCE + name for name, text in amounts if "/" in name and parse_quantity(text)}


def has_been_ready_for(node: CoreNode, duration: timedelta, now: datetime) -> bool:
    """Return whether the node has been Ready for at least this long."""
    ready = node.condition("Ready")
    since = ready.last_transition_time if ready and ready.status == "True" else None
    return since is not None and since + duration <= now
