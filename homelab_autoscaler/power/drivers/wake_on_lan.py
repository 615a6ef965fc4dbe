"""Driver that sends a Wake-on-LAN magic packet to the machine's network card.

The packet gets no reply, so only the registration of the Node confirms the boot. Routers do not forward broadcasts, so
the Job uses the host network of a node in the machine's subnet.

The `wakeonlan` package is not used, because it selects an interface by IP address. It cannot send from an interface
without an address, or from the second interface in a subnet.
"""

import errno
import os
import re
import socket
import struct
from ipaddress import IPv4Interface, ip_address
from typing import TYPE_CHECKING, Final, NamedTuple, override

from homelab_api.drivers import WakeOnLan
from homelab_autoscaler.power.driver import ConnectError, DeviceState, Driver, DriverContext, SettingError
from homelab_autoscaler.power.transport.network import answers_tcp, external_interfaces, list_interfaces, lookup_mac

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from ipaddress import IPv6Interface

    from homelab_autoscaler.power.transport.network import NetworkInterface

PACKET_COUNT: Final = 3
"""The packet is repeated because a sleeping network card may miss one."""
_PACKET_INTERVAL: Final = 1.0
_REPEAT_SECONDS: Final = 120.0
"""A card ignores packets until the shutdown has ended. After it stops the network, systemd can wait 90 seconds more."""
_MISSED_PROBES: Final = 2
"""A machine has gone when it misses this many rounds of probes in a row."""
_STALE_ARP_SECONDS: Final = 55.0
"""Linux trusts an ARP entry for up to 45 seconds, and needs 8 more to notice that its host has gone. See arp(7)."""
_PROBED_PORT: Final = 10250
"""A node's firewall usually allows the kubelet. An SSH port may have a limit, which these probes would use up."""
_DEADLINE_MARGIN: Final = 5.0
"""One more round of probes and its packet take this long."""
_LIMITED_BROADCAST: Final = "255.255.255.255"
_POINT_TO_POINT_PREFIX: Final = 31
"""Networks with this prefix length or longer have no broadcast address."""
_IP_PKTINFO: Final = 8
"""IP_PKTINFO selects the outgoing interface. Unlike binding the socket to an interface, it needs no privileges."""
_PASSWORD_PATTERN: Final = re.compile(r"([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}")
"""Some network cards only wake if the packet has their SecureOn password, which has the format of a MAC address."""
_IF_IT_STAYS_OFF: Final = (
    "If it stays off, enable Wake-on-LAN and disable ErP in its firmware, and check that the Job runs in its subnet"
)


class WakeTarget(WakeOnLan):
    """The slot's Wake-on-LAN settings, plus what the operator knows about the machine."""

    last_address: str = ""
    """The IP address that the machine's Node had when it was last ready."""
    shutting_down: bool = False
    """Whether the machine may still answer although it is about to power off."""
    list_interfaces: bool = False
    """Whether a probe records the interfaces. This is set only if it runs in the network of a node."""


class WakeRoute(NamedTuple):
    """A destination address and the index of the outgoing interface. Index 0 uses the host's routing table."""

    interface_index: int
    address: str


