"""The provider's queries: all groups, the group of a node, and the claim behind a node or instance ID.

An instance is one machine as Cluster Autoscaler sees it. Its ID is its node's provider ID. Until there is one, the ID
is a *placeholder* that names the slot and the claim. The operator also writes the placeholder to a node that registers
without a provider ID. See docs/design/provider.md for the rules on provider IDs and NodeGroupForNode.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple, override

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, PowerState
from homelab_autoscaler.claim.names import parse_claim_provider_id
from homelab_autoscaler.claim.sources import is_background
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_GROUP
from homelab_autoscaler.phase import find_owning_claim, is_being_scaled_down, observed_power
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.state.objects import PoolObjects
from homelab_autoscaler.provider.state.view import (
    GroupView,
    build_view,
    is_node_ready_or_new,
    is_reused_node_starting,
    is_unacknowledged_boot_failure,
)
from homelab_autoscaler.runtime.client.objects import is_older
from homelab_autoscaler.runtime.isolation import SkipOnError
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.node_protection import NodeProtection
from homelab_autoscaler.slot.node_slots import is_standalone_pool, node_slots

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.settings import Settings

CREATE_ERROR: Final = "create-error"
"""The `NodeRef.fake_reason` of an instance that the provider reported as a failed boot."""


@dataclass(frozen=True, slots=True)
class NodeRef:
    """A node in a request. For an instance without a Node object, the name equals the provider ID.

    Attributes:
        lacks_slot_label: The autoscaler's copy of the Node lacks the slot's label, which is set with the pool's.
    """

    name: str
    provider_id: str = ""
    annotations: Mapping[str, str] = field(default_factory=dict)
    lacks_slot_label: bool = False

    @property
    def is_fake(self) -> bool:
        """Whether this is one of the autoscaler's "fake nodes", which represent instances without a Node object."""
        return self.name == self.provider_id or names.ANNOTATION_FAKE_NODE_REASON in self.annotations

    @property
    def fake_reason(self) -> str:
        """Why the autoscaler created the fake node: `unregistered`, `create-error` or ""."""
        return self.annotations.get(names.ANNOTATION_FAKE_NODE_REASON, "")

    @override
    def __str__(self) -> str:
        return f"instance {self.provider_id or self.name}" if self.is_fake else f"node {self.name} ({self.provider_id})"


@dataclass(frozen=True, slots=True)
class DeletionTarget:
    """The claim that a request to delete a node refers to.

    Attributes:
        claim: An active claim to delete, a failed claim to mark as acknowledged so that it is no longer reported as an
            instance, or None if there is nothing to do.
        reason: An explanation for the log.
        warning: A message for the user if the machine is unexpectedly kept, otherwise "".
    """

    claim: NodeClaim | None
    reason: str
    warning: str = ""


class _ClaimList(NamedTuple):
    """All claims at a resourceVersion. `rewinds` counts the etcd restores that the cache had seen by then."""

    claims: Sequence[NodeClaim]
    version: str
    rewinds: int


