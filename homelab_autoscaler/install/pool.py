"""Generates a Group and slots for nodes that are already in the cluster, for `init` and `manifests pool`."""

import hashlib
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import control_plane_marker
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject

_MAX_SLOT_NAME_LENGTH: Final = 40
"""Short enough that the names of the slot's Jobs contain the whole slot name."""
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


def exclusion_reason(node: CoreNode, operator_nodes: Collection[str]) -> str:
    """Return why the node must not be in a pool, as a phrase that follows "it", or "" if it may be."""
    if marker := control_plane_marker(node):
        return f"is a control plane node ({marker})"
    if node.name in operator_nodes:
        return "runs the operator"
    if node.spec.provider_id.startswith(_CLOUD_PROVIDER_PREFIXES):
        return f"is a cloud instance ({node.spec.provider_id})"
    return ""


def pool_warnings(nodes: Sequence[CoreNode]) -> Iterator[str]:
    """Yield what the user should know before these nodes are put into one pool."""
    offers = [valid_quantities(node.status.allocatable) for node in nodes]
    for resource in ("cpu", "memory"):
        amounts = [parse_quantity(offer[resource]) for offer in offers if resource in offer]
        if amounts and max(amounts) >= 2 * min(amounts) > 0:
            yield (
                f"These machines differ in {resource}. Cluster Autoscaler plans with the smallest machine of a pool, "
                "so it wakes none for a larger pod. Consider a separate pool for each size."
            )
            break
    for kind, values in (
        ("CPU architecture", [node.metadata.labels.get(names.LABEL_ARCH) for node in nodes]),
        (
            "devices, such as GPUs",
            [{name for name, amount in offer.items() if "/" in name and parse_quantity(amount)} for offer in offers],
        ),
        ("taints", [RememberedNode(taints=node.spec.taints).sanitized().taints for node in nodes]),
    ):
        if any(value != values[0] for value in values):
            yield (
                f"These machines differ in {kind}. Cluster Autoscaler assumes that all machines of a pool are alike, "
                "so it may wake none, or the wrong one. Consider a separate pool for each kind."
            )


def group_manifest(name: str, namespace: str, nodes: Iterable[CoreNode], wake_for: WakeFor | None = None) -> JsonObject:
    """Return a Group that keeps running and manually started machines on.

    It has neither a size nor a capacity. Both follow from the slots, so adding a slot needs no change to the Group.
    """
    # The operator can be older than the CLI, and then has another default for the adoption.
    spec: JsonObject = {"adoptRunningMachines": True, "manualPowerOn": {"keepFor": "2h"}}
    if wake_for is not None:
        spec["wakeOnDemand"] = {"pods": wake_for.value, "idleTimeout": "10m"}
    architectures = {node.metadata.labels.get(names.LABEL_ARCH) for node in nodes}
    # Without Cluster Autoscaler, a machine with another architecture can join the pool later.
    if wake_for is not WakeFor.ALL and len(architectures) == 1 and None not in architectures:
        spec["template"] = {"labels": {names.LABEL_ARCH: architectures.pop()}}
    return {
        "apiVersion": Group.resource.api_version,
        "kind": Group.resource.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    }


def slot_manifest(node: CoreNode, name: str, group: str, namespace: str, power: JsonObject) -> JsonObject:
    """Return a slot for the node, with the resources that the node offers to pods."""
    resources = valid_quantities(node.status.allocatable or node.status.capacity)
    capacity = {resource: amount for resource, amount in resources.items() if parse_quantity(amount) > 0}
    spec = {"kubernetesNodeName": node.name, "nodeCapacity": capacity, "power": power}
    return slot_with_spec(name, group, namespace, spec)


def slot_with_spec(name: str, group: str, namespace: str, spec: JsonObject) -> JsonObject:
    """Return the manifest of a slot."""
    return {
        "apiVersion": Node.resource.api_version,
        "kind": Node.resource.kind,
        "metadata": {"name": name, "namespace": namespace, "labels": {names.LABEL_GROUP: group}},
        "spec": spec,
    }


def slot_name(node_name: str, taken: Collection[str]) -> str:
    """Return the node's name. If that is too long or taken, shorten it and append a hash that keeps it unique."""
    if len(node_name) <= _MAX_SLOT_NAME_LENGTH and node_name not in taken:
        return node_name
    suffix = f"-{hashlib.sha256(node_name.encode()).hexdigest()[:6]}"
    return node_name[: _MAX_SLOT_NAME_LENGTH - len(suffix)].rstrip("-.") + suffix
