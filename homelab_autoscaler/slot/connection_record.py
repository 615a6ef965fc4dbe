"""The record of the connections to a machine that is down. `connections/decisions.py` changes it."""

import re
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Address
from typing import Annotated

from pydantic import AfterValidator

from homelab_api import names
from homelab_autoscaler.power.result import MacAddress
from homelab_autoscaler.slot.machine_addresses import HOST_NAME_PATTERN
from homelab_autoscaler.slot.record import Count, RecordWithDefaults, Text, Time

_Address = Annotated[Text, AfterValidator(lambda text: str(IPv4Address(text)))]
_HostName = Annotated[Text, AfterValidator(lambda name: name if re.fullmatch(HOST_NAME_PATTERN, name) else "")]
"""Messages quote the name, so anything that could be markup reads as no name."""


@dataclass(frozen=True)
class Connection:
    """A client and the port that it connects to."""

    client: _Address
    """The client's IP address."""
    port: Count
    """The machine's port."""
    name: _HostName = ""
    """The client's DNS name, if it has one."""

    @property
    def key(self) -> tuple[str, int]:
        """The client and the port, which identify the connection."""
        return self.client, self.port

    @property
    def client_label(self) -> str:
        """The client for messages, such as `tv.lan at 192.168.1.20`."""
        return f"{self.name} at {self.client}" if self.name else self.client

    def describe(self) -> str:
        """Return the client and the port for messages, such as `tv.lan at 192.168.1.20, port 445`."""
        return f"{self.client_label}, port {self.port}"


@dataclass(frozen=True)
class ConnectionRequest:
    """The value of `ConnectionRecord.request`."""

    at: Time
    """When the operator learned of the connection."""
    connection: Connection
    """Who has connected."""
    boot_id: Text = ""
    """The boot after which the machine was down. The request wakes the machine until another boot begins."""


class IgnoreCause(StrEnum):
    """Why a connection that began soon after the machine went down does not wake it."""

    REPEATED = "Repeated"
    """The same client and port did that before."""
    NOT_POWERED_OFF = "NotPoweredOff"
    """The operator has not powered the machine off."""


@dataclass(frozen=True)
class IgnoredConnection:
    """An entry of `ConnectionRecord.ignored`."""

    connection: Connection
    """Who is ignored."""
    cause: IgnoreCause
    """Why."""


@dataclass(frozen=True)
class ClientWake:
    """An entry of `ConnectionRecord.wakes`."""

    client: _Address
    """The client's IP address."""
    at: Time
    """The time of its request."""


@dataclass(frozen=True)
class ConnectionRecord(RecordWithDefaults):
    """Which client has requested a machine with `wakeOnConnection`, and which clients are ignored."""

    annotation = f"{names.GROUP}/connection-record"
    operator_only = True

    mac: MacAddress = ""
    """The machine's MAC address, as the watcher last saw it."""
    request: ConnectionRequest | None = None
    """The latest request."""
    ignored: tuple[IgnoredConnection, ...] = ()
    """The connections that are ignored now. Each is removed six minutes after its last attempt."""
    app_mounts: tuple[Connection, ...] = ()
    """The mounts of apps that follow the machine. They are ignored too, until six minutes after their last attempt."""
    boot_id: Text | None = None
    """The last boot after which the watcher took the machine's address."""
    since: Time | None = None
    """When a watcher first took the address after that boot. The next boot removes it."""
    echoes: tuple[Connection, ...] = ()
    """The connections that began within six minutes of `since`, as those of mounts and monitors do."""
    earlier_echoes: tuple[Connection, ...] = ()
    """The `echoes` of the previous time that the machine was down."""
    short_sleep_echoes: tuple[Connection, ...] = ()
    """Earlier `echoes`, kept while echoes keep waking the machine. Use removes the one that has woken it."""
    used_echo: Connection | None = None
    """An echo that was removed from `echoes`, because use followed its wake. It is not removed twice in a row."""
    wakes: tuple[ClientWake, ...] = ()
    """The requests of the last day that were followed by a boot."""
    frequent_clients: tuple[Text, ...] = ()
    """The clients in `wakes` that a notification has named."""
