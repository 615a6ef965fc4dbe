"""Restricts a pod with ResourceClaims to the nodes that have a suitable DRA driver. See docs/design/pod-fit.md.

A room lists its drivers as labels that no Node can have, so a request for a device becomes an ordinary `NodeRule`.
"""

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.meta import abbreviate, join_first
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.demand.pod_fit.driver_names import any_drivers, common_drivers
from homelab_autoscaler.demand.pod_fit.needs import Needs
from homelab_autoscaler.demand.pod_fit.rejection import NodeRule, Rejection, RejectionCause
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.slot.remembered_node import UNSEEN_DRIVER, RememberedNode
from homelab_autoscaler.slot.selectors import EVERY_NODE, Requirement, Term, matches

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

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

_DRIVER: Final = "driver:"
"""The prefix of the label for each driver. The label with only the prefix means that there is any driver."""
_OTHER_DRIVERS: Final = "other drivers"
"""The label of a machine that may have more drivers than are known. It is "unknown" or "unconfirmed"."""
_HAS_ANY_DRIVER: Final[Term] = (Requirement(_DRIVER, "Exists"),)
_MAX_LISTED_DRIVERS: Final = 3


def drivers_on(node_name: str, slices: Iterable[SliceSummary]) -> frozenset[str]:
    """Return the drivers that publish devices of this node."""
    return frozenset(entry.driver for entry in slices if entry.driver and entry.node_name == node_name)


def needs_other_driver(needs: Needs, drivers: Collection[str]) -> bool:
    """Return whether a pod requests a device that none of these drivers can provide."""
    rules, labels = (
        (rule for rule in needs.rules if rule.rejection.cause is RejectionCause.DEVICE),
        _driver_labels(drivers),
    )
    return any(not any(matches(term, labels) for term in rule.terms) for rule in rules)


def _driver_labels(drivers: Collection[str]) -> dict[str, str]:
    return {_DRIVER + name: "" for name in ("", *drivers)} if drivers else {}


class Devices:
    """The DRA objects of a cluster at one time."""

    def __init__(
        self,
        slices: Iterable[SliceSummary],
        classes: Iterable[DeviceClassSummary],
        claims: Iterable[ResourceClaimSummary],
        templates: Iterable[ClaimTemplateSummary],
    ) -> None:
        self._slices_by_node: dict[str, list[SliceSummary]] = defaultdict(list)
        for entry in slices:
            self._slices_by_node[entry.node_name].append(entry)
        self._classes = {entry.name: entry.drivers for entry in classes}
        self._claims = {(entry.namespace, entry.name): entry for entry in claims}
        self._templates = {(entry.namespace, entry.name): entry for entry in templates}

    def with_drivers(self, room: Room, slot: Node | None = None, node: CoreNode | None = None) -> Room:
        """Return the room with the drivers that its node has now. For a machine, add the remembered ones."""
        record = RememberedNode.read(slot)
        remembered = record.device_drivers if record else None
        drivers = drivers_on(room.name, self._slices_by_node.get(room.name, ())).union(remembered or ())
        labels = _driver_labels(drivers)
        if slot is not None and remembered is None:
            labels[_OTHER_DRIVERS] = "unknown"
        elif record is not None and UNSEEN_DRIVER in record.missing:
            labels[_OTHER_DRIVERS] = "unknown" if observed_power(node) is PowerState.ON else "unconfirmed"
        return replace(room, labels={**room.labels, **labels}) if labels else room

    def add_needs(self, pod: PodSummary, needs: Needs) -> Needs:
        """Return `needs` with those of the pod's ResourceClaims. They allow only nodes that are known to fit."""
        for name, template in dict.fromkeys(pod.state.resource_claims):
            # A claim that was created from a template may not be in the cache yet.
            source = self._claims.get((pod.namespace, name)) or self._templates.get((pod.namespace, template))
            added = self._needs_of(source)
            if added.problem:
                subject = f'ResourceClaim{"Template" if template else ""} "{abbreviate(template or name)}"'
                return needs._replace(problem=f"{subject} {added.problem}")
            needs = needs._replace(rules=needs.rules + added.rules)
        return needs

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
                return Needs(problem=f'requests DeviceClass "{abbreviate(name)}", which does not exist')
        return Needs(rules=tuple(rule for rule in map(self._rule_for, requests) if () not in rule.terms))

    def _rule_for(self, options: Sequence[DeviceOption]) -> NodeRule:
        drivers = any_drivers(common_drivers([self._classes[name], own]) for name, own in options)
        slices = (entry for entry in self._slices_by_node.get("", ()) if entry.driver)
        shared = [term for entry in slices if drivers is None or entry.driver in drivers for term in entry.shared_with]
        if drivers is None:
            return NodeRule(Rejection(RejectionCause.DEVICE, "has no DRA devices"), (_HAS_ANY_DRIVER, *shared))
        local = [(Requirement(_DRIVER + driver, "Exists"),) for driver in sorted(drivers)]
        listed = join_first([abbreviate(name) for name in sorted(drivers)], _MAX_LISTED_DRIVERS)
        message = (
            f"has no devices of DRA driver {listed}" if drivers else "has no device that the pod's selectors allow"
        )
        return NodeRule(Rejection(RejectionCause.DEVICE, message), (*local, *shared))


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
