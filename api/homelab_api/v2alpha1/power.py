"""SlotPower: how a machine is switched without a script of one's own. Source: power drivers, section 1.

The settings of the drivers stay plain JSON here: the manager carries them from the slot to the Job that reads them.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, ClassVar, Final

from pydantic import Field
from pydantic.alias_generators import to_snake

from homelab_api.meta import JsonObject, KubeModel
from homelab_api.schema import Bounds, Labels, ListKind, Rule, ShapeOf
from homelab_api.v2alpha1.pod import ContainerSpec, Toleration

_DRIVERS: Final = "homelab_api.drivers"
DEFAULT_TIMEOUT: Final = 300
"""Seconds that a driver's Job may take unless the slot says more; the same as a pod spec's."""
DRIVER_JOB_KEPT: Final = 600
"""Seconds for which a driver's Job is kept when it has ended; as a pod spec's default."""

STARTERS: Final = ("wakeOnLan", "ssh", "ipmi", "redfish", "plug", "mqtt", "proxmox", "snmp")
"""Drivers that switch a machine on, by their field."""
STOPPERS: Final = ("ssh", "ipmi", "redfish", "plug", "mqtt", "proxmox", "talos", "snmp")
"""Drivers that switch a machine off, by their field."""
BOTH: Final = ("ipmi", "redfish", "proxmox")
"""Drivers that may stand in `spec.power` itself, for both."""
_CUTTERS: Final = ("plug", "mqtt", "snmp")


def _driver(name: str) -> ShapeOf:
    """The driver's fields; only the CRD generator imports their model."""
    return ShapeOf(f"{_DRIVERS}:{name}")


def _as_above(name: str) -> ShapeOf:
    """The driver's fields, which the schema describes at an earlier place: the text is not repeated."""
    return ShapeOf(f"{_DRIVERS}:{name}", described=False)


def _given(names: tuple[str, ...]) -> str:
    return "[" + ", ".join(f"has(self.{name})" for name in names) + "].filter(one, one).size()"


def _exactly_one(names: tuple[str, ...]) -> Rule:
    return Rule(f"{_given(names)} == 1", f"name exactly one of {', '.join(names)}")


_HARD = "has(self.{0}) && has(self.{0}.hardAfterSeconds)"
_TIMEOUT = f"(has(self.timeoutSeconds) ? self.timeoutSeconds : {DEFAULT_TIMEOUT})"


def _time_to_cut(names: tuple[str, ...]) -> Rule:
    late = " || ".join(f"({_HARD.format(name)} && self.{name}.hardAfterSeconds + 60 > {_TIMEOUT})" for name in names)
    return Rule(
        f"!({late})",
        "hardAfterSeconds leaves no time to cut the machine: timeoutSeconds must be at least 60 more",
        field_path=".timeoutSeconds",
    )


def _meter(names: tuple[str, ...], *, alone: bool) -> tuple[Rule, ...]:
    """What a relay that switches off has to say: as the only step it cuts a system that nobody asked to go."""
    cuts = "has(self.{0}.cutRunning) && self.{0}.cutRunning"
    if alone:
        return tuple(
            Rule(
                f"!has(self.{name}) || ({cuts.format(name)})",
                f"{name} alone cuts the machine while it runs: put it last in a sequence after ssh, or say "
                "cutRunning: true",
                field_path=f".{name}",
            )
            for name in names
        )
    return tuple(
        Rule(
            f"!has(self.{name}) || has(self.{name}.idleBelowWatts) || ({cuts.format(name)})",
            f"{name} needs idleBelowWatts, to cut only a machine that has gone, or cutRunning: true",
            field_path=f".{name}",
        )
        for name in names
    )


class Placement(KubeModel):
    """Where the Job runs, and for how long."""

    timeout_seconds: Annotated[int, Bounds(minimum=30, maximum=3600)] = DEFAULT_TIMEOUT
    """How long switching may take. What exceeds 300 is added to the claim's deadline."""
    node_selector: Labels = Field(default_factory=dict)
    """Labels of the nodes that may run the Job: those that reach the device."""
    tolerations: Annotated[
        list[Annotated[JsonObject, ShapeOf(Toleration)]], ListKind("atomic"), Bounds(max_items=32)
    ] = Field(default_factory=list)
    """Tolerations, besides those for control-plane nodes that every lifecycle pod has."""


