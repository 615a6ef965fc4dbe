"""The built-in power drivers and what each of them can do.

The CRD's validation rules, the operator and the power Job all derive their lists of drivers from `DRIVERS`. To add a
driver, follow "Add a power driver" in docs/contributing/extending.md.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import device_identity

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject


class SettingsCondition(NamedTuple):
    """A condition on a driver's settings, for Python code and for the CRD's validation rules.

    Attributes:
        holds: Evaluates the condition for the settings as JSON.
        cel: The same condition in CEL. `{0}` stands for the path of the settings.
    """

    holds: Callable[[JsonObject], bool]
    cel: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DriverCapabilities:
    """What a power driver can do.

    Attributes:
        devices: Returns what the driver switches, given its settings. No two slots may use the same device.
        powers_on: The driver has a field in `spec.power.startup`.
        powers_off: The driver has a field in `spec.power.shutdown` and in the steps of a shutdown sequence.
        probe_rank: None if the device cannot report whether the machine has power. Otherwise, the order of preference:
            of a slot's drivers, the operator queries the one with the lowest rank. Give relays the highest ranks,
            because a relay only reports whether its outlet is on.
        probe_if: Whether the device can report the power state with the given settings.
        two_way: The driver also has a field directly in `spec.power`, where it handles both startup and shutdown. The
            device supports a graceful shutdown and a forced power-off.
        is_bmc: The device is part of the machine, so it answers while the machine's host is off.
        relay: The device switches mains power. It removes power at once and cannot see the operating system.
        relay_if: Set with `relay` if the device is a relay only with certain settings. See `is_relay`.
        secret_keys: The keys that the driver reads from the Secret in `secretName`, which `init` asks for. Each inner
            tuple is one way to log in.
        stop_delay: Returns the longest time in seconds for which the device may postpone a stop, given its settings.
    """

    devices: Callable[[JsonObject], list[device_identity.Device]]
    powers_on: bool
    powers_off: bool
    probe_rank: int | None
    probe_if: Callable[[JsonObject], bool] = lambda _: True
    two_way: bool = False
    is_bmc: bool = False
    relay: bool = False
    relay_if: SettingsCondition | None = None
    secret_keys: tuple[tuple[str, ...], ...] = (("username", "password"),)
    stop_delay: Callable[[JsonObject], int] = lambda _: 0


_PROXMOX_HA_LATENCY: Final = 300
"""Seconds allowed for the HA manager to begin a shutdown, and to stop the guest after its timeout."""
_MAX_PDU_OFF_DELAY: Final = 7200
"""The longest off delay of an APC outlet. A custom `offValue` may select it. The other profiles switch immediately."""
MQTT_MESSAGE_EXPIRY: Final = 3
"""Seconds for which the broker may keep a message for a disconnected plug. A late command could cause harm."""
HOME_ASSISTANT_ACTIONS: Final = {"button": "press", "input_button": "press", "script": "turn_on"}
"""The domains of Home Assistant entities that have no power state, and the service that triggers each of them."""
PLUG_IS_BUTTON: Final = SettingsCondition(
    lambda settings: (
        settings.get("toggle") is True or str(settings.get("entity")).partition(".")[0] in HOME_ASSISTANT_ACTIONS
    ),
    "(has({0}.toggle) && {0}.toggle || has({0}.entity) && "
    f"{{0}}.entity.matches('^({'|'.join(HOME_ASSISTANT_ACTIONS)})[.]'))",
)
"""Whether a `plug` is a button, a script or a momentary switch, for which on and off are the same action."""

DRIVERS: Final = {
    "wakeOnLan": DriverCapabilities(
        devices=device_identity.wake_on_lan, powers_on=True, powers_off=False, probe_rank=None, secret_keys=()
    ),
    "ssh": DriverCapabilities(
        devices=device_identity.ssh,
        powers_on=True,
        powers_off=True,
        probe_rank=None,
        secret_keys=(("ssh-privatekey",),),
    ),
    "ipmi": DriverCapabilities(
        devices=device_identity.ipmi, powers_on=True, powers_off=True, probe_rank=2, two_way=True, is_bmc=True
    ),
    "redfish": DriverCapabilities(
        devices=device_identity.redfish, powers_on=True, powers_off=True, probe_rank=1, two_way=True, is_bmc=True
    ),
    "amt": DriverCapabilities(
        devices=device_identity.amt, powers_on=True, powers_off=True, probe_rank=2, two_way=True, is_bmc=True
    ),
    "plug": DriverCapabilities(
        devices=device_identity.plug,
        powers_on=True,
        powers_off=True,
        probe_rank=4,
        probe_if=lambda settings: "stateEntity" in settings or not PLUG_IS_BUTTON.holds(settings),
        relay=True,
        relay_if=SettingsCondition(
            lambda settings: (
                settings["offEffect"] == "cutPower" if "offEffect" in settings else not PLUG_IS_BUTTON.holds(settings)
            ),
            f"has({{0}}.offEffect) ? {{0}}.offEffect == 'cutPower' : !{PLUG_IS_BUTTON.cel}",
        ),
        secret_keys=(("password",),),
    ),
    "mqtt": DriverCapabilities(
        devices=device_identity.mqtt,
        powers_on=True,
        powers_off=True,
        probe_rank=5,
        relay=True,
        stop_delay=lambda _: MQTT_MESSAGE_EXPIRY,
    ),
    "proxmox": DriverCapabilities(
        devices=device_identity.proxmox,
        powers_on=True,
        powers_off=True,
        probe_rank=3,
        two_way=True,
        secret_keys=(("tokenId", "token"),),
        stop_delay=lambda settings: (settings.get("hardAfterSeconds") or 0) + _PROXMOX_HA_LATENCY,
    ),
    "talos": DriverCapabilities(
        devices=device_identity.talos,
        powers_on=False,
        powers_off=True,
        probe_rank=None,
        secret_keys=(("talosconfig",),),
    ),
    "snmp": DriverCapabilities(
        devices=device_identity.snmp,
        powers_on=True,
        powers_off=True,
        probe_rank=6,
        relay=True,
        secret_keys=(("community",), ("username", "authPassword", "privPassword")),
        stop_delay=lambda settings: _MAX_PDU_OFF_DELAY if settings.get("profile") == "custom" else 0,
    ),
    "http": DriverCapabilities(
        devices=device_identity.http,
        powers_on=True,
        powers_off=True,
        probe_rank=10,
        probe_if=lambda settings: "status" in settings,
        relay=True,
        relay_if=SettingsCondition(
            lambda settings: settings.get("offEffect") == "cutPower",
            "has({0}.offEffect) && {0}.offEffect == 'cutPower'",
        ),
    ),
}
"""The drivers by their field name under `spec.power`. The CRD's rules and messages list them in this order."""
CHECK_METHODS: Final = ("ssh", "http")
"""The fields of `spec.activityCheck`. Each one connects like the driver of the same name."""
CHECK_USER: Final = "homelab-check"
"""The default user of an activity check over SSH."""

