"""Pure functions that decide whether a pod fits on a node and pick the best node.

The checks cover cordoning, taints, node selectors, required node affinity, host ports, resource requests, the node
affinity of volumes, and required pod affinity and anti-affinity within a namespace.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from fractions import Fraction
from typing import TYPE_CHECKING, Any, Final

from kube_sandbox.apimachinery import objects, taints
from kube_sandbox.apimachinery.quantity import parse_quantity

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from kube_sandbox.apimachinery.types import JsonObject

Resources = dict[str, Fraction]

_PODS: Final = "pods"


def pod_requests(pod: JsonObject) -> Resources:
    """Return a pod's effective resource requests, including a `pods` count of 1.

    For each resource this is the peak over the pod's life, or the pod-level request if there is one, plus the overhead.
    """
    spec = objects.spec(pod)
    running: Resources = {}
    peaks = []
    for container in spec.get("initContainers") or []:
        peaks.append(_add(running, _container_requests(container)))
        if container.get("restartPolicy") == "Always":  # A sidecar keeps running.
            running = peaks[-1]
    for container in spec.get("containers") or []:
        running = _add(running, _container_requests(container))
    peaks.append(running)
    requests = {name: max(peak.get(name, Fraction(0)) for peak in peaks) for name in set().union(*peaks)}
    requests |= _parse_all((spec.get("resources") or {}).get("requests") or {})
    return _add(requests, _parse_all({**(spec.get("overhead") or {}), _PODS: "1"}))


def _add(first: Resources, second: Resources) -> Resources:
    return first | {name: first.get(name, Fraction(0)) + value for name, value in second.items()}


def _parse_all(quantities: JsonObject) -> Resources:
    return {name: parse_quantity(text) for name, text in quantities.items()}


def _container_requests(container: JsonObject) -> Resources:
    resources = container.get("resources") or {}
    # A limit without a request acts as the request. The API server sets this default, but callers may pass a pod that
    # was never stored there.
    return _parse_all({**(resources.get("limits") or {}), **(resources.get("requests") or {})})


@dataclass(frozen=True)
class NodeState:
    """A node and the resources in use on it.

    Attributes:
        node: The Node object.
        used: The total requests of the unfinished pods that are bound to the node.
        pods: Those pods.
    """

    node: JsonObject
    used: Resources = field(default_factory=dict)
    pods: tuple[JsonObject, ...] = ()

    @property
    def allocatable(self) -> Resources:
        """The resources available to pods. Falls back to the capacity for resources without an allocatable value."""
        status = objects.status(self.node)
        return _parse_all({**(status.get("capacity") or {}), **(status.get("allocatable") or {})})

    def with_pod(self, pod: JsonObject) -> NodeState:
        """Return the state after binding a pod."""
        return NodeState(self.node, _add(self.used, pod_requests(pod)), (*self.pods, pod))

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
            state = state.with_pod(pod)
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
    if (ports := _host_ports(pod)) and any(ports & _host_ports(other) for other in state.pods):
        return ["node(s) didn't have free ports for the requested pod ports"]
    allocatable = state.allocatable
    reasons = []
    for name, requested in sorted(pod_requests(pod).items()):
        if requested > 0 and state.used.get(name, Fraction(0)) + requested > allocatable.get(name, Fraction(0)):
            reasons.append("Too many pods" if name == _PODS else f"Insufficient {name}")
    return reasons


def _host_ports(pod: JsonObject) -> set[tuple[int, str]]:
    """Return the number and protocol of each host port. Addresses are not compared."""
    ports = (port for container in objects.spec(pod).get("containers") or [] for port in container.get("ports") or [])
    return {(port["hostPort"], port.get("protocol", "TCP")) for port in ports if port.get("hostPort")}


def _volume_reasons(volumes: Iterable[JsonObject], node: JsonObject) -> list[str]:
    selectors = ((objects.spec(volume).get("nodeAffinity") or {}).get("required") for volume in volumes)
    if all(_selects(selector, node) for selector in selectors):
        return []
    return ["node(s) didn't match PersistentVolume's node affinity"]


def _pod_affinity_reasons(pod: JsonObject, node: JsonObject, states: Sequence[NodeState]) -> list[str]:
    def is_met(term: JsonObject) -> bool:
        key, labels = term["topologyKey"], objects.labels(node)
        nearby = (state for state in states if key in labels and objects.labels(state.node).get(key) == labels[key])
        return any(is_selected(term, other) for state in nearby for other in state.pods)

    def is_selected(term: JsonObject, other: JsonObject) -> bool:
        is_same_namespace = objects.namespace(other) == objects.namespace(pod)
        return is_same_namespace and objects.selector_matches(term.get("labelSelector"), objects.labels(other))

    def is_first_of_its_group(term: JsonObject) -> bool:
        return is_selected(term, pod) and not any(is_selected(term, other) for state in states for other in state.pods)

    if not all(is_met(term) or is_first_of_its_group(term) for term in _required(pod, "podAffinity") or []):
        return ["node(s) didn't match pod affinity rules"]
    if any(map(is_met, _required(pod, "podAntiAffinity") or [])):
        return ["node(s) didn't match pod anti-affinity rules"]
    return []


def _required(pod: JsonObject, kind: str) -> Any:
    affinity = (objects.spec(pod).get("affinity") or {}).get(kind) or {}
    return affinity.get("requiredDuringSchedulingIgnoredDuringExecution")


def _matches_node_affinity(pod: JsonObject, node: JsonObject) -> bool:
    spec = objects.spec(pod)
    labels = objects.labels(node)
    node_selector: dict[str, str] = spec.get("nodeSelector") or {}
    if any(labels.get(name) != value for name, value in node_selector.items()):
        return False
    return _selects(_required(pod, "nodeAffinity"), node)


def _selects(required: JsonObject | None, node: JsonObject) -> bool:
    if required is None:
        return True
    labels = objects.labels(node)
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


def select_node(
    pod: JsonObject, states: Sequence[NodeState], volumes: Sequence[JsonObject] = ()
) -> tuple[NodeState | None, str]:
    """Select a node for a pod that uses these PersistentVolumes.

    The fitting node with the largest free fraction wins. Ties are broken by name, so the result is deterministic.

    Returns:
        The node's state and an empty string, or None and a message such as `0/3 nodes are available: 3 Insufficient
        cpu.`
    """
    fitting: list[NodeState] = []
    reasons: Counter[str] = Counter()
    for state in states:
        node_reasons = (
            unfit_reasons(pod, state)
            or _volume_reasons(volumes, state.node)
            or _pod_affinity_reasons(pod, state.node, states)
        )
        reasons.update(node_reasons)
        if not node_reasons:
            fitting.append(state)
    if fitting:
        return min(fitting, key=lambda state: (-state.free_fraction(), objects.name(state.node))), ""
    if not states:
        return None, "no nodes available to schedule pods"
    summary = ", ".join(sorted(f"{node_count} {reason}" for reason, node_count in reasons.items()))
    return None, f"0/{len(states)} nodes are available: {summary}."
