"""Validate a slot's configuration, and build its status conditions.

The validating webhook enforces the same configuration rules. They are checked again here because the webhook may have
been down, or a related object such as the Group may have been applied after the slot.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import find_condition, new_condition
from homelab_api.meta import format_time, join_first
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import ClaimPhase, SlotCondition
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.claim.attempts import exhausted_until, is_exhausted
from homelab_autoscaler.claim.sources import describe_requester, is_background
from homelab_autoscaler.lifecycle.observation.identity import WRONG_MACHINE_HINT
from homelab_autoscaler.lifecycle.status import observed_power
from homelab_autoscaler.phase import describe_deletion
from homelab_autoscaler.slot.device_conflicts import creation_order, find_lost_device
from homelab_autoscaler.slot.taint_conflicts import conflicting_taints

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Lister
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.node_protection import NodeProtection
    from homelab_autoscaler.slot.pod_policy import PodPolicy

INDEX_PROVIDER_ID: Final = "provider-id"
"""Index of Kubernetes Nodes by their providerID."""
NODE_NAME_TAKEN: Final = "NodeNameTaken"
"""The reason of the InvalidSlot condition if the Node belongs to another slot."""


def _invalid(reason: str, message: str) -> Condition:
    return new_condition(SlotCondition.INVALID_SLOT, True, reason, message)


def find_config_error(
    cached: CachedObjects, protection: NodeProtection, policy: PodPolicy, snapshot: SlotSnapshot
) -> Condition | None:
    """Return the condition that explains why no operation may run for the slot, or None if it is valid."""
    slot = snapshot.slot
    if snapshot.unsupported_spec:  # This comes first, because the other checks would see placeholder values.
        consequence = "is treated as on" if slot.spec.unsupported_reason else "is not powered on or off"
        message = f"{snapshot.unsupported_spec}, so the machine {consequence}. {UNREADABLE_FIX}"
        return _invalid("NewerSchema", message)
    if name_violation := protection.name_violation(snapshot.node_name):
        message = f"spec.kubernetesNodeName: {name_violation}. Change the name, or add a pattern"
        return _invalid("NodeNotAllowed", message)
    if slot.group_conflict:
        return _invalid("GroupLabelsDiffer", slot.group_conflict)
    if not slot.group:
        return new_condition(
            SlotCondition.UNKNOWN_GROUP,
            True,
            "NoGroupLabel",
            'the slot is not in a pool. Set its label "infra.homecluster.dev/group" to the name of a Group in this '
            "namespace",
        )
    if snapshot.group is None:
        return new_condition(
            SlotCondition.UNKNOWN_GROUP,
            True,
            "GroupNotFound",
            f'Group "{slot.group}" does not exist in namespace "{slot.namespace}". Create it, or correct the '
            'slot\'s label "infra.homecluster.dev/group" or "group"',
        )
    return _invalid_slot_condition(cached, policy, snapshot, snapshot.group)


def _invalid_slot_condition(
    cached: CachedObjects, policy: PodPolicy, snapshot: SlotSnapshot, group: Group
) -> Condition | None:
    slot = snapshot.slot
    older_slot = find_older_slot(slot, cached.slots_for_node(slot.spec.kubernetes_node_name))
    if older_slot is not None:
        return _invalid(
            NODE_NAME_TAKEN,
            f'spec.kubernetesNodeName: "{slot.spec.kubernetes_node_name}" is already used by the older slot '
            f"{older_slot.namespace}/{older_slot.name}. A node can have only one slot, so change or delete one of them",
        )
    if snapshot.namespace_conflict:
        message = (
            f"spec.kubernetesNodeName: {snapshot.namespace_conflict}. A node can have only one slot, so change or "
            f"delete one of them. If the other slot no longer exists, run `kubectl label node {snapshot.node_name} "
            f"{names.LABEL_NAMESPACE}-`"
        )
        return _invalid(NODE_NAME_TAKEN, message)
    if conflict := find_lost_device(slot, cached.slots_for_device):
        return _invalid("DeviceTaken", str(conflict))
    return _invalid_field_condition(slot, group, policy)


def _invalid_field_condition(slot: Node, group: Group, policy: PodPolicy) -> Condition | None:
    if slot.status.probe is not None and slot.status.probe.state is ProbeState.NOT_ALLOWED:
        message = f"spec.probe: {slot.status.probe.message}"
        return _invalid("AddressNotAllowed", message)
    if conflict := next(conflicting_taints(slot, group), None):
        return _invalid("TaintBlocksReadiness", ": ".join(conflict))
    violation = next(policy.violations(slot), None)
    return _invalid("PodNotAllowed", ": ".join(violation)) if violation else None


def namespace_not_prepared_condition(slot: Node) -> Condition:
    """Return the condition of a slot in a namespace where the operator has no permission to run Jobs."""
    message = (
        f'the operator has no permission to run power Jobs in namespace "{slot.namespace}". Add the namespace to the '
        "Helm value allNamespaces.namespaces. With Kustomize, apply config/pool in that namespace"
    )
    return _invalid("NamespaceNotPrepared", message)


def token_not_mounted_condition(slot: Node, policy: PodPolicy) -> Condition | None:
    """Return a condition if a pod of the slot names a ServiceAccount but gets no token, or None."""
    summary = "; ".join(f"{path}: {message}" for path, message in policy.tokens_not_mounted(slot))
    return (
        new_condition(SlotCondition.TOKEN_NOT_MOUNTED, True, "ServiceAccountNotAllowed", summary) if summary else None
    )


def find_older_slot(slot: Node, node_slots: Iterable[Node]) -> Node | None:
    """Return the oldest other slot with the same node name if it predates this slot, or None.

    The oldest slot owns the machine, so None means that this slot does.
    """
    older = [other for other in node_slots if other.uid != slot.uid and creation_order(other) < creation_order(slot)]
    return min(older, key=creation_order, default=None)


def autoscaler_condition(snapshot: SlotSnapshot) -> Condition:
    """Return the condition that shows whether the machine counts towards the pool's target size."""
    claim = snapshot.owning_claim
    if claim is not None and is_background(claim) and claim.active:
        message = f"the machine is on only for {describe_requester(claim)}"
        return new_condition(SlotCondition.AUTOSCALER, False, "NotInTarget", message)
    if claim is not None and claim.wants_machine:
        return new_condition(
            SlotCondition.AUTOSCALER, True, "InTarget", f"claim {claim.name} counts towards the pool's target size"
        )
    if claim is not None and claim.active:  # The claim was released.
        return new_condition(SlotCondition.AUTOSCALER, False, "Deleting", f"claim {claim.name} is being deleted")
    return new_condition(SlotCondition.AUTOSCALER, False, "NotInTarget", "the slot has no active claim")


