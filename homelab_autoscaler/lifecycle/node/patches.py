"""The operator's changes to a Kubernetes Node: labels, annotations, taints, cordon and deletion.

The `*_patch` functions are pure and return {} if nothing has to change. `NodeWriter` applies them. The operator
records its own cordon in an annotation, and never removes a cordon that someone else set. See
docs/design/crash-safety.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode, Taint
from homelab_api.meta import format_time
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.phase import (
    has_foreign_cordon,
    is_being_scaled_down,
    is_cordoned_by_operator,
    is_powered_off_taint,
)
from homelab_autoscaler.runtime import ApiError, ConflictError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.runtime import Client

_AUTOSCALER_TAINTS: Final = frozenset({names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE})


def drain_taint_time(node: CoreNode) -> datetime | None:
    """Return the time of the operator's draining taint, or None."""
    taint = next((taint for taint in node.spec.taints if taint.key == names.TAINT_DRAINING), None)
    return taint.time_added if taint else None


def labels_and_provider_id_patch(node: CoreNode, slot: Node, group: Group | None, provider_id: str) -> JsonObject:
    """Return a patch that adds the slot's labels and, if the Node has none, a providerID."""
    labels = _changed_entries(node.metadata.labels, _desired_labels(node, slot, group))
    patch: JsonObject = {"metadata": {"labels": labels}} if labels else {}
    if _should_set_provider_id(node, node.spec.taints):
        patch["spec"] = {"providerID": provider_id}
    return patch


def _should_set_provider_id(node: CoreNode, taints: Iterable[Taint]) -> bool:
    """Return whether the operator should set the Node's providerID, which is immutable once set.

    If `taints` contains the `uninitialized` taint, a cloud controller will set the providerID instead.
    """
    return not node.spec.provider_id and all(taint.key != names.TAINT_UNINITIALIZED for taint in taints)


def should_disable_scale_down(claim: NodeClaim | None, *, scheduled: bool) -> bool:
    """Return whether Cluster Autoscaler must keep the machine, because a person or a schedule wants it on.

    Args:
        claim: The slot's active claim.
        scheduled: Whether a schedule currently wants the machine on, regardless of who created the claim.
    """
    return scheduled or (claim is not None and source_of(claim).protects_from_scale_down)


def scale_down_patch(node: CoreNode, *, disable: bool) -> JsonObject:
    """Return a patch that adds or removes Cluster Autoscaler's `scale-down-disabled` annotation.

    The annotation is removed only if the operator added it, which a second annotation records. An existing value other
    than `true` has no effect on the autoscaler, so `disable` overwrites it.

    Args:
        node: The Node as it was read.
        disable: The result of `should_disable_scale_down`.
    """
    annotations = _scale_down_annotations(node, disable=disable)
    return {"metadata": {"annotations": annotations}} if annotations else {}


def _scale_down_annotations(node: CoreNode, *, disable: bool) -> dict[str, str | None]:
    current = node.metadata.annotations
    disabled_key, ownership_key = names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR
    disabled = current.get(disabled_key) == "true"
    if disable:
        return {} if disabled else {disabled_key: "true", ownership_key: "true"}
    if ownership_key not in current:
        return {}
    return {ownership_key: None, disabled_key: None} if disabled else {ownership_key: None}


def ready_patch(node: CoreNode, slot: Node, group: Group, claim: NodeClaim, *, scheduled: bool = False) -> JsonObject:
    """Return a patch that makes a booted Node available to its pool.

    It adds the configured labels and taints and updates `scale-down-disabled` (see `should_disable_scale_down` for
    `scheduled`). It removes the operator's own cordon, the draining and returning taints, the autoscaler's leftover
    cordon and deletion taints, and the slot's `taintsToRemove`.
    """
    labels = _changed_entries(node.metadata.labels, _desired_labels(node, slot, group))
    annotations = _scale_down_annotations(node, disable=should_disable_scale_down(claim, scheduled=scheduled))
    spec: JsonObject = {}
    if node.spec.unschedulable and not has_foreign_cordon(node):
        spec["unschedulable"] = None
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        annotations[names.ANNOTATION_CORDONED_BY] = None
    taints = _ready_taints(node, slot, group)
    if taints != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in taints]
    if _should_set_provider_id(node, taints) and not _should_set_provider_id(node, node.spec.taints):
        # This patch removes the taint that made `labels_and_provider_id_patch` skip the providerID.
        spec["providerID"] = claim_provider_id(claim)
    metadata = _without_empty({"labels": labels, "annotations": annotations})
    return _without_empty({"metadata": metadata, "spec": spec})