class PowerOn(Placement):
    """What switches the machine on: exactly one driver."""

    rules: ClassVar[tuple[Rule, ...]] = (
        _exactly_one(STARTERS),
        Rule(
            "!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)",
            "a machine that is off runs no command: name the host that switches it, and say otherHost: true",
            field_path=".ssh",
        ),
        Rule(
            "!has(self.wakeOnLan) || !has(self.after)",
            "wakeOnLan runs in the network of a node, where nothing of one's own may run: leave after out",
            field_path=".after",
        ),
    )

    wake_on_lan: Annotated[JsonObject | None, _driver("WakeOnLan")] = None
    """A magic packet to its network card. Needs the component `wake-on-lan`."""
    ssh: Annotated[JsonObject | None, _driver("Ssh")] = None
    """A command on a host that switches the machine, like a hypervisor. Needs `otherHost: true`."""
    ipmi: Annotated[JsonObject | None, _as_above("Ipmi")] = None
    """A BMC that speaks IPMI."""
    redfish: Annotated[JsonObject | None, _as_above("Redfish")] = None
    """A BMC that speaks Redfish."""
    plug: Annotated[JsonObject | None, _driver("Plug")] = None
    """A plug, for a machine that starts when its power comes back."""
    mqtt: Annotated[JsonObject | None, _driver("Mqtt")] = None
    """A plug behind an MQTT broker."""
    proxmox: Annotated[JsonObject | None, _as_above("Proxmox")] = None
    """A virtual machine of Proxmox VE."""
    snmp: Annotated[JsonObject | None, _driver("Snmp")] = None
    """An outlet of a power distribution unit."""
    after: ContainerSpec | None = None
    """A step of one's own that runs when the machine was switched on: tell Home Assistant."""


class PowerStep(KubeModel):
    """One step on the way to off: exactly one driver."""

    rules: ClassVar[tuple[Rule, ...]] = (_exactly_one(STOPPERS), *_meter(_CUTTERS, alone=False))

    ssh: Annotated[JsonObject | None, _as_above("Ssh")] = None
    """A command over SSH."""
    ipmi: Annotated[JsonObject | None, _as_above("Ipmi")] = None
    """A BMC that speaks IPMI."""
    redfish: Annotated[JsonObject | None, _as_above("Redfish")] = None
    """A BMC that speaks Redfish."""
    plug: Annotated[JsonObject | None, _as_above("Plug")] = None
    """A plug."""
    mqtt: Annotated[JsonObject | None, _as_above("Mqtt")] = None
    """A plug behind an MQTT broker."""
    proxmox: Annotated[JsonObject | None, _as_above("Proxmox")] = None
    """A virtual machine of Proxmox VE."""
    talos: Annotated[JsonObject | None, _as_above("Talos")] = None
    """The Machine API of Talos Linux."""
    snmp: Annotated[JsonObject | None, _as_above("Snmp")] = None
    """An outlet of a power distribution unit."""
    then_wait_seconds: Annotated[int, Bounds(minimum=0, maximum=120)] = 0
    """Pause before the next step."""


