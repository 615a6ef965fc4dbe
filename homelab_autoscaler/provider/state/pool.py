"""The provider's queries: all groups, the group of a node, and the claim behind a node or instance ID.

An instance is one machine as Cluster Autoscaler sees it. Its ID is its node's provider ID. Until there is one, the ID
is a *placeholder* that names the slot and the claim. The operator also writes the placeholder to a node that registers
without a provider ID. See docs/design/provider.md for the rules on provider IDs and NodeGroupForNode.
"""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.claim.names import parse_claim_provider_id
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.phase import find_owning_claim, is_being_scaled_down, observed_power
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.state.store import ObjectKey, key_of
from homelab_autoscaler.provider.state.view import (
    GroupView,
    build_view,
    is_node_ready_or_new,
    is_reused_node_starting,
    is_unacknowledged_boot_failure,
)
from homelab_autoscaler.runtime.isolation import SkipOnError
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.node_protection import NodeProtection

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.provider.state.index import PoolIndex
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.settings import Settings

_MAX_REMOVED_INSTANCE_IDS: Final = 4096
"""How many IDs of removed instances are still recognised, so that a late request for one does not fail."""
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


class PoolState:
    """Answers queries from the index and caches one view per group. Makes no API requests.

    Queries first call `prune_overlay`, so that the index drops its copies of API responses that the watches have caught
    up with.

    Args:
        index: The in-memory copy of the groups, slots, claims and nodes.
        clock: The source of time, for states that expire, such as a freeze or an exhausted slot.
        settings: The operator's settings.
        namespace: The only namespace to serve. Group IDs are then group names. With None, all namespaces are served
            and IDs are `<namespace>/<name>`.
        schedules: Decides whether a scheduled slot's window is open.
        dry_run: The operator does not power any machine on or off.
    """

    def __init__(
        self,
        index: PoolIndex,
        clock: Clock,
        settings: Settings,
        namespace: str | None,
        schedules: SlotSchedules | None = None,
        *,
        dry_run: bool = False,
    ) -> None:
        self.protection = NodeProtection()
        """The manager replaces this with the protection that its controllers use."""
        self._dry_run = dry_run
        self.index = index
        self.namespace = namespace
        self._clock = clock
        self._settings = settings
        self._schedules = schedules or SlotSchedules(ScheduleStateCache())
        self._views: dict[ObjectKey, GroupView] = {}
        self._slot_by_instance_id: OrderedDict[str, ObjectKey] = OrderedDict()

    def group_id(self, group: ObjectKey) -> str:
        """Return the ID by which the autoscaler knows the group."""
        return group.name if self.namespace is not None else f"{group.namespace}/{group.name}"

    def group_key(self, group_id: str) -> ObjectKey:
        """Return the key for a group ID. The group need not exist."""
        if self.namespace is not None:
            return ObjectKey(self.namespace, group_id)
        namespace, _, name = group_id.partition("/")
        return ObjectKey(namespace, name)

    def cached_group(self, name: str, namespace: str) -> Group | None:
        """Return a Group from the index, or None."""
        with self.index.lock:
            return self.index.groups.objects.get(ObjectKey(namespace, name))

    def views(self) -> list[GroupView]:
        """Return the views of all offered groups, sorted. One that is being deleted counts while it has instances."""
        with self.index.lock:
            self.index.prune_overlay()
            views = [self._view_or_none(group) for _, group in sorted(self.index.groups.objects.items())]
        return [view for view in views if view is not None and (not view.group.deleting or view.instances)]

    def view(self, group_id: str, *, fresh: bool = False) -> GroupView:
        """Return the view of one group.

        Args:
            group_id: The autoscaler's ID of the group.
            fresh: Rebuild the view, so that time-dependent conditions are evaluated again.

        Raises:
            CallError: NOT_FOUND if the group does not exist, or is not offered to the autoscaler.
        """
        with self.index.lock:
            self.index.prune_overlay()
            group = self.index.groups.objects.get(self.group_key(group_id))
            if group is None:
                raise CallError(ErrorCode.NOT_FOUND, f'group "{group_id}" does not exist')
            if not group.uses_cluster_autoscaler:
                message = f'group "{group_id}" is scaled by the operator, because spec.wakeOnDemand.pods is All'
                raise CallError(ErrorCode.NOT_FOUND, message)
            view = self._view(group, fresh=fresh)
            if view.is_standalone:
                raise CallError(ErrorCode.NOT_FOUND, f'group "{group_id}" has only machines that are not nodes')
            return view

    def refresh(self) -> None:
        """Drop cached views that have expired or whose group was deleted."""
        with self.index.lock:
            self.index.prune_overlay()
            self.index.prune_deleted_groups()
            for key in [key for key in self._views if key not in self.index.groups.objects]:
                del self._views[key]
            now = self._clock.now()
            for view in list(self._views.values()):
                if view.valid_until is not None and now >= view.valid_until:
                    self._views.pop(view.key, None)

    def group_of(self, ref: NodeRef) -> GroupView | None:
        """Return the group of a node or instance, or None if the autoscaler should not manage it.

        Reclaimed machines, machines without an active claim, kept nodes that are still booting and nodes that wait for
        the pool's labels have no group. However, a node that the autoscaler is deleting keeps its group until it is
        gone or its machine is off, because older autoscaler releases crash otherwise.
        """
        with self.index.lock:
            self.index.prune_overlay()
            is_instance = self._is_instance(ref)
            slot = self._slot_of_instance(ref) if is_instance else self._slot_of_node(ref.name)
            if slot is None:
                return None
            if not is_instance and not self._is_managed_by_autoscaler(slot, ref):
                return None
            group = self.index.groups.objects.get(ObjectKey(slot.namespace, slot.group))
            return self._view_or_none(group) if group is not None else None

    def resolve_deletion(self, view: GroupView, ref: NodeRef) -> DeletionTarget:
        """Return the claim that a request to delete this node or instance refers to.

        Raises:
            CallError: The node belongs to another group, or never belonged to the pool.
        """
        with self.index.lock:
            return self._resolve_instance(view, ref) if self._is_instance(ref) else self._resolve_node(view, ref)

    def has_registered_node(self, claim: NodeClaim) -> bool:
        """Return whether the claim's machine has a node that is Ready or at least as new as the claim.

        An older node that is not Ready is left over from an earlier boot.
        """
        with self.index.lock:
            node = self.index.node(self.index.node_name_of_claim(claim))
            return claim.phase is ClaimPhase.READY or is_node_ready_or_new(claim, node)

    # The methods below require the index lock.

    def _view_or_none(self, group: Group) -> GroupView | None:
        """Return None if the group is not offered or its view cannot be built. The autoscaler then leaves it alone."""
        if not group.uses_cluster_autoscaler:
            return None
        with SkipOnError(group, "the node groups of Cluster Autoscaler"):
            view = self._view(group)
            return None if view.is_standalone else view
        return None

    def _view(self, group: Group, *, fresh: bool = False) -> GroupView:
        key = key_of(group)
        view = self._views.get(key)
        if fresh or view is None or view.revision != self.index.revision(key):
            view = build_view(
                self.index,
                group,
                self.group_id(key),
                now=self._clock.now(),
                settings=self._settings,
                schedule_evaluator=self._schedules,
                dry_run=self._dry_run,
            )
            self._views[key] = view
            self._remember_instance_ids(view)
        return view

    def _remember_instance_ids(self, view: GroupView) -> None:
        for instance in view.instances:
            self._slot_by_instance_id[instance.id] = key_of(instance.slot)
            self._slot_by_instance_id.move_to_end(instance.id)
        # The limit is in addition to the current instances, so that a large pool does not evict recently removed IDs.
        limit = _MAX_REMOVED_INSTANCE_IDS + sum(len(view.instances) for view in self._views.values())
        while len(self._slot_by_instance_id) > limit:
            self._slot_by_instance_id.popitem(last=False)

    def _is_instance(self, ref: NodeRef) -> bool:
        """Return whether to find the slot by the provider ID. A kubelet can make its Node look like a fake node."""
        return ref.is_fake and self.index.node(ref.name) is None

    def _slot_of_node(self, name: str) -> Node | None:
        """Return the node's slot. If several slots name the node, prefer one that has a claim."""
        slots = self.index.slots_of_node(name)
        for slot in slots:
            if self._owning_claim(slot) is not None:
                return slot
        return slots[0] if slots else None

    def _slot_of_instance(self, ref: NodeRef) -> Node | None:
        instance_id = ref.provider_id or ref.name
        placeholder = parse_claim_provider_id(instance_id)
        if placeholder is not None:
            return self.index.slots.objects.get(ObjectKey(placeholder.namespace, placeholder.slot))
        for node in self.index.nodes.by_index("provider-id", instance_id):
            return self._slot_of_node(node.name)  # If several nodes share the ID, use the first.
        remembered = self._slot_by_instance_id.get(instance_id)
        return self.index.slots.objects.get(remembered) if remembered else None

    def _owning_claim(self, slot: Node) -> NodeClaim | None:
        return find_owning_claim(self.index.claims_of(key_of(slot)))

    def _is_managed_by_autoscaler(self, slot: Node, ref: NodeRef) -> bool:
        """Return whether the autoscaler should manage the slot's node."""
        node = self.index.node(slot.spec.kubernetes_node_name)
        if self.protection.reason(slot.spec.kubernetes_node_name, node, slot):
            return False  # The autoscaler would taint and drain it with its own permissions.
        claim = self._owning_claim(slot)
        if claim and claim.active and not (source_of(claim).is_background or self.index.is_reclaimed(key_of(slot))):
            return not (is_reused_node_starting(claim, node) or _waits_for_pool_labels(ref, claim, node))
        if node is None or not is_being_scaled_down(node):
            return False
        group = self.index.groups.objects.get(ObjectKey(slot.namespace, slot.group))
        # If the slot keeps its Node object, the node is never deleted. It leaves the group once the machine is off.
        return not (slot.keeps_node(group) and observed_power(node) is PowerState.OFF)

    def _resolve_instance(self, view: GroupView, ref: NodeRef) -> DeletionTarget:
        instance_id = ref.provider_id or ref.name
        placeholder = parse_claim_provider_id(instance_id)
        if placeholder is not None and self._serves_namespace(placeholder.namespace):
            slot_key = ObjectKey(placeholder.namespace, placeholder.slot)
            slot = self.index.slots.objects.get(slot_key)
            if slot is not None:
                self._require_slot_in_group(view, slot, ref)
            claims = self.index.claims_of(slot_key)
            claim = next((claim for claim in claims if claim.uid == placeholder.claim_uid), None)
            if claim is not None:
                warning = self._describe_id_mismatch(claim, instance_id)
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
        slot = self._slot_of_instance(ref)
        if slot is None:
            raise CallError(ErrorCode.NOT_FOUND, f'group "{view.id}": {ref} does not belong to any slot')
        self._require_slot_in_group(view, slot, ref)
        return DeletionTarget(None, "no claim has this instance ID any more")

    def _describe_id_mismatch(self, claim: NodeClaim, instance_id: str) -> str:
        """Return a warning if the claim's node has registered under a different ID, otherwise "".

        This happens when the node has no provider ID or shares it with another node. The autoscaler then considers the
        instance unregistered and deletes it without a drain, although the machine may be running pods.
        """
        node = self.index.node(self.index.node_name_of_claim(claim))
        if node is None or node.spec.provider_id == instance_id:
            return ""
        if not (claim.active and self.has_registered_node(claim)):
            return ""
        provider_id = node.spec.provider_id
        others = sorted(
            other.name for other in self.index.nodes.by_index("provider-id", provider_id) if other.name != node.name
        )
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
        slot = self._slot_of_node(ref.name)
        if slot is None:
            raise CallError(ErrorCode.NOT_FOUND, f'group "{view.id}": {ref} does not belong to any slot')
        self._require_slot_in_group(view, slot, ref)
        claim = self._owning_claim(slot)
        if self.index.is_reclaimed(key_of(slot)):
            return DeletionTarget(None, "the machine is reclaimed")
        if claim is None or not claim.active:
            return DeletionTarget(None, "the machine has no active claim")
        placeholder = parse_claim_provider_id(ref.provider_id)
        # An earlier claim's ID does not prove that the node is stale, because a reused Node keeps its provider ID.
        has_id_of_other_claim = placeholder is not None and placeholder.claim_uid != claim.uid
        has_booted = claim.phase is ClaimPhase.READY or is_node_ready_or_new(claim, self.index.node(ref.name))
        if has_id_of_other_claim and not has_booted:
            return DeletionTarget(None, "the node is left over from an earlier boot")
        return DeletionTarget(claim, "the node belongs to the claim")

    def _serves_namespace(self, namespace: str) -> bool:
        return self.namespace is None or namespace == self.namespace

    def _require_slot_in_group(self, view: GroupView, slot: Node, ref: NodeRef) -> None:
        group_key = ObjectKey(slot.namespace, slot.group)
        if group_key != view.key:
            where = f'group "{self.group_id(group_key)}"' if slot.group else "no group"
            raise CallError(
                ErrorCode.INVALID_ARGUMENT, f'group "{view.id}": {ref} is slot "{slot.name}", which belongs to {where}'
            )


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
