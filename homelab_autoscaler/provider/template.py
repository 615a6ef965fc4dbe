"""Template nodes, with which Cluster Autoscaler simulates scaling up from zero, and their GPU labels.

Every group must have a valid template. One unusable template stops the autoscaler from scaling any group, and a
response without a node crashes the autoscaler. See docs/design/provider.md.
"""

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.externalgrpc import corenode_pb2 as pb
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.expected_metadata import (
    DEFAULT_LABELS,
    DEFAULT_PODS,
    permanent_taints,
    remembered_nodes,
)
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from homelab_api.core import CoreNode, Taint
    from homelab_api.v2alpha1 import Group, Node

# The resources that the autoscaler counts as GPUs. It has no option to add others. See `GPUVendorResourceNames` in
# https://github.com/kubernetes/autoscaler/blob/cluster-autoscaler-1.35.0/cluster-autoscaler/utils/gpu/gpu.go.
_GPUS: Final = ("nvidia.com/gpu", "microsoft.com/directx")
_GPUS_SINCE_1_35: Final = ("amd.com/gpu", "gpu.intel.com/xe", "habana.ai/gaudi")


def template_node(group: Group, slots: Sequence[Node], nodes: Sequence[CoreNode]) -> pb.Node:
    """Build the template node of a group.

    Each resource and label comes from the first source that has it: the Group's `template`, the other specs, or the
    machines' remembered or registered nodes. One template must hold for all machines, so it gets the minimum of each
    resource, the labels and annotations that they share, and the taints of any of them. With no source, the template is
    valid but has no CPU or memory.

    Args:
        group: The group.
        slots: The group's slots.
        nodes: The currently registered nodes of those slots.
    """
    configured = group.spec.template
    capacity, allocatable = _capacity_and_allocatable(group, slots, nodes)
    labels = {
        **DEFAULT_LABELS,
        **_platform_labels(slots, nodes),
        **_shared_labels(group, slots),
        **(configured.labels if configured else {}),
        names.LABEL_GROUP: group.name,
    }
    name = f"{group.name}-template"
    labels[names.LABEL_HOSTNAME] = name
    annotations = _common_entries([configured_metadata(slot, group).annotations for slot in slots])
    return pb.Node(
        metadata=pb.ObjectMeta(name=name, labels=labels, annotations=annotations),
        spec=pb.NodeSpec(taints=[_to_taint_message(taint) for taint in permanent_taints(group, slots)]),
        status=pb.NodeStatus(
            capacity=_to_quantity_messages(capacity),
            allocatable=_to_quantity_messages(allocatable),
            conditions=[pb.NodeCondition(type="Ready", status="True", reason="Template")],
            nodeInfo=pb.NodeSystemInfo(operatingSystem=labels[names.LABEL_OS], architecture=labels[names.LABEL_ARCH]),
        ),
    )


def missing_capacity_message(group: Group, slots: Sequence[Node]) -> str | None:
    """Return a warning if the CPU or memory of the pool's machines is neither defined nor remembered, or None.

    While no node is registered, Cluster Autoscaler sees zero for an unknown resource. It concludes that pods
    requesting the resource do not fit, and never scales the pool up from zero.

    Args:
        group: The pool's Group.
        slots: The pool's slots. An empty pool gets no warning, because it cannot scale anyway.
    """
    slots = node_slots(slots)
    _, allocatable = _capacity_and_allocatable(group, slots, ())
    missing = [name for name in ("cpu", "memory") if not parse_quantity(allocatable[name])]
    if not missing or not slots or not group.uses_cluster_autoscaler:
        return None
    return (
        f"the {' and '.join(missing)} capacity of the pool's machines is unknown, so Cluster Autoscaler cannot scale "
        "up while all of them are off. Set spec.template.capacity on the Group, or spec.nodeCapacity on every slot"
    )


def _configured_resources(slots: Sequence[Node], nodes: Sequence[CoreNode]) -> dict[str, str]:
    """Return the smallest amount of each resource in the slots' `nodeCapacity`.

    The field overrides only the slot's own node, so a smaller machine that does not list the resource still counts.
    """
    registered = {node.name: node.status.allocatable for node in nodes}
    listed: set[str] = set()
    machines, configured_machines = [], []
    for slot in slots:
        record = RememberedNode.read(slot)
        reported = (record.allocatable if record else {}) or registered.get(slot.spec.kubernetes_node_name, {})
        configured = valid_quantities(slot.spec.node_capacity)
        machines.append(valid_quantities(reported) | configured)
        if configured:
            listed.update(configured)
            configured_machines.append(machines[-1])
    return {
        name: min((machine[name] for machine in machines if name in machine), key=parse_quantity)
        for name in listed.intersection(*configured_machines)
    }


