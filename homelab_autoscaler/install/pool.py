"""Generates a Group and slots for existing nodes, with placeholders for the values that the user must supply."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import control_plane_marker
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.provider.template import parse_quantity, valid_quantities

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject

PLACEHOLDER: Final = "REPLACE-ME"
"""Marks a value that the user must fill in. It is invalid in every field, so the API server reports each one."""
_SECRET: Final = {"secretName": PLACEHOLDER}
DRIVER_TEMPLATES: Final[Mapping[str, JsonObject]] = {
    "redfish": {"redfish": {"address": PLACEHOLDER, **_SECRET}},
    "ipmi": {"ipmi": {"address": PLACEHOLDER, **_SECRET}},
    "wakeOnLan": {
        "startup": {"wakeOnLan": {"mac": PLACEHOLDER}},
        "shutdown": {"ssh": {"host": PLACEHOLDER, "hostKey": PLACEHOLDER, **_SECRET}},
    },
}
"""The `spec.power` template for each value of `--driver`."""
_RESOURCES: Final = ("cpu", "memory", "pods")
_MAX_SLOT_NAME_LENGTH: Final = 40
"""The limit in the slot's CRD. It leaves room for the claim and Job names that are derived from the slot name."""
_CLOUD_PROVIDER_PREFIXES: Final = (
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
"""The providerID prefixes of cloud VMs. They are skipped, because the cloud has its own autoscaler for them."""


@dataclass(slots=True)
class GeneratedPool:
    """The manifests generated from a set of nodes.

    Attributes:
        objects: The Group and its slots, to be completed and applied.
        skipped: The reason why a node has no slot, by node name.
    """

    objects: list[JsonObject] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)


def generate_pool(  # noqa: PLR0917 - cluster state, then the user's options
    nodes: Iterable[CoreNode],
    slots: Sequence[Node],
    manager_nodes: frozenset[str],
    name: str,
    namespace: str,
    driver: str,
) -> GeneratedPool:
    """Generate a pool from nodes. Running machines are adopted and stay on until they are scaled down.

    Args:
        nodes: The selected nodes.
        slots: All existing slots.
        manager_nodes: The names of the nodes that run the operator.
        name: The name of the Group.
        namespace: The namespace of all generated objects.
        driver: A key of `DRIVER_TEMPLATES`.
    """
    pool = GeneratedPool()
    slot_by_node = {slot.spec.kubernetes_node_name: f"{slot.namespace}/{slot.name}" for slot in slots}
    eligible = []
    for node in sorted(nodes, key=lambda node: node.name):
        reason = _skip_reason(node, slot_by_node, manager_nodes)
        if reason:
            pool.skipped[node.name] = reason
        else:
            eligible.append(node)
    if eligible:
        pool.objects = [
            _group_manifest(eligible, name, namespace),
            *(_slot_manifest(node, name, namespace, driver) for node in eligible),
        ]
    return pool


def _skip_reason(node: CoreNode, slot_by_node: Mapping[str, str], manager_nodes: frozenset[str]) -> str:
    """Return why the node gets no slot, or "" if it gets one."""
    if marker := control_plane_marker(node):
        return f"is part of the control plane ({marker}), which must stay on"
    if node.name in manager_nodes:
        return "runs the manager, which would switch itself off"
    if node.name in slot_by_node:
        return f"slot {slot_by_node[node.name]} has it"
    if node.spec.provider_id.startswith(_CLOUD_PROVIDER_PREFIXES):
        return f"belongs to a cloud ({node.spec.provider_id})"
    return ""


def _group_manifest(nodes: Sequence[CoreNode], name: str, namespace: str) -> JsonObject:
    """Return the Group. Its template has the minimum of each resource, so a pod that fits it fits every machine."""
    node_resources = [valid_quantities(node.status.allocatable or node.status.capacity) for node in nodes]
    capacity = {
        resource: min((quantities.get(resource, "0") for quantities in node_resources), key=parse_quantity)
        for resource in _RESOURCES
    }
    return {
        "apiVersion": Group.resource.api_version,
        "kind": Group.resource.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"maxSize": len(nodes), "adoptRunningMachines": True, "template": {"capacity": capacity}},
    }


def _slot_manifest(node: CoreNode, group: str, namespace: str, driver: str) -> JsonObject:
    return {
        "apiVersion": Node.resource.api_version,
        "kind": Node.resource.kind,
        "metadata": {
            "name": _slot_name(node.name),
            "namespace": namespace,
            "labels": {names.LABEL_GROUP: group},
        },
        "spec": {"kubernetesNodeName": node.name, "power": DRIVER_TEMPLATES[driver]},
    }


def _slot_name(node_name: str) -> str:
    """Return the node name, truncated if it is too long for a slot."""
    if len(node_name) <= _MAX_SLOT_NAME_LENGTH:
        return node_name
    return node_name[:_MAX_SLOT_NAME_LENGTH].rstrip("-.")
