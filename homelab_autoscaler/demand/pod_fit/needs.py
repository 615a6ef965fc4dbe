"""What a pod needs from a node, as a small hashable value. See docs/design/pod-fit.md."""

import math
from collections import Counter
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.quantity import parse_quantity
from homelab_autoscaler.demand.pod_fit.rejection import NodeRule, Rejection, RejectionCause
from homelab_autoscaler.slot.selectors import (
    NAMESPACE,
    Requirement,
    Term,
    equal_labels,
    label_term,
    matches,
    node_terms,
)
from homelab_autoscaler.slot.tolerations import TaintToleration, parse_tolerations

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from homelab_api.core.scheduling import (
        ContainerAllocation,
        PodAffinityTerm,
        SchedulingContainer,
        SchedulingSpec,
        SchedulingStatus,
        SpreadConstraint,
    )
    from homelab_api.core.storage import Resources
    from homelab_api.meta import ObjectMeta
    from homelab_autoscaler.demand.pod_fit.driver_names import Drivers

_ALL_ADDRESSES: Final = "0.0.0.0"  # noqa: S104 - only compared
_NAMESPACE_NAME_LABEL: Final = "kubernetes.io/metadata.name"
_NO_POD: Final[Term] = (Requirement(NAMESPACE, "In"),)
_SELECTOR_MISMATCH: Final = Rejection(RejectionCause.LABELS, "does not match the pod's node selector")
_AFFINITY_MISMATCH: Final = Rejection(RejectionCause.LABELS, "does not match the pod's node affinity")


class HostPort(NamedTuple):
    """A port that a pod opens on its node."""

    port: int
    protocol: str
    address: str


class UsedPorts(NamedTuple):
    """The host ports of a node's pods. These are sets, because a tenant can open thousands of ports."""

    exact: frozenset[tuple[int, str, str]] = frozenset()
    on_any_address: frozenset[tuple[int, str]] = frozenset()

    def including(self, ports: Sequence[HostPort]) -> UsedPorts:
        """Return the ports that are in use after these are opened."""
        if not ports:
            return self
        return UsedPorts(self.exact.union(ports), self.on_any_address.union(port[:2] for port in ports))

    def conflicts_with(self, port: HostPort) -> bool:
        """Return whether a pod cannot open this port."""
        return port[:2] in self.on_any_address and (
            port.address == _ALL_ADDRESSES or port in self.exact or (*port[:2], _ALL_ADDRESSES) in self.exact
        )


class AntiAffinity(NamedTuple):
    """Keeps a pod and the pods that match `selector` in different domains.

    A domain is the set of nodes that have the same value of the label `topology_key`. If `is_exact` is false,
    `selector` may match too many pods, for example because the operator does not read the labels of namespaces.
    """

    topology_key: str
    selector: Term
    is_exact: bool = True


class Spread(NamedTuple):
    """A topology spread constraint with `DoNotSchedule`. The last two fields are true for the policy `Honor`."""

    topology_key: str
    selector: Term
    max_skew: int
    min_domains: int
    honors_affinity: bool
    honors_taints: bool


class DeviceNeed(NamedTuple):
    """A number of devices that a pod takes from other pods.

    Attributes:
        resource: The extended resource, or "" for a ResourceClaim. On a node that has the resource, DRA is not used.
        drivers: The DRA drivers whose devices are counted.
        amount: The number of devices.
    """

    resource: str
    drivers: Drivers
    amount: int


class Needs(NamedTuple):
    """What a pod needs from a node. The replicas of a workload have equal needs, unless each has its own volume.

    Attributes:
        requests: The amount of each resource, including one of `pods`. See `to_amount` for the units.
        rules: The node selector, the required node affinity and, after `Storage.needs_of`, the rules of the volumes.
        tolerations: The taints that the pod accepts.
        host_ports: The ports that must be free on the node.
        anti_affinity: The pods that this pod keeps away.
        spread: The required topology spread constraints.
        unmodelled: A constraint that the fit check ignores, such as "pod affinity". Empty if there is none.
        problem: Why the pod fits on no node at all, for example a missing PersistentVolumeClaim. Usually empty.
        devices: After `Devices.add_needs`, the devices of ResourceClaims and the extended resources that a DeviceClass
            serves. Those resources are then no longer in `requests`.
    """

    requests: tuple[tuple[str, int], ...] = ()
    rules: tuple[NodeRule, ...] = ()
    tolerations: tuple[TaintToleration, ...] = ()
    host_ports: tuple[HostPort, ...] = ()
    anti_affinity: tuple[AntiAffinity, ...] = ()
    spread: tuple[Spread, ...] = ()
    unmodelled: str = ""
    problem: str = ""
    devices: tuple[DeviceNeed, ...] = ()


def read_needs(metadata: ObjectMeta, spec: SchedulingSpec, status: SchedulingStatus) -> Needs:
    """Summarize a pod or a pod template.

    Raises:
        ValueError: A quantity is invalid.
    """
    rules = []
    if spec.node_selector:
        rules.append(NodeRule(_SELECTOR_MISMATCH, (equal_labels(spec.node_selector),)))
    if (affinity := spec.affinity.node_affinity.required) is not None:
        rules.append(NodeRule(_AFFINITY_MISMATCH, node_terms(affinity.node_selector_terms)))
    spread = [entry for entry in spec.topology_spread_constraints if entry.when_unsatisfiable != "ScheduleAnyway"]
    running = (*spec.containers, *filter(_is_sidecar, spec.init_containers))
    return Needs(
        requests=_pod_requests(spec, status),
        rules=tuple(rules),
        tolerations=parse_tolerations(spec.tolerations),
        host_ports=tuple(
            HostPort(number, port.protocol, port.host_ip or _ALL_ADDRESSES)
            for container in running
            for port in container.ports
            if (number := port.container_port if spec.host_network else port.host_port)
        ),
        anti_affinity=tuple(
            entry for term in spec.affinity.pod_anti_affinity.required for entry in _anti_affinity(term, metadata)
        ),
        spread=tuple(_spread(entry, metadata) for entry in spread),
        unmodelled=_unmodelled_constraint(spec, spread),
    )


