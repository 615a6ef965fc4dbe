"""The host's network interfaces, gateways and ARP table, for Wake-on-LAN and the watcher.

Interfaces are read with rtnetlink, the kernel API behind `ip link`. Only rtnetlink reports an interface's kind, such as
`bridge` or `veth`. This module parses the messages itself, because netlink libraries were measured to add 5 MiB and too
much import time for a Job that sends three packets.
"""

import os
import socket
import struct
import sys
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface, IPv6Interface, ip_interface
from pathlib import Path
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.util import own_traffic

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from homelab_autoscaler.power.driver import DriverClock

# Constants and structures from the Linux headers, under their names there. See netlink(7) and rtnetlink(7).
_NLM_F_REQUEST: Final = 0x1
_NLM_F_DUMP: Final = 0x300
_NLMSG_ERROR: Final = 2
_NLMSG_DONE: Final = 3
_RTM_GETLINK: Final = 18
_RTM_GETADDR: Final = 22
_RTM_GETROUTE: Final = 26
_IFF_UP: Final = 0x1
_IFF_BROADCAST: Final = 0x2
_IFF_LOOPBACK: Final = 0x8
_IFLA_ADDRESS: Final = 1
_IFLA_IFNAME: Final = 3
_IFLA_MASTER: Final = 10
_IFLA_LINKINFO: Final = 18
_IFLA_INFO_KIND: Final = 1
_IFA_ADDRESS: Final = 1
_RTA_GATEWAY: Final = 5
_RTA_MULTIPATH: Final = 9
_NLA_TYPE_MASK: Final = 0x3FFF
_HEADER: Final = struct.Struct("=IHHII")
"""nlmsghdr: length, type, flags, sequence number and sender."""
_LINK: Final = struct.Struct("=BxHiII")
"""ifinfomsg: family, device type, interface index, flags and change mask."""
_ADDRESS: Final = struct.Struct("=BBBBI")
"""ifaddrmsg: family, prefix length, flags, scope and interface index."""
_ROUTE: Final = struct.Struct("=B11x")
"""rtmsg: family, and fields that are not used here."""
_NEXT_HOP: Final = struct.Struct("=H6x")
"""rtnexthop: its length including the attributes that follow it, and fields that are not used here."""
_ATTRIBUTE: Final = struct.Struct("=HH")
"""rtattr: length and type."""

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
        mac: The hardware address in lower case with colons, or "".
    """

    index: int
    name: str
    kind: str
    flags: int
    master: int = 0
    addresses: tuple[IPv4Interface | IPv6Interface, ...] = ()
    mac: str = ""

    @property
    def up(self) -> bool:
        """Whether the interface is administratively up."""
        return bool(self.flags & _IFF_UP)

    @property
    def can_broadcast(self) -> bool:
        """Whether the interface is up and leads to a network with broadcasts, such as Ethernet."""
        return self.up and bool(self.flags & _IFF_BROADCAST) and not self.flags & _IFF_LOOPBACK


def list_interfaces() -> list[NetworkInterface]:
    """Return all interfaces in this process's network namespace.

    Raises:
        OSError: The netlink request failed.
    """
    addresses: dict[int, list[IPv4Interface | IPv6Interface]] = {}
    for body in _dump(_RTM_GETADDR, _ADDRESS.pack(socket.AF_UNSPEC, 0, 0, 0, 0)):
        _, prefix_length, _, _, index = _ADDRESS.unpack_from(body)
        value = _attributes(body[_ADDRESS.size :]).get(_IFA_ADDRESS)
        if value is not None:
            addresses.setdefault(index, []).append(ip_interface((value, prefix_length)))
    interfaces = []
    for body in _dump(_RTM_GETLINK, _LINK.pack(socket.AF_UNSPEC, 0, 0, 0, 0)):
        _, _, index, flags, _ = _LINK.unpack_from(body)
        attributes = _attributes(body[_LINK.size :])
        kind = _attributes(attributes.get(_IFLA_LINKINFO, b"")).get(_IFLA_INFO_KIND, b"")
        master = int.from_bytes(attributes.get(_IFLA_MASTER, b""), sys.byteorder)
        name, mac = _text(attributes[_IFLA_IFNAME]), attributes.get(_IFLA_ADDRESS, b"").hex(":")
        interfaces.append(
            NetworkInterface(index, name, _text(kind), flags, master, tuple(addresses.get(index, ())), mac)
        )
    return interfaces


def external_interfaces(interfaces: Iterable[NetworkInterface]) -> list[NetworkInterface]:
    """Return the interfaces that are up and can reach other machines with a broadcast.

    This excludes loopback, tunnels, pod interfaces and bridges without an external port. A bridge or bond is returned
    instead of its members.
    """
    candidates = [link for link in interfaces if link.can_broadcast and link.kind not in _INTERNAL_KINDS]
    # A bridge reaches other machines only if one of its ports is a candidate too.
    master_indexes = {link.master for link in candidates}
    external_indexes = {link.index for link in candidates if link.kind != "bridge" or link.index in master_indexes}
    return [link for link in candidates if link.index in external_indexes and link.master not in external_indexes]


def list_gateways() -> Iterator[IPv4Address]:
    """Yield the gateways of the IPv4 routes in all routing tables.

    Raises:
        OSError: The netlink request failed.
    """
    for body in _dump(_RTM_GETROUTE, _ROUTE.pack(socket.AF_INET)):
        route = _attributes(body[_ROUTE.size :])
        hops, more = [route], route.get(_RTA_MULTIPATH, b"")
        while more:
            (length,) = _NEXT_HOP.unpack_from(more)
            hops.append(_attributes(more[_NEXT_HOP.size : length]))
            more = more[_aligned(length) :]
        yield from (IPv4Address(hop[_RTA_GATEWAY]) for hop in hops if _RTA_GATEWAY in hop)


def _dump(request_type: int, body: bytes) -> Iterator[bytes]:
    """Send a netlink dump request and yield the payload of each reply."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        header = _HEADER.pack(_HEADER.size + len(body), request_type, _NLM_F_REQUEST | _NLM_F_DUMP, 1, 0)
        kernel.sendto(header + body, (0, 0))  # (0, 0) is the address of the kernel.
        while True:
            data = kernel.recv(_RECEIVE_BUFFER_SIZE)
            while data:
                length, message_type, _, _, _ = _HEADER.unpack_from(data)
                if message_type == _NLMSG_DONE:
                    return
                if message_type == _NLMSG_ERROR:
                    (code,) = struct.unpack_from("=i", data, _HEADER.size)  # The payload starts with a negative errno.
                    raise OSError(-code, os.strerror(-code))
                yield data[_HEADER.size : length]
                data = data[_aligned(length) :]


