"""The objects on which wake on demand bases its decisions, from the operator's caches or from the API server."""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from homelab_api.core import CoreNode, Job, PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.apps.app import APP_KINDS
from homelab_autoscaler.apps.following import Following
from homelab_autoscaler.claim.availability import AvailabilityInput
from homelab_autoscaler.demand.pod_fit.device_summaries import (
    DEVICE_KINDS,
    ClaimTemplateSummary,
    DeviceClassSummary,
    ResourceClaimSummary,
    SliceSummary,
)
from homelab_autoscaler.demand.pod_fit.devices import Devices
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.demand.pod_fit.volumes import Storage
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    group_of_slot,
    node_name_of_slot,
    slot_of_claim,
    slot_of_job,
    slot_of_scheduled_machine,
)
from homelab_autoscaler.runtime import ForbiddenError, KindNotServedError
from homelab_autoscaler.slot.device_conflicts import device_index_keys, find_lost_device
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.ignored_pods import is_ignored
from homelab_autoscaler.slot.node_slots import is_standalone_pool, node_slots
from homelab_autoscaler.slot.reclaim_request import pending_reclaim_request
from homelab_autoscaler.slot.remembered_node import LABEL, RESOURCE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.runtime import Client


POOL_KINDS: Final[tuple[type[KubeObject], ...]] = (Group, Node, NodeClaim, NodeReclaim, ScheduledMachine, Job)
"""The kinds in the pools' namespace."""
WORKLOAD_KINDS: Final[tuple[type[KubeObject], ...]] = (
    PodSummary,
    DaemonSetSummary,
    PersistentVolumeClaim,
    PersistentVolume,
    StorageClass,
    PodDisruptionBudget,
)
"""The kinds that the operator watches, in all namespaces, only while a pool uses wake on demand."""
VIEW_KINDS: Final[tuple[type[KubeObject], ...]] = (*POOL_KINDS, CoreNode, *WORKLOAD_KINDS)


def key_of(obj: KubeObject) -> str:
    """Return `namespace/name`."""
    return f"{obj.namespace}/{obj.name}"


