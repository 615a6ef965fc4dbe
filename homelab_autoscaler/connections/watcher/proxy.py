"""Decides what the watcher sends for one machine's address. See docs/design/wake-on-connection.md.

Nothing here does I/O or reads a clock. Each method takes the monotonic time, and returns the actions to carry out.
"""

import hashlib
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.connections.messages import MachineReport, Problem
from homelab_autoscaler.connections.watcher.frames import BROADCAST, NO_MAC, Arp, Frame, MagicPacket, Syn
from homelab_autoscaler.connections.watcher.series import SeriesTable
from homelab_autoscaler.util.own_traffic import OWN_DSCP, PLACEHOLDER_PREFIX, is_placeholder
from homelab_autoscaler.util.ssh_limits import Pace, Reply

if TYPE_CHECKING:
    from ipaddress import IPv4Address

    from homelab_autoscaler.connections.messages import Target

MISSED_REQUESTS: Final = 3
"""The machine must miss so many ARP requests before its address is taken."""
QUIET_AFTER_SHUTDOWN: Final = 10.0
QUIET_OTHERWISE: Final = 60.0
"""The seconds for which it must also have sent no frame. A machine that the operator did not power off may reboot."""
CONFLICT_AFTER: Final = 180.0
"""The probe notices a boot within a minute. If the address stays in use this long, something else uses it."""
SYN_LIFETIME: Final = 130.0
"""No common client waits longer for a connection."""
MAX_WAITING_SYNS: Final = 256
_ANNOUNCEMENTS: Final = 3
_INTERVAL: Final = 1.0
_INTERVAL_WHILE_CLIENTS_WAIT: Final = 0.5


class Station(NamedTuple):
    """The addresses of the watcher's node in the machine's network segment."""

    mac: str
    ip: IPv4Address


@dataclass(frozen=True, slots=True)
class SetNeighbour:
    """Tell the node's own kernel which MAC address the machine's address has. It does not receive what we send."""

    mac: str


@dataclass(frozen=True, slots=True)
class CheckPort:
    """Try to connect to the machine, and call `port_opened` if that succeeds, or `port_blocked`."""

    port: int


type Action = Arp | Syn | MagicPacket | SetNeighbour | CheckPort
"""An action that is a frame means: send it."""


class State(Enum):
    """Who answers for the address."""

    LISTENING = auto()
    """The machine or another device, if any."""
    HOLDING = auto()
    """The watcher, with its placeholder MAC address."""
    BOOTING = auto()
    """The watcher, with the machine's MAC address. The machine has sent a frame, but does not use its address yet.

    Without an answer, a waiting client would get "No route to host".
    """