class PowerOff(Placement):
    """What switches the machine off: exactly one driver, or a sequence of them."""

    rules: ClassVar[tuple[Rule, ...]] = (
        _exactly_one((*STOPPERS, "sequence")),
        _time_to_cut(BOTH),
        *_meter(_CUTTERS, alone=True),
    )

    ssh: Annotated[JsonObject | None, _as_above("Ssh")] = None
    """A command over SSH; by default the system is powered off."""
    ipmi: Annotated[JsonObject | None, _as_above("Ipmi")] = None
    """A BMC that speaks IPMI."""
    redfish: Annotated[JsonObject | None, _as_above("Redfish")] = None
    """A BMC that speaks Redfish."""
    plug: Annotated[JsonObject | None, _as_above("Plug")] = None
    """A plug, which cuts the machine."""
    mqtt: Annotated[JsonObject | None, _as_above("Mqtt")] = None
    """A plug behind an MQTT broker, which cuts the machine."""
    proxmox: Annotated[JsonObject | None, _as_above("Proxmox")] = None
    """A virtual machine of Proxmox VE."""
    talos: Annotated[JsonObject | None, _driver("Talos")] = None
    """The Machine API of Talos Linux."""
    snmp: Annotated[JsonObject | None, _as_above("Snmp")] = None
    """An outlet of a power distribution unit, which cuts the machine."""
    sequence: Annotated[list[PowerStep] | None, ListKind("atomic"), Bounds(min_items=2, max_items=4)] = None
    """Steps in their order, like `ssh` and then `plug`. A step whose end holds already is skipped."""
    before: ContainerSpec | None = None
    """A step of one's own that runs before the driver switches: unmount, tell Home Assistant."""


class Sleep(StrEnum):
    """What becomes of the node of a machine that is suspended instead of switched off."""

    RESTART = "restart"
    """The machine restarts its kubelet when it wakes, which registers anew: the node goes as always."""
    KEEP_NODE = "keepNode"
    """The node object stays."""


def _cut_by(place: str, relays: tuple[str, ...] = _CUTTERS) -> str:
    """Whether something there takes the power away from a machine that says that it is on."""
    hard = [f"has({place}.{name}) && has({place}.{name}.hardAfterSeconds)" for name in BOTH]
    return " || ".join([*(f"has({place}.{name})" for name in relays), *(f"({one})" for one in hard)])


_ATTRIBUTES: Final = tuple({to_snake(name) for name in (*STARTERS, *STOPPERS)})


def _has_driver(place: KubeModel) -> bool:
    return any(vars(place).get(name) is not None for name in _ATTRIBUTES)


class SlotPower(KubeModel):
    """How the machine is switched, where no pod spec says it."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(f"{_given(BOTH)} <= 1", f"name at most one of {', '.join(BOTH)}"),
        Rule(
            f"{_given(BOTH)} == 0 || (!has(self.startup) && !has(self.shutdown))",
            f"{', '.join(BOTH)} switch on and off: leave startup and shutdown out, or put the driver into them",
        ),
        _time_to_cut(BOTH),
        Rule(
            f"!has(self.sleep) || !({_cut_by('self', ())} || (has(self.shutdown) && ({_cut_by('self.shutdown')} || "
            f"(has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, {_cut_by('one')})))))",
            "a machine that sleeps would lose what it has in memory: leave sleep out, or plugs and hardAfterSeconds",
            field_path=".sleep",
        ),
    )

    sleep: Sleep | None = None
    """Switching off means suspend. `restart`: it restarts its kubelet on waking; `keepNode`: its Node stays."""
    ipmi: Annotated[JsonObject | None, _driver("Ipmi")] = None
    """A BMC that speaks IPMI, for on and off."""
    redfish: Annotated[JsonObject | None, _driver("Redfish")] = None
    """A BMC that speaks Redfish, for on and off."""
    proxmox: Annotated[JsonObject | None, _driver("Proxmox")] = None
    """A virtual machine of Proxmox VE, for on and off."""
    timeout_seconds: Annotated[int | None, Bounds(minimum=30, maximum=3600)] = None
    """How long switching may take, where one driver does both; by default 300."""
    startup: PowerOn | None = None
    """What switches the machine on; instead of `startupPodSpec`."""
    shutdown: PowerOff | None = None
    """What switches the machine off; instead of `shutdownPodSpec`."""

    def drives(self, side: PowerOn | PowerOff | None) -> bool:
        """Whether every step of that way has a driver that this version knows."""
        if isinstance(side, PowerOff) and side.sequence:
            return all(map(_has_driver, side.sequence))
        return _has_driver(side or self)

    def timeout_of(self, side: Placement | None) -> int:
        """Seconds for one way: its own, or those of the driver that does both."""
        return side.timeout_seconds if side is not None else self.timeout_seconds or DEFAULT_TIMEOUT
