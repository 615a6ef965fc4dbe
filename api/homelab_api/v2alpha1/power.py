"""SlotPower: the `spec.power` field of a slot, which selects built-in power drivers.

Driver settings stay plain JSON here, because the manager only copies them from the slot to the Job. Their models are in
`homelab_api.drivers`, and `homelab_api.driver_catalog` declares what each driver can do. See
docs/design/power-drivers.md.

The `rules` of each model are CEL validation rules for the CRD. In them, a two-way driver is one that can be set
directly in `spec.power` to handle both startup and shutdown. A relay is a smart plug or PDU outlet.
"""

from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, ClassVar, Final

from pydantic import Field
from pydantic.alias_generators import to_snake

from homelab_api.driver_catalog import (
    CHECK_METHODS,
    DRIVERS,
    PLUG_IS_BUTTON,
    RELAY_DRIVERS,
    SHUTDOWN_DRIVERS,
    STARTUP_DRIVERS,
    TWO_WAY_DRIVERS,
    has_relay_cel,
)
from homelab_api.meta import JsonObject, KubeModel
from homelab_api.schema import Bounds, CelRule, Labels, ListType, SchemaFrom
from homelab_api.v2alpha1.pod import ContainerSpec, Toleration

if TYPE_CHECKING:
    from collections.abc import Iterator

_DRIVERS_MODULE: Final = "homelab_api.drivers"
DEFAULT_TIMEOUT: Final = 300
"""Default timeout of a driver's Job in seconds. A custom pod spec has the same default."""
_BMC_SOFT_OFF_TIMEOUT: Final = 45 * 60
"""OpenBMC's wait before it forces a POWER host off. See softoff in https://github.com/openbmc/phosphor-host-ipmid."""


def _driver_schema(name: str) -> SchemaFrom:
    """Refer to a driver's model by name, so that only the CRD generator imports it."""
    return SchemaFrom(f"{_DRIVERS_MODULE}:{name}")


def _driver_schema_without_docs(name: str) -> SchemaFrom:
    """Like `_driver_schema`, but omit the field descriptions, which the CRD already has elsewhere."""
    return SchemaFrom(f"{_DRIVERS_MODULE}:{name}", described=False)


def _count_present(names: tuple[str, ...]) -> str:
    """Return a CEL expression that counts how many of the fields are set."""
    return "[" + ", ".join(f"has(self.{name})" for name in names) + "].filter(one, one).size()"


def _exactly_one(names: tuple[str, ...]) -> CelRule:
    return CelRule(f"{_count_present(names)} == 1", f"set exactly one of {', '.join(names)}")


_TIMEOUT = f"(has(self.timeoutSeconds) ? self.timeoutSeconds : {DEFAULT_TIMEOUT})"


def _has_hard_after_seconds(path: str) -> str:
    return f"has({path}) && has({path}.hardAfterSeconds)"


def _force_off_timeout_rule() -> CelRule:
    """Require the Job's timeout to exceed `hardAfterSeconds` by at least 60 seconds.

    `hardAfterSeconds` is how long a driver waits for a graceful shutdown before it forces power off.
    """
    paths = [f"self.{name}" for name in TWO_WAY_DRIVERS]
    too_late = " || ".join(
        f"({_has_hard_after_seconds(path)} && {path}.hardAfterSeconds + 60 > {_TIMEOUT})" for path in paths
    )
    return CelRule(
        f"!({too_late})",
        "the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds + 60",
        field_path=".timeoutSeconds",
    )


def _sequence_force_off_timeout_rule() -> CelRule:
    """Require the Job's timeout to cover a step's `hardAfterSeconds`, and 60 seconds for each step."""
    too_late = " || ".join(
        f"({_has_hard_after_seconds(path)} && {path}.hardAfterSeconds + 60 * self.sequence.size() > {_TIMEOUT})"
        for path in (f"one.{name}" for name in TWO_WAY_DRIVERS)
    )
    return CelRule(
        f"!has(self.sequence) || !self.sequence.exists(one, {too_late})",
        "the Job would time out before it forces power off: set timeoutSeconds to at least hardAfterSeconds + 60 for "
        "each step of the sequence",
        field_path=".timeoutSeconds",
    )


