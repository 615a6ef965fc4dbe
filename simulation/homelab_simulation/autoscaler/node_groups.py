"""Functions that classify nodes and describe a node group in one iteration of the simulated Cluster Autoscaler.

The *provision time* is how long an instance may take to register its node. The *startup time* is how long that node
may then take to become ready.

The functions also build templates. A template is a Node that stands in for a group's future nodes when scheduling is
simulated.
"""

from dataclasses import dataclass, field
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from homelab_simulation.autoscaler.provider_client import provider_id
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_simulation.autoscaler.options import Generation
    from homelab_simulation.autoscaler.provider_client import GroupOptions, InstanceInfo, NodeGroup

_GPU_RESOURCES: Final = (
    "nvidia.com/gpu",
    "microsoft.com/directx",
    "amd.com/gpu",
    "gpu.intel.com/xe",
    "habana.ai/gaudi",
)
"""As in Cluster Autoscaler 1.35 and later."""
TO_BE_DELETED_TAINT: Final = "ToBeDeletedByClusterAutoscaler"
DELETION_CANDIDATE_TAINT: Final = "DeletionCandidateOfClusterAutoscaler"
SCALE_DOWN_DISABLED: Final = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
_STARTUP_PREFIXES: Final = (
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
)
_BAD_CONDITIONS: Final = ("DiskPressure", "NetworkUnavailable")
_NOT_READY_TAINTS: Final = frozenset(
    f"node.kubernetes.io/{name}" for name in ("not-ready", "disk-pressure", "network-unavailable")
)
_STATUS_PREFIX: Final = "status-taint.cluster-autoscaler.kubernetes.io/"
_TRANSIENT_PREFIXES: Final = (
    *_STARTUP_PREFIXES,
    _STATUS_PREFIX,
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/",
)


@dataclass(slots=True)
class GroupState:
    """The state of one node group.

    Attributes:
        group: The group's ID and size limits.
        target: The target size reported by the provider.
        options: The group's autoscaling options.
        ready: Nodes that are ready.
        starting: Unready nodes that are still within the startup time.
        unready: Unready nodes that are past the startup time.
        being_deleted: Nodes with the deletion taint.
        suspended: Nodes with the Suspended condition, which marks a sleeping machine.
        unregistered: Instances that have no node yet and are still within the provision time.
        overdue: Instances that did not register within the provision time.
        failed_instances: Instances with a creation error.
        upcoming: The number of future nodes that the scheduling simulation includes. It is normally
            `missing_node_count()`, but some releases use 0 unless they requested a scale-up and the group is not in
            backoff.
    """

    group: NodeGroup
    target: int
    options: GroupOptions
    ready: list[JsonObject] = field(default_factory=list)
    starting: list[JsonObject] = field(default_factory=list)
    unready: list[JsonObject] = field(default_factory=list)
    being_deleted: list[JsonObject] = field(default_factory=list)
    suspended: list[JsonObject] = field(default_factory=list)
    unregistered: list[InstanceInfo] = field(default_factory=list)
    overdue: list[InstanceInfo] = field(default_factory=list)
    failed_instances: list[InstanceInfo] = field(default_factory=list)
    upcoming: int = 0

    @property
    def id(self) -> str:
        """The group's ID."""
        return self.group.id

    @property
    def registered(self) -> list[JsonObject]:
        """The group's nodes that are not being deleted."""
        return [*self.ready, *self.starting, *self.unready, *self.suspended]

    def add(self, node: JsonObject, node_readiness: Readiness) -> None:
        """Add a registered node to the matching list."""
        lists = {
            Readiness.BEING_DELETED: self.being_deleted,
            Readiness.SUSPENDED: self.suspended,
            Readiness.READY: self.ready,
            Readiness.STARTING: self.starting,
            Readiness.UNREADY: self.unready,
        }
        lists[node_readiness].append(node)

    def missing_node_count(self) -> int:
        """Return how many nodes of the target size have not arrived yet.

        Starting nodes and unregistered instances count as missing. Overdue instances are no longer waited for.
        """
        return self.target - len(self.ready) - len(self.unready) - len(self.suspended) - len(self.overdue)


