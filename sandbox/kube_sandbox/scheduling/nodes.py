"""The resources that pods request, and their totals on a node."""

import math
from collections import Counter
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

import orjson

from kube_sandbox.apimachinery import objects
from kube_sandbox.apimachinery.quantity import parse_quantity

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject

Resources = dict[str, int]
"""Amounts by resource name, in thousandths of a core, a byte or a device."""

PODS: Final = "pods"
_SCORING_DEFAULTS: Final = {"cpu": "100m", "memory": "200Mi"}


class Footprint(NamedTuple):
    """A pod's effective requests, including a `pods` count.

    Attributes:
        requests: What the pod reserves on its node.
        scored: The same, with kube-scheduler's defaults for containers that request no CPU or no memory.
    """

    requests: Resources
    scored: Resources


def footprint(pod: JsonObject) -> Footprint:
    """Return a pod's effective requests. The result is cached, so never modify it."""
    return _footprint(orjson.dumps(objects.spec(pod)))


@lru_cache(maxsize=1024)
def _footprint(encoded_spec: bytes) -> Footprint:
    spec = orjson.loads(encoded_spec)
    return Footprint(_requests(spec, {}), _requests(spec, _SCORING_DEFAULTS))


def _requests(spec: JsonObject, defaults: JsonObject) -> Resources:
    """Return the peak of each resource over the pod's life, or the pod-level request, plus the overhead."""
    running: Resources = {}
    peaks = []
    for container in spec.get("initContainers") or []:
        peaks.append(_sum([running, _container_requests(container, defaults)]))
        if container.get("restartPolicy") == "Always":  # A sidecar keeps running.
            running = peaks[-1]
    peaks.append(_sum([running, *(_container_requests(item, defaults) for item in spec.get("containers") or [])]))
    requests = {name: max(peak.get(name, 0) for peak in peaks) for name in set().union(*peaks)}
    requests |= _parse_all((spec.get("resources") or {}).get("requests") or {})
    return _sum([requests, _parse_all({**(spec.get("overhead") or {}), PODS: "1"})])


def _container_requests(container: JsonObject, defaults: JsonObject) -> Resources:
    resources = container.get("resources") or {}
    # A limit without a request acts as the request. The API server sets this default, but callers may pass a pod that
    # was never stored there.
    return _parse_all({**defaults, **(resources.get("limits") or {}), **(resources.get("requests") or {})})


def _sum(parts: Iterable[Resources]) -> Resources:
    total: Counter[str] = Counter()
    for part in parts:
        for name, amount in part.items():
            total[name] += amount
    return total


def _parse_all(quantities: JsonObject) -> Resources:
    return {name: _thousandths(text) for name, text in quantities.items()}


@lru_cache(maxsize=1024)
def _thousandths(text: str) -> int:
    return math.ceil(parse_quantity(text) * 1000)


@dataclass(frozen=True)
class NodeState:
    """A node and the resources in use on it.

    Attributes:
        node: The Node object.
        allocatable: The resources available to pods. The capacity is used for resources without an allocatable value.
        pods: The unfinished pods that are bound to the node.
        pods_with_affinity: Those of the pods that have any affinity.
        used: The total requests of the pods.
        scored: The same total, as it counts for scoring. See `Footprint`.
    """

    node: JsonObject
    allocatable: Resources
    pods: tuple[JsonObject, ...]
    pods_with_affinity: tuple[JsonObject, ...]
    used: Resources
    scored: Resources

    def with_pod(self, pod: JsonObject) -> NodeState:
        """Return the state after binding a pod."""
        return node_state(self.node, (*self.pods, pod))


def node_state(node: JsonObject, pods: Iterable[JsonObject]) -> NodeState:
    """Return the state of a node that runs these pods. Finished pods use no resources."""
    status = objects.status(node)
    unfinished = tuple(pod for pod in pods if not objects.is_finished_pod(pod))
    footprints = [footprint(pod) for pod in unfinished]
    return NodeState(
        node,
        allocatable=_parse_all({**(status.get("capacity") or {}), **(status.get("allocatable") or {})}),
        pods=unfinished,
        pods_with_affinity=tuple(pod for pod in unfinished if objects.spec(pod).get("affinity")),
        used=_sum(entry.requests for entry in footprints),
        scored=_sum(entry.scored for entry in footprints),
    )
