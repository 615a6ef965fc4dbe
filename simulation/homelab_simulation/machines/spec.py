"""The definition of a simulated machine, and the behaviour settings that can change while it runs."""

from dataclasses import dataclass, field, fields, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

from kube_sandbox.kubelet.node_agent import NodeSpec

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject


class Power(StrEnum):
    """The actual power state of a machine.

    Every state except `off` draws power. `crashed` is a kernel panic, where the machine is on but nothing runs.
    """

    OFF = "off"
    BOOTING = "booting"
    UP = "up"
    STOPPING = "stopping"
    CRASHED = "crashed"


class Firmware(StrEnum):
    """How the firmware responds to a power command.

    * `obey` executes the command.
    * `lie` reports success but does nothing.
    * `refuse` rejects the command.
    * `late` executes the command but returns an error, as if the response were lost.
    """

    OBEY = "obey"
    LIE = "lie"
    REFUSE = "refuse"
    LATE = "late"


@dataclass(frozen=True, slots=True)
class Behaviour:
    """The delays and faults of a machine. Times are in seconds.

    Attributes:
        reply_delay: How long the BMC takes to respond. The command itself is not delayed.
        firmware_delay: Time from an accepted command until the power state changes.
        boot_seconds: Time from power on until the kubelet starts.
        stop_seconds: Time that the operating system takes to shut down.
        power_on: How the firmware responds to `on`.
        power_off: How the firmware responds to `off`.
        dead: The machine powers on but never boots.
        join_refused: The kubelet starts but cannot register, as with an expired token.
        kubelet_hung: The machine is on, but its kubelet makes no API calls.
        announce_shutdown: On `off`, the kubelet first posts Ready=False and stops its pods (graceful node shutdown).
        suspends: `off` suspends to RAM. The kubelet freezes without notifying the cluster. After `on`, it continues
            once `boot_seconds` have passed.
        restarts_kubelet: After a suspend, the kubelet restarts and registers again.
        clock_skew: How far the machine's clock is ahead. Negative values mean behind.
        startup_taints: Taints that the node registers with. On a real node, a network plugin or similar removes them.
        startup_taints_clear: Time from Ready until the startup taints are removed, or None for never.
        use: The use that the demo's activity check reports, or "" for an idle machine.
    """

    reply_delay: float = 0.0
    firmware_delay: float = 1.0
    boot_seconds: float = 60.0
    stop_seconds: float = 5.0
    power_on: Firmware = Firmware.OBEY
    power_off: Firmware = Firmware.OBEY
    dead: bool = False
    join_refused: bool = False
    kubelet_hung: bool = False
    announce_shutdown: bool = False
    suspends: bool = False
    restarts_kubelet: bool = False
    clock_skew: float = 0.0
    startup_taints: tuple[JsonObject, ...] = ()
    startup_taints_clear: float | None = 5.0
    use: str = ""

    def with_changes(self, values: JsonObject) -> Behaviour:
        """Return a copy with the fields from a JSON object applied.

        Raises:
            ValueError: A field is unknown or has an invalid value.
        """
        known = [item.name for item in fields(self)]
        checked: dict[str, Any] = {}
        for name, value in values.items():
            if name not in known:
                raise ValueError(f'unknown behaviour "{name}": choose from {", ".join(known)}')
            checked[name] = str(value) if name == "use" else _validated_value(name, value)
        return replace(self, **checked)

    def scaled(self, factor: float) -> Behaviour:
        """Return a copy with every delay divided by `factor`."""
        times = {name: getattr(self, name) / factor for name in _DELAY_FIELDS}
        if self.startup_taints_clear is not None:
            times["startup_taints_clear"] = self.startup_taints_clear / factor
        return replace(self, **times)

    def to_json(self) -> JsonObject:
        """Return the behaviour as the BMC API serves it."""
        return {item.name: _json_value(getattr(self, item.name)) for item in fields(self)}


_DELAY_FIELDS: Final = ("reply_delay", "firmware_delay", "boot_seconds", "stop_seconds")
_BOOLEAN_FIELDS: Final = ("dead", "join_refused", "kubelet_hung", "announce_shutdown", "suspends", "restarts_kubelet")


def _json_value(value: Any) -> Any:
    return list(value) if isinstance(value, tuple) else value


def _validated_value(name: str, value: Any) -> Any:
    if name in ("power_on", "power_off"):
        choices = [item.value for item in Firmware]
        if value not in choices:
            raise ValueError(f'{name}: "{value}" is not one of {", ".join(choices)}')
        return Firmware(value)
    if name in _BOOLEAN_FIELDS:
        if not isinstance(value, bool):
            raise ValueError(f'{name}: "{value}" must be true or false')
        return value
    if name == "startup_taints":
        if not isinstance(value, list | tuple) or not all(
            isinstance(item, dict) and item.get("key") and item.get("effect") for item in value
        ):
            raise ValueError(f"{name}: must be a list of taints with key and effect")
        return tuple(value)
    if name == "startup_taints_clear" and value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise ValueError(f'{name}: "{value}" must be a number of seconds')  # noqa: TRY004 - all invalid input raises ValueError
    if name != "clock_skew" and value < 0:
        raise ValueError(f"{name}: {value} must not be negative")
    return float(value)


@dataclass(frozen=True, slots=True)
class MachineSpec:
    """The definition of a simulated machine.

    Attributes:
        name: The machine's name in the BMC API.
        node: The Node that its kubelet registers. Defaults to a node with the machine's name.
        behaviour: The initial delays and faults.
        initially_on: Boot the machine when the sandbox starts. No command is recorded in the ledger.
    """

    name: str
    node: NodeSpec | None = None
    behaviour: Behaviour = field(default_factory=Behaviour)
    initially_on: bool = False

    @property
    def node_spec(self) -> NodeSpec:
        """The Node to register, with the default applied."""
        return self.node or NodeSpec(self.name)