def _sets_cut_running(name: str) -> str:
    return f"has(self.{name}.cutRunning) && self.{name}.cutRunning"


def _relay_alone_rule(name: str) -> CelRule:
    """Require `cutRunning`, the user's consent to power off a running system, if the relay is the only step."""
    return CelRule(
        f"!{has_relay_cel('self', name)} || ({_sets_cut_running(name)})",
        f"{name} alone removes power from a running machine: put it last in a sequence after ssh, or set cutRunning: "
        "true",
        field_path=f".{name}",
    )


def _relay_in_sequence_rule(name: str) -> CelRule:
    """Require a relay in a sequence to wait until the machine has shut down, unless it sets `cutRunning`."""
    return CelRule(
        f"!{has_relay_cel('self', name)} || has(self.{name}.idleBelowWatts) || ({_sets_cut_running(name)})",
        f"{name} could remove power from a running machine: set idleBelowWatts to wait for the shutdown, or set "
        "cutRunning: true",
        field_path=f".{name}",
    )


def _http_request_rule(request: str) -> CelRule:
    return CelRule(
        f"!has(self.http) || has(self.http.{request})",
        f"http has no request for this operation: set {request}",
        field_path=".http",
    )


_BUTTON_EFFECT_RULE: Final = CelRule(
    f"!has(self.plug) || has(self.plug.offEffect) || !{PLUG_IS_BUTTON.cel.format('self.plug')}",
    "set offEffect to shutdown if the button or script asks the operating system to shut down, or else to cutPower",
    field_path=".plug",
)


class Placement(KubeModel):
    """Timeout and scheduling constraints of a driver's Job."""

    timeout_seconds: Annotated[int, Bounds(minimum=30, maximum=3600)] = DEFAULT_TIMEOUT
    """Timeout of the Job. For a startup, any time above 300 extends the claim's deadline."""
    node_selector: Labels = Field(default_factory=dict)
    """Labels of the nodes that may run the Job. Select nodes that can reach the device."""
    tolerations: Annotated[
        list[Annotated[JsonObject, SchemaFrom(Toleration)]], ListType("atomic"), Bounds(max_items=32)
    ] = Field(default_factory=list)
    """Tolerations, in addition to the default ones for control plane nodes."""


