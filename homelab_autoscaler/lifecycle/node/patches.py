"""The operator's changes to a Kubernetes Node: labels, annotations, taints and cordon.

The `*_patch` functions are pure and return {} if nothing has to change. `NodeWriter` applies them. The operator
records its own cordon in an annotation, and never removes a cordon that someone else set. See
docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names, reserved_keys
from homelab_api.core import CoreNode, Taint
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.sources import SCALABLE, WAKE_ON_DEMAND, current_sources
from homelab_autoscaler.lifecycle.node.applied import metadata_changes
from homelab_autoscaler.lifecycle.observation.identity import foreign_namespace
from homelab_autoscaler.phase import (
    has_foreign_cordon,
    is_being_scaled_down,
    is_cordoned_by_operator,
    is_excluded_by_operator,
    is_powered_off_taint,
)
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import RememberedNode, taint_checksum

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node, NodeClaim

_LIFECYCLE_TAINTS: Final = frozenset({names.TAINT_DRAINING, names.TAINT_RECLAIMED, names.TAINT_RETURNING})
_OWN_TAINTS: Final = _LIFECYCLE_TAINTS | {names.TAINT_ON_DEMAND, names.TAINT_STARTUP}
_ALWAYS_REMOVABLE: Final = {
    "labels": {names.LABEL_RECLAIM_AGENT, names.LABEL_EXCLUDE_FROM_BALANCERS},
    "annotations": {
        names.ANNOTATION_CORDONED_BY,
        names.ANNOTATION_AGENT_ENABLED_BY,
        ANNOTATION_APPLIED_TAINTS,
        ANNOTATION_MACHINE_UID,
    },
}
_AUTOSCALER_TAINTS: Final = frozenset({names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE})


def labels_and_provider_id_patch(node: CoreNode, slot: Node, group: Group | None, provider_id: str) -> JsonObject:
    """Return a patch that applies the slot's labels and annotations and, if the Node has none, a providerID."""
    patch = _without_empty({"metadata": slot_metadata(node, slot, group)})
    # A providerID is immutable. If the Node has the `uninitialized` taint, a cloud controller will set it.
    if not node.spec.provider_id and all(taint.key != names.TAINT_UNINITIALIZED for taint in node.spec.taints):
        patch["spec"] = {"providerID": provider_id}
    return patch


def pool_change_patch(node: CoreNode, slot: Node, group: Group | None) -> JsonObject:
    """Return a patch that replaces the label and removes the taints of the pool that the slot has left.

    The label is the only evidence of the move, so no other patch may replace it.
    """
    previous, record = node.metadata.labels.get(names.LABEL_GROUP), RememberedNode.read(slot)
    if group is None or previous in {None, group.name} or foreign_namespace(node, slot):
        return {}
    if group.spec.unreadable_field or slot.spec.unreadable_field:
        return {}  # A taint that seems dropped may still be configured.
    dropped = set(record.spec_taint_checksums if record and record.uid == node.uid else ())
    dropped -= set(map(taint_checksum, configured_metadata(slot, group).taints))
    kept = [taint for taint in node.spec.taints if taint_checksum(taint) not in dropped]
    return _with_taints(node, {"metadata": {"labels": {names.LABEL_GROUP: group.name}}}, kept)


def is_joining(node: CoreNode, slot: Node) -> bool:
    """Return whether the Node has registered since its slot was created, and Kubernetes still keeps pods off it."""
    registered_at, created_at = node.metadata.creation_timestamp, slot.metadata.creation_timestamp
    is_newer = registered_at is not None and created_at is not None and registered_at >= created_at
    return is_newer and any(taint.key == names.TAINT_NOT_READY for taint in node.spec.taints)


def drift_patch(node: CoreNode, slot: Node, group: Group | None, claim: NodeClaim | None) -> JsonObject:
    """Return a patch that makes the Node's labels, annotations and taints match the specs.

    A taint can evict pods, so a running machine gets taints only while `claim` is booting or ready. A readiness taint
    is never restored, because it would make the Node unusable.
    """
    patch = _without_empty({"metadata": metadata_changes(node, slot, group)})
    is_claimed = claim is not None and claim.wants_machine and claim.phase in {ClaimPhase.BOOTING, ClaimPhase.READY}
    if group is None or not (is_claimed or is_joining(node, slot) or has_powered_off_taint(node)):
        return patch
    readiness_taints = {(taint.key, taint.effect) for taint in group.spec.node_readiness_taints}
    desired = (t for t in configured_metadata(slot, group).taints if (t.key, t.effect) not in readiness_taints)
    return _with_taints(node, patch, _merge_taints(node.spec.taints, desired))


def has_on_demand_taint(node: CoreNode | None) -> bool:
    """Return whether the Node has the taint of `on_demand_taint_patch`."""
    return node is not None and any(taint.key == names.TAINT_ON_DEMAND for taint in node.spec.taints)


