"""Pure functions that decide on which nodes a pod fits, and select one of them.

The checks cover cordoning, taints, node selectors, required node affinity, host ports, resource requests, the node
affinity of volumes, required topology spread, and required pod affinity and anti-affinity.
"""

from collections import Counter
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery import objects, taints
from kube_sandbox.scheduling.nodes import PODS, footprint
from kube_sandbox.scheduling.score import highest_ranked

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.scheduling.nodes import NodeState


def unfit_reasons(pod: JsonObject, state: NodeState) -> list[str]:
    """Return why the pod cannot run on the node, in kube-scheduler's wording. An empty list means that it fits."""
    node = state.node
    tolerations = taints.tolerations_of(pod)
    # A pod may run on a cordoned node if it tolerates this taint, even if the node does not have the taint yet.
    cordon = {"key": taints.UNSCHEDULABLE, "effect": "NoSchedule"}
    if objects.spec(node).get("unschedulable") and taints.first_untolerated([cordon], tolerations, {"NoSchedule"}):
        return ["node(s) were unschedulable"]
    blocking = _blocking_taint(pod, node)
    if blocking is not None:
        value = f": {blocking['value']}" if blocking.get("value") else ": "
        return [f"node(s) had untolerated taint {{{blocking['key']}{value}}}"]
    if not matches_node_affinity(pod, node):
        return ["node(s) didn't match Pod's node affinity/selector"]
    if (ports := _host_ports(pod)) and any(ports & _host_ports(other) for other in state.pods):
        return ["node(s) didn't have free ports for the requested pod ports"]
    allocatable = state.allocatable
    reasons = []
    for name, requested in sorted(footprint(pod).requests.items()):
        if requested > 0 and state.used.get(name, 0) + requested > allocatable.get(name, 0):
            reasons.append("Too many pods" if name == PODS else f"Insufficient {name}")
    return reasons


def _blocking_taint(pod: JsonObject, node: JsonObject) -> JsonObject | None:
    return taints.first_untolerated(taints.taints_of(node), taints.tolerations_of(pod), {"NoSchedule", "NoExecute"})


def _host_ports(pod: JsonObject) -> set[tuple[int, str]]:
    """Return the number and protocol of each host port. Addresses are not compared."""
    ports = (port for container in objects.spec(pod).get("containers") or [] for port in container.get("ports") or [])
    return {(port["hostPort"], port.get("protocol", "TCP")) for port in ports if port.get("hostPort")}


def _volume_reasons(volumes: Iterable[JsonObject], node: JsonObject) -> list[str]:
    selectors = ((objects.spec(volume).get("nodeAffinity") or {}).get("required") for volume in volumes)
    if all(_selects(selector, node) for selector in selectors):
        return []
    return ["node(s) didn't match PersistentVolume's node affinity"]


def _spread_reasons(pod: JsonObject, node: JsonObject, states: Sequence[NodeState]) -> list[str]:
    constraints = objects.spec(pod).get("topologySpreadConstraints") or []
    constraints = [entry for entry in constraints if entry["whenUnsatisfiable"] == "DoNotSchedule"]
    keys, labels = {entry["topologyKey"] for entry in constraints}, objects.labels(node)
    if not keys <= labels.keys():
        return ["node(s) didn't match pod topology spread constraints (missing required label)"]
    for constraint in constraints:
        key = constraint["topologyKey"]
        counts: Counter[str] = Counter()
        for state in states:
            if keys <= objects.labels(state.node).keys() and _is_counted_for_spread(constraint, pod, state.node):
                counts[objects.labels(state.node)[key]] += sum(_is_peer(constraint, pod, item) for item in state.pods)
        fewest = min(counts.values()) if len(counts) >= (constraint.get("minDomains") or 1) else 0
        if counts[labels[key]] + _is_peer(constraint, pod, pod) - fewest > constraint["maxSkew"]:
            return ["node(s) didn't match pod topology spread constraints"]
    return []


def _is_counted_for_spread(constraint: JsonObject, pod: JsonObject, node: JsonObject) -> bool:
    if constraint.get("nodeAffinityPolicy") != "Ignore" and not matches_node_affinity(pod, node):
        return False
    return constraint.get("nodeTaintsPolicy") != "Honor" or _blocking_taint(pod, node) is None


def _is_peer(constraint: JsonObject, pod: JsonObject, other: JsonObject) -> bool:
    """Return whether `other` counts towards the pod's spread. Unlike anti-affinity, spread ignores terminating pods."""
    return _term_selects(constraint, pod, other) and not objects.is_deleting(other)


