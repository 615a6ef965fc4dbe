"""Wake-on-LAN: a magic packet to the machine's network card.

Nothing answers such a packet, so this driver proves nothing; the machine's node does when it registers. A wake packet
is a broadcast, which no router passes on: the Job runs in the network of a node that is on the machine's own.

The packet is made and sent here, in a few lines: `wakeonlan` names an interface by its address, so that one without an
address, or the second one of a network, could not be sent from.
"""

from __future__ import annotations

import errno
import os
import re
import socket
import struct
from ipaddress import IPv4Interface, ip_address
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.drivers import WakeOnLan
from homelab_autoscaler.power.driver import ConnectError, Driver, Says, SettingError, Tools
from homelab_autoscaler.power.links import links, outward
from homelab_autoscaler.power.neighbour import card_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from ipaddress import IPv6Interface

    from homelab_autoscaler.power.links import Link

PACKETS: Final = 3
"""A sleeping card may miss one."""
_PAUSE: Final = 1.0
_EVERYBODY: Final = "255.255.255.255"
_PAIR: Final = 31
"""Length of the prefix from which on a network has no broadcast address."""
_PACKET_INFO: Final = 8
"""IP_PKTINFO: the interface by which a packet leaves. Unlike binding a socket to it, any user may say so."""
_PASSWORD: Final = re.compile(r"([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}")


class Target(WakeOnLan):
    """What the slot says, and what the manager knows beside it."""

    last_address: str = ""
    """The address that the machine's node had when it was last ready."""


class Route(NamedTuple):
    """Where packets go: by which interface (0: as the host routes them), to which address."""

    link: int
    address: str


class WakeOnLanDriver(Driver):
    """One network card."""

    model = Target

    def __init__(self, settings: Target, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._settings = settings
        self._packet = magic_packet(settings.mac, self._password(settings.secure_on_secret_name))

    def read(self) -> Says:
        """Nobody can be asked."""
        return Says.UNKNOWN

    def answer(self, says: Says) -> str:
        """Of power nothing is known here; but the card of a machine that runs can be found."""
        del says
        address = self._settings.last_address
        if not address:
            return "its address is not known: ask again when the machine serves"
        card = card_of(address, self.tools.clock)
        return (
            f"{address} has the card {card}" if card else f"nobody beside this node has {address}: is the machine on?"
        )

    def switch_on(self) -> None:
        """Send the packets, a second apart; none after the Job was asked to end."""
        try:
            found = links()
        except OSError as error:
            raise ConnectError(
                f"this node does not tell its interfaces ({error.strerror}): use another node"
            ) from error
        routes = routes_to(self._settings, found)
        for number in range(PACKETS):
            if number:
                self.tools.clock.wait(_PAUSE)
            refused = [why for route in routes if (why := self._send(route)) is not None]
            if len(refused) == len(routes) and not number:
                raise ConnectError(
                    f"no wake packet left this node ({os.strerror(refused[0])}): check its network, or set broadcast "
                    "or interface"
                )

    def _send(self, route: Route) -> int | None:
        """One packet; what kept it from leaving, None if it left."""
        leaves_by = [(socket.IPPROTO_IP, _PACKET_INFO, struct.pack("=i8x", route.link))] if route.link else []
        try:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                sender.sendmsg([self._packet], leaves_by, 0, (route.address, self._settings.port))
        except socket.gaierror as error:
            raise SettingError(f'broadcast "{route.address}" has no IPv4 address: write the address itself') from error
        except OSError as error:
            return error.errno or errno.EIO
        return None

    def _password(self, secret: str | None) -> str:
        if secret is None:
            return ""
        found = self.tools.secret(secret, "secureOn").strip()
        if not _PASSWORD.fullmatch(found):
            raise SettingError(f'secureOn of Secret "{secret}" is not six pairs like 01:23:45:67:89:ab: correct it')
        return found


def magic_packet(mac: str, password: str = "") -> bytes:
    """Six times FF, the card's address sixteen times, then its password if it has one.

    Args:
        mac: six pairs of hexadecimal digits, with colons or hyphens between them.
        password: of the same form; "" for none.
    """
    card, secret = (bytes.fromhex(text.replace(":", "").replace("-", "")) for text in (mac, password))
    return b"\xff" * 6 + card * 16 + secret


def routes_to(settings: Target, found: Sequence[Link]) -> list[Route]:
    """Where to send packets, so that one of them is on the machine's network.

    By the interface that the slot names; else by those in the network in which the machine was last; else by every one
    that leads out of this node. To the broadcast address of the slot, else to that of the interface's network.

    Raises:
        SettingError: the slot names an interface that is not there or not up, or none leads out.
    """
    if settings.interface:
        chosen = [_named(settings.interface, found)]
    elif settings.broadcast not in {None, _EVERYBODY}:
        return [Route(0, str(settings.broadcast))]
    else:
        chosen = [link for link in found if link.up and _near(link, settings.last_address)] or outward(found)
        if not chosen:
            raise SettingError("no interface of this node leads to a network: set interface to one of its interfaces")
    if settings.broadcast:
        return [Route(link.index, settings.broadcast) for link in chosen]
    return [Route(link.index, address) for link in chosen for address in _broadcasts(link, settings.last_address)]


def _named(name: str, found: Iterable[Link]) -> Link:
    by_name = {link.name: link for link in found}
    if name not in by_name:
        raise SettingError(f'this node has no interface "{name}": set interface to one of {", ".join(sorted(by_name))}')
    if not by_name[name].up:
        raise SettingError(f'interface "{name}" of this node is down: bring it up, or set another interface')
    return by_name[name]


def _near(link: Link, address: str) -> list[IPv4Interface | IPv6Interface]:
    """The link's own addresses in the network of an address. It is a hint: one that cannot be read leads nowhere."""
    try:
        machine = ip_address(address)
    except ValueError:
        return []
    return [own for own in link.addresses if machine in own.network]


def _broadcasts(link: Link, address: str) -> list[str]:
    """Where a link's packets go: to the network of the address, else to each of its networks.

    One without such an address (IPv6 alone, none at all, a network of two) still reaches everybody beside it.
    """
    near = [own for own in _near(link, address) if isinstance(own, IPv4Interface)]
    own = near or [one for one in link.addresses if isinstance(one, IPv4Interface)]
    return sorted({str(one.network.broadcast_address) for one in own if one.network.prefixlen < _PAIR}) or [_EVERYBODY]
