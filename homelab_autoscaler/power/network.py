"""The host's network interfaces and ARP table, for Wake-on-LAN.

Interfaces are read with rtnetlink, the only source of an interface's kind. Netlink libraries were measured to add 5 MiB
and too much import time for a Job that sends three packets.
"""

from __future__ import annotations

import os
import socket
import struct
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_interface
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from homelab_autoscaler.power.driver import DriverClock

_DUMP: Final = 0x301
_DONE, _ERROR = 3, 2
_GET_LINKS, _GET_ADDRESSES = 18, 22
_UP, _BROADCAST, _LOOPBACK = 0x1, 0x2, 0x8
_HEADER: Final = struct.Struct("=IHHII")
_LINK: Final = struct.Struct("=BxHiII")
_ADDRESS: Final = struct.Struct("=BBBBI")
_ATTRIBUTE: Final = struct.Struct("=HH")
_NAME, _MASTER, _INFO, _INFO_KIND = 3, 10, 18, 1
_PREFIX: Final = 1
_TYPE_BITS: Final = 0x3FFF
_RECEIVE_BUFFER_SIZE: Final = 1 << 18
_INTERNAL_KINDS: Final = frozenset(
    {"veth", "netkit", "tun", "dummy", "ifb", "vxlan", "geneve", "gretap", "ip6gretap", "erspan", "ip6erspan"}
)
"""Interface kinds that support broadcasts but lead to pods, virtual machines or tunnels."""


@dataclass(frozen=True, slots=True)
class NetworkInterface:
    """A network interface.

    Attributes:
        index: The kernel's interface index.
        name: For example `eth0`.
        kind: For example `bridge` or `veth`, or "" for hardware.
        flags: The kernel's IFF_* flags.
        master: The index of the bridge or bond that the interface belongs to, or 0.
        addresses: The interface's addresses with their prefixes.
    """

    index: int
    name: str
    kind: str
    flags: int
    master: int = 0
    addresses: tuple[IPv4Interface | IPv6Interface, ...] = ()

    @property
    def up(self) -> bool:
        """Whether the interface is administratively up."""
        return bool(self.flags & _UP)


def list_interfaces() -> list[NetworkInterface]:
    """Return all interfaces in this process's network namespace.

    Raises:
        OSError: The netlink request failed.
    """
    addresses: dict[int, list[IPv4Interface | IPv6Interface]] = {}
    for body in _dump(_GET_ADDRESSES, _ADDRESS.pack(socket.AF_UNSPEC, 0, 0, 0, 0)):
        _, length, _, _, index = _ADDRESS.unpack_from(body)
        value = _attributes(body[_ADDRESS.size :]).get(_PREFIX)
        if value is not None:
            addresses.setdefault(index, []).append(ip_interface((value, length)))
    interfaces = []
    for body in _dump(_GET_LINKS, _LINK.pack(socket.AF_UNSPEC, 0, 0, 0, 0)):
        _, _, index, flags, _ = _LINK.unpack_from(body)
        attributes = _attributes(body[_LINK.size :])
        kind = _attributes(attributes.get(_INFO, b"")).get(_INFO_KIND, b"")
        master = int.from_bytes(attributes.get(_MASTER, b""), "little" if struct.pack("=H", 1)[0] else "big")
        interfaces.append(
            NetworkInterface(
                index, _text(attributes[_NAME]), _text(kind), flags, master, tuple(addresses.get(index, ()))
            )
        )
    return interfaces


def external_interfaces(interfaces: Iterable[NetworkInterface]) -> list[NetworkInterface]:
    """Return the interfaces that are up and can reach other machines with a broadcast.

    This excludes loopback, tunnels, pod interfaces and bridges without an external port. A bridge or bond is returned
    instead of its members.
    """
    all_interfaces = list(interfaces)
    candidates = [link for link in all_interfaces if link.up and link.flags & _BROADCAST and not link.flags & _LOOPBACK]
    candidates = [link for link in candidates if link.kind not in _INTERNAL_KINDS]
    masters = {link.master for link in candidates}
    external = {link.index for link in candidates if link.kind != "bridge" or link.index in masters}
    return [link for link in candidates if link.index in external and link.master not in external]


def _dump(kind: int, body: bytes) -> Iterator[bytes]:
    """Send a netlink dump request and yield the payload of each reply."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.sendto(_HEADER.pack(_HEADER.size + len(body), kind, _DUMP, 1, 0) + body, (0, 0))
        while True:
            data = kernel.recv(_RECEIVE_BUFFER_SIZE)
            while data:
                length, message_type, _, _, _ = _HEADER.unpack_from(data)
                if message_type == _DONE:
                    return
                if message_type == _ERROR:
                    (code,) = struct.unpack_from("=i", data, _HEADER.size)
                    raise OSError(-code, os.strerror(-code))
                yield data[_HEADER.size : length]
                data = data[_aligned(length) :]


def _attributes(data: bytes) -> Mapping[int, bytes]:
    attributes = {}
    while len(data) >= _ATTRIBUTE.size:
        length, kind = _ATTRIBUTE.unpack_from(data)
        attributes[kind & _TYPE_BITS] = data[_ATTRIBUTE.size : length]
        data = data[max(_aligned(length), _ATTRIBUTE.size) :]
    return attributes


def _aligned(length: int) -> int:
    return (length + 3) & ~3


def _text(value: bytes) -> str:
    return value.rstrip(b"\0").decode("utf-8", "replace")


_ARP_TABLE: Final = Path("/proc/net/arp")
_ARP_COMPLETE: Final = 0x2
_DISCARD_PORT: Final = 9
_ARP_ATTEMPTS: Final = 6


def lookup_mac(address: str, clock: DriverClock) -> str | None:
    """Return the MAC address for an IPv4 address, or None if no host on the local network has it.

    Sending an empty datagram triggers an ARP request. This needs no privileges and does not wake a machine.
    """
    for _ in range(_ARP_ATTEMPTS):
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"", (address, _DISCARD_PORT))
        clock.wait(0.5)
        for line in _ARP_TABLE.read_text(encoding="utf-8").splitlines()[1:]:
            entry_address, _kind, flags, mac, *_rest = line.split()
            if entry_address == address and int(flags, 16) & _ARP_COMPLETE:
                return mac
    return None
