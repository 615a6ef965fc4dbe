"""Interpret a Kubernetes node: whether its machine is on, and whether it can accept pods.

The readiness gate, the claim and the slot's status all use these functions, so they always agree.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import join_first
from homelab_api.v2alpha1 import PowerState

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode, Taint

KUBERNETES_TAINTS: Final = frozenset(
    {
        names.TAINT_NOT_READY,
        names.TAINT_UNREACHABLE,
        names.TAINT_NETWORK_UNAVAILABLE,
        names.TAINT_UNINITIALIZED,
    }
)
"""Taints with which Kubernetes keeps pods off a Ready node. They make it unusable whatever their `effect` is.

The memory, disk and PID pressure taints are left out. A new node can have them briefly while it unpacks images.
"""

_OWN_CORDON_VALUES: Final = frozenset({"drain", "reclaim", "schedule"})
"""The values of `ANNOTATION_CORDONED_BY` that the operator writes when it cordons a node."""
_MAX_LISTED_FINALIZERS: Final = 3
_MAX_QUOTED_LENGTH: Final = 128


def observed_power(node: CoreNode | None) -> PowerState:
    """Return ON if the node's Ready condition is True, and OFF otherwise or if there is no node."""
    return PowerState.ON if node and node.is_ready else PowerState.OFF


def is_cordoned_by_operator(node: CoreNode) -> bool:
    """Return whether the operator cordoned the node."""
    return node.spec.unschedulable and node.metadata.annotations.get(names.ANNOTATION_CORDONED_BY) in _OWN_CORDON_VALUES


def is_being_scaled_down(node: CoreNode) -> bool:
    """Return whether Cluster Autoscaler has tainted the node for deletion."""
    return any(taint.key == names.TAINT_TO_BE_DELETED and not is_powered_off_taint(taint) for taint in node.spec.taints)


def is_powered_off_taint(taint: Taint) -> bool:
    """Return whether this is the taint that the operator puts on a kept node while its machine is off."""
    return (taint.key, taint.value) == (names.TAINT_TO_BE_DELETED, names.POWERED_OFF_TAINT_VALUE)


def has_foreign_cordon(node: CoreNode) -> bool:
    """Return whether the node has a cordon that the readiness gate must not remove.

    Cluster Autoscaler cordons a node together with tainting it, and leaves both on a kept node. That cordon belongs to
    the finished scale-down. Taints are appended, so Kubernetes' `unschedulable` taint comes first only if the node was
    already cordoned.
    """
    if not node.spec.unschedulable or is_cordoned_by_operator(node):
        return False
    keys = [taint.key for taint in node.spec.taints]
    return not is_being_scaled_down(node) or names.TAINT_UNSCHEDULABLE in keys[: keys.index(names.TAINT_TO_BE_DELETED)]


def is_cordoned_by_talos(node: CoreNode | None) -> bool:
    """Return whether Talos has cordoned the node for a shutdown or an upgrade."""
    return node is not None and node.spec.unschedulable and names.ANNOTATION_TALOS_CORDONED in node.metadata.annotations


def has_lasting_cordon(node: CoreNode) -> bool:
    """Return whether the node has a foreign cordon that would outlast a boot.

    Talos removes its own cordon when it boots. Until then that cordon is foreign, because an upgrade may be running.
    """
    return has_foreign_cordon(node) and not is_cordoned_by_talos(node)


def is_excluded_by_operator(node: CoreNode) -> bool:
    """Return whether the operator has excluded the node from load balancers."""
    return node.metadata.labels.get(names.LABEL_EXCLUDE_FROM_BALANCERS) == names.OWN_EXCLUSION_VALUE


def labels_in_service(node: CoreNode) -> dict[str, str]:
    """Return the node's labels without the one that the operator adds for a drain."""
    labels = dict(node.metadata.labels)
    if is_excluded_by_operator(node):
        del labels[names.LABEL_EXCLUDE_FROM_BALANCERS]
    return labels


def describe_deletion(node: CoreNode) -> str | None:
    """Return a message that explains why a deleted node still exists, or None if it is not being deleted.

    Such a node is unusable. A starting kubelet reuses the existing object, and does not register a new one when the
    deletion completes.
    """
    return f"node {node.name} is being deleted: {describe_finalizers(node)}" if node.deleting else None


def describe_finalizers(node: CoreNode) -> str:
    """Return a message that lists the first few finalizers of a node."""
    finalizers = [sanitize_message(name, _MAX_QUOTED_LENGTH) for name in node.metadata.finalizers]
    return f"waiting for finalizers {join_first(finalizers, _MAX_LISTED_FINALIZERS)}"


def unusable_reason(
    node: CoreNode | None,
    readiness_taints: Sequence[Taint],
    *,
    ignore_own_cordon: bool = False,
) -> str | None:
    """Return why the node cannot accept pods, or None if it can.

    Args:
        node: The machine's node, or None if it is not registered.
        readiness_taints: The Group's `nodeReadinessTaints`. They are compared by key and effect, as in Kubernetes.
        ignore_own_cordon: Ignore a cordon set by the operator or by a scale-down. The readiness gate removes that
            cordon and then checks again.

    Returns:
        A message for conditions, events and `explain`, or None.
    """
    if node is None:
        return "the node is not registered"
    deletion_message = describe_deletion(node)
    if deletion_message is not None:
        return deletion_message
    ready = node.condition("Ready")
    if ready is None or ready.status != "True":
        detail = f"Ready is {ready.status}" if ready else "it reports no Ready condition"
        reason = sanitize_message(ready.reason, _MAX_QUOTED_LENGTH) if ready else ""
        if reason:
            detail += f" ({reason})"
        return f"node {node.name} is not ready: {detail}"
    taint_message = _describe_blocking_taints(node, readiness_taints)
    if taint_message is not None:
        return taint_message
    if node.spec.unschedulable and (has_foreign_cordon(node) or not ignore_own_cordon):
        return f"node {node.name} is cordoned {_describe_cordon_source(node)}"
    return None


def _describe_cordon_source(node: CoreNode) -> str:
    """Describe who cordoned the node. Cluster Autoscaler does so just before it releases the claim."""
    if is_cordoned_by_operator(node):
        return "by the operator"
    if not has_foreign_cordon(node):
        return "by Cluster Autoscaler for a scale-down"
    return "by a user or another controller" if has_lasting_cordon(node) else "by Talos"


def _describe_blocking_taints(node: CoreNode, readiness_taints: Sequence[Taint]) -> str | None:
    builtin = [f"{taint.key}:{taint.effect}" for taint in node.spec.taints if taint.key in KUBERNETES_TAINTS]
    if builtin:
        return f"node {node.name} has the Kubernetes taint {', '.join(builtin)}, which blocks pods"
    readiness_keys = {(taint.key, taint.effect) for taint in readiness_taints}
    remaining = [
        f"{taint.key}:{taint.effect}" for taint in node.spec.taints if (taint.key, taint.effect) in readiness_keys
    ]
    return f"node {node.name} still has the readiness taint {', '.join(remaining)}" if remaining else None


def is_usable(node: CoreNode | None, readiness_taints: Sequence[Taint]) -> bool:
    """Return whether the node exists, is Ready, and is not being deleted, cordoned or blocked by a taint."""
    return unusable_reason(node, readiness_taints) is None


def drain_taint_time(node: CoreNode) -> datetime | None:
    """Return the time of the operator's draining taint, or None."""
    taint = next((taint for taint in node.spec.taints if taint.key == names.TAINT_DRAINING), None)
    return taint.time_added if taint else None
