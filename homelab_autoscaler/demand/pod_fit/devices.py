"""Restricts a pod that requests DRA devices to the nodes that have enough of them. See docs/design/pod-fit.md.

A room lists its drivers as labels that no Node can have, so a request for a device becomes an ordinary `NodeRule`.
A `DeviceNeed` has the number of devices. Each count is optimistic, because no selector is evaluated.
"""

from collections import defaultdict
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api.core.devices import CLASS_RESOURCE_PREFIX
from homelab_api.meta import abbreviate, join_first
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.demand.pod_fit.driver_names import Drivers, any_drivers, common_drivers
from homelab_autoscaler.demand.pod_fit.fit import DRIVER_PREFIX, PLUGIN_PREFIX
from homelab_autoscaler.demand.pod_fit.needs import DeviceNeed, Needs
from homelab_autoscaler.demand.pod_fit.rejection import NodeRule, Rejection, RejectionCause
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.slot.remembered_node import UNLIMITED_DEVICES, UNSEEN_DRIVER, RememberedNode
from homelab_autoscaler.slot.selectors import EVERY_NODE, Requirement, Term, matches

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.demand.pod_fit.device_summaries import (
        ClaimTemplateSummary,
        DeviceClassSummary,
        DeviceOption,
        DeviceRequests,
        ResourceClaimSummary,
        SliceSummary,
    )
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary

_OTHER_DRIVERS: Final = "other drivers"
"""The label of a machine that may have more drivers than are known. It is "unknown" or "unconfirmed"."""
_HAS_ANY_DRIVER: Final[Term] = (Requirement(DRIVER_PREFIX, "Exists"),)
_MAX_LISTED_DRIVERS: Final = 3


def drivers_on(node_name: str, slices: Iterable[SliceSummary]) -> dict[str, int]:
    """Return the drivers that publish devices of this node, each with the number of its devices."""
    own = [entry for entry in slices if entry.node_name == node_name and entry.driver]
    newest = {(entry.driver, entry.pool): entry.generation for entry in sorted(own, key=lambda entry: entry.generation)}
    counts: dict[str, int] = {}
    for entry in own:
        if entry.device_count and entry.generation == newest[entry.driver, entry.pool]:
            counts[entry.driver] = min(counts.get(entry.driver, 0) + entry.device_count, UNLIMITED_DEVICES)
    return counts


def needs_other_driver(needs: Needs, drivers: Collection[str], resources: Iterable[str]) -> bool:
    """Return whether a pod requests a device that none of a node's drivers and allocatable resources can provide."""
    rules, labels = (
        (rule for rule in needs.rules if rule.rejection.cause is RejectionCause.DEVICE),
        _device_labels(drivers, resources),
    )
    return any(not any(matches(term, labels) for term in rule.terms) for rule in rules)


def _device_labels(drivers: Collection[str], resources: Iterable[str]) -> dict[str, str]:
    labels = {DRIVER_PREFIX + name: "" for name in ("", *drivers)} if drivers else {}
    return labels | {PLUGIN_PREFIX + name: "" for name in resources}


