"""The sockets through which the watcher stands in for one machine. See packet(7) and arp(7)."""

import fcntl
import selectors
import socket
import struct
from contextlib import ExitStack, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.connections.watcher import frames
from homelab_autoscaler.connections.watcher.packet_filter import MAX_FRAME_SIZE, attach_filter, build_filter
from homelab_autoscaler.connections.watcher.proxy import Action, AddressProxy, CheckPort, SetNeighbour
from homelab_autoscaler.util import port_checks
from homelab_autoscaler.util.own_traffic import marked_socket

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.connections.messages import Target
    from homelab_autoscaler.connections.watcher.host import Attachment

log = structlog.get_logger(__name__)

_FRAMES_PER_READ: Final = 64
"""A flood for one machine must not delay the other machines or the timers."""

# Constants and structures from the Linux headers, under their names there.
_SOL_PACKET: Final = 263
_PACKET_ADD_MEMBERSHIP: Final = 1
_PACKET_MR_UNICAST: Final = 3
_SIOCGARP: Final = 0x8954
_SIOCSARP: Final = 0x8955
_ARPHRD_ETHER: Final = 1
_ATF_COM: Final = 0x2
_ATF_PERM: Final = 0x4
_MEMBERSHIP: Final = struct.Struct("=iHH8s")
"""packet_mreq: interface index, type, address length and address."""
_NEIGHBOUR: Final = struct.Struct("=H2x4s8xH14si16x16s")
"""arpreq: the IP address and the MAC address, each with its family, flags and the interface's name."""


class Link:
    """Feeds an `AddressProxy` with frames, and carries out its actions.

    Each socket is registered with a callback that takes the monotonic time.

    Raises:
        OSError: The packet socket cannot be opened.
    """

    def __init__(self, target: Target, attachment: Attachment, selector: selectors.BaseSelector, now: float) -> None:
        self.attachment = attachment
        self.proxy = AddressProxy(target, attachment.station, now)
        self._selector = selector
        self._port_checks: dict[int, socket.socket] = {}
        self._filtered_for: object = None
        with ExitStack() as cleanup:
            # With the protocol 0, the socket receives nothing until it has its filter and is bound.
            self._socket = cleanup.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0))
            self._socket.setblocking(False)
            self._update_filter(now)
            self._socket.bind((attachment.name, socket.ETH_P_ALL))  # Only then does it see what the node sends.
            placeholder = frames.mac_bytes(self.proxy.placeholder)
            membership = _MEMBERSHIP.pack(attachment.interface_index, _PACKET_MR_UNICAST, len(placeholder), placeholder)
            self._socket.setsockopt(_SOL_PACKET, _PACKET_ADD_MEMBERSHIP, membership)
            selector.register(self._socket, selectors.EVENT_READ, self._read)
            cleanup.pop_all()

    def update(self, target: Target, now: float) -> None:
        """Take a new target with the same address."""
        self._perform(self.proxy.update(target, now))
        self._update_filter(now)

    def tick_if_due(self, now: float) -> None:
        """Run the proxy's timers."""
        if now >= self.proxy.due_at:
            self._read(now)  # After a pause of the process, a frame of the machine may be waiting.
            self._perform(self.proxy.tick(now))
            self._update_filter(now)

    def close(self) -> None:
        """Give the address back."""
        self._perform(self.proxy.release())
        for port in list(self._port_checks):
            self._end_port_check(port)
        self._selector.unregister(self._socket)
        self._socket.close()

    def _read(self, now: float) -> None:
        with suppress(OSError):  # No frame is left, or the interface has gone down.
            for _ in range(_FRAMES_PER_READ):
                if frame := frames.parse(self._socket.recv(MAX_FRAME_SIZE)):
                    self._perform(self.proxy.receive(frame, now))
        self._update_filter(now)

    def _update_filter(self, now: float) -> None:
        proxy = self.proxy
        ports, sources = proxy.target.ports, proxy.awaited_sources(now)
        if (ports, sources) != self._filtered_for:
            attach_filter(self._socket, build_filter(proxy.target.address, proxy.placeholder, ports, sources))
            self._filtered_for = (ports, sources)

    def _perform(self, actions: Iterable[Action]) -> None:
        for action in actions:
            try:
                match action:
                    case SetNeighbour(mac):
                        self._set_neighbour(mac)
                    case CheckPort(port):
                        self._check_port(port)
                    case _:
                        self._socket.send(frames.build(action))
            except OSError as error:  # A full queue or a pulled cable loses frames, like any network.
                log.debug("an action failed", action=type(action).__name__, error=str(error))

    def _set_neighbour(self, mac: str) -> None:
        """Add a stale entry, which the kernel verifies within seconds of its use. So it cannot outlast a crash."""
        address, interface = self.proxy.target.address.packed, self.attachment.name.encode()
        entry = _NEIGHBOUR.pack(socket.AF_INET, address, _ARPHRD_ETHER, frames.mac_bytes(mac), _ATF_COM, interface)
        with suppress(OSError):  # There is no entry yet.
            if _NEIGHBOUR.unpack(fcntl.ioctl(self._socket, _SIOCGARP, entry))[4] & _ATF_PERM:
                return  # The administrator has added it.
        fcntl.ioctl(self._socket, _SIOCSARP, entry)

    def _check_port(self, port: int) -> None:
        self._end_port_check(port)
        check = self._port_checks[port] = marked_socket()
        check.setblocking(False)
        port_checks.prepare(check, half_open=True)
        check.connect_ex((str(self.proxy.target.address), port))
        self._selector.register(check, selectors.EVENT_WRITE, partial(self._on_port_check, port, check))

    def _on_port_check(self, port: int, check: socket.socket, now: float) -> None:
        if self._port_checks.get(port) is not check:
            return
        is_open = False
        with suppress(OSError):  # The port is closed.
            is_open = bool(check.getpeername())
        if port_checks.was_blocked(check, str(self.proxy.target.address)):
            self.proxy.port_blocked(port, now)
        self._end_port_check(port)  # At once, or the server would see the connection.
        if is_open:
            self._perform(self.proxy.port_opened(port))

    def _end_port_check(self, port: int) -> None:
        if check := self._port_checks.pop(port, None):
            self._selector.unregister(check)
            check.close()