def _without_empty(sections: JsonObject) -> JsonObject:
    return {key: value for key, value in sections.items() if value}


def is_unschedulable(node: CoreNode) -> bool:
    """Return whether the Node is cordoned, by anyone, or has the operator's draining taint."""
    return node.spec.unschedulable or any(taint.key == names.TAINT_DRAINING for taint in node.spec.taints)


def was_uncordoned_during_drain(node: CoreNode) -> bool:
    """Return whether someone uncordoned the Node while the drain's annotation or taint is still on it."""
    cordoned_by_drain = node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) == "drain"
    return not node.spec.unschedulable and (cordoned_by_drain or drain_taint_time(node) is not None)


def drain_patch(node: CoreNode, since: datetime) -> JsonObject:
    """Return a patch that cordons the Node and adds the draining taint.

    The cordon is recorded as the operator's only if the Node was schedulable. The taint's `timeAdded` is `since`, the
    start of the drain. An existing taint with a time after `since` comes from a wrong clock and is replaced.
    """
    spec: JsonObject = {}
    patch: JsonObject = {}
    if not node.spec.unschedulable:
        spec["unschedulable"] = True
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}}
    taint_time = drain_taint_time(node)
    if taint_time is None or taint_time > since:
        other_taints = [taint for taint in node.spec.taints if taint.key != names.TAINT_DRAINING]
        draining_taint = {
            "key": names.TAINT_DRAINING,
            "effect": "NoSchedule",
            "timeAdded": format_time(since.replace(microsecond=0)),
        }
        spec["taints"] = [*(taint.to_json() for taint in other_taints), draining_taint]
    return {**patch, "spec": spec} if spec else {}


def drain_patch_with_fallbacks(node: CoreNode, since: datetime) -> list[JsonObject]:
    """Return `drain_patch`, followed by the patches to try if it is denied: only the cordon, then only the taint."""
    patch = drain_patch(node, since)
    spec = patch.get("spec", {})
    if not {"unschedulable", "taints"} <= spec.keys():
        return [patch]
    only_cordon = {**patch, "spec": {"unschedulable": spec["unschedulable"]}}
    only_taint = {"spec": {"taints": spec["taints"]}}
    return [patch, only_cordon, only_taint]


def undrain_patch(node: CoreNode) -> JsonObject:
    """Return a patch that reverts `drain_patch`."""
    patch: JsonObject = {}
    spec: JsonObject = {}
    if is_cordoned_by_operator(node):
        spec["unschedulable"] = None
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: None}}
    other_taints = [taint for taint in node.spec.taints if taint.key != names.TAINT_DRAINING]
    if other_taints != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in other_taints]
    return _without_empty({**patch, "spec": spec})


def has_grace_cordon(node: CoreNode | None) -> bool:
    """Return whether the operator has cordoned the Node for a schedule's grace period."""
    return node is not None and node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) == "schedule"


def grace_cordon_patch(node: CoreNode, *, in_grace_period: bool) -> JsonObject:
    """Return a patch that cordons the Node during a schedule's grace period, or removes that cordon afterwards."""
    if not in_grace_period:
        return undrain_patch(node) if has_grace_cordon(node) else {}
    if node.spec.unschedulable:
        return {}
    return {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "schedule"}}, "spec": {"unschedulable": True}}


