"""Matches tolerations against taints, for the scheduler and for taint-based eviction."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject

NOT_READY: Final = "node.kubernetes.io/not-ready"
UNREACHABLE: Final = "node.kubernetes.io/unreachable"
UNSCHEDULABLE: Final = "node.kubernetes.io/unschedulable"
CONDITION_TAINTS: Final = {
    "MemoryPressure": "node.kubernetes.io/memory-pressure",
    "DiskPressure": "node.kubernetes.io/disk-pressure",
    "PIDPressure": "node.kubernetes.io/pid-pressure",
    "NetworkUnavailable": "node.kubernetes.io/network-unavailable",
}


def taints_of(node: JsonObject) -> list[JsonObject]:
    """Return a node's `spec.taints`."""
    node_taints: list[JsonObject] = objects.spec(node).get("taints") or []
    return node_taints


def tolerations_of(pod: JsonObject) -> list[JsonObject]:
    """Return a pod's `spec.tolerations`."""
    tolerations: list[JsonObject] = objects.spec(pod).get("tolerations") or []
    return tolerations


def tolerates(toleration: JsonObject, taint: JsonObject) -> bool:
    """Return whether a toleration matches a taint.

    An empty key with the operator Exists matches every key. An empty effect matches every effect.
    """
    effect = toleration.get("effect")
    if effect and effect != taint.get("effect"):
        return False
    key = toleration.get("key")
    if key and key != taint.get("key"):
        return False
    match toleration.get("operator") or "Equal":
        case "Exists":
            return True
        case "Equal":
            return bool(key) and (toleration.get("value") or "") == (taint.get("value") or "")
        case _:
            return False


def first_untolerated(
    taints: Iterable[JsonObject], tolerations: list[JsonObject], effects: set[str]
) -> JsonObject | None:
    """Return the first taint with one of the given effects that is not tolerated, or None."""
    for taint in taints:
        if taint.get("effect") in effects and not any(tolerates(item, taint) for item in tolerations):
            return taint
    return None


def toleration_seconds(taints: list[JsonObject], tolerations: list[JsonObject]) -> float | None:
    """Return how many seconds a pod may stay on a node with these NoExecute taints.

    Returns:
        0 if any taint is not tolerated. Otherwise the smallest `tolerationSeconds` of the matching tolerations, or None
        if there is no limit.
    """
    shortest: float | None = None
    for taint in taints:
        if taint.get("effect") != "NoExecute":
            continue
        matching = [item for item in tolerations if tolerates(item, taint)]
        if not matching:
            return 0.0
        for item in matching:
            seconds = item.get("tolerationSeconds")
            if seconds is not None:
                bounded = max(float(seconds), 0.0)
                shortest = bounded if shortest is None else min(shortest, bounded)
    return shortest
