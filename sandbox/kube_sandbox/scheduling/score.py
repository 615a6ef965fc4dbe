"""Ranks nodes like four score plugins of the default profile of kube-scheduler 1.34.

They are NodeResourcesFit (least allocated), NodeResourcesBalancedAllocation, TaintToleration and InterPodAffinity.
Each gives 0 to 100 points. See https://kubernetes.io/docs/reference/scheduling/config/#scheduling-plugins.
"""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import taints
from kube_sandbox.scheduling.nodes import footprint

if TYPE_CHECKING:
    from collections.abc import Sequence

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.scheduling.nodes import NodeState, Resources

_MAX_SCORE: Final = 100
_TAINT_WEIGHT: Final = 3
_AFFINITY_WEIGHT: Final = 2
_SCORED_RESOURCES: Final = ("cpu", "memory")


def highest_ranked(pod: JsonObject, fitting: Sequence[NodeState], penalties: Sequence[int]) -> list[NodeState]:
    """Return the fitting nodes with the highest score. `penalties` has each one's weight of preferred anti-affinity."""
    requests, scored = footprint(pod)
    counts = [_count_untolerated(pod, state.node) for state in fitting]
    most = max([1, *counts])
    worst = max(penalties, default=0)
    span = max(worst - min(penalties, default=0), 1)
    scores = [
        _least_allocated(scored, state)
        + _balanced_allocation(requests, state)
        + _TAINT_WEIGHT * (_MAX_SCORE - _MAX_SCORE * count // most)
        + _AFFINITY_WEIGHT * int(_MAX_SCORE * ((worst - penalty) / span))
        for state, count, penalty in zip(fitting, counts, penalties, strict=True)
    ]
    highest = max(scores, default=0)
    return [state for state, score in zip(fitting, scores, strict=True) if score == highest]


def _count_untolerated(pod: JsonObject, node: JsonObject) -> int:
    tolerations = taints.tolerations_of(pod)
    found = (taints.first_untolerated([taint], tolerations, {"PreferNoSchedule"}) for taint in taints.taints_of(node))
    return sum(taint is not None for taint in found)


def _least_allocated(requests: Resources, state: NodeState) -> int:
    scores = [_MAX_SCORE * (total - used) // total for used, total in _usage(requests, state.scored, state)]
    return sum(scores) // max(len(scores), 1)


def _balanced_allocation(requests: Resources, state: NodeState) -> int:
    if not any(requests.get(name) for name in _SCORED_RESOURCES):
        return 0  # The plugin skips such pods, because it would send all of them to the same node.
    shares = [used / total for used, total in _usage(requests, state.used, state)] or [0]
    return int((1 - (max(shares) - min(shares)) / 2) * _MAX_SCORE)


def _usage(requests: Resources, used: Resources, state: NodeState) -> list[tuple[int, int]]:
    """Return the amount in use after binding the pod, and the allocatable amount, of CPU and of memory."""
    totals = ((name, state.allocatable.get(name, 0)) for name in _SCORED_RESOURCES)
    return [(min(used.get(name, 0) + requests.get(name, 0), total), total) for name, total in totals if total > 0]