def reclaim_patch(node: CoreNode, effect: str) -> JsonObject:
    """Return a patch that cordons and taints the Node of a reclaimed machine.

    It replaces the taint and cordon annotation of a drain, because the machine is no longer being shut down.

    A reclaim sets the taint's `effect` to NoSchedule first and to NoExecute later. NoExecute is never changed back,
    because retrying the first step would otherwise keep undoing the second.
    """
    patch: JsonObject = {}
    spec: JsonObject = {}
    if not node.spec.unschedulable:
        spec["unschedulable"] = True
    operator_cordon = not node.spec.unschedulable or is_cordoned_by_operator(node)
    if operator_cordon and node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) != "reclaim":
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: "reclaim"}}
    has_no_execute = any(
        (taint.key, taint.effect) == (names.TAINT_RECLAIMED, "NoExecute") for taint in node.spec.taints
    )
    desired = Taint(key=names.TAINT_RECLAIMED, effect="NoExecute" if has_no_execute else effect)
    taints = [*_without_lifecycle_taints(node), desired]
    if [(taint.key, taint.effect) for taint in taints] != [(taint.key, taint.effect) for taint in node.spec.taints]:
        spec["taints"] = [taint.to_json() for taint in taints]
    return _without_empty({**patch, "spec": spec})


def returning_patch(node: CoreNode) -> JsonObject:
    """Return a patch for a machine that its owner has returned: the returning taint replaces the reclaim taint.

    The returning taint and the cordon keep new pods away until `ready_patch` removes them.
    """
    kept = _without_lifecycle_taints(node)
    taints = [*kept, Taint(key=names.TAINT_RETURNING, effect="NoSchedule")]
    has_one_lifecycle_taint = len(node.spec.taints) == len(kept) + 1
    if has_one_lifecycle_taint and node.spec.taints[-1].key == names.TAINT_RETURNING:
        return {}  # The patch has already been applied.
    return {"spec": {"taints": [taint.to_json() for taint in taints]}}


def cleanup_patch(node: CoreNode) -> JsonObject:
    """Return a patch that removes the cordon and all taints that a drain, a scale-down or a reclaim added."""
    patch = undrain_patch(node)
    spec = patch.get("spec", {})
    if node.spec.unschedulable and not has_foreign_cordon(node):
        spec["unschedulable"] = None
    taints = [taint for taint in _without_lifecycle_taints(node) if taint.key not in _AUTOSCALER_TAINTS]
    if taints != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in taints]
    return _without_empty({**patch, "spec": spec})


def _without_lifecycle_taints(node: CoreNode) -> list[Taint]:
    lifecycle_keys = {names.TAINT_DRAINING, names.TAINT_RECLAIMED, names.TAINT_RETURNING}
    return [taint for taint in node.spec.taints if taint.key not in lifecycle_keys]


def has_powered_off_taint(node: CoreNode | None) -> bool:
    """Return whether the Node has the taint of `powered_off_patch`."""
    return node is not None and any(map(is_powered_off_taint, node.spec.taints))


def powered_off_patch(node: CoreNode) -> JsonObject:
    """Return a patch that taints a kept Node, so that Cluster Autoscaler does not count it as unready.

    If a user has uncordoned the Node, the patch also drops the evidence of who cordoned it. A later cordon then counts
    as the user's.
    """
    patch: JsonObject = {}
    if not node.spec.unschedulable and names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: None}}
    if has_powered_off_taint(node) or (node.spec.unschedulable and is_being_scaled_down(node)):
        return patch
    taint = Taint(key=names.TAINT_TO_BE_DELETED, value=names.POWERED_OFF_TAINT_VALUE, effect="NoSchedule")
    others = [other for other in node.spec.taints if other.key != taint.key]
    return {**patch, "spec": {"taints": [entry.to_json() for entry in (*others, taint)]}}


def powered_on_patch(node: CoreNode) -> JsonObject:
    """Return a patch that removes the taint of `powered_off_patch`."""
    taints = [taint.to_json() for taint in node.spec.taints if not is_powered_off_taint(taint)]
    return {"spec": {"taints": taints}} if has_powered_off_taint(node) else {}


def has_drain_changes(node: CoreNode | None) -> bool:
    """Return whether the Node has the operator's cordon or draining taint."""
    return node is not None and bool(undrain_patch(node))