def _capacity_and_allocatable(
    group: Group, slots: Sequence[Node], nodes: Sequence[CoreNode]
) -> tuple[dict[str, str], dict[str, str]]:
    # A record is better than a registered node, which lacks the resources of device plugins just after a boot.
    remembered = _minimum_resources([record.allocatable for record in remembered_nodes(slots) if record.allocatable])
    configured = group.spec.template
    sources = [  # (capacity, allocatable), from the lowest priority to the highest
        (
            _minimum_resources([node.status.capacity for node in nodes]) if not remembered else {},
            remembered or _minimum_resources([node.status.allocatable for node in nodes]),
        ),
        (_configured_resources(slots, nodes), {}),
        (valid_quantities(configured.capacity), valid_quantities(configured.allocatable)) if configured else ({}, {}),
    ]
    capacity = {"pods": DEFAULT_PODS, "cpu": "0", "memory": "0"}
    allocatable = dict(capacity)
    for source_capacity, source_allocatable in sources:
        # A resource that a source lacks in `capacity` is taken from its `allocatable`, and vice versa.
        capacity |= source_allocatable | source_capacity
        allocatable |= source_capacity | source_allocatable
    return capacity, allocatable


def _minimum_resources(machines: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """Return the smallest amount of each resource that all machines have."""
    if not machines:
        return {}
    shared = set(machines[0]).intersection(*map(valid_quantities, machines))
    return {name: min((machine[name] for machine in machines), key=parse_quantity) for name in sorted(shared)}


def _platform_labels(slots: Sequence[Node], nodes: Iterable[CoreNode]) -> dict[str, str]:
    """Return the machines' OS and architecture."""
    records = remembered_nodes(slots)
    platforms = [
        *({key: node.metadata.labels.get(key, "") for key in DEFAULT_LABELS} for node in nodes),
        *({names.LABEL_OS: record.operating_system, names.LABEL_ARCH: record.architecture} for record in records),
    ]
    # If machines differ, the first one wins.
    return {key: value for platform in reversed(platforms) for key, value in platform.items() if value}


def _shared_labels(group: Group, slots: Sequence[Node]) -> dict[str, str]:
    """Return the labels that all machines have. One that has never been on counts only for the keys that specs list."""
    if not slots:
        return group.spec.node_labels
    listed: set[str] = set()
    machines, known_machines = [], []
    for slot in slots:
        record, configured = RememberedNode.read(slot), configured_metadata(slot, group).labels
        listed.update(configured)
        machines.append((record.fit_labels if record else {}) | configured)
        if record:
            known_machines.append(record.fit_labels)
    remembered = {key: value for key, value in _common_entries(known_machines).items() if key not in listed}
    return remembered | _common_entries(machines)


def _common_entries(maps: Sequence[Mapping[str, str]]) -> dict[str, str]:
    return dict(set(maps[0].items()).intersection(*(other.items() for other in maps))) if maps else {}


def _to_quantity_messages(resources: Mapping[str, str]) -> dict[str, pb.Quantity]:
    return {name: pb.Quantity(string=text) for name, text in resources.items()}


def _to_taint_message(taint: Taint) -> pb.Taint:
    return pb.Taint(key=taint.key, value=taint.value or "", effect=taint.effect)


def gpu_resources(templates: Iterable[pb.Node], read_version: Callable[[], str]) -> Sequence[str]:
    """Return the resources to count as GPUs in these templates, which are those that the autoscaler knows.

    Args:
        templates: The templates of all groups.
        read_version: Returns the version of Kubernetes, whose minor version the autoscaler shares, such as `v1.35.1`.
            It is called only if the result depends on it.
    """
    if not any(_has_gpu(template, _GPUS_SINCE_1_35) for template in templates):
        return _GPUS
    version = tuple(map(int, re.findall(r"\d+", read_version())[:2]))
    return (*_GPUS, *_GPUS_SINCE_1_35) if version >= (1, 35) else _GPUS


def gpu_label(templates: Iterable[pb.Node], resources: Sequence[str]) -> str:
    """Return the label that identifies GPU nodes, or "" if there is none.

    It is a label that contains "gpu" or "accelerator" and is set on exactly the templates with one of `resources`.
    Other templates must not have it, because the autoscaler treats a node with this label and none of those resources
    as permanently unready. The GPU's product name is preferred, and otherwise the first label by name.
    """
    with_gpu: list[Mapping[str, str]] = []
    without_gpu: list[Mapping[str, str]] = []
    for template in templates:
        (with_gpu if _has_gpu(template, resources) else without_gpu).append(template.metadata.labels)
    if not with_gpu:
        return ""
    exclusive = set(with_gpu[0]).intersection(*with_gpu[1:]).difference(*without_gpu)
    candidates = [key for key in exclusive if "gpu" in key.lower() or "accelerator" in key.lower()]
    return min(candidates, key=lambda key: (not key.endswith(".product"), key), default="")


def gpu_types(templates: Sequence[pb.Node], resources: Sequence[str]) -> list[str]:
    """Return the sorted values of the GPU label across all templates."""
    label = gpu_label(templates, resources)
    return sorted({template.metadata.labels[label] for template in templates if label in template.metadata.labels})


def _has_gpu(template: pb.Node, resources: Iterable[str]) -> bool:
    allocatable = template.status.allocatable
    return any(name in allocatable and parse_quantity(allocatable[name].string) > 0 for name in resources)