class Devices:
    """The DRA objects of a cluster at one time. `pods` are all pods, of which several may share a ResourceClaim."""

    def __init__(
        self,
        slices: Iterable[SliceSummary] = (),
        classes: Collection[DeviceClassSummary] = (),
        claims: Iterable[ResourceClaimSummary] = (),
        templates: Iterable[ClaimTemplateSummary] = (),
        pods: Collection[PodSummary] = (),
    ) -> None:
        self._slices_by_node: dict[str, list[SliceSummary]] = defaultdict(list)
        for entry in slices:
            self._slices_by_node[entry.node_name].append(entry)
        self._classes = {entry.name: entry.drivers for entry in classes}
        self._served = {CLASS_RESOURCE_PREFIX + entry.name: entry.drivers for entry in classes}
        for served in sorted((entry for entry in classes if entry.extended_resource), key=_precedence):
            self._served.setdefault(served.extended_resource, served.drivers)
        self._claims = {(entry.namespace, entry.name): entry for entry in claims}
        self._templates = {(entry.namespace, entry.name): entry for entry in templates}
        self._pods = pods

    def with_drivers(self, room: Room, slot: Node | None = None, node: CoreNode | None = None) -> Room:
        """Add a node's DRA devices to its room, before pods are subtracted. A slot adds the remembered ones."""
        if not self._classes:
            return room
        record = RememberedNode.read(slot)
        remembered = record.device_drivers if record else None
        counts = drivers_on(room.name, self._slices_by_node.get(room.name, ()))
        for name, count in record.devices.items() if record else ():
            counts[name] = max(counts.get(name, 0), count)
        labels = _device_labels(counts, (name for name in self._served if room.free.get(name)))
        if slot is not None and remembered is None:
            labels[_OTHER_DRIVERS] = "unknown"
        elif record is not None and UNSEEN_DRIVER in record.missing:
            labels[_OTHER_DRIVERS] = "unknown" if observed_power(node) is PowerState.ON else "unconfirmed"
        free = {DRIVER_PREFIX + name: count for name, count in counts.items()}
        return replace(room, labels={**room.labels, **labels}, free={**room.free, **free}) if labels else room

    def is_used_by(self, pod: PodSummary) -> bool:
        """Return whether the pod has a ResourceClaim, or requests a resource that a DeviceClass serves."""
        return bool(pod.state.resource_claims) or any(name in self._served for name, _ in pod.needs.requests)

    def taken_by(self, pod: PodSummary) -> Needs:
        """Return the needs to subtract from the room of a pod's node."""
        if not pod.state.requests_devices:
            return pod.needs
        needs = self.with_served_resources(pod.needs)
        return needs._replace(devices=(*needs.devices, *self._claimed_devices(pod)))

    def add_needs(self, pod: PodSummary, needs: Needs) -> Needs:
        """Return `needs` with those of the pod's DRA devices. They allow only nodes that are known to fit."""
        if not pod.state.requests_devices:
            return needs
        needs = self.with_served_resources(needs)
        for resource, _ in needs.requests:
            if (name := resource.removeprefix(CLASS_RESOURCE_PREFIX)) != resource:
                return needs._replace(problem=f"the pod {_describe_missing_class(name)}")
        for name, template in dict.fromkeys(pod.state.resource_claims):
            added = self._needs_of(self._source(pod, name, template))
            if added.problem:
                subject = f'ResourceClaim{"Template" if template else ""} "{abbreviate(template or name)}"'
                return needs._replace(problem=f"{subject} {added.problem}")
            needs = needs._replace(rules=needs.rules + added.rules)
        return needs._replace(devices=(*needs.devices, *self._claimed_devices(pod)))

    def with_served_resources(self, needs: Needs) -> Needs:
        """Return needs in which a node may provide the extended resources of DeviceClasses with DRA instead.

        See https://github.com/kubernetes/enhancements/tree/master/keps/sig-scheduling/5004-dra-extended-resource.
        """
        served = {name: amount for name, amount in needs.requests if name in self._served} if self._served else {}
        if not served:
            return needs
        rules = (self._rule_for(self._served[name], name) for name in served)
        devices = (DeviceNeed(name, self._countable(self._served[name]), amount) for name, amount in served.items())
        return needs._replace(
            requests=tuple(entry for entry in needs.requests if entry[0] not in served),
            rules=(*needs.rules, *(rule for rule in rules if () not in rule.terms)),
            devices=(*needs.devices, *devices),
        )

    def _source(self, pod: PodSummary, name: str, template: str) -> DeviceRequests | None:
        # A claim that was created from a template may not be in the cache yet.
        return self._claims.get((pod.namespace, name)) or self._templates.get((pod.namespace, template))

    @cached_property
    def _charged_pods(self) -> dict[tuple[str, str], str]:
        """For each ResourceClaim, the name of the one pod for which its devices count. One on a node is preferred."""
        users = (pod for pod in self._pods if pod.state.resource_claims and not pod.ended)
        ordered = sorted(users, key=lambda pod: (bool(pod.occupied_node), not pod.deleting, pod.name))
        return {(pod.namespace, name): pod.name for pod in ordered for name, _ in pod.state.resource_claims if name}

    def _claimed_devices(self, pod: PodSummary) -> Iterator[DeviceNeed]:
        entries = pod.state.resource_claims
        # Each entry that has no claim yet gets its own one.
        for name, template in (*dict.fromkeys(e for e in entries if e[0]), *(e for e in entries if not e[0])):
            source = self._source(pod, name, template)
            if source and self._charged_pods.get((pod.namespace, name), pod.name) == pod.name:
                for options in filter(None, source.requests or ()):
                    yield DeviceNeed("", self._countable(self._drivers_of(options)), min(o.amount for o in options))

    def _needs_of(self, source: DeviceRequests | None) -> Needs:
        if source is None or source.deleting:
            return Needs(problem="is being deleted" if source else "does not exist")
        if source.requests is None:
            return Needs(problem="is too large or invalid")
        if source.allocated_on is not None:
            reason = Rejection(RejectionCause.ALLOCATED_DEVICE, "cannot use the devices that are allocated to the pod")
            return Needs(rules=() if source.allocated_on == EVERY_NODE else (NodeRule(reason, source.allocated_on),))
        requests = [options for options in dict.fromkeys(source.requests) if options]
        for name in (option.class_name for options in requests for option in options):
            if name not in self._classes:
                return Needs(problem=_describe_missing_class(name))
        rules = (self._rule_for(self._drivers_of(options)) for options in requests)
        return Needs(rules=tuple(rule for rule in rules if () not in rule.terms))

    def _drivers_of(self, options: Iterable[DeviceOption]) -> Drivers:
        return any_drivers(common_drivers([self._classes.get(name), own]) for name, own, _ in options)

    def _shared_with(self, drivers: Drivers) -> list[Term]:
        """Return the nodes that can use devices of these drivers which are not on one node."""
        slices = (entry for entry in self._slices_by_node.get("", ()) if entry.driver and entry.device_count)
        return [term for entry in slices if drivers is None or entry.driver in drivers for term in entry.shared_with]

    def _countable(self, drivers: Drivers) -> Drivers:
        """Return the drivers whose devices to count, or none if nodes share their devices."""
        return frozenset() if self._shared_with(drivers) else drivers

    def _rule_for(self, drivers: Drivers, resource: str = "") -> NodeRule:
        if drivers is None:
            lacking, terms = "DRA devices", [_HAS_ANY_DRIVER]
        else:
            listed = join_first([abbreviate(name) for name in sorted(drivers)], _MAX_LISTED_DRIVERS)
            lacking = f"devices of DRA driver {listed}" if drivers else "device that the pod's selectors allow"
            terms = [(Requirement(DRIVER_PREFIX + driver, "Exists"),) for driver in sorted(drivers)]
        if resource:
            lacking = f"{resource} and no {lacking}"
            terms.append((Requirement(PLUGIN_PREFIX + resource, "Exists"),))
        return NodeRule(Rejection(RejectionCause.DEVICE, f"has no {lacking}"), (*terms, *self._shared_with(drivers)))


def _precedence(entry: DeviceClassSummary) -> tuple[float, str]:
    """Return the sort key of the classes that name the same extended resource. The scheduler uses the first."""
    created = entry.metadata.creation_timestamp
    return -created.timestamp() if created else 0, entry.name


def _describe_missing_class(name: str) -> str:
    return f'requests DeviceClass "{abbreviate(name)}", which does not exist'


NO_DEVICES: Final = Devices()
"""A cluster without DRA."""


def with_unknown_machines(needs: Needs, rooms: Sequence[Room]) -> Needs:
    """Return needs that also allow the machines whose drivers are unknown.

    A machine that has had only short boots is allowed only if none of `rooms` has a suitable driver.
    """

    def relaxed(rule: NodeRule) -> NodeRule:
        is_offered = any(matches(term, room.labels) for term in rule.terms for room in rooms)
        states = ("unknown",) if is_offered else ("unknown", "unconfirmed")
        return rule._replace(terms=(*rule.terms, (Requirement(_OTHER_DRIVERS, "In", states),)))

    rules = (relaxed(rule) if rule.rejection.cause is RejectionCause.DEVICE else rule for rule in needs.rules)
    return needs._replace(rules=tuple(rules))
