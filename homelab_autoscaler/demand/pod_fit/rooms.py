"""Builds the `Room` of a running node, and the one that a machine is expected to provide after it boots."""

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.quantity import valid_quantities
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.demand.pod_fit.devices import NO_DEVICES, Devices
from homelab_autoscaler.demand.pod_fit.fit import Room, why_unfit
from homelab_autoscaler.demand.pod_fit.needs import to_amount
from homelab_autoscaler.phase import has_lasting_cordon, labels_in_service, observed_power
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.expected_metadata import DEFAULT_LABELS, expected_resources, permanent_taints
from homelab_autoscaler.slot.remembered_node import LABEL, RESOURCE, RememberedNode
from homelab_autoscaler.slot.selectors import NODE_NAME
from homelab_autoscaler.slot.tolerations import CORDON, DRAIN_TAINTS

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.core import CoreNode, Taint
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary


def make_room(name: str, labels: Mapping[str, str], taints: Iterable[Taint], allocatable: Mapping[str, str]) -> Room:
    """Return the room of a node without pods. Invalid quantities are left out."""
    return Room(
        labels={**labels, NODE_NAME: name},
        taints=tuple(taint for taint in taints if taint.effect != "PreferNoSchedule"),
        free={resource: to_amount(resource, text) for resource, text in valid_quantities(allocatable).items()},
    )


def current_rooms(
    nodes: Iterable[CoreNode], pods: Iterable[PodSummary], devices: Devices = NO_DEVICES
) -> dict[str, Room]:
    """Return the room that each node has now, by node name."""
    needs_by_node: dict[str, list[Needs]] = defaultdict(list)
    for pod in pods:
        needs_by_node[pod.occupied_node].append(devices.taken_by(pod) if pod.state.requests_devices else pod.needs)
    rooms = {}
    for node in nodes:
        taints, needs = [*node.spec.taints, *([CORDON] if node.spec.unschedulable else [])], needs_by_node[node.name]
        room = devices.with_drivers(make_room(node.name, node.metadata.labels, taints, node.status.allocatable))
        rooms[node.name] = replace(room.with_pods(needs), has_unreadable_pod=any(entry.problem for entry in needs))
    return rooms


def draining_room(room: Room) -> Room:
    """Return a node's room with the taints that it has while the operator drains it."""
    return replace(room, taints=(*room.taints, *DRAIN_TAINTS))


def expected_room(
    slot: Node,
    group: Group,
    node: CoreNode | None,
    daemon_sets: Iterable[DaemonSetSummary] = (),
    pods: Iterable[PodSummary] = (),
    *,
    devices: Devices = NO_DEVICES,
) -> Room:
    """Return the room that a machine which is off or booting will have once it is ready.

    Args:
        slot: The machine's slot.
        group: The slot's Group.
        node: The machine's Node, if it was kept or has already registered.
        daemon_sets: All DaemonSets. Their pods are subtracted, whether or not they exist yet.
        pods: The pods that are bound to the Node.
        devices: The DRA objects.
    """
    known = _known_node(slot, node)
    if known is not None:
        known = _with_awaited(known, slot, group, node)
    room = make_room(
        slot.spec.kubernetes_node_name,
        _expected_labels(slot, group, node, known),
        _expected_taints(slot, group, node, known),
        expected_resources(slot, group, known.allocatable if known else {}),
    )
    staying = (pod for pod in pods if not (pod.ended or pod.deleting or pod.controller_kind == "DaemonSet"))
    room = devices.with_drivers(room, slot, node).with_pods(map(devices.taken_by, staying))
    for daemon_set in sorted(daemon_sets, key=lambda entry: (entry.namespace, entry.name)):
        needs = devices.with_served_resources(daemon_set.needs)
        if not (daemon_set.deleting or why_unfit(needs, room)):
            room = room.with_pods([needs])
    return room


def _known_node(slot: Node, node: CoreNode | None) -> RememberedNode | None:
    """Return what the machine's Node had or has, or None if the machine was never seen."""
    record = RememberedNode.read(slot)
    if node is None:
        return record
    # A device plugin reports zero until it runs.
    allocatable = {name: amount for name, amount in node.status.allocatable.items() if amount != "0"}
    known = RememberedNode(taints=node.spec.taints).sanitized()
    if record is not None:
        devices = {name: amount for name, amount in record.allocatable.items() if "/" in name}
        allocatable = record.allocatable | allocatable | devices
        known = replace(known, running_labels=record.running_labels)
        if record.uid != node.uid:
            known = record  # A new Node may have startup taints, and it may still lack the remembered keys.
    role_taints = [taint for taint in node.spec.taints if taint.key == names.TAINT_ROLE]
    return replace(known, allocatable=allocatable, taints=[*known.taints, *role_taints])


def _with_awaited(known: RememberedNode, slot: Node, group: Group, node: CoreNode | None) -> RememberedNode:
    """Add the template's devices and labels that a machine's first Node may still get."""
    template, record = group.spec.template, RememberedNode.read(slot)
    if template is None or (record is None and observed_power(node) is PowerState.ON):
        return known
    resources = (template.capacity | template.allocatable).items()
    devices = {key: text for key, text in resources if "/" in key and (not record or RESOURCE + key in record.missing)}
    labels = {key: value for key, value in template.labels.items() if record and LABEL + key in record.missing}
    return replace(known, allocatable=devices | known.allocatable, running_labels=labels | known.running_labels)


def _expected_labels(slot: Node, group: Group, node: CoreNode | None, known: RememberedNode | None) -> dict[str, str]:
    labels = DEFAULT_LABELS | (group.spec.template.labels if group.spec.template else {})
    labels[names.LABEL_HOSTNAME] = slot.spec.kubernetes_node_name
    if known is not None:
        # The template only supplies the labels that a record cannot hold, such as the instance type.
        recordable = RememberedNode(labels=labels).sanitized().labels
        platform = {names.LABEL_OS: known.operating_system, names.LABEL_ARCH: known.architecture}
        labels = {key: value for key, value in labels.items() if key not in recordable}
        labels |= {key: value for key, value in platform.items() if value} | known.labels
    return {
        **{f"beta.{key}": labels[key] for key in DEFAULT_LABELS},
        **labels,
        **(labels_in_service(node) if node else {}),
        **(known.running_labels if known else {}),
        **configured_metadata(slot, group).labels,
        names.LABEL_GROUP: group.name,
        names.LABEL_NAMESPACE: slot.namespace,
    }


def _expected_taints(slot: Node, group: Group, node: CoreNode | None, known: RememberedNode | None) -> list[Taint]:
    taints = permanent_taints(group, [slot], known.taints if known else None)
    if node is not None and has_lasting_cordon(node):
        taints.append(CORDON)  # Any other cordon ends with the boot.
    return taints