def on_demand_taint_patch(node: CoreNode, group: Group | None) -> JsonObject:
    """Return a patch that adds or removes the taint that makes the scheduler prefer nodes that stay on.

    The taint evicts and blocks no pod, so it does not depend on the machine's claim or power state.
    """
    settings = group.spec.wake_on_demand if group else None
    applies = settings is not None and settings.prefer_no_schedule
    if applies == has_on_demand_taint(node):
        return {}
    own = [Taint(key=names.TAINT_ON_DEMAND, effect="PreferNoSchedule")] if applies else []
    # It goes first, because the patches of a reclaim expect their own taint to be the last.
    return _with_taints(node, {}, [*own, *_taints_without(node, {names.TAINT_ON_DEMAND})])


def should_disable_scale_down(claim: NodeClaim, group: Group) -> bool:
    """Return whether Cluster Autoscaler must keep the claim's machine, because of a request that it cannot end."""
    # Where pods alone decide, the annotation is left to users, who set it to prevent the idle release.
    unprotected = SCALABLE if group.uses_cluster_autoscaler else {*SCALABLE, WAKE_ON_DEMAND}
    return not current_sources(claim) <= unprotected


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


def ready_patch(node: CoreNode, slot: Node, group: Group, claim: NodeClaim) -> JsonObject:
    """Return a patch that makes a booted Node available to its pool.

    It applies the configured labels, annotations and taints, and updates `scale-down-disabled`. It removes the
    operator's own cordon, the draining, returning and startup taints, and the autoscaler's leftover cordon and deletion
    taints.
    """
    annotations = _scale_down_annotations(node, disable=should_disable_scale_down(claim, group))
    spec: JsonObject = {}
    if node.spec.unschedulable and not has_foreign_cordon(node):
        spec["unschedulable"] = None
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        annotations[names.ANNOTATION_CORDONED_BY] = None
    leftover_keys = _AUTOSCALER_TAINTS | {names.TAINT_DRAINING, names.TAINT_RETURNING, names.TAINT_STARTUP}
    taints = _merge_taints(_taints_without(node, leftover_keys), configured_metadata(slot, group).taints)
    metadata = slot_metadata(node, slot, group)
    if annotations:
        metadata["annotations"] = metadata.get("annotations", {}) | annotations
    return _with_exclusion_removed(node, _with_taints(node, {"metadata": metadata, "spec": spec}, taints))


def with_exclusion(node: CoreNode, patch: JsonObject) -> JsonObject:
    """Add the label that makes load balancers move their addresses off the Node, unless the Node has it."""
    is_labelled = names.LABEL_EXCLUDE_FROM_BALANCERS in node.metadata.labels
    return patch if is_labelled else _with_exclusion_value(patch, names.OWN_EXCLUSION_VALUE)


def _with_exclusion_removed(node: CoreNode, patch: JsonObject) -> JsonObject:
    return _with_exclusion_value(patch, None) if is_excluded_by_operator(node) else patch


def _with_exclusion_value(patch: JsonObject, value: str | None) -> JsonObject:
    metadata = patch.get("metadata", {})
    labels = metadata.get("labels", {}) | {names.LABEL_EXCLUDE_FROM_BALANCERS: value}
    return patch | {"metadata": metadata | {"labels": labels}}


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
    patch, taint_time = cordon_patch(node, "drain"), drain_taint_time(node)
    if taint_time is not None and taint_time <= since:
        return patch
    taint = Taint(key=names.TAINT_DRAINING, effect="NoSchedule", time_added=since.replace(microsecond=0))
    return _with_taints(node, patch, [*_taints_without(node, {taint.key}), taint])


def _with_taints(node: CoreNode, patch: JsonObject, taints: list[Taint]) -> JsonObject:
    """Add the change that gives the Node these taints to the patch, and drop its empty sections."""
    changes = {} if taints == node.spec.taints else {"taints": [taint.to_json() for taint in taints]}
    return _without_empty(patch | {"spec": patch.get("spec", {}) | changes})


def _taints_without(node: CoreNode, keys: Collection[str]) -> list[Taint]:
    return [taint for taint in node.spec.taints if taint.key not in keys]


def undrain_patch(node: CoreNode) -> JsonObject:
    """Return a patch that reverts `drain_patch` and `with_exclusion`."""
    patch: JsonObject = {"spec": {"unschedulable": None}} if is_cordoned_by_operator(node) else {}
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: None}}
    return _with_exclusion_removed(node, _with_taints(node, patch, _taints_without(node, {names.TAINT_DRAINING})))


def has_grace_cordon(node: CoreNode | None) -> bool:
    """Return whether the operator has cordoned the Node for a schedule's grace period."""
    return node is not None and node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) == "schedule"


def grace_cordon_patch(node: CoreNode, *, in_grace_period: bool) -> JsonObject:
    """Return a patch that cordons the Node during a schedule's grace period, or removes that cordon afterwards."""
    if not in_grace_period:
        return undrain_patch(node) if has_grace_cordon(node) else {}
    return cordon_patch(node, "schedule")


def cordon_patch(node: CoreNode, cordoned_by: str) -> JsonObject:
    """Return a patch that cordons the Node, unless it is cordoned already. It does not start a drain's timeout."""
    if node.spec.unschedulable:
        return {}
    return {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: cordoned_by}}, "spec": {"unschedulable": True}}