class PoolState:
    """Answers queries from the manager's cache. Thread-safe.

    The autoscaler reads the target size right after it has changed it, and the cache may not have that change yet. So
    claims come from the cache or from the list of the last scaling call, whichever has the newer resourceVersion.

    Args:
        client: Makes the uncached reads of scaling calls.
        cache: The manager's cache, with the informers and indexes of its controllers.
        clock: The source of time, for states that expire, such as a freeze or an exhausted slot.
        settings: The operator's settings.
        namespace: The only namespace to serve. Group IDs are then group names. With None, all namespaces are served
            and IDs are `<namespace>/<name>`.
    """

    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        settings: Settings,
        namespace: str | None,
    ) -> None:
        self.protection = NodeProtection()
        """The manager replaces this with the protection that its controllers use."""
        self._client = client
        self._cache = cache
        self.namespace = namespace
        self._clock = clock
        self._settings = settings
        self._schedules = SlotSchedules(ScheduleStateCache())
        self._last_list = _ClaimList((), "", 0)
        # The autoscaler can still ask for an instance after its node is gone. A placeholder ID names its slot itself.
        self._slot_by_provider_id: dict[str, tuple[str, str]] = {}

    def cached_group(self, name: str, namespace: str) -> Group | None:
        """Return a Group from the cache, or None."""
        return self._cache.lister(Group).get(name, namespace)

    def group(self, group_id: str) -> Group:
        """Return the Group that the autoscaler knows by this ID.

        Raises:
            CallError: NOT_FOUND if the group does not exist, or is not offered to the autoscaler.
        """
        namespace, _, name = group_id.partition("/") if self.namespace is None else (self.namespace, "", group_id)
        group = self.cached_group(name, namespace)
        if group is None:
            raise CallError(ErrorCode.NOT_FOUND, f'group "{group_id}" does not exist')
        if reason := self._why_not_offered(group):
            raise CallError(ErrorCode.NOT_FOUND, f'group "{group_id}" {reason}')
        return group

    def views(self) -> list[GroupView]:
        """Return the views of all offered groups, sorted. One that is being deleted counts while it has instances."""
        objects = self._objects()
        groups = sorted(objects.groups.list(), key=lambda group: (group.namespace, group.name))
        views = [self._view_or_none(objects, group) for group in groups]
        return [view for view in views if view is not None and (not view.group.deleting or view.instances)]

    def view(self, group_id: str) -> GroupView:
        """Return the view of one group. Raises the same errors as `group`."""
        return self._view(self._objects(), self.group(group_id))

    def uncached_view(self, group_id: str) -> GroupView:
        """Return the view of one group with claims and reclaims from the API server.

        Raises:
            CallError: As in `group`.
            ApiError: A request failed.
        """
        group = self.group(group_id)
        claims = self.list_claims()
        return self._view(
            PoolObjects(self._cache, claims, self._client.list(NodeReclaim, group.namespace).items), group
        )

    def list_claims(self) -> list[NodeClaim]:
        """Read all claims from the API server and remember them. Raises ApiError."""
        listed = self._client.list(NodeClaim, self.namespace, known=self._cache.lister(NodeClaim).list())
        self.remember_claims(listed.items, listed.resource_version)
        return listed.items

    def remember_claims(self, claims: Sequence[NodeClaim], version: str) -> None:
        """Answer queries from these claims until the cache has reached the resourceVersion."""
        _, rewinds = self._cache.require_informer(NodeClaim).position
        self._last_list = _ClaimList(claims, version, rewinds)

    def group_of(self, ref: NodeRef) -> GroupView | None:
        """Return the group of a node or instance, or None if the autoscaler should not manage it.

        Reclaimed machines, machines without an active claim, kept nodes that are still booting and nodes that wait for
        the pool's labels have no group. However, a node that the autoscaler is deleting keeps its group until it is
        gone or its machine is off, because older autoscaler releases crash otherwise.
        """
        objects = self._objects()
        is_instance = _is_instance(objects, ref)
        slot = self._slot_of_instance(objects, ref) if is_instance else _slot_of_node(objects, ref.name)
        group = objects.groups.get(slot.group, slot.namespace) if slot else None
        if slot is None or group is None:
            return None
        if not is_instance and not self._is_managed_by_autoscaler(objects, slot, group, ref):
            return None
        return self._view_or_none(objects, group)

    def resolve_deletion(self, view: GroupView, ref: NodeRef) -> DeletionTarget:
        """Return the claim that a request to delete this node or instance refers to.

        Raises:
            CallError: The node belongs to another group, or never belonged to the pool.
        """
        return self._resolve_instance(view, ref) if _is_instance(view.objects, ref) else self._resolve_node(view, ref)

    def _objects(self) -> PoolObjects:
        listed = self._last_list
        version, rewinds = self._cache.require_informer(NodeClaim).position
        is_cache_behind = rewinds == listed.rewinds and is_older(version, listed.version)
        claims = listed.claims if is_cache_behind else self._cache.lister(NodeClaim).list()
        return PoolObjects(self._cache, claims, self._cache.lister(NodeReclaim).list())

    def _group_id(self, name: str, namespace: str) -> str:
        return name if self.namespace is not None else f"{namespace}/{name}"

    def _slots_of(self, group: Group) -> list[Node]:
        return self._cache.lister(Node).by_index(INDEX_GROUP, f"{group.namespace}/{group.name}")

    def _why_not_offered(self, group: Group) -> str | None:
        if not group.uses_cluster_autoscaler:
            return "is scaled by the operator, because spec.wakeOnDemand.pods is All"
        return "has only machines that are not nodes" if is_standalone_pool(self._slots_of(group)) else None

    def _view_or_none(self, objects: PoolObjects, group: Group) -> GroupView | None:
        """Return None if the group is not offered or its view cannot be built. The autoscaler then leaves it alone."""
        with SkipOnError(group, "the node groups of Cluster Autoscaler"):
            return None if self._why_not_offered(group) else self._view(objects, group)
        return None

    def _view(self, objects: PoolObjects, group: Group) -> GroupView:
        view = build_view(
            objects,
            group,
            self._group_id(group.name, group.namespace),
            sorted(node_slots(self._slots_of(group)), key=lambda slot: slot.name),
            now=self._clock.now(),
            settings=self._settings,
            schedule_evaluator=self._schedules,
        )
        for instance in view.instances:
            if parse_claim_provider_id(instance.id) is None:
                self._slot_by_provider_id[instance.id] = (instance.slot.name, instance.slot.namespace)
        return view

    def _slot_of_instance(self, objects: PoolObjects, ref: NodeRef) -> Node | None:
        instance_id = ref.provider_id or ref.name
        placeholder = parse_claim_provider_id(instance_id)
        if placeholder is not None:
            return objects.slots.get(placeholder.slot, placeholder.namespace)
        if node_names := objects.node_names_by_provider_id.get(instance_id):
            return _slot_of_node(objects, node_names[0])
        remembered = self._slot_by_provider_id.get(instance_id)
        return objects.slots.get(*remembered) if remembered else None

    def _is_managed_by_autoscaler(self, objects: PoolObjects, slot: Node, group: Group, ref: NodeRef) -> bool:
        """Return whether the autoscaler should manage the slot's node."""
        node = objects.nodes.get(slot.spec.kubernetes_node_name)
        if self.protection.reason(slot.spec.kubernetes_node_name, node, slot):
            return False  # The autoscaler would taint and drain it with its own permissions.
        claim = _owning_claim(objects, slot)
        if claim and claim.active and not (is_background(claim) or objects.is_reclaimed(slot)):
            return not (is_reused_node_starting(claim, node) or _waits_for_pool_labels(ref, claim, node))
        if node is None or not is_being_scaled_down(node):
            return False
        # If the slot keeps its Node object, the node is never deleted. It leaves the group once the machine is off.
        return not (slot.keeps_node(group) and observed_power(node) is PowerState.OFF)

    def _resolve_instance(self, view: GroupView, ref: NodeRef) -> DeletionTarget:
        instance_id = ref.provider_id or ref.name
        placeholder = parse_claim_provider_id(instance_id)
        if placeholder is not None and self.namespace in {None, placeholder.namespace}:
            slot = view.objects.slots.get(placeholder.slot, placeholder.namespace)
            if slot is not None:
                self._require_slot_in_group(view, slot, ref)
            claims = view.objects.claims_of(placeholder.slot, placeholder.namespace)
            claim = next((claim for claim in claims if claim.uid == placeholder.claim_uid), None)
            if claim is not None:
                warning = self._describe_id_mismatch(view, claim, instance_id)
                if warning:
                    return DeletionTarget(None, "the claim's node has another provider ID", warning)
                if claim.active or is_unacknowledged_boot_failure(claim):
                    return DeletionTarget(claim, "the ID is the claim's placeholder")
            # The placeholder's claim has finished. A reused Node keeps that provider ID, so the ID may now belong to a
            # newer claim. A request to delete a failed boot must not delete that newer claim.
            if ref.fake_reason == CREATE_ERROR or instance_id not in view.by_id:
                return DeletionTarget(None, "the claim has finished")
        if instance_id in view.by_id:
            return DeletionTarget(view.by_id[instance_id].claim, "the claim has this instance ID")
        slot = self._slot_of_instance(view.objects, ref)
        if slot is None:
            raise CallError(ErrorCode.NOT_FOUND, f'group "{view.id}": {ref} does not belong to any slot')
        self._require_slot_in_group(view, slot, ref)
        return DeletionTarget(None, "no claim has this instance ID any more")

    def _describe_id_mismatch(self, view: GroupView, claim: NodeClaim, instance_id: str) -> str:
        """Return a warning if the claim's node has registered under a different ID, otherwise "".

        This happens when the node has no provider ID or shares it with another node. The autoscaler then considers the
        instance unregistered and deletes it without a drain, although the machine may be running pods.
        """
        node = view.objects.nodes.get(view.objects.node_name_of_claim(claim))
        if node is None or node.spec.provider_id == instance_id:
            return ""
        if not (claim.active and view.has_registered_node(claim)):
            return ""
        provider_id = node.spec.provider_id
        others = [name for name in view.objects.node_names_by_provider_id.get(provider_id, ()) if name != node.name]
        if others:
            detail = f'with the providerID "{provider_id}", which is also used by node {", ".join(others[:3])}'
        elif provider_id:
            detail = f'with the providerID "{provider_id}"'
        else:
            detail = "without a providerID"
        return (
            f"Cluster Autoscaler tried to delete instance {instance_id} as unregistered, but node {node.name} of slot "
            f"{claim.slot_name} is registered {detail}. The machine was kept"
        )

    def _resolve_node(self, view: GroupView, ref: NodeRef) -> DeletionTarget:
        slot = _slot_of_node(view.objects, ref.name)
        if slot is None:
            raise CallError(ErrorCode.NOT_FOUND, f'group "{view.id}": {ref} does not belong to any slot')
        self._require_slot_in_group(view, slot, ref)
        claim = _owning_claim(view.objects, slot)
        if view.objects.is_reclaimed(slot):
            return DeletionTarget(None, "the machine is reclaimed")
        if claim is None or not claim.active:
            return DeletionTarget(None, "the machine has no active claim")
        placeholder = parse_claim_provider_id(ref.provider_id)
        # An earlier claim's ID does not prove that the node is stale, because a reused Node keeps its provider ID.
        has_id_of_other_claim = placeholder is not None and placeholder.claim_uid != claim.uid
        has_booted = claim.phase is ClaimPhase.READY or is_node_ready_or_new(claim, view.objects.nodes.get(ref.name))
        if has_id_of_other_claim and not has_booted:
            return DeletionTarget(None, "the node is left over from an earlier boot")
        return DeletionTarget(claim, "the node belongs to the claim")

    def _require_slot_in_group(self, view: GroupView, slot: Node, ref: NodeRef) -> None:
        if (slot.group, slot.namespace) != (view.group.name, view.group.namespace):
            where = f'group "{self._group_id(slot.group, slot.namespace)}"' if slot.group else "no group"
            raise CallError(
                ErrorCode.INVALID_ARGUMENT, f'group "{view.id}": {ref} is slot "{slot.name}", which belongs to {where}'
            )