def exhausted_condition(snapshot: SlotSnapshot, settings: Settings) -> Condition | None:
    """Return a condition if the slot is not offered because too many startups failed, or None."""
    last_claim = snapshot.slot.status.last_claim
    if last_claim is None or not is_exhausted(last_claim, snapshot.now, settings):
        return None
    if any(claim.phase is ClaimPhase.READY for claim in snapshot.claims):
        return None  # The count is reset only when this claim ends.
    until = exhausted_until(last_claim, settings)
    retry_hint = f"The slot is available again at {format_time(until)}. " if until else ""
    return new_condition(
        SlotCondition.EXHAUSTED,
        True,
        "BootsFailed",
        f"{last_claim.attempt} boots failed in a row, most recently with {last_claim.reason}. {retry_hint}To try "
        f"again now, fix the cause and run `homelab-autoscaler on {snapshot.slot.name}`",
    )


def node_conditions(snapshot: SlotSnapshot) -> list[Condition]:
    """Return the Observed and Usable conditions, which describe the slot's Kubernetes node."""
    known_power, message = observed_power.power_from_snapshot(snapshot), observed_power.describe_power(snapshot)
    if (probe := snapshot.slot.status.probe) is not None:
        return [
            new_condition(SlotCondition.OBSERVED, snapshot.is_running, known_power, message),
            new_condition(SlotCondition.USABLE, snapshot.is_usable, probe.state, snapshot.unusable_reason or ""),
        ]
    observed = _with_stable_message(
        snapshot,
        new_condition(SlotCondition.OBSERVED, snapshot.node is not None, known_power, message),
    )
    if snapshot.unusable_reason is None:
        usable = new_condition(SlotCondition.USABLE, True, "NodeUsable", "")
    elif snapshot.node is not None and (deletion_message := describe_deletion(snapshot.node)) is not None:
        usable = new_condition(SlotCondition.USABLE, False, "NodeBeingDeleted", deletion_message)
    elif known_power is observed_power.KnownPower.ON:
        usable = new_condition(SlotCondition.USABLE, False, "NodeUnusable", snapshot.unusable_reason)
    elif known_power is observed_power.KnownPower.NOT_READY:
        usable = new_condition(SlotCondition.USABLE, False, "NodeUnusable", message)
    else:
        usable = new_condition(SlotCondition.USABLE, False, known_power, message)
    return [observed, _with_stable_message(snapshot, usable)]


