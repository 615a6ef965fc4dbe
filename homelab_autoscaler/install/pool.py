"""A pool for nodes that are there already: its Group and slots, with what nobody but their owner knows left open."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import control_plane_marker
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.provider.template import quantity, valid_quantities

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject

UNKNOWN: Final = "REPLACE-ME"
"""Stands for what has to be written by hand. No field that it stands in takes it: the API server names each."""
_SECRET: Final = {"secretName": UNKNOWN}
DRIVERS: Final[Mapping[str, JsonObject]] = {
    "redfish": {"redfish": {"address": UNKNOWN, **_SECRET}},
    "ipmi": {"ipmi": {"address": UNKNOWN, **_SECRET}},
    "wakeOnLan": {
        "startup": {"wakeOnLan": {"mac": UNKNOWN}},
        "shutdown": {"ssh": {"host": UNKNOWN, "hostKey": UNKNOWN, **_SECRET}},
    },
}
"""How machines are switched, by the word for it, with everything open that only their owner knows."""
_RESOURCES: Final = ("cpu", "memory", "pods")
_LONGEST_NAME: Final = 40
_CLOUDS: Final = (
    "aws://",
    "azure://",
    "digitalocean://",
    "gce://",
    "hcloud://",
    "ibm://",
    "linode://",
    "oci://",
    "vultr://",
)
"""Whose machines have another autoscaler, and a bill."""


@dataclass(slots=True)
class FoundPool:
    """What came of a look at nodes.

    Attributes:
        objects: the Group and its slots, to be completed and applied.
        left_out: node to the reason why it gets no slot.
    """

    objects: list[JsonObject] = field(default_factory=list)
    left_out: dict[str, str] = field(default_factory=dict)


def pool_of(  # noqa: PLR0917 - facts of the cluster, then what was asked for
    nodes: Iterable[CoreNode], slots: Sequence[Node], own_nodes: frozenset[str], name: str, namespace: str, driver: str
) -> FoundPool:
    """Declare nodes as a pool. Its machines are kept on: they are adopted, and go when the autoscaler says so.

    Args:
        nodes: those that were selected.
        slots: every slot that there is.
        own_nodes: the nodes that run managers.
        name: of the Group.
        namespace: of all objects.
        driver: a key of DRIVERS.
    """
    pool = FoundPool()
    taken = {slot.spec.kubernetes_node_name: f"{slot.namespace}/{slot.name}" for slot in slots}
    chosen = []
    for node in sorted(nodes, key=lambda node: node.name):
        reason = _unfit(node, taken, own_nodes)
        if reason:
            pool.left_out[node.name] = reason
        else:
            chosen.append(node)
    if chosen:
        pool.objects = [_group(chosen, name, namespace), *(_slot(node, name, namespace, driver) for node in chosen)]
    return pool


def _unfit(node: CoreNode, taken: Mapping[str, str], own_nodes: frozenset[str]) -> str:
    if marker := control_plane_marker(node):
        return f"is part of the control plane ({marker}), which must stay on"
    if node.name in own_nodes:
        return "runs the manager, which would switch itself off"
    if node.name in taken:
        return f"slot {taken[node.name]} has it"
    if node.spec.provider_id.startswith(_CLOUDS):
        return f"belongs to a cloud ({node.spec.provider_id})"
    return ""


def _group(nodes: Sequence[CoreNode], name: str, namespace: str) -> JsonObject:
    """The least that any of the machines has: the autoscaler must not plan for more."""
    offered = [valid_quantities(node.status.allocatable or node.status.capacity) for node in nodes]
    capacity = {name: min((each.get(name, "0") for each in offered), key=quantity) for name in _RESOURCES}
    return {
        "apiVersion": Group.resource.api_version,
        "kind": Group.resource.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"maxSize": len(nodes), "adoptRunningMachines": True, "template": {"capacity": capacity}},
    }


def _slot(node: CoreNode, group: str, namespace: str, driver: str) -> JsonObject:
    return {
        "apiVersion": Node.resource.api_version,
        "kind": Node.resource.kind,
        "metadata": {
            "name": _slot_name(node.name),
            "namespace": namespace,
            "labels": {names.LABEL_GROUP: group},
        },
        "spec": {"kubernetesNodeName": node.name, "power": DRIVERS[driver]},
    }


def _slot_name(node: str) -> str:
    """The node's name, or what of it fits: claims and Jobs are named after a slot."""
    return node if len(node) <= _LONGEST_NAME else node[:_LONGEST_NAME].rstrip("-.")