class AddressProxy:
    """Stands in for one machine while it is down.

    Attributes:
        target: What the operator knows about the machine.
        placeholder: The MAC address with which it answers. It is the same after a restart on the same node.
        due_at: When to call `tick` next.
    """

    def __init__(self, target: Target, node: Station, now: float) -> None:
        self.target, self._node = target, node
        digest = hashlib.blake2s(f"{node.mac} {target.address}".encode(), digest_size=3).digest()
        self.placeholder = PLACEHOLDER_PREFIX + digest.hex(":")
        self.state, self.due_at = State.LISTENING, now
        self._learned_mac: str | None = None
        self._quiet_since, self._missed_requests = now, 0
        self._active_since: float | None = None
        self._must_announce_machine = True  # An earlier watcher may have been killed while it held the address.
        self._announced_mac, self._announcements_left = "", 0
        self._series: SeriesTable | None = None
        self._waiting: dict[tuple[IPv4Address, int, int], tuple[Syn, float]] = {}
        self._paces: dict[int, Pace] = {}
        self._problem: Problem | None = None
        self._other_mac: str | None = None

    @property
    def machine_macs(self) -> tuple[str, ...]:
        """The machine's known MAC addresses. The one that it uses for its address comes first."""
        return tuple(dict.fromkeys(filter(None, (self._learned_mac or self.target.mac, self.target.wake_mac))))

    def awaited_sources(self, now: float) -> tuple[str, ...]:
        """Return the MAC addresses of which any frame matters now. One frame for each tick is enough."""
        return self.machine_macs if self.target.is_down and now >= self._quiet_since else ()

    def report(self, now: float) -> MachineReport:
        """Return what the operator has to know."""
        return MachineReport(
            address=self.target.address,
            boot_id=self.target.boot_id,
            has_taken_address=self._series is not None,
            mac=self._learned_mac,
            problem=self._problem,
            other_mac=self._other_mac,
            series=self._series.current(now) if self._series else (),
        )

    def update(self, target: Target, now: float) -> list[Action]:
        """Take a new target with the same address."""
        old, self.target = self.target, target
        if (old.is_down, old.boot_id) == (target.is_down, target.boot_id):
            return []
        self._series, self._active_since = None, None
        self._restart_quiet_period(now)
        return self.release()

    def release(self) -> list[Action]:
        """Stop answering for the address."""
        was_holding, self.state = self.state is State.HOLDING, State.LISTENING
        if not was_holding:
            return []
        self._announcements_left = 0
        return self._announce(self.machine_macs[0]) if self.machine_macs else []

    def tick(self, now: float) -> list[Action]:
        """Do what is due: take the address, repeat an announcement, ask for the machine and check its ports."""
        self._waiting = {key: entry for key, entry in self._waiting.items() if now - entry[1] < SYN_LIFETIME}
        self.due_at = now + (_INTERVAL_WHILE_CLIENTS_WAIT if self._waiting else _INTERVAL)
        actions = self._take(now) if self._may_take(now) else self._next_announcement()
        if self.target.is_down or self._must_announce_machine or self._learned_mac is None:
            self._missed_requests += 1
            actions.append(self._request(self._node.mac, self._node.ip))
        return actions + self._port_checks(now)

    def receive(self, frame: Frame, now: float) -> list[Action]:
        """React to a frame that the node has received or sent."""
        address = self.target.address
        if isinstance(frame, Arp) and frame.sender_ip == address:
            return self._on_address_in_use(frame, now)
        if frame.source in self.machine_macs:
            return self._on_frame_of_machine(self.machine_macs[0], now)
        if isinstance(frame, Arp) and frame.target_ip == address and frame.is_question:
            return self._answer(frame)
        if isinstance(frame, Syn | MagicPacket) and (frame.destination, frame.address) == (self.placeholder, address):
            if isinstance(frame, MagicPacket):
                macs = self.machine_macs or (frame.wakes_mac,)
                return [self._forwarded(frame, frame.wakes_mac if frame.wakes_mac in macs else macs[0])]
            self._on_syn(frame, now)
        return []

    def port_opened(self, port: int) -> list[Action]:
        """Send the SYNs that wait for this port. A client's own next attempt can be a minute away."""
        if self.state is not State.LISTENING:
            return []
        ready = [self._waiting.pop(key)[0] for key, (syn, _) in list(self._waiting.items()) if syn.port == port]
        return [self._forwarded(syn, self._announced_mac) for syn in ready]

    def port_blocked(self, port: int, now: float) -> None:
        """Treat a port like an SSH port until the next power-off, because the machine's firewall has rejected it."""
        self._paces.setdefault(port, Pace()).record(Reply.BLOCKED, now)

    def _may_take(self, now: float) -> bool:
        quiet = QUIET_AFTER_SHUTDOWN if self.target.is_shut_down else QUIET_OTHERWISE
        is_gone = self._missed_requests >= MISSED_REQUESTS and now - self._quiet_since >= quiet
        return self.target.is_down and self.state is not State.HOLDING and is_gone

    def _take(self, now: float) -> list[Action]:
        self.state, self._must_announce_machine = State.HOLDING, True
        self._series, self._paces = self._series or SeriesTable(now), {}
        self._active_since = self._problem = self._other_mac = None
        return self._announce(self.placeholder)

    def _restart_quiet_period(self, now: float) -> None:
        """Count from the next tick, because frames are not awaited until then."""
        self._quiet_since, self._missed_requests = max(now, self.due_at), 0

    def _on_frame_of_machine(self, mac: str, now: float) -> list[Action]:
        self._restart_quiet_period(now)
        if self.target.is_down:
            self._look_for_conflict(mac, now)
        if self.state is not State.HOLDING:
            return []
        self.state = State.BOOTING
        return self._announce(mac)

    def _on_address_in_use(self, frame: Arp, now: float) -> list[Action]:
        """React to an ARP frame whose sender uses the machine's address."""
        mac = frame.sender_mac
        if is_placeholder(mac):
            return self._on_other_watcher(mac, now)
        if is_placeholder(frame.source):  # Another watcher answers for the machine, which may still be booting.
            return self._on_frame_of_machine(mac, now)
        self._restart_quiet_period(now)
        self.state = State.LISTENING
        if self.target.is_down:
            self._look_for_conflict(mac, now)
        else:
            self._learned_mac = mac  # It has answered the operator's probe.
        is_first_answer, self._must_announce_machine = self._must_announce_machine, False
        return self._announce(mac) + self._port_checks(now) if is_first_answer else []

    def _on_other_watcher(self, mac: str, now: float) -> list[Action]:
        """If two watchers have taken the address at the same time, the one with the lower placeholder keeps it."""
        if mac == self.placeholder:
            return []
        if self.state is State.HOLDING and self.placeholder < mac:
            self._announcements_left = _ANNOUNCEMENTS
            return []
        self._restart_quiet_period(now)
        self.state, self._series, self._announcements_left = State.LISTENING, None, 0
        self._must_announce_machine = True
        return []

    def _look_for_conflict(self, mac: str, now: float) -> None:
        self._active_since = now if self._active_since is None else self._active_since
        if now - self._active_since < CONFLICT_AFTER:
            return
        if self.machine_macs and mac not in self.machine_macs:
            self._problem, self._other_mac = Problem.OTHER_DEVICE, mac
        elif self.target.is_shut_down:  # Otherwise it may be running with a failed probe.
            self._problem, self._other_mac = Problem.SLEEPING_CARD, None

    def _answer(self, question: Arp) -> list[Action]:
        if self.state is State.LISTENING or question.sender_mac in self.machine_macs:
            return []
        if question.source == self._node.mac and question.sender_mac == self._node.mac:
            return [SetNeighbour(self._announced_mac)]
        # A switch learns from the source of the frame. It must never find the machine's MAC address at our port.
        asker = question.sender_mac
        return [Arp(self.placeholder, asker, True, self._announced_mac, self.target.address, asker, question.sender_ip)]

    def _on_syn(self, syn: Syn, now: float) -> None:
        if self._series is None or syn.dscp == OWN_DSCP or not self.target.accepts(syn.client, syn.port):
            return
        self._series.add(syn.client, syn.port, now)
        key = (syn.client, syn.client_port, syn.port)
        self._waiting.pop(key, None)
        if len(self._waiting) >= MAX_WAITING_SYNS:
            del self._waiting[next(iter(self._waiting))]
        self._waiting[key] = (syn, now)

    def _port_checks(self, now: float) -> list[Action]:
        """Check the ports for which SYNs wait, once the machine answers. A closed port would reset the client."""
        if self._must_announce_machine:
            return []
        ports = sorted({syn.port for syn, _ in self._waiting.values()})
        return [action for port in ports for action in self._check_port(port, now)]

    def _check_port(self, port: int, now: float) -> list[Action]:
        """Keep to the limit of an SSH port. If the operator probes that port, nothing is left for another check."""
        if port in self.target.probed_ports:
            return [] if self.target.is_down else self.port_opened(port)
        if port in self.target.ssh_ports or port in self._paces:
            pace = self._paces.setdefault(port, Pace())
            if now < pace.due_at:
                return []
            pace.record(Reply.ANSWERED, now)
        return [CheckPort(port)]

    def _announce(self, mac: str) -> list[Action]:
        self._announced_mac, self._announcements_left = mac, _ANNOUNCEMENTS
        return [SetNeighbour(mac), *self._next_announcement()]

    def _next_announcement(self) -> list[Action]:
        """Return the next announcement, as a request. Some DHCP clients take any reply as a conflict."""
        if not self._announcements_left:
            return []
        self._announcements_left -= 1
        return [self._request(self._announced_mac, self.target.address)]

    def _request(self, sender_mac: str, sender_ip: IPv4Address) -> Arp:
        source = self.placeholder if sender_ip == self.target.address else self._node.mac
        return Arp(source, BROADCAST, False, sender_mac, sender_ip, NO_MAC, self.target.address)

    def _forwarded[F: (Syn, MagicPacket)](self, frame: F, mac: str) -> F:
        return replace(frame, source=self._node.mac, destination=mac)