STARTUP_DRIVERS: Final = tuple(name for name, driver in DRIVERS.items() if driver.powers_on)
SHUTDOWN_DRIVERS: Final = tuple(name for name, driver in DRIVERS.items() if driver.powers_off)
TWO_WAY_DRIVERS: Final = tuple(name for name, driver in DRIVERS.items() if driver.two_way)
RELAY_DRIVERS: Final = tuple(name for name, driver in DRIVERS.items() if driver.relay)
"""The drivers that can be a relay."""

_PROBE_RANKS: Final = {name: driver.probe_rank for name, driver in DRIVERS.items() if driver.probe_rank is not None}
PROBE_DRIVERS: Final = tuple(sorted(_PROBE_RANKS, key=lambda name: _PROBE_RANKS[name]))
"""The drivers that can report the power state, the preferred one first."""


def is_relay(name: str, settings: JsonObject) -> bool:
    """Return whether the driver with these settings removes power without shutting down the operating system."""
    if name not in RELAY_DRIVERS:
        return False
    condition = DRIVERS[name].relay_if
    return condition is None or condition.holds(settings)


def reports_state(name: str, settings: JsonObject) -> bool:
    """Return whether a probe can read the power state from the driver with these settings."""
    return name in PROBE_DRIVERS and DRIVERS[name].probe_if(settings)


def has_relay_cel(parent: str, name: str) -> str:
    """Return a CEL expression that is true if the object at `parent` sets one of `RELAY_DRIVERS` as a relay."""
    path, condition = f"{parent}.{name}", DRIVERS[name].relay_if
    return f"has({path})" if condition is None else f"(has({path}) && ({condition.cel.format(path)}))"