def _is_instance(objects: PoolObjects, ref: NodeRef) -> bool:
    """Return whether `ref` is an instance without a Node. Check the cache, because a kubelet can forge `is_fake`."""
    return ref.is_fake and objects.nodes.get(ref.name) is None


def _slot_of_node(objects: PoolObjects, name: str) -> Node | None:
    """Return the node's slot. If several slots name the node, prefer one that has a claim."""
    return min(objects.slots_of_node(name), key=lambda slot: _owning_claim(objects, slot) is None, default=None)


def _owning_claim(objects: PoolObjects, slot: Node) -> NodeClaim | None:
    return find_owning_claim(objects.claims_of(slot.name, slot.namespace))


def _waits_for_pool_labels(ref: NodeRef, claim: NodeClaim, node: CoreNode | None) -> bool:
    """Return whether the autoscaler's copy of the Node lacks labels that the operator has added or is about to add.

    The autoscaler would count such a node as started. Pods that select the labels do not fit on it, so the autoscaler
    would request a second machine for them. A pending claim is excluded, because it can wait without a timeout, and a
    node that stays hidden blocks scaling.
    """
    if not ref.lacks_slot_label or node is None or is_being_scaled_down(node):
        return False
    is_copy_stale = names.LABEL_NODE in node.metadata.labels
    return claim.phase is ClaimPhase.BOOTING or is_copy_stale