class WakeOnLanDriver(Driver):
    """Wakes one machine through its network card."""

    model = WakeTarget

    def __init__(self, settings: WakeTarget, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._packet = magic_packet(settings.mac, self._read_password(settings.secure_on_secret_name))
        self._missed_probes = 0
        self._has_returned = False
        self._is_on_network: bool | None = None  # None unless the address of a machine that was off has been probed.

    @override
    def read(self) -> DeviceState:
        """Return NOT_REPORTED, unless a machine that was shutting down has gone and returned."""
        return DeviceState.ON if self._has_returned else DeviceState.NOT_REPORTED

    @override
    def explain_unknown_state(self) -> str:
        """Return whether the machine has appeared on the network, and the usual causes if it may not have."""
        address = self._settings.last_address
        if self._is_on_network is None:
            return f"the Job cannot confirm the result, because it cannot probe the machine. {_IF_IT_STAYS_OFF}"
        if self._is_on_network:
            return f"the machine answered at {address}"
        return f"the machine did not answer at its last address {address}. {_IF_IT_STAYS_OFF}"

    @override
    def check(self, state: DeviceState) -> str:
        """Look up the MAC address of the machine's last IP address, if the request has one.

        The lookup works only while the machine is on.
        """
        del state
        if self._settings.list_interfaces:
            self._record_routes()
        address = self._settings.last_address
        if not address:
            return "the settings are valid (no packet sent)"
        mac = self.context.mac_address = lookup_mac(address, self.context.clock) or ""
        return f"{address} has the MAC address {mac}" if mac else f"{address} was not found on the network of this node"

    def _record_routes(self) -> None:
        interfaces = list_interfaces()
        external = external_interfaces(interfaces)
        for link in interfaces:
            if link.kind != "veth":  # A node has one for each pod.
                ipv4 = [address for address in link.addresses if isinstance(address, IPv4Interface)]
                details = {"kind": link.kind, "up": link.up, "external": link in external, "addresses": ipv4}
                self.context.transcript.note("interface", link.name, data=details)
        names = {link.index: link.name for link in interfaces}
        for index, address in routes_to(self._settings, interfaces):
            via = names.get(index, "the routing table")
            self.context.transcript.note("would send to", address, "port", self._settings.port, "through", via)

    @override
    def power_on(self) -> None:
        """Send packets for as long as the machine may need them. Stop early if the Job is asked to terminate."""
        try:
            interfaces = list_interfaces()
        except OSError as error:
            raise ConnectError(
                f"cannot list the interfaces of the sending node ({error.strerror}). Use another node"
            ) from error
        routes = routes_to(self._settings, interfaces)
        started_at, number = self.context.clock.monotonic(), 0
        while self._should_send(number, interfaces, started_at):
            is_first = number == 0
            if not is_first:
                self.context.clock.wait(_PACKET_INTERVAL)  # Raises StoppedError if the Job is asked to terminate.
            results = [self._send(route) for route in routes]
            errors = [code for code in results if code is not None]
            # Later failures are ignored, because a packet has already been sent and may have woken the machine.
            if is_first and len(errors) == len(routes):
                raise ConnectError(
                    f"cannot send the magic packet ({os.strerror(errors[0])}). Check the network of the sending node, "
                    "or set broadcast or interface"
                )
            number += 1
        self.context.no_answer = self._is_on_network is False

    def _should_send(self, sent: int, interfaces: Sequence[NetworkInterface], started_at: float) -> bool:
        """Return whether time is left and the machine may need another packet. Only a local IPv4 address is probed."""
        address, now = self._settings.last_address, self.context.clock.monotonic()
        is_shutting_down = self._settings.shutting_down
        if sent < (1 if is_shutting_down else PACKET_COUNT):
            return True
        period = 2 * _REPEAT_SECONDS if is_shutting_down else _REPEAT_SECONDS
        if now >= min(started_at + period, self.context.deadline - _DEADLINE_MARGIN):
            return False
        subnets = (subnet for link in interfaces if link.up for subnet in _addresses_in_subnet(link, address))
        if not any(isinstance(subnet, IPv4Interface) for subnet in subnets):
            return is_shutting_down  # The operator ends the Job when the Node is back.
        answers = answers_tcp(address, _PROBED_PORT)
        if is_shutting_down:
            self._has_returned = answers and self._missed_probes >= _MISSED_PROBES
            self._missed_probes = 0 if answers else self._missed_probes + 1
            return not self._has_returned
        is_arp_current = now >= started_at + _STALE_ARP_SECONDS
        self._is_on_network = answers or (is_arp_current and bool(lookup_mac(address, self.context.clock)))
        return not self._is_on_network

    def _send(self, route: WakeRoute) -> int | None:
        """Send one packet. Return None on success, or the errno."""
        ancillary_data = []
        if route.interface_index:
            packet_info = struct.pack("=i8x", route.interface_index)  # in_pktinfo with its two addresses left empty
            ancillary_data.append((socket.IPPROTO_IP, _IP_PKTINFO, packet_info))
        try:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                sender.sendmsg([self._packet], ancillary_data, 0, (route.address, self._settings.port))
        except socket.gaierror as error:
            raise SettingError(f'broadcast "{route.address}" does not resolve. Use an IPv4 address') from error
        except OSError as error:
            return error.errno or errno.EIO
        return None

    def _read_password(self, secret_name: str | None) -> str:
        if secret_name is None:
            return ""
        password = self.context.secret(secret_name, "secureOn").strip()
        if not _PASSWORD_PATTERN.fullmatch(password):
            raise SettingError(f'secureOn of Secret "{secret_name}" must have the format 01:23:45:67:89:ab')
        return password


def magic_packet(mac: str, password: str = "") -> bytes:
    """Build a magic packet: six 0xFF bytes, the MAC address sixteen times, and the optional password.

    Args:
        mac: Six pairs of hexadecimal digits, separated by colons or hyphens.
        password: The SecureOn password in the same format, or "".
    """
    mac_bytes, password_bytes = (bytes.fromhex(text.replace(":", "").replace("-", "")) for text in (mac, password))
    return b"\xff" * 6 + mac_bytes * 16 + password_bytes


def routes_to(settings: WakeTarget, interfaces: Sequence[NetworkInterface]) -> list[WakeRoute]:
    """Return the routes on which to send packets so that one reaches the machine's network.

    The first of these that applies selects the interfaces:

    1. The interface that the slot names.
    2. The host's routing table, if the slot sets a broadcast address other than 255.255.255.255.
    3. Each interface in the subnet of the machine's last address.
    4. Each external interface, which is one that can reach other machines with a broadcast.

    The destination is the slot's broadcast address, or else the broadcast address of the interface's subnet.

    Raises:
        SettingError: The named interface is missing or down, or the node has no external interface.
    """
    if settings.interface:
        chosen = [_find_interface(settings.interface, interfaces)]
    elif settings.broadcast not in {None, _LIMITED_BROADCAST}:
        return [WakeRoute(interface_index=0, address=str(settings.broadcast))]
    else:
        in_subnet = [link for link in interfaces if link.up and _addresses_in_subnet(link, settings.last_address)]
        chosen = in_subnet or external_interfaces(interfaces)
        if not chosen:
            raise SettingError("the sending node has no external network interface. Set interface")
    if settings.broadcast:
        return [WakeRoute(link.index, settings.broadcast) for link in chosen]
    return [
        WakeRoute(link.index, address)
        for link in chosen
        for address in _broadcast_addresses(link, settings.last_address)
    ]


def _find_interface(name: str, interfaces: Iterable[NetworkInterface]) -> NetworkInterface:
    by_name = {link.name: link for link in interfaces}
    if name not in by_name:
        raise SettingError(f'the sending node has no interface "{name}". Use one of {", ".join(sorted(by_name))}')
    if not by_name[name].up:
        raise SettingError(f'interface "{name}" of the sending node is down. Bring it up, or set another one')
    return by_name[name]


def _addresses_in_subnet(link: NetworkInterface, address: str) -> list[IPv4Interface | IPv6Interface]:
    """Return the interface's addresses whose subnet contains `address`. Empty if `address` is "" or invalid."""
    try:
        machine_ip = ip_address(address)
    except ValueError:
        return []
    return [link_ip for link_ip in link.addresses if machine_ip in link_ip.network]


def _broadcast_addresses(link: NetworkInterface, address: str) -> list[str]:
    """Return the broadcast address of the subnet of `address`, or else those of all the interface's subnets.

    An interface without an IPv4 subnet that supports broadcasts uses 255.255.255.255.
    """
    in_subnet = [link_ip for link_ip in _addresses_in_subnet(link, address) if isinstance(link_ip, IPv4Interface)]
    candidates = in_subnet or [link_ip for link_ip in link.addresses if isinstance(link_ip, IPv4Interface)]
    networks = [link_ip.network for link_ip in candidates if link_ip.network.prefixlen < _POINT_TO_POINT_PREFIX]
    if not networks:
        return [_LIMITED_BROADCAST]
    return sorted({str(network.broadcast_address) for network in networks})
