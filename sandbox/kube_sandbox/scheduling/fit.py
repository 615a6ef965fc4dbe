"""Pure functions that decide whether a pod fits on a node and pick the best node.

The checks cover cordoning, taints, node selectors, required node affinity and resource requests.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from fractions import Fraction
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects, taints
from kube_sandbox.apimachinery.quantity import parse_quantity

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject

Resources = dict[str, Fraction]

_PODS: Final = "pods"


def pod_requests(pod: JsonObject) -> Resources:
    """Return a pod's effective resource requests, including a `pods` count of 1.

    For each resource this is the sum over the containers or the largest init container request, whichever is greater,
    plus the pod overhead.
    """
    spec = objects.spec(pod)
    total: Counter[str] = Counter()
    for container in spec.get("containers") or []:
        for name, value in _container_requests(container).items():
            total[name] += value  # type: ignore[assignment]
    requests: Resources = {name: Fraction(value) for name, value in total.items()}
    for container in spec.get("initContainers") or []:
        for name, value in _container_requests(container).items():
            requests[name] = max(requests.get(name, Fraction(0)), value)
    for name, text in (spec.get("overhead") or {}).items():
        requests[name] = requests.get(name, Fraction(0)) + parse_quantity(text)
    return {**requests, _PODS: Fraction(1)}


def _container_requests(container: JsonObject) -> Resources:
    resources = container.get("resources") or {}
    # A limit without a request acts as the request. The API server sets this default, but callers may pass a pod that
    # was never stored there.
    quantities = {**(resources.get("limits") or {}), **(resources.get("requests") or {})}
    return {name: parse_quantity(text) for name, text in quantities.items()}


@dataclass(frozen=True)
class NodeState:
    """A node and the resources in use on it.

    Attributes:
        node: The Node object.
        used: The total requests of the unfinished pods that are bound to the node.
    """

    node: JsonObject
    used: Resources = field(default_factory=dict)

    @property
    def allocatable(self) -> Resources:
        """The resources available to pods. Falls back to the capacity for resources without an allocatable value."""
        status = objects.status(self.node)
        quantities = {**(status.get("capacity") or {}), **(status.get("allocatable") or {})}
        return {name: parse_quantity(text) for name, text in quantities.items()}

    def with_pod(self, requests: Resources) -> NodeState:
        """Return the state after binding a pod with these requests."""
        names = {*self.used, *requests}
        zero = Fraction(0)
        return NodeState(self.node, {name: self.used.get(name, zero) + requests.get(name, zero) for name in names})

    def free_fraction(self) -> Fraction:
        """Return the free fraction of CPU or memory, whichever is smaller. Higher is better for a new pod."""
        fractions = []
        for name in ("cpu", "memory"):
            total = self.allocatable.get(name, Fraction(0))
            if total > 0:
                fractions.append((total - self.used.get(name, Fraction(0))) / total)
        return min(fractions, default=Fraction(0))


def node_state(node: JsonObject, pods: Iterable[JsonObject]) -> NodeState:
    """Return the state of a node that runs these pods. Finished pods use no resources."""
    state = NodeState(node)
    for pod in pods:
        if not objects.is_finished_pod(pod):
            state = state.with_pod(pod_requests(pod))
    return state


def unfit_reasons(pod: JsonObject, state: NodeState) -> list[str]:
    """Return why the pod cannot run on the node, in kube-scheduler's wording. An empty list means that it fits."""
    node = state.node
    tolerations = taints.tolerations_of(pod)
    # A pod may run on a cordoned node if it tolerates this taint, even if the node does not have the taint yet.
    cordon = {"key": taints.UNSCHEDULABLE, "effect": "NoSchedule"}
    if objects.spec(node).get("unschedulable") and taints.first_untolerated([cordon], tolerations, {"NoSchedule"}):
        return ["node(s) were unschedulable"]
    blocking = taints.first_untolerated(taints.taints_of(node), tolerations, {"NoSchedule", "NoExecute"})
    if blocking is not None:
        value = f": {blocking['value']}" if blocking.get("value") else ": "
        return [f"node(s) had untolerated taint {{{blocking['key']}{value}}}"]
    if not _matches_node_affinity(pod, node):
        return ["node(s) didn't match Pod's node affinity/selector"]
    allocatable = state.allocatable
    reasons = []
    for name, requested in sorted(pod_requests(pod).items()):
        if requested > 0 and state.used.get(name, Fraction(0)) + requested > allocatable.get(name, Fraction(0)):
            reasons.append("Too many pods" if name == _PODS else f"Insufficient {name}")
    return reasons


def _matches_node_affinity(pod: JsonObject, node: JsonObject) -> bool:
    spec = objects.spec(pod)
    labels = objects.labels(node)
    node_selector: dict[str, str] = spec.get("nodeSelector") or {}
    if any(labels.get(name) != value for name, value in node_selector.items()):
        return False
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    if required is None:
        return True
    # Terms are ORed, and the requirements within a term are ANDed. An empty term matches nothing.
    return any(_term_matches(term, node, labels) for term in required.get("nodeSelectorTerms") or [])


def _term_matches(term: JsonObject, node: JsonObject, labels: dict[str, str]) -> bool:
    expressions = term.get("matchExpressions") or []
    fields = term.get("matchFields") or []
    if not expressions and not fields:
        return False
    return all(objects.matches_requirement(item, labels) for item in expressions) and all(
        objects.matches_requirement(item, {"metadata.name": objects.name(node)}) for item in fields
    )


def select_node(pod: JsonObject, states: Iterable[NodeState]) -> tuple[NodeState | None, str]:
    """Select a node for a pod.

    The fitting node with the largest free fraction wins. Ties are broken by name, so the result is deterministic.

    Returns:
        The node's state and an empty string, or None and a message such as `0/3 nodes are available: 3 Insufficient
        cpu.`
    """
    fitting: list[NodeState] = []
    reasons: Counter[str] = Counter()
    count = 0
    for state in states:
        count += 1
        node_reasons = unfit_reasons(pod, state)
        reasons.update(node_reasons)
        if not node_reasons:
            fitting.append(state)
    if fitting:
        return min(fitting, key=lambda state: (-state.free_fraction(), objects.name(state.node))), ""
    if count == 0:
        return None, "no nodes available to schedule pods"
    summary = ", ".join(sorted(f"{node_count} {reason}" for reason, node_count in reasons.items()))
    return None, f"0/{count} nodes are available: {summary}."