class NodeWriter:
    """Patches and deletes Nodes with a resourceVersion, because other controllers write the same taint list."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def apply(self, node: CoreNode, patch: JsonObject) -> CoreNode:
        """Apply the patch and return the updated Node. An empty patch sends no request.

        Raises:
            ConflictError: The Node changed since it was read.
        """
        if not patch:
            return node
        metadata = {**patch.get("metadata", {}), "resourceVersion": node.metadata.resource_version}
        return self._client.patch(CoreNode, node.name, None, MergePatch({**patch, "metadata": metadata}))

    def try_apply(self, node: CoreNode, patch: JsonObject) -> tuple[CoreNode, ApiError | None]:
        """Like `apply`, but return an error response instead of raising it.

        Returns:
            The updated Node and None, or the unchanged Node and the API server's error.

        Raises:
            ConflictError: The Node changed since it was read.
            NotFoundError: The Node no longer exists.
            TransportError: There was no response.
        """
        try:
            return self.apply(node, patch), None
        except (ConflictError, NotFoundError):
            raise
        except ApiError as error:
            if not error.status:  # There was no HTTP response.
                raise
            return node, error

    def uncordon(self, name: str) -> ApiError | None:
        """Read the Node and remove the operator's cordon and draining taint. Return the API error, if any.

        A conflict or a missing Node is ignored.
        """
        try:
            node = self._client.get(CoreNode, name)
            _, error = self.try_apply(node, undrain_patch(node))
        except (NotFoundError, ConflictError):
            return None
        return error

    def delete(self, node: CoreNode) -> None:
        """Delete the Node of a machine that is off, only if the Node has not changed since it was read.

        The precondition matters because a kubelet that comes back reuses the existing Node and does not recreate it
        after a delete. The machine would be on but invisible. If the Node has finalizers, it still exists after this
        call.

        Raises:
            ConflictError: The Node changed or was replaced. The machine may be running again.
        """
        try:
            self._client.delete(CoreNode, node.name, uid=node.uid, resource_version=node.metadata.resource_version)
        except NotFoundError:
            return


def foreign_namespace(node: CoreNode | None, slot: Node) -> str:
    """Return the value of the operator's namespace label on the Node if it is not the slot's namespace, else "".

    Such a Node may belong to another installation of the operator.
    """
    namespace = node.metadata.labels.get(names.LABEL_NAMESPACE, "") if node is not None else ""
    return "" if namespace == slot.namespace else namespace


def _desired_labels(node: CoreNode, slot: Node, group: Group | None) -> dict[str, str]:
    if foreign_namespace(node, slot):
        return {}
    configured = {**(group.spec.node_labels if group else {}), **slot.spec.node_labels}
    return {
        **configured,
        names.LABEL_GROUP: slot.group,
        names.LABEL_NODE: slot.name,
        names.LABEL_NAMESPACE: slot.namespace,
    }


def _changed_entries(current: dict[str, str], desired: dict[str, str]) -> dict[str, str]:
    return {key: value for key, value in desired.items() if current.get(key) != value}


def _ready_taints(node: CoreNode, slot: Node, group: Group) -> list[Taint]:
    leftover_keys = _AUTOSCALER_TAINTS | {names.TAINT_DRAINING, names.TAINT_RETURNING}
    slot_removals = {(taint.key, taint.effect) for taint in slot.spec.taints_to_remove}
    kept = [
        taint
        for taint in node.spec.taints
        if taint.key not in leftover_keys and (taint.key, taint.effect) not in slot_removals
    ]
    return _merge_taints(kept, [*group.spec.node_taints, *slot.spec.node_taints])


def _merge_taints(current: list[Taint], desired: Iterable[Taint]) -> list[Taint]:
    """Add the desired taints. Each replaces a taint with the same key and effect but another value."""
    result = list(current)
    for taint in desired:
        matching = [existing for existing in result if (existing.key, existing.effect) == (taint.key, taint.effect)]
        is_missing = all(existing.value != taint.value for existing in matching)
        if is_missing:
            result = [existing for existing in result if existing not in matching]
            result.append(taint)
    return result