@dataclass(frozen=True)
class ClusterView:
    """The pools and workloads of a cluster at about the same time. Lookups build their index on first use.

    Attributes:
        objects: The objects of the `VIEW_KINDS`, `DEVICE_KINDS` and `APP_KINDS`. A kind that is left out has none.
    """

    objects: Mapping[type[KubeObject], Sequence[Any]]

    def all[T: KubeObject](self, kind: type[T]) -> Sequence[T]:
        """Return the objects of a kind."""
        return self.objects.get(kind, ())

    def replacing(self, objects: Mapping[type[KubeObject], Sequence[Any]]) -> ClusterView:
        """Return a view in which these kinds have other objects."""
        return ClusterView({**self.objects, **objects})

    @cached_property
    def storage(self) -> Storage:
        """The storage objects."""
        return Storage(self.all(PersistentVolumeClaim), self.all(PersistentVolume), self.all(StorageClass))

    @cached_property
    def devices(self) -> Devices:
        """The objects of Dynamic Resource Allocation."""
        claims, templates = self.all(ResourceClaimSummary), self.all(ClaimTemplateSummary)
        return Devices(self.all(SliceSummary), self.all(DeviceClassSummary), claims, templates, self.all(PodSummary))

    @cached_property
    def following(self) -> Following:
        """The apps that follow a machine."""
        return Following([app for kind in APP_KINDS for app in self.all(kind)], self.all(Node))

    def is_ignored(self, pod: PodSummary, slot: Node) -> bool:
        """Return whether the pod is no reason for the slot's node to be on, wherever else it could run."""
        return is_ignored(pod, self.group_of(slot)) or self.following.follows(pod, slot)

    def needs_of(self, pod: PodSummary) -> Needs:
        """Return the needs of a pending pod, including those of its volumes and, if they can be read, its devices."""
        needs = self.storage.needs_of(pod)
        return self.devices.add_needs(pod, needs) if SliceSummary in self.objects else needs

    @cached_property
    def pending_needs(self) -> set[Needs]:
        """The needs of the unschedulable pods."""
        return {self.needs_of(pod) for pod in self.unbound_pods if pod.state.unschedulable_since and not pod.deleting}

    @cached_property
    def needed_features(self) -> set[str]:
        """The resources and labels that the unschedulable pods need, as keys of `RememberedNode.missing`."""
        rules = [rule for needs in self.pending_needs for rule in needs.rules]
        return {
            *(RESOURCE + name for needs in self.pending_needs for name, _ in needs.requests),
            *(RESOURCE + need.resource for needs in self.pending_needs for need in needs.devices if need.resource),
            *(LABEL + entry.key for rule in rules for term in rule.terms for entry in term),
        }

    def rooms_of(self, nodes: Iterable[CoreNode], pods: Iterable[PodSummary]) -> dict[str, Room]:
        """Return the current room of each node, with its DRA devices. Compare it with `needs_of`."""
        return current_rooms(nodes, pods, self.devices)

    def slots_of(self, group: Group) -> Sequence[Node]:
        """Return the slots of a pool, without standalone machines."""
        return node_slots(self._find(Node, group_of_slot, key_of(group)))

    def is_standalone_pool(self, group: Group) -> bool:
        """Return whether the pool has only standalone machines."""
        return is_standalone_pool(self._find(Node, group_of_slot, key_of(group)))

    def slots_for_node(self, node_name: str) -> Sequence[Node]:
        """Return the slots that have this `kubernetesNodeName`."""
        return self._find(Node, node_name_of_slot, node_name)

    def group_of(self, slot: Node) -> Group | None:
        """Return a slot's Group, or None if it does not exist."""
        return next(iter(self._find(Group, _own_key, f"{slot.namespace}/{slot.group}")), None)

    def slot_of(self, claim: NodeClaim) -> Node | None:
        """Return a claim's slot, or None if it does not exist."""
        return next(iter(self._find(Node, _own_key, f"{claim.namespace}/{claim.slot_name}")), None)

    def claims_of(self, slot: Node) -> Sequence[NodeClaim]:
        """Return all claims of a slot, including finished ones."""
        return self._find(NodeClaim, slot_of_claim, key_of(slot))

    def schedules_of(self, slot: Node) -> Sequence[ScheduledMachine]:
        """Return the ScheduledMachines that refer to a slot."""
        return self._find(ScheduledMachine, slot_of_scheduled_machine, key_of(slot))

    def node_of(self, slot: Node) -> CoreNode | None:
        """Return a slot's Kubernetes Node, or None if it is not registered."""
        return self.node_named(slot.spec.kubernetes_node_name)

    def node_named(self, name: str) -> CoreNode | None:
        """Return a Kubernetes Node, or None if it does not exist."""
        return next(iter(self._find(CoreNode, _own_key, f"/{name}")), None)

    @property
    def unbound_pods(self) -> Sequence[PodSummary]:
        """The pods that are not bound to a node."""
        return self._find(PodSummary, _node_of_pod, "")

    def pods_on(self, node_name: str) -> Sequence[PodSummary]:
        """Return the pods that are bound to a node, including finished ones. A standalone machine has none."""
        return self._find(PodSummary, _node_of_pod, node_name) if node_name else ()

    def pods_of_template(self, key: str) -> Sequence[PodSummary]:
        """Return the pods that have this `backoff.template_key`."""
        namespace, _, template = key.partition("/")
        return [pod for pod in self._find(PodSummary, _template_of_pod, template) if pod.namespace == namespace]

    def availability(self, slot: Node) -> AvailabilityInput:
        """Collect the objects that determine whether a slot can be claimed."""
        node = self.node_of(slot)
        same_node = self.slots_for_node(slot.spec.kubernetes_node_name)
        has_request = pending_reclaim_request(node, slot, self.schedules_of(slot)) is not None
        return AvailabilityInput(
            slot,
            self.claims_of(slot),
            jobs=self._find(Job, slot_of_job, key_of(slot)),
            node=node,
            reclaimed=has_request or bool(self._find(NodeReclaim, _own_key, key_of(slot))),
            conflicting_slots=[other.name for other in same_node if key_of(other) != key_of(slot)],
            group=self.group_of(slot),
            lost_device=find_lost_device(slot, lambda device: self._find(Node, device_index_keys, device)),
        )

    @cached_property
    def _indexes(self) -> dict[object, dict[str, list[Any]]]:
        return {}

    def _find[T: KubeObject](self, kind: type[T], keys_of: Callable[[T], Iterable[str]], key: str) -> Sequence[T]:
        if (kind, keys_of) not in self._indexes:
            index = defaultdict(list)
            for obj in self.all(kind):
                for value in keys_of(obj):
                    index[value].append(obj)
            self._indexes[kind, keys_of] = index
        return self._indexes[kind, keys_of].get(key, ())


def read_cluster_view(client: Client, namespace: str | None, *, needs_devices: bool = False) -> ClusterView:
    """List all objects from the API server. `namespace` is the pools' namespace, or None for all namespaces.

    The DRA kinds are left out if they are not served, or if they are denied and `needs_devices` is False.
    The `APP_KINDS` are left out if they are denied, or if the operator has recorded no app on any slot.

    Raises:
        ApiError: A request failed.
    """
    objects: dict[type[KubeObject], Sequence[Any]]
    objects = {kind: client.list(kind, namespace if kind in POOL_KINDS else None).items for kind in VIEW_KINDS}
    with suppress(KindNotServedError) if needs_devices else suppress(KindNotServedError, ForbiddenError):
        objects |= {kind: client.list(kind).items for kind in DEVICE_KINDS}
    if any(FollowingApps.annotation in slot.metadata.annotations for slot in objects[Node]):
        with suppress(ForbiddenError):
            objects |= {kind: client.list(kind).items for kind in APP_KINDS}
    return ClusterView(objects)


def _own_key(obj: KubeObject) -> Iterable[str]:
    return (key_of(obj),)


def _template_of_pod(pod: PodSummary) -> Iterable[str]:
    return (pod.state.template,)


def _node_of_pod(pod: PodSummary) -> Iterable[str]:
    return (pod.state.node_name,)