def wrong_machine_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if another slot's machine has registered the node."""
    problem = snapshot.identity.wrong_machine_message
    message = f"{problem}. {WRONG_MACHINE_HINT}"
    return new_condition(SlotCondition.WRONG_MACHINE, True, "IdentityMismatch", message) if problem else None


def shared_machine_id_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if another Ready node reports one of the node's hardware IDs."""
    problem = snapshot.identity.shared_ids_message
    reason, effect = "DuplicateId", "the operator does not use that ID to identify the machine"
    if snapshot.identity.machine_id_shared and snapshot.is_reclaimable:
        reason = "DuplicateIdWithAgent"
        effect = "the reclaim agent could reclaim the wrong machine. Give each machine a unique /etc/machine-id"
    return new_condition(SlotCondition.SHARED_MACHINE_ID, True, reason, f"{problem}, so {effect}") if problem else None


def shared_provider_id_condition(node: CoreNode | None, nodes: Lister[CoreNode]) -> Condition | None:
    """Return a condition if another node has the same providerID, for example from a cloned disk. It is immutable."""
    same = nodes.by_index(INDEX_PROVIDER_ID, node.spec.provider_id) if node and node.spec.provider_id else []
    if node is None or not (others := sorted(other.name for other in same if other.name != node.name)):
        return None
    message = (
        f'node {node.name} has the same providerID "{node.spec.provider_id}" as node {join_first(others, 3)}, so '
        "Cluster Autoscaler treats them as one machine. Give each kubelet a unique --provider-id (or none), then "
        "delete the Node object and restart the kubelet"
    )
    return new_condition(SlotCondition.SHARED_PROVIDER_ID, True, "DuplicateId", message)


def renamed_node_condition(snapshot: SlotSnapshot, slots_for_node: Callable[[str], Sequence[Node]]) -> Condition | None:
    """Return a condition if the machine runs under a node name that no slot has, or None.

    That node could be a clone of the machine, so the operator takes no power action for it.
    """
    name = snapshot.identity.other_node_name
    if not name or slots_for_node(name):
        return None
    message = (
        f'spec.kubernetesNodeName is "{snapshot.slot.spec.kubernetes_node_name}", but the machine is running as node '
        f'"{name}", so it may stay on. Set the field to "{name}", or restore the machine\'s original node name'
    )
    return new_condition(SlotCondition.NEEDS_HUMAN, True, "NodeRenamed", message)


def _with_stable_message(snapshot: SlotSnapshot, change: Condition) -> Condition:
    """Keep the existing message if only its numbers differ, to avoid a status write on every reconcile."""
    existing = find_condition(snapshot.slot.status.conditions, change.type)
    if existing is None:
        return change
    return change.model_copy(update={"message": observed_power.stable_message(change.message, existing.message)})


def is_abandoned(slot: Node) -> bool:
    """Return whether a user has set the `abandon` annotation, which ends the wait until the machine is off."""
    return slot.metadata.annotations.get(names.ANNOTATION_ABANDON) == slot.uid