class PowerOn(Placement):
    """How to power the machine on. Exactly one driver must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        _exactly_one(STARTUP_DRIVERS),
        CelRule(
            "!has(self.ssh) || (has(self.ssh.otherHost) && self.ssh.otherHost)",
            "ssh cannot reach a machine that is off: set host to another host that can power it on, and set "
            "otherHost: true",
            field_path=".ssh",
        ),
        _http_request_rule("powerOn"),
        CelRule(
            "!has(self.wakeOnLan) || !has(self.after)",
            "custom containers are not allowed with wakeOnLan, whose Job uses hostNetwork: remove the field after",
            field_path=".after",
        ),
    )

    wake_on_lan: Annotated[JsonObject | None, _driver_schema("WakeOnLan")] = None
    """Send a Wake-on-LAN packet. Requires the Helm value `wakeOnLan.enabled=true`."""
    ssh: Annotated[JsonObject | None, _driver_schema_without_docs("Ssh")] = None
    """Run a command on a host that controls the machine, such as a hypervisor. Requires `otherHost: true`."""
    ipmi: Annotated[JsonObject | None, _driver_schema_without_docs("Ipmi")] = None
    """Use a BMC with IPMI."""
    redfish: Annotated[JsonObject | None, _driver_schema_without_docs("Redfish")] = None
    """Use a BMC with Redfish."""
    amt: Annotated[JsonObject | None, _driver_schema_without_docs("Amt")] = None
    """Use Intel AMT."""
    plug: Annotated[JsonObject | None, _driver_schema("Plug")] = None
    """Use a smart plug. The machine must boot when power is restored."""
    mqtt: Annotated[JsonObject | None, _driver_schema("Mqtt")] = None
    """Use a smart plug through an MQTT broker."""
    proxmox: Annotated[JsonObject | None, _driver_schema_without_docs("Proxmox")] = None
    """Use a Proxmox VE virtual machine."""
    snmp: Annotated[JsonObject | None, _driver_schema("Snmp")] = None
    """Use a PDU outlet or PoE port over SNMP."""
    http: Annotated[JsonObject | None, _driver_schema("Http")] = None
    """Send a request to any HTTP API."""
    after: ContainerSpec | None = None
    """Custom container that runs after power-on, for example to notify Home Assistant."""


class PowerStep(KubeModel):
    """One step of a shutdown sequence. Exactly one driver must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        _exactly_one(SHUTDOWN_DRIVERS),
        _http_request_rule("powerOff"),
        _BUTTON_EFFECT_RULE,
        *(_relay_in_sequence_rule(name) for name in RELAY_DRIVERS),
    )

    ssh: Annotated[JsonObject | None, _driver_schema_without_docs("Ssh")] = None
    """Run a command over SSH."""
    ipmi: Annotated[JsonObject | None, _driver_schema_without_docs("Ipmi")] = None
    """Use a BMC with IPMI."""
    redfish: Annotated[JsonObject | None, _driver_schema_without_docs("Redfish")] = None
    """Use a BMC with Redfish."""
    amt: Annotated[JsonObject | None, _driver_schema_without_docs("Amt")] = None
    """Use Intel AMT."""
    plug: Annotated[JsonObject | None, _driver_schema_without_docs("Plug")] = None
    """Use a smart plug."""
    mqtt: Annotated[JsonObject | None, _driver_schema_without_docs("Mqtt")] = None
    """Use a smart plug through an MQTT broker."""
    proxmox: Annotated[JsonObject | None, _driver_schema_without_docs("Proxmox")] = None
    """Use a Proxmox VE virtual machine."""
    talos: Annotated[JsonObject | None, _driver_schema_without_docs("Talos")] = None
    """Use the Talos Linux Machine API."""
    snmp: Annotated[JsonObject | None, _driver_schema_without_docs("Snmp")] = None
    """Use a PDU outlet or PoE port over SNMP."""
    http: Annotated[JsonObject | None, _driver_schema_without_docs("Http")] = None
    """Send a request to any HTTP API."""
    then_wait_seconds: Annotated[int, Bounds(minimum=0, maximum=120)] = 0
    """Delay before the next step."""


