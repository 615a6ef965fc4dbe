"""What the operator and the watcher tell each other. Each writes JSON to one ConfigMap in the watcher's namespace."""

from enum import StrEnum
from ipaddress import IPv4Address, IPv4Network
from typing import Annotated, Final, Self

from pydantic import BaseModel, ConfigDict, Field, ValidationError
from pydantic.alias_generators import to_camel

from homelab_autoscaler.slot.machine_addresses import HOST_NAME_PATTERN

TARGETS: Final = "targets"
"""The operator's ConfigMap. It has a `Target` for each machine, under the key `<namespace>.<name>`."""
REPORTS: Final = "reports"
"""The watchers' ConfigMap. It has a `WatcherReport` for each watcher, under the name of its node."""
HEARTBEAT_INTERVAL: Final = 60.0
HEARTBEAT_TIMEOUT: Final = 3 * HEARTBEAT_INTERVAL
"""After so many seconds without a new report, the operator ignores the watcher, and the watcher stops answering."""
MAX_SERIES: Final = 32

type Mac = Annotated[str, Field(pattern=r"^([0-9a-f]{2}:){5}[0-9a-f]{2}$")]
type Port = Annotated[int, Field(ge=1, le=65535)]


class Message(BaseModel):
    """An immutable value that is validated when it is parsed. Unknown keys are ignored."""

    model_config = ConfigDict(frozen=True, alias_generator=to_camel, validate_by_name=True, defer_build=True)

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Return the message in the JSON text, or None if it is invalid."""
        try:
            return cls.model_validate_json(text)
        except ValidationError:
            return None

    def serialize(self) -> str:
        """Return the JSON text."""
        return self.model_dump_json(by_alias=True, exclude_defaults=True)


class Target(Message):
    """A machine that connections may wake.

    Attributes:
        ssh_ports: Those of `ports` that may allow only a few connections.
        probed_ports: Those of `ssh_ports` that the operator probes. They count as open unless the machine is down.
        mac: The MAC address at which the machine last responded, if a watcher has seen that.
        wake_mac: The MAC address for Wake-on-LAN. It differs from `mac` if the machine has a bridge or a bond.
        boot_id: Identifies the machine's latest boot, and the time after it in which the machine is down.
        is_down: The machine does not respond to its probe.
        is_shut_down: The operator has powered it off, and has not sent a startup since.
    """

    address: IPv4Address
    ports: Annotated[tuple[Port, ...], Field(min_length=1)]
    ssh_ports: tuple[Port, ...] = ()
    probed_ports: tuple[Port, ...] = ()
    ignore_clients: tuple[IPv4Network, ...] = ()
    mac: Mac | None = None
    wake_mac: Mac | None = None
    boot_id: str = ""
    is_down: bool = False
    is_shut_down: bool = False

    def accepts(self, client: IPv4Address, port: int) -> bool:
        """Return whether such a connection may wake the machine."""
        # Unlike `is_private`, this includes 100.64.0.0/10, which VPNs such as Tailscale use.
        is_local = not (client.is_global or client.is_unspecified or client.is_loopback or client.is_reserved)
        return port in self.ports and is_local and not any(client in ignored for ignored in self.ignore_clients)


class Series(Message):
    """The attempts of one client to connect to one port, with gaps of at most six minutes.

    Attributes:
        name: The client's DNS name, or "".
        is_echo: It began within six minutes after the watcher took the address, as with a mount or a monitor.
    """

    client: IPv4Address
    port: Port
    name: Annotated[str, Field(pattern=HOST_NAME_PATTERN)] = ""
    is_echo: bool = False


class Problem(StrEnum):
    """Why the watcher cannot answer for an address."""

    NOT_ALLOWED = "AddressNotAllowed"
    NODE = "AddressOfNode"
    GATEWAY = "AddressOfGateway"
    OTHER_NETWORK = "OtherNetwork"
    WIRELESS = "WirelessNode"
    SOCKET_FAILED = "SocketFailed"
    OTHER_DEVICE = "OtherDeviceAnswers"
    SLEEPING_CARD = "SleepingCardAnswers"


class MachineReport(Message):
    """What a watcher knows about one target.

    Attributes:
        address: The target's address.
        boot_id: The target's `boot_id`.
        has_taken_address: The watcher has answered for the address since that boot.
        mac: The MAC address that answered while the machine was up.
        other_mac: The device that causes `Problem.OTHER_DEVICE`.
        series: The series that have not ended, oldest first.
    """

    address: IPv4Address
    boot_id: str = ""
    has_taken_address: bool = False
    mac: Mac | None = None
    problem: Problem | None = None
    other_mac: Mac | None = None
    series: Annotated[tuple[Series, ...], Field(max_length=MAX_SERIES, fail_fast=True)] = ()


class WatcherReport(Message):
    """One watcher's reports, by the key of their targets. `heartbeat` changes with each write."""

    heartbeat: str = ""
    # Without `fail_fast`, the errors in one forged report can take more memory than the operator has.
    machines: dict[str, MachineReport] = Field(default_factory=dict, fail_fast=True)
