"""PowerCommand: what the Job of a slot runs, whether its owner wrote a script or named a device."""

from __future__ import annotations

import hashlib
import importlib.metadata
import json
from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_api.v2alpha1.power import BOTH, STARTERS, STOPPERS, Placement, PowerOn
from homelab_autoscaler.lifecycle.lan import WAKE, is_woken, lan_of
from homelab_autoscaler.power.order import ASK_COMMAND, COMMAND, PowerOrder, Step, Way

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeModel
    from homelab_api.v2alpha1 import Node, SlotPower
    from homelab_api.v2alpha1.pod import ContainerSpec

_ASKING: Final = 120
"""Seconds that a question may take."""
_TELLING: Final = ("redfish", "ipmi", "proxmox", "plug", "mqtt", "snmp")
"""Drivers whose device knows whether the machine is on; those first that know it of the machine and not of a relay."""
_RESOURCES: Final = {"requests": {"cpu": "10m", "memory": "128Mi"}, "limits": {"memory": "128Mi"}}


@dataclass(frozen=True, slots=True)
class PowerCommand:
    """What a lifecycle Job runs.

    Attributes:
        pod: the container that switches the machine, and where it runs.
        order: what the drivers are told; None for a script.
        before: a step of the owner's that has to end well first.
        after: a step of the owner's that runs once the machine was switched.
        lan: the network that has to be reached from the node itself; "" for a Job in the network of pods.
    """

    pod: MinimalPodSpec
    order: PowerOrder | None = None
    before: ContainerSpec | None = None
    after: ContainerSpec | None = None
    lan: str = ""

    def digest(self) -> str:
        """Of all that makes the Job: what the slot says about this way, and the version that reads it."""
        own = [said.to_json() if said else None for said in (self.pod, self.before, self.after)]
        order = self.order.text() if self.order else ""
        return hashlib.sha256(json.dumps([_version(), own, order], sort_keys=True).encode()).hexdigest()[:16]


@cache
def _version() -> str:
    try:
        return importlib.metadata.version("homelab-autoscaler")
    except importlib.metadata.PackageNotFoundError:
        return ""


def command(slot: Node, way: Way, image: str) -> PowerCommand:
    """What switches the machine of the slot that way.

    Args:
        slot: the slot.
        way: on or off.
        image: the manager's own, which has the drivers.
    """
    spec = slot.spec
    script = spec.startup_pod_spec if way is Way.ON else spec.shutdown_pod_spec
    if script is not None or spec.power is None:
        return PowerCommand(script or MinimalPodSpec(image=""))
    side = spec.power.startup if way is Way.ON else spec.power.shutdown
    timeout = spec.power.timeout_of(side)
    pod = MinimalPodSpec(
        image=image,
        command=list(COMMAND),
        timeout_seconds=timeout,
        node_selector=side.node_selector if side else {},
        tolerations=side.tolerations if side else [],
        resources=_RESOURCES,
    )
    order = PowerOrder(way, tuple(_with_address(step, slot) for step in steps(spec.power, way)), timeout)
    if isinstance(side, PowerOn):
        return PowerCommand(pod, order, after=side.after, lan=lan_of(order.steps))
    return PowerCommand(pod, order, before=side.before if side else None)


def _with_address(step: Step, slot: Node) -> Step:
    """A wake packet goes to the network in which the machine was last, if it was ever seen."""
    address = slot.metadata.annotations.get(names.ANNOTATION_ADDRESS)
    if step.driver != WAKE or not address:
        return step
    return replace(step, settings={**step.settings, "lastAddress": address})


def ask_command(slot: Node, image: str) -> PowerCommand | None:
    """What asks a device of the slot whether its machine is on; None if none of them can tell."""
    power = slot.spec.power
    if power is None:
        return None
    found = {step.driver: step for way in (Way.ON, Way.OFF) for step in steps(power, way)}
    step = next((found[driver] for driver in _TELLING if driver in found), None)
    return None if step is None else _asking(step, power.shutdown or power.startup, image)


def card_command(slot: Node, image: str) -> PowerCommand | None:
    """What looks for the machine's network card, from where its wake packets leave; None if none wake it."""
    power = slot.spec.power
    if power is None or not is_woken(slot):
        return None
    return _asking(_with_address(steps(power, Way.ON)[0], slot), power.startup, image)


def _asking(step: Step, side: Placement | None, image: str) -> PowerCommand:
    pod = MinimalPodSpec(
        image=image,
        command=list(ASK_COMMAND),
        timeout_seconds=_ASKING,
        node_selector=side.node_selector if side else {},
        tolerations=side.tolerations if side else [],
        resources=_RESOURCES,
    )
    return PowerCommand(pod, PowerOrder(Way.ASK, (replace(step, then_wait=0),), _ASKING), lan=lan_of([step]))


def steps(power: SlotPower, way: Way) -> tuple[Step, ...]:
    """The devices that switch the machine that way, in their order."""
    side: Placement | None = power.startup if way is Way.ON else power.shutdown
    if side is None:
        return _named(power, BOTH)
    sequence = getattr(side, "sequence", None)
    if sequence:
        return tuple(step for entry in sequence for step in _named(entry, STOPPERS, entry.then_wait_seconds))
    return _named(side, STARTERS if way is Way.ON else STOPPERS)


def _named(place: KubeModel, fields: tuple[str, ...], then_wait: int = 0) -> tuple[Step, ...]:
    said: JsonObject = place.to_json()
    return tuple(Step(field, said[field], then_wait) for field in fields if field in said)