class PowerOff(Placement):
    """How to power the machine off. Exactly one driver or a sequence must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        _exactly_one((*SHUTDOWN_DRIVERS, "sequence")),
        _force_off_timeout_rule(),
        _sequence_force_off_timeout_rule(),
        _http_request_rule("powerOff"),
        _BUTTON_EFFECT_RULE,
        *(_relay_alone_rule(name) for name in RELAY_DRIVERS),
    )

    ssh: Annotated[JsonObject | None, _driver_schema("Ssh")] = None
    """Run a command over SSH. The default command powers off the system."""
    ipmi: Annotated[JsonObject | None, _driver_schema_without_docs("Ipmi")] = None
    """Use a BMC with IPMI."""
    redfish: Annotated[JsonObject | None, _driver_schema_without_docs("Redfish")] = None
    """Use a BMC with Redfish."""
    amt: Annotated[JsonObject | None, _driver_schema_without_docs("Amt")] = None
    """Use Intel AMT."""
    plug: Annotated[JsonObject | None, _driver_schema_without_docs("Plug")] = None
    """Remove power with a smart plug."""
    mqtt: Annotated[JsonObject | None, _driver_schema_without_docs("Mqtt")] = None
    """Remove power with a smart plug through an MQTT broker."""
    proxmox: Annotated[JsonObject | None, _driver_schema_without_docs("Proxmox")] = None
    """Use a Proxmox VE virtual machine."""
    talos: Annotated[JsonObject | None, _driver_schema("Talos")] = None
    """Use the Talos Linux Machine API."""
    snmp: Annotated[JsonObject | None, _driver_schema_without_docs("Snmp")] = None
    """Remove power at a PDU outlet or PoE port over SNMP."""
    http: Annotated[JsonObject | None, _driver_schema_without_docs("Http")] = None
    """Send a request to any HTTP API."""
    sequence: Annotated[list[PowerStep] | None, ListType("atomic"), Bounds(min_items=2, max_items=4)] = None
    """Steps to run in order, for example `ssh` and then `plug`. A step is skipped if its result already holds."""
    before: ContainerSpec | None = None
    """Custom container that runs before the driver, for example to stop a service."""


class ActivityCheck(KubeModel):
    """How to ask a machine whether it is in use. Exactly one method must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (_exactly_one(CHECK_METHODS),)

    ssh: Annotated[JsonObject | None, _driver_schema("SshCheck")] = None
    """Run a command over SSH."""
    http: Annotated[JsonObject | None, _driver_schema("HttpCheck")] = None
    """Send an HTTP request."""

    def methods(self) -> list[tuple[str, str, JsonObject]]:
        """Return the field path, name and settings of the method, or nothing if this version does not know it."""
        fields = vars(self)
        return [
            (f"spec.activityCheck.{name}", name, fields[name]) for name in CHECK_METHODS if fields[name] is not None
        ]


class Sleep(StrEnum):
    """What happens to the Node object of a machine that is suspended instead of powered off."""

    RESTART = "restart"
    """The machine restarts its kubelet on resume. The Node object is kept, except with `nodeObjects: Delete`."""
    KEEP_NODE = "keepNode"
    """The Node object is always kept."""


def _forces_off(path: str, relays: tuple[str, ...] = RELAY_DRIVERS) -> str:
    """Return a CEL expression that is true if the object at `path` can force power off.

    That is the case if it has one of `relays`, or a driver with `hardAfterSeconds` or `hardIfNoSoft`.
    """
    checks = [has_relay_cel(path, name) for name in relays]
    checks += [f"({_has_hard_after_seconds(f'{path}.{name}')})" for name in TWO_WAY_DRIVERS]
    checks += [
        f"(has({path}.{name}) && has({path}.{name}.hardIfNoSoft) && {path}.{name}.hardIfNoSoft)"
        for name in TWO_WAY_DRIVERS
    ]
    return " || ".join(checks)


_SEQUENCE_FORCES_OFF = f"has(self.shutdown.sequence) && self.shutdown.sequence.exists(one, {_forces_off('one')})"
_SHUTDOWN_FORCES_OFF = f"has(self.shutdown) && ({_forces_off('self.shutdown')} || ({_SEQUENCE_FORCES_OFF}))"
_STARTUP_RELAYS = " || ".join(has_relay_cel("self.startup", name) for name in RELAY_DRIVERS)
_STARTUP_HAS_RELAY = f"(has(self.startup) && ({_STARTUP_RELAYS}))"
"""A relay starts a machine that draws little power by removing power first."""
_DRIVER_FIELDS: Final = {name: to_snake(name) for name in DRIVERS}


def _has_driver(model: KubeModel) -> bool:
    return any(vars(model).get(name) is not None for name in _DRIVER_FIELDS.values())