def to_amount(resource: str, quantity: str) -> int:
    """Return a quantity in the scheduler's units: millicores for CPU, and whole bytes or devices for the rest.

    Raises:
        ValueError: The quantity is invalid.
    """
    return _round_up(resource, _thousandths(quantity))


def _round_up(resource: str, thousandths: int) -> int:
    return thousandths if resource == "cpu" else -(-thousandths // 1000)


@lru_cache(maxsize=1024)
def _thousandths(quantity: str) -> int:
    return max(0, math.ceil(parse_quantity(quantity) * 1000))


def _parse_all(quantities: Mapping[str, str]) -> Counter[str]:
    return Counter({name: _thousandths(text) for name, text in quantities.items()})


def _is_sidecar(init_container: SchedulingContainer) -> bool:
    return init_container.restart_policy == "Always"


def _pod_requests(spec: SchedulingSpec, status: SchedulingStatus) -> tuple[tuple[str, int], ...]:
    """Return the most that the pod uses at any time. For counters, `|` is the maximum of each resource.

    See https://kubernetes.io/docs/concepts/workloads/pods/sidecar-containers/#resource-sharing-within-containers.
    """
    allocations = {entry.name: entry for entry in (*status.container_statuses, *status.init_container_statuses)}
    running: Counter[str] = Counter()
    peak: Counter[str] = Counter()
    for container in spec.init_containers:
        requests = _container_requests(container.resources, allocations.get(container.name))
        peak |= running + requests
        if _is_sidecar(container):
            running += requests
    for container in spec.containers:
        running += _container_requests(container.resources, allocations.get(container.name))
    total = Counter({**_parse_all(spec.resources.limits), **(running | peak), **_parse_all(spec.resources.requests)})
    total += _parse_all({**spec.overhead, "pods": "1"})
    return tuple((name, _round_up(name, amount)) for name, amount in sorted(total.items()))


def _container_requests(resources: Resources, allocation: ContainerAllocation | None) -> Counter[str]:
    # A limit is the default of its request. The API server applies this default to pods, but not to templates.
    requests = _parse_all(resources.limits | resources.requests)
    if allocation is not None:
        requests |= _parse_all(allocation.resources.requests) | _parse_all(allocation.allocated_resources)
    return requests


def _anti_affinity(term: PodAffinityTerm, metadata: ObjectMeta) -> Iterator[AntiAffinity]:
    """Yield one entry for the namespaces that a term lists, and one for those that it selects."""
    if term.label_selector is None:
        return
    labels = label_term(term.label_selector)
    if term.namespaces or term.namespace_selector is None:
        listed = Requirement(NAMESPACE, "In", term.namespaces or (metadata.namespace or "",))
        yield AntiAffinity(term.topology_key, (*labels, listed))
    if term.namespace_selector is not None:
        requirements = label_term(term.namespace_selector)
        by_name = [entry._replace(key=NAMESPACE) for entry in requirements if entry.key == _NAMESPACE_NAME_LABEL]
        yield AntiAffinity(term.topology_key, (*labels, *by_name), is_exact=len(by_name) == len(requirements))
        if by_name and matches(requirements, {}):
            # kube-scheduler 1.34 applies a selector with only `NotIn` or `DoesNotExist` to all namespaces.
            yield AntiAffinity(term.topology_key, labels, is_exact=False)


def _spread(constraint: SpreadConstraint, metadata: ObjectMeta) -> Spread:
    selector = _NO_POD
    if constraint.label_selector is not None:
        own = {key: metadata.labels[key] for key in constraint.match_label_keys if key in metadata.labels}
        selector = (*label_term(constraint.label_selector), *equal_labels(own)) or _NO_POD
    return Spread(
        constraint.topology_key,
        (*selector, Requirement(NAMESPACE, "In", (metadata.namespace or "",))),
        constraint.max_skew,
        constraint.min_domains,
        honors_affinity=constraint.node_affinity_policy == "Honor",
        honors_taints=constraint.node_taints_policy == "Honor",
    )


def _unmodelled_constraint(spec: SchedulingSpec, spread: Sequence[SpreadConstraint]) -> str:
    constraints = {
        "pod affinity": spec.affinity.pod_affinity.required,
        # Depending on its version, the scheduler counts either no pods or all pods for an empty selector.
        "a topology spread constraint with an empty selector": any(
            entry.label_selector is not None and not label_term(entry.label_selector) for entry in spread
        ),
        "a ResourceClaim": spec.resource_claims,
        "a custom scheduler": spec.scheduler_name not in {"", "default-scheduler"},
        "a scheduling gate": spec.scheduling_gates,
        "a toleration that compares numbers": any(
            entry.operator not in {"", "Equal", "Exists"} for entry in spec.tolerations
        ),
        "an ephemeral volume": any(volume.ephemeral is not None for volume in spec.volumes),
        "an inline disk volume": any(
            volume.iscsi or volume.rbd or volume.gce_persistent_disk or volume.aws_elastic_block_store
            for volume in spec.volumes
        ),
    }
    return next((name for name, is_used in constraints.items() if is_used), "")
