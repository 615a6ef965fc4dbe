"""Every mark that we set on or take off a corev1 Node. Only our own marks are ever removed (guarantee S7)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import is_control_plane
from homelab_api.core import CoreNode, Taint
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.claim.names import placeholder_id
from homelab_autoscaler.phase import cordon_is_ours
from homelab_autoscaler.runtime import ApiError, ConflictError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.runtime import Client

_AUTOSCALER_TAINTS: Final = frozenset({names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE})


def drain_started_at(node: CoreNode) -> datetime | None:
    """Since when we drain the node: the time of our taint."""
    taint = next((taint for taint in node.spec.taints if taint.key == names.TAINT_DRAINING), None)
    return taint.time_added if taint else None


def identity_patch(node: CoreNode, slot: Node, group: Group | None, provider_id: str) -> JsonObject:
    """What a node needs to be recognised: providerID if it has none, group and node labels. {} if all is there."""
    labels = _missing(node.metadata.labels, _labels(node, slot, group))
    patch: JsonObject = {"metadata": {"labels": labels}} if labels else {}
    if _ours_to_name(node, node.spec.taints):
        patch["spec"] = {"providerID": provider_id}
    return patch


def _ours_to_name(node: CoreNode, taints: Iterable[Taint]) -> bool:
    """Whether nobody else gives the node its providerID. It can be written once, and then never be changed.

    While a node waits for a cloud controller the name is that one's to give; until then the claim's own id answers.
    """
    return not node.spec.provider_id and all(taint.key != names.TAINT_UNINITIALIZED for taint in taints)


def bars_scale_down(claim: NodeClaim | None, *, scheduled: bool) -> bool:
    """Whether the autoscaler has to leave the machine alone: a person or a schedule wants it, used or not.

    Args:
        claim: the live claim of its slot.
        scheduled: a schedule wants the machine now, whoever claimed it.
    """
    return scheduled or (claim is not None and claim.spec.call in {Call.MANUAL, Call.SCHEDULE})


def scale_down_patch(node: CoreNode, *, wanted: bool) -> JsonObject:
    """Put the autoscaler's `scale-down-disabled` on a node, or take off the one that we put there; {} if all is so.

    One that somebody else put there is neither marked as ours nor taken off. Another value than `true` means nothing
    to the autoscaler: if the annotation is wanted it is written over.

    Args:
        node: as it was read.
        wanted: see `bars_scale_down`.
    """
    annotations = _scale_down(node, wanted=wanted)
    return {"metadata": {"annotations": annotations}} if annotations else {}


def _scale_down(node: CoreNode, *, wanted: bool) -> dict[str, str | None]:
    present = node.metadata.annotations
    theirs, ours = names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_OURS
    disabled = present.get(theirs) == "true"
    if wanted:
        return {} if disabled else {theirs: "true", ours: "true"}
    if ours not in present:
        return {}
    return {ours: None, theirs: None} if disabled else {ours: None}


def ready_patch(node: CoreNode, slot: Node, group: Group, claim: NodeClaim, *, scheduled: bool = False) -> JsonObject:
    """What turns a booted node into capacity of its pool. {} if it is all of that already.

    Our cordon and our draining taint go, a cordon of somebody else stays. Declared labels and taints come, the
    autoscaler's deletion taints of an earlier life and the slot's `taintsToRemove` go. Whether the autoscaler may take
    the machine away is said anew: `scheduled` is as for `bars_scale_down`.
    """
    patch: JsonObject = {}
    labels = _missing(node.metadata.labels, _labels(node, slot, group))
    annotations = _scale_down(node, wanted=bars_scale_down(claim, scheduled=scheduled))
    spec: JsonObject = {}
    if cordon_is_ours(node):
        spec["unschedulable"] = None
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        annotations[names.ANNOTATION_CORDONED_BY] = None
    taints = _ready_taints(node, slot, group)
    if taints != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in taints]
    if _ours_to_name(node, taints) and not _ours_to_name(node, node.spec.taints):
        spec["providerID"] = placeholder_id(claim)  # The taint that kept `identity_patch` from it goes by this write.
    if labels or annotations:
        patch["metadata"] = {
            **({"labels": labels} if labels else {}),
            **({"annotations": annotations} if annotations else {}),
        }
    if spec:
        patch["spec"] = spec
    return patch


def closed(node: CoreNode) -> bool:
    """Whether the scheduler puts nothing more there: it is cordoned, by whomever, or carries our draining taint."""
    return node.spec.unschedulable or any(taint.key == names.TAINT_DRAINING for taint in node.spec.taints)


def reopened(node: CoreNode) -> bool:
    """Whether somebody lifted the cordon of a drain: what else we wrote with it is still there."""
    marked = node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) == "drain"
    return not node.spec.unschedulable and (marked or drain_started_at(node) is not None)


def drain_patch(node: CoreNode, since: datetime) -> JsonObject:
    """Cordon (ours only if the node was schedulable) and our draining taint; {} if both are there.

    The taint tells people since when the node is drained. One with a later time bears that of a clock that was wrong,
    and is written anew.
    """
    spec: JsonObject = {}
    patch: JsonObject = {}
    if not node.spec.unschedulable:
        spec["unschedulable"] = True
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}}
    started = drain_started_at(node)
    if started is None or started > since:
        others = [taint for taint in node.spec.taints if taint.key != names.TAINT_DRAINING]
        ours = {
            "key": names.TAINT_DRAINING,
            "effect": "NoSchedule",
            "timeAdded": format_time(since.replace(microsecond=0)),
        }
        spec["taints"] = [*(taint.to_json() for taint in others), ours]
    return {**patch, "spec": spec} if spec else {}


def drain_patches(node: CoreNode, since: datetime) -> list[JsonObject]:
    """`drain_patch`, and what to try where it is refused: the cordon alone, the taint alone. One of them is enough."""
    patch = drain_patch(node, since)
    spec = patch.get("spec", {})
    if not {"unschedulable", "taints"} <= spec.keys():
        return [patch]
    cordon = {**patch, "spec": {"unschedulable": spec["unschedulable"]}}
    return [patch, cordon, {"spec": {"taints": spec["taints"]}}]


def undrain_patch(node: CoreNode) -> JsonObject:
    """Take back what `drain_patch` did; {} if nothing of it is there."""
    patch: JsonObject = {}
    spec: JsonObject = {}
    if cordon_is_ours(node):
        spec["unschedulable"] = None
    if names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: None}}
    others = [taint for taint in node.spec.taints if taint.key != names.TAINT_DRAINING]
    if others != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in others]
    return {**patch, **({"spec": spec} if spec else {})}


def reclaim_patch(node: CoreNode, effect: str) -> JsonObject:
    """Close a node whose machine is its owner's: cordon and taint; {} if both are there.

    What a drain of ours put there becomes a mark of this: the machine is not on its way off any more. A taint that
    already drives pods away stays: whoever repeats an earlier step would undo a later one, time and again.
    """
    patch: JsonObject = {}
    spec: JsonObject = {}
    if not node.spec.unschedulable:
        spec["unschedulable"] = True
    ours = not node.spec.unschedulable or cordon_is_ours(node)
    if ours and node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) != "reclaim":
        patch["metadata"] = {"annotations": {names.ANNOTATION_CORDONED_BY: "reclaim"}}
    drives_away = any((taint.key, taint.effect) == (names.TAINT_RECLAIMED, "NoExecute") for taint in node.spec.taints)
    wanted = Taint(key=names.TAINT_RECLAIMED, effect="NoExecute" if drives_away else effect)
    taints = [*_without_owners(node), wanted]
    if [(taint.key, taint.effect) for taint in taints] != [(taint.key, taint.effect) for taint in node.spec.taints]:
        spec["taints"] = [taint.to_json() for taint in taints]
    return {**patch, **({"spec": spec} if spec else {})}


def returning_patch(node: CoreNode) -> JsonObject:
    """A machine that was given back keeps its cordon, and its pods are not chased any more; {} if that is so."""
    kept = _without_owners(node)
    taints = [*kept, Taint(key=names.TAINT_RETURNING, effect="NoSchedule")]
    if len(kept) + 1 == len(node.spec.taints) and node.spec.taints[-1].key == names.TAINT_RETURNING:
        return {}
    return {"spec": {"taints": [taint.to_json() for taint in taints]}}


def freed_patch(node: CoreNode) -> JsonObject:
    """Take off everything that a drain or a reclaim of ours put on a node; {} if nothing of it is there."""
    patch = undrain_patch(node)
    taints = _without_owners(node)
    if taints != node.spec.taints:
        patch = {**patch, "spec": {**patch.get("spec", {}), "taints": [taint.to_json() for taint in taints]}}
    return patch


def _without_owners(node: CoreNode) -> list[Taint]:
    ours = {names.TAINT_DRAINING, names.TAINT_RECLAIMED, names.TAINT_RETURNING}
    return [taint for taint in node.spec.taints if taint.key not in ours]


def marked_by_drain(node: CoreNode | None) -> bool:
    """Whether the node carries anything that a drain of ours put on it."""
    return node is not None and bool(undrain_patch(node))


class NodeMarks:
    """Writes marks, bound to the node as it was read: taints are one list, and other people write it too."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def apply(self, node: CoreNode, patch: JsonObject) -> CoreNode:
        """Apply one of the patches above; the node as it is when there is nothing to write.

        Raises:
            ConflictError: the node changed since it was read: read again, decide again.
        """
        if not patch:
            return node
        metadata = {**patch.get("metadata", {}), "resourceVersion": node.metadata.resource_version}
        return self._client.patch(CoreNode, node.name, None, MergePatch({**patch, "metadata": metadata}))

    def attempt(self, node: CoreNode, patch: JsonObject) -> tuple[CoreNode, ApiError | None]:
        """As `apply`, for writes that no operation may hang on: a refusal is an answer here.

        Returns:
            The node as it is now, and why it was not written: the server's answer.

        Raises:
            ConflictError: see `apply`.
            NotFoundError: the node is gone.
            TransportError: there was no answer.
        """
        try:
            return self.apply(node, patch), None
        except (ConflictError, NotFoundError):
            raise
        except ApiError as error:
            if not error.status:
                raise
            return node, error

    def reopen(self, name: str) -> ApiError | None:
        """Take our cordon and draining taint off a node as it is now; why that was refused, None if it was not."""
        try:
            node = self._client.get(CoreNode, name)
            return self.attempt(node, undrain_patch(node))[1]
        except (NotFoundError, ConflictError):
            return None

    def may_forget(self, node: CoreNode, slot: Node, group: Group | None) -> bool:
        """Whether the node of a machine that is confirmed off is ours to delete: slot, group and role allow it."""
        kept = is_control_plane(node) or slot.keeps_node(group) or foreign_namespace(node, slot)
        return group is not None and not kept

    def forget(self, node: CoreNode, slot: Node, group: Group | None) -> None:
        """Delete the node object of a machine that is confirmed off, if the group wants that and the role allows it.

        A node that stays behind counts as unready for the autoscaler, and comes back old, tainted and cordoned.

        Raises:
            ConflictError: see `delete`.
        """
        if not node.marked and self.may_forget(node, slot, group):
            self.delete(node)

    def delete(self, node: CoreNode) -> None:
        """Ask for the end of the node object of a machine that is off, as it was read and in no other state.

        An accepted delete is not a deletion: with finalizers of others the object stays until they are gone.

        A kubelet takes the old object over when its machine comes back, and does not make it again when it is
        deleted: the machine would stay on, and nothing would show it.

        Raises:
            ConflictError: the node changed since it was read, or another one has its name: its machine may be back.
        """
        try:
            self._client.delete(CoreNode, node.name, uid=node.uid, resource_version=node.metadata.resource_version)
        except NotFoundError:
            return