class SlotPower(KubeModel):
    """The built-in drivers that power a machine on and off, as an alternative to custom pod specs."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(f"{_count_present(TWO_WAY_DRIVERS)} <= 1", f"set at most one of {', '.join(TWO_WAY_DRIVERS)}"),
        CelRule(
            f"{_count_present(TWO_WAY_DRIVERS)} == 0 || (!has(self.startup) && !has(self.shutdown))",
            f"{', '.join(TWO_WAY_DRIVERS)} handle both power-on and power-off: remove startup and shutdown, or move "
            "the driver into them",
        ),
        _force_off_timeout_rule(),
        # `spec.power` itself has no relay fields, and CEL rejects a reference to a field that the schema lacks.
        CelRule(
            f"!has(self.sleep) || !({_forces_off('self', relays=())} || ({_SHUTDOWN_FORCES_OFF}) "
            f"|| {_STARTUP_HAS_RELAY})",
            "a sleeping machine loses its memory if power is removed: remove sleep, or remove hardAfterSeconds, "
            "hardIfNoSoft and any plug or PDU",
            field_path=".sleep",
        ),
    )

    sleep: Sleep | None = None
    """Set if the shutdown suspends or hibernates the machine. Its Node object is then kept.

    Use `restart` if it restarts its kubelet on resume. Otherwise use `keepNode`, which overrides `nodeObjects: Delete`.
    """
    ipmi: Annotated[JsonObject | None, _driver_schema("Ipmi")] = None
    """Power on and off through a BMC with IPMI."""
    redfish: Annotated[JsonObject | None, _driver_schema("Redfish")] = None
    """Power on and off through a BMC with Redfish."""
    amt: Annotated[JsonObject | None, _driver_schema("Amt")] = None
    """Power on and off through Intel AMT."""
    proxmox: Annotated[JsonObject | None, _driver_schema("Proxmox")] = None
    """Power a Proxmox VE virtual machine on and off."""
    timeout_seconds: Annotated[int | None, Bounds(minimum=30, maximum=3600)] = None
    """Timeout of a power operation if one driver handles both directions. Defaults to 300."""
    startup: PowerOn | None = None
    """How to power the machine on. Set exactly one driver."""
    shutdown: PowerOff | None = None
    """How to power the machine off. Set exactly one driver, or `sequence`. A plug or PDU alone needs `cutRunning`."""

    def drivers(self) -> Iterator[tuple[str, str, JsonObject]]:
        """Yield the field path, the name and the settings of every configured driver."""
        holders: dict[str, KubeModel | None] = {"": self, ".startup": self.startup, ".shutdown": self.shutdown}
        for index, step in enumerate(self.shutdown.sequence or () if self.shutdown else ()):
            holders[f".shutdown.sequence[{index}]"] = step
        for path, holder in holders.items():
            for name, field in _DRIVER_FIELDS.items():
                if holder is not None and (settings := vars(holder).get(field)) is not None:
                    yield f"spec.power{path}.{name}", name, settings

    def has_known_driver(self, operation: PowerOn | PowerOff | None) -> bool:
        """Return whether every step of the operation has a driver that this version supports.

        If `operation` is None, check the top-level driver that handles both directions.
        """
        if isinstance(operation, PowerOff) and operation.sequence:
            return all(map(_has_driver, operation.sequence))
        return _has_driver(operation or self)

    def timeout_for(self, operation: Placement | None) -> int:
        """Return the operation's timeout in seconds. If `operation` is None, return that of the top-level driver."""
        if operation is not None:
            return operation.timeout_seconds
        return self.timeout_seconds or DEFAULT_TIMEOUT


def delayed_stop_seconds(power: SlotPower | None, architecture: str = "") -> int:
    """Return for how many seconds after the end of a shutdown Job a device may still stop the machine, or 0.

    This applies only to a Job that may have sent a command. It cannot include a delay in a user's own command,
    or one that was configured on the device. See "Delayed stops" in docs/design/power-drivers.md.
    """
    drivers = power.model_copy(update={"startup": None}).drivers() if power else ()
    bmc_delay = _BMC_SOFT_OFF_TIMEOUT if architecture == "ppc64le" else 0
    return max([bmc_delay, *(DRIVERS[name].stop_delay(settings) for _, name, settings in drivers)])