def _attributes(data: bytes) -> Mapping[int, bytes]:
    """Parse a list of netlink attributes into their values by type."""
    attributes = {}
    while len(data) >= _ATTRIBUTE.size:
        length, attribute_type = _ATTRIBUTE.unpack_from(data)
        attributes[attribute_type & _NLA_TYPE_MASK] = data[_ATTRIBUTE.size : length]
        data = data[max(_aligned(length), _ATTRIBUTE.size) :]  # Advance even if a malformed length is 0.
    return attributes


def _aligned(length: int) -> int:
    """Round up to a multiple of four bytes, as netlink pads its messages and attributes."""
    return (length + 3) & ~3


def _text(value: bytes) -> str:
    return value.rstrip(b"\0").decode("utf-8", "replace")


_ARP_TABLE: Final = Path("/proc/net/arp")
_ARP_COMPLETE: Final = 0x2
"""ATF_COM, the flag of an ARP entry whose host has replied."""
_DISCARD_PORT: Final = 9
"""The port of the discard service (RFC 863), which ignores what it receives."""
_ARP_ATTEMPTS: Final = 6
_ARP_REPLY_WAIT_SECONDS: Final = 0.5


def answers_tcp(address: str, port: int) -> bool:
    """Return whether a host accepts or resets a TCP connection. A host with a firewall may do neither."""
    try:
        own_traffic.connect((address, port), _ARP_REPLY_WAIT_SECONDS, half_open=True).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def lookup_mac(address: str, clock: DriverClock) -> str | None:
    """Return the MAC address for an IPv4 address, or None if no host on the local network has it.

    Sending an empty datagram triggers an ARP request. This needs no privileges and does not wake a machine.
    """
    for _ in range(_ARP_ATTEMPTS):
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"", (address, _DISCARD_PORT))
        clock.wait(_ARP_REPLY_WAIT_SECONDS)
        for line in _ARP_TABLE.read_text(encoding="utf-8").splitlines()[1:]:
            entry_address, _hardware_type, flags, mac, *_rest = line.split()
            if entry_address == address and int(flags, 16) & _ARP_COMPLETE and not own_traffic.is_placeholder(mac):
                return mac
    return None