def _pod_affinity_reasons(pod: JsonObject, node: JsonObject, states: Sequence[NodeState]) -> list[str]:
    def in_same_domain(term: JsonObject) -> Iterator[NodeState]:
        return (state for state in states if _share_domain(term, node, state.node))

    def is_met(term: JsonObject, among: Iterable[NodeState]) -> bool:
        return any(_term_selects(term, pod, other) for state in among for other in state.pods)

    for term in _required(pod, "podAffinity") or []:
        is_first_of_its_group = _term_selects(term, pod, pod) and not is_met(term, states)
        if not is_first_of_its_group and not is_met(term, in_same_domain(term)):
            return ["node(s) didn't match pod affinity rules"]
    if any(is_met(term, in_same_domain(term)) for term in _required(pod, "podAntiAffinity") or []):
        return ["node(s) didn't match pod anti-affinity rules"]
    for state in states:
        for other in state.pods_with_affinity:
            for term in _required(other, "podAntiAffinity") or []:
                if _share_domain(term, node, state.node) and _term_selects(term, other, pod):
                    return ["node(s) didn't satisfy existing pods anti-affinity rules"]
    return []


def _share_domain(term: JsonObject, first: JsonObject, second: JsonObject) -> bool:
    value = objects.labels(first).get(term["topologyKey"])
    return value is not None and value == objects.labels(second).get(term["topologyKey"])


def _term_selects(term: JsonObject, owner: JsonObject, other: JsonObject) -> bool:
    """Return whether an affinity term or a spread constraint of the pod `owner` selects the pod `other`."""
    if objects.namespace(other) not in (term.get("namespaces") or [objects.namespace(owner)]):
        return False
    own, labels = objects.labels(owner), objects.labels(other)
    return objects.selector_matches(term.get("labelSelector"), labels) and all(
        labels.get(key) == own[key] for key in term.get("matchLabelKeys") or [] if key in own
    )


def _required(pod: JsonObject, kind: str) -> Any:
    affinity = (objects.spec(pod).get("affinity") or {}).get(kind) or {}
    return affinity.get("requiredDuringSchedulingIgnoredDuringExecution")


def matches_node_affinity(pod: JsonObject, node: JsonObject) -> bool:
    """Return whether the pod's node selector and required node affinity match the node."""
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


def filter_nodes(
    pod: JsonObject, states: Sequence[NodeState], volumes: Sequence[JsonObject] = ()
) -> tuple[list[NodeState], Counter[str]]:
    """Return the nodes that fit a pod with these PersistentVolumes, and how many nodes each reason excluded."""
    fitting: list[NodeState] = []
    reasons: Counter[str] = Counter()
    for state in states:
        node_reasons = (
            unfit_reasons(pod, state)
            or _volume_reasons(volumes, state.node)
            or _spread_reasons(pod, state.node, states)
            or _pod_affinity_reasons(pod, state.node, states)
        )
        reasons.update(node_reasons)
        if not node_reasons:
            fitting.append(state)
    return fitting, reasons


def best_nodes(pod: JsonObject, fitting: Sequence[NodeState], states: Sequence[NodeState]) -> list[NodeState]:
    """Return those of the fitting nodes that have the highest score. `states` has all nodes."""
    conflicts = [
        (entry["weight"], entry["podAffinityTerm"], state.node)
        for state in states
        for other in (state.pods if _preferred_anti_affinity(pod) else state.pods_with_affinity)
        for owner, target in ((pod, other), (other, pod))
        for entry in _preferred_anti_affinity(owner)
        if _term_selects(entry["podAffinityTerm"], owner, target)
    ]
    penalties = [
        sum(weight for weight, term, node in conflicts if _share_domain(term, node, state.node)) for state in fitting
    ]
    return highest_ranked(pod, fitting, penalties)


def _preferred_anti_affinity(pod: JsonObject) -> list[JsonObject]:
    affinity = (objects.spec(pod).get("affinity") or {}).get("podAntiAffinity") or {}
    return affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or []


def select_node(
    pod: JsonObject, states: Sequence[NodeState], volumes: Sequence[JsonObject] = ()
) -> tuple[NodeState | None, str]:
    """Select a node for a pod that uses these PersistentVolumes.

    The fitting node with the highest score wins. kube-scheduler breaks ties at random, but here the first name wins.

    Returns:
        The node's state and an empty string, or None and a message such as `0/3 nodes are available: 3 Insufficient
        cpu.`
    """
    fitting, reasons = filter_nodes(pod, states, volumes)
    if fitting:
        return min(best_nodes(pod, fitting, states), key=lambda state: objects.name(state.node)), ""
    if not states:
        return None, "no nodes available to schedule pods"
    summary = ", ".join(sorted(f"{node_count} {reason}" for reason, node_count in reasons.items()))
    return None, f"0/{len(states)} nodes are available: {summary}."