def reclaim_patch(node: CoreNode, effect: str) -> JsonObject:
    """Return a patch that cordons and taints the Node of a reclaimed machine.

    It replaces the taint and cordon annotation of a drain, because the machine is no longer being shut down.

    A reclaim sets the taint's `effect` to NoSchedule first and to NoExecute later. NoExecute is never changed back,
    because retrying the first step would otherwise keep undoing the second.
    """
    patch = cordon_patch(node, "reclaim")
    if is_cordoned_by_operator(node) and node.metadata.annotations[names.ANNOTATION_CORDONED_BY] != "reclaim":
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: "reclaim"}}
    has_no_execute = any(
        (taint.key, taint.effect) == (names.TAINT_RECLAIMED, "NoExecute") for taint in node.spec.taints
    )
    desired = Taint(key=names.TAINT_RECLAIMED, effect="NoExecute" if has_no_execute else effect)
    return _with_lifecycle_taint(node, patch, desired)


def returning_patch(node: CoreNode) -> JsonObject:
    """Return a patch for a machine that its owner has returned: the returning taint replaces the reclaim taint.

    The returning taint and the cordon keep new pods away until `ready_patch` removes them.
    """
    return _with_lifecycle_taint(node, {}, Taint(key=names.TAINT_RETURNING, effect="NoSchedule"))


def cleanup_patch(node: CoreNode) -> JsonObject:
    """Return a patch that removes the on-demand taint, and the cordon and taints of a drain, scale-down or reclaim."""
    patch = undrain_patch(node)
    if node.spec.unschedulable and not has_foreign_cordon(node):
        patch["spec"] = {"unschedulable": None}
    return _with_taints(node, patch, _taints_without(node, _OWN_TAINTS | _AUTOSCALER_TAINTS))


def _with_lifecycle_taint(node: CoreNode, patch: JsonObject, taint: Taint) -> JsonObject:
    """Add the change that makes this the Node's last taint and its only lifecycle taint. Its time is ignored."""
    taints = [*_taints_without(node, _LIFECYCLE_TAINTS), taint]
    is_applied = [(t.key, t.effect) for t in taints] == [(t.key, t.effect) for t in node.spec.taints]
    return patch if is_applied else _with_taints(node, patch, taints)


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
    return _with_taints(node, patch, [*_taints_without(node, {taint.key}), taint])


def powered_on_patch(node: CoreNode) -> JsonObject:
    """Return a patch that removes the taint of `powered_off_patch`."""
    return _with_taints(node, {}, [taint for taint in node.spec.taints if not is_powered_off_taint(taint)])


def has_drain_changes(node: CoreNode | None) -> bool:
    """Return whether the Node has the operator's cordon, draining taint or exclusion label."""
    return node is not None and bool(undrain_patch(node))


def own_removals(node: CoreNode, patch: JsonObject, own_taints: Collection[tuple[str, str]]) -> JsonObject:
    """Return the parts of a patch that remove the operator's cordon, taints and records."""

    def is_own(taint: Taint) -> bool:
        if taint.key in _OWN_TAINTS or is_powered_off_taint(taint):
            return True
        return (taint.key, taint.effect) in own_taints and not reserved_keys.TAINTS.is_reserved(taint.key, taint.value)

    metadata = {
        field: {
            key: None for key, value in patch.get("metadata", {}).get(field, {}).items() if not value and key in keys
        }
        for field, keys in _ALWAYS_REMOVABLE.items()
    }
    requested: JsonObject = patch.get("spec", {})
    may_uncordon = not requested.get("unschedulable", True) and is_cordoned_by_operator(node)
    desired = {taint["key"] for taint in requested.get("taints", ())}
    kept = [
        taint for taint in node.spec.taints if "taints" not in requested or taint.key in desired or not is_own(taint)
    ]
    allowed = {"metadata": _without_empty(metadata), "spec": {"unschedulable": None} if may_uncordon else {}}
    return _with_taints(node, allowed, kept)


def slot_metadata(node: CoreNode, slot: Node, group: Group | None) -> JsonObject:
    """Return the changes for the configured labels and annotations, and for the labels that name the slot and pool."""
    if foreign_namespace(node, slot):
        return {}
    pool = node.metadata.labels.get(names.LABEL_GROUP, slot.group)  # Only `pool_change_patch` replaces this label.
    own = {names.LABEL_GROUP: pool, names.LABEL_NODE: slot.name, names.LABEL_NAMESPACE: slot.namespace}
    changes = metadata_changes(node, slot, group)
    missing = {key: value for key, value in own.items() if node.metadata.labels.get(key) != value}
    return _without_empty(changes | {"labels": changes.get("labels", {}) | missing})


def _merge_taints(current: list[Taint], desired: Iterable[Taint]) -> list[Taint]:
    """Add the desired taints. Each replaces a taint with the same key and effect but another value."""
    result = list(current)
    for taint in desired:
        matching = [existing for existing in result if (existing.key, existing.effect) == (taint.key, taint.effect)]
        if all(existing.value != taint.value for existing in matching):
            result = [*(existing for existing in result if existing not in matching), taint]
    return result
