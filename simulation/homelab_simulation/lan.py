"""A network segment in which clients, a machine and the watcher's real `AddressProxy` exchange simulated frames.

Nothing here does I/O or reads a clock. Times are monotonic seconds.
"""

import hashlib
import math
from dataclasses import dataclass, field
from enum import Enum, auto
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.connections.watcher.frames import BROADCAST, NO_MAC, Arp, Syn
from homelab_autoscaler.connections.watcher.proxy import AddressProxy, CheckPort, State, Station
from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.connections.messages import Target
    from homelab_autoscaler.connections.watcher.proxy import Action

_NODE: Final = Station("52:54:00:00:00:02", IPv4Address("192.0.2.2"))
_CLIENT_MAC: Final = "52:54:00:00:00:03"
_FIRST_CLIENT_PORT: Final = 32768
_CLIENT_PORTS: Final = 28232


class Presence(Enum):
    """What the network sees of a machine."""

    ABSENT = auto()
    CLOSED = auto()
    """It answers ARP requests, but its ports are closed."""
    OPEN = auto()

    @classmethod
    def of(cls, power: Power) -> Presence:
        """Return the presence of a machine whose cable is plugged in."""
        return {Power.UP: cls.OPEN, Power.STOPPING: cls.CLOSED}.get(power, cls.ABSENT)


@dataclass(eq=False)
class LanClient:
    """A program that connects to a port of the machine. It has no ARP cache, and sends one SYN in each attempt.

    Attributes:
        address: Its IPv4 address.
        port: The machine's port.
        name: Its DNS name.
        every: The time between its attempts.
        patience: How long it waits for an answer to a SYN.
        due_at: The time of its next attempt.
        attempts: The number of its attempts so far.
        tried_at: The time of its last attempt.
        intercepted_at: When the watcher last received its SYN in place of the machine.
        connected_at: When it last got a connection.
    """

    address: str
    port: int
    name: str = ""
    every: float = math.inf
    patience: float = 10
    due_at: float = -math.inf
    attempts: int = 0
    tried_at: float = -math.inf
    intercepted_at: float = -math.inf
    connected_at: float = -math.inf

    @property
    def key(self) -> tuple[str, int]:
        """Its address and the machine's port."""
        return self.address, self.port

    @property
    def is_connected(self) -> bool:
        """Whether its last attempt has succeeded."""
        return self.connected_at >= self.tried_at > -math.inf


@dataclass
class Segment:
    """One machine with its clients. Call `advance` before each change.

    Attributes:
        name: The machine's name.
        proxy: The running watcher's proxy for the machine, or None.
    """

    name: str
    presence: Presence = Presence.ABSENT
    clients: list[LanClient] = field(default_factory=list)
    proxy: AddressProxy | None = None
    _now: float = -math.inf

    @property
    def is_held(self) -> bool:
        """Whether the watcher answers in place of the machine."""
        return self.proxy is not None and self.proxy.state is State.HOLDING

    def set_target(self, target: Target | None) -> None:
        """Give the watcher a target. With None, it forgets the machine."""
        if target is None:
            self.proxy = None
        elif self.proxy is None or self.proxy.target.address != target.address:
            self.proxy = AddressProxy(target, _NODE, self._now)
        else:
            self._perform(self.proxy, self.proxy.update(target, self._now))

    def advance(self, now: float) -> None:
        """Run the proxy's ticks and the clients' attempts that have become due, each at its own time."""
        while True:
            client = min(self.clients, key=lambda each: each.due_at, default=None)
            attempt_at = client.due_at if client else math.inf
            while (proxy := self.proxy) and proxy.due_at <= min(now, attempt_at):
                self._now = proxy.due_at
                self._perform(proxy, proxy.tick(self._now))
            if client is None or attempt_at > now:
                break
            self._now = max(self._now, attempt_at)
            self._attempt(client)
        self._now = now

    def _attempt(self, client: LanClient) -> None:
        client.attempts += 1
        client.tried_at, client.due_at = self._now, self._now + client.every
        if self.presence is Presence.OPEN:
            client.connected_at = self._now
        if self.presence is not Presence.ABSENT or (proxy := self.proxy) is None:
            return
        source, address = IPv4Address(client.address), proxy.target.address
        question = Arp(_CLIENT_MAC, BROADCAST, False, _CLIENT_MAC, source, NO_MAC, address)
        for answer in proxy.receive(question, self._now):
            if isinstance(answer, Arp) and answer.sender_mac == proxy.placeholder:
                client.intercepted_at = self._now
                syn = Syn(_CLIENT_MAC, answer.sender_mac, source, _source_port(client), address, client.port)
                self._perform(proxy, proxy.receive(syn, self._now))

    def _perform(self, proxy: AddressProxy, actions: Iterable[Action]) -> None:
        if self.presence is Presence.ABSENT:
            return
        for action in actions:
            match action:
                case Arp(is_question=True):
                    self._perform(proxy, proxy.receive(self._reply(action, proxy.target), self._now))
                case CheckPort(port) if self.presence is Presence.OPEN:
                    self._perform(proxy, proxy.port_opened(port))
                case Syn():
                    self._accept(action)
                case _:
                    pass

    def _reply(self, question: Arp, target: Target) -> Arp:
        mac = target.wake_mac or "52:54:00:" + hashlib.blake2s(self.name.encode(), digest_size=3).digest().hex(":")
        return Arp(mac, question.source, True, mac, target.address, question.sender_mac, question.sender_ip)

    def _accept(self, syn: Syn) -> None:
        for client in self.clients:
            is_sender = client.key == (str(syn.client), syn.port) and _source_port(client) == syn.client_port
            if is_sender and self._now <= client.tried_at + client.patience:
                client.connected_at = self._now


def _source_port(client: LanClient) -> int:
    return _FIRST_CLIENT_PORT + client.attempts % _CLIENT_PORTS