def foreign_namespace(node: CoreNode | None, slot: Node) -> str:
    """The other namespace whose slot has the node, which may be another installation's; "" if there is none."""
    said = node.metadata.labels.get(names.LABEL_NAMESPACE, "") if node is not None else ""
    return "" if said == slot.namespace else said


def _labels(node: CoreNode, slot: Node, group: Group | None) -> dict[str, str]:
    if foreign_namespace(node, slot):
        return {}
    declared = {**(group.spec.node_labels if group else {}), **slot.spec.node_labels}
    return {
        **declared,
        names.LABEL_GROUP: slot.group,
        names.LABEL_NODE: slot.name,
        names.LABEL_NAMESPACE: slot.namespace,
    }


def _missing(present: dict[str, str], wanted: dict[str, str]) -> dict[str, str]:
    return {key: value for key, value in wanted.items() if present.get(key) != value}


def _ready_taints(node: CoreNode, slot: Node, group: Group) -> list[Taint]:
    gone = _AUTOSCALER_TAINTS | {names.TAINT_DRAINING, names.TAINT_RETURNING}
    removed = {(taint.key, taint.effect) for taint in slot.spec.taints_to_remove}
    kept = [taint for taint in node.spec.taints if taint.key not in gone and (taint.key, taint.effect) not in removed]
    return _with(kept, [*group.spec.node_taints, *slot.spec.node_taints])


def _with(present: list[Taint], wanted: Iterable[Taint]) -> list[Taint]:
    result = list(present)
    for taint in wanted:
        if not any((own.key, own.effect, own.value) == (taint.key, taint.effect, taint.value) for own in result):
            result = [own for own in result if (own.key, own.effect) != (taint.key, taint.effect)] + [taint]
    return result