def is_ready(node: JsonObject, startup_taints: Iterable[str], gpu_label: str = "") -> bool:
    """Return whether the autoscaler considers a node ready.

    The node needs healthy conditions and no not-ready or startup taint. If it has the GPU label, it also needs an
    allocatable GPU.
    """
    if not objects.condition_is(node, "Ready"):
        return False
    if any(objects.condition_is(node, condition) for condition in _BAD_CONDITIONS):
        return False
    keys = [str(taint.get("key")) for taint in objects.spec(node).get("taints") or []]
    # A node keeps the not-ready taint briefly after it becomes Ready, and no pod fits on it until then.
    if any(key in _NOT_READY_TAINTS or key in startup_taints or key.startswith(_STARTUP_PREFIXES) for key in keys):
        return False
    if gpu_label and gpu_label in objects.labels(node):
        allocatable = objects.status(node).get("allocatable") or {}
        return any(str(allocatable.get(name, 0)) != "0" for name in _GPU_RESOURCES)
    return True


def has_taint(node: JsonObject, key: str) -> bool:
    """Return whether the node has a taint with this key."""
    return any(taint.get("key") == key for taint in objects.spec(node).get("taints") or [])


def taints_except(node: JsonObject, key: str) -> list[JsonObject]:
    """Return the node's taints, except those with this key."""
    return [taint for taint in objects.spec(node).get("taints") or [] if taint.get("key") != key]


def node_age(node: JsonObject, now: datetime) -> float:
    """Return the seconds since the node was created."""
    created = objects.parse_time(objects.metadata(node).get("creationTimestamp"))
    return (now - created).total_seconds() if created else 0.0


def stable_for(node: JsonObject, now: datetime) -> float:
    """Return the seconds since the node's Ready condition last changed."""
    ready = objects.condition(node, "Ready") or {}
    since = objects.parse_time(ready.get("lastTransitionTime"))
    return (now - since).total_seconds() if since else node_age(node, now)


class Readiness(Enum):
    """How the autoscaler counts a registered node."""

    BEING_DELETED = auto()
    SUSPENDED = auto()
    READY = auto()
    STARTING = auto()
    UNREADY = auto()


def readiness(
    node: JsonObject, generation: Generation, startup_time: float, *, ready: bool, now: datetime
) -> Readiness:
    """Classify a node. Only its age makes it STARTING, so a reused Node object is UNREADY while it boots."""
    if has_taint(node, TO_BE_DELETED_TAINT):
        return Readiness.BEING_DELETED
    if generation.knows_suspended_nodes and objects.condition_is(node, "Suspended"):
        return Readiness.SUSPENDED
    if ready:
        return Readiness.READY
    return Readiness.STARTING if node_age(node, now) < startup_time else Readiness.UNREADY


def unregistered_instances(instances: Iterable[InstanceInfo], nodes: Iterable[JsonObject]) -> list[InstanceInfo]:
    """Return the instances that should have a node, but whose ID equals no node's providerID."""
    provider_ids = {provider_id(node) for node in nodes}
    return [instance for instance in instances if instance.expects_node and instance.id not in provider_ids]


def as_template(node: JsonObject, group: str) -> JsonObject:
    """Turn a node into a template for its group: renamed, schedulable and without transient taints."""
    taints = [
        taint for taint in objects.spec(node).get("taints") or [] if not _is_transient_taint(str(taint.get("key")))
    ]
    name = f"template-node-for-{group}"
    labels = {**objects.labels(node), "kubernetes.io/hostname": name}
    return {
        "metadata": {"name": name, "labels": labels},
        "spec": {"taints": taints},
        "status": objects.status(node),
    }


def is_cluster_healthy(nodes: Collection[Readiness], ok_unready: int, percentage: float) -> bool:
    """Return whether few enough nodes are UNREADY. All nodes count, including those outside any group.

    Args:
        nodes: The readiness of each node.
        ok_unready: The number of unready nodes that is always tolerated.
        percentage: The percentage of unready nodes that is tolerated if there are more than `ok_unready`.
    """
    unready = sum(value is Readiness.UNREADY for value in nodes)
    return unready <= ok_unready or unready <= len(nodes) * percentage / 100


def _is_transient_taint(key: str) -> bool:
    return key in {TO_BE_DELETED_TAINT, DELETION_CANDIDATE_TAINT} or key.startswith(_TRANSIENT_PREFIXES)
