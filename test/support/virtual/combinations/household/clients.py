"""The devices and programs that connect to a machine with `wakeOnConnection`."""

import math
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from homelab_simulation.lan import LanClient


class Kind(Enum):
    """What the household expects of a client's connections."""

    PERSON = auto()
    """They must wake the machine."""
    TIMER = auto()
    """They may wake it."""
    ENDLESS = auto()
    """They may wake it at first, but must not keep it cycling."""
    STRANGER = auto()
    """They must never wake it."""
    APP = auto()
    """They come from a node on which apps mount a share. They must not wake it if all those apps follow it."""


@dataclass(eq=False, kw_only=True)
class Client(LanClient):
    """A client with its purpose. It makes no attempt until it is started."""

    label: str
    kind: Kind
    due_at: float = math.inf

    @property
    def is_started(self) -> bool:
        return self.due_at < math.inf


@dataclass
class Visit:
    """A person tries to use the machine, and has not got a connection yet.

    Attributes:
        seconds: How long the use lasts once it has begun.
        pauses: The seconds after each remaining attempt. After the last pause, the person gives up.
        obstacles: What has hindered the wake so far, the latest last.
        has_woken: The machine was powered on for this client.
    """

    client: Client
    pauses: list[float] = field(default_factory=list)
    seconds: float = 0
    obstacles: list[str] = field(default_factory=list)
    has_woken: bool = False


IGNORED_RANGE: Final = "192.0.2.40/30"
NFS_PORT: Final = 2049
_LAPTOP: Final = "192.0.2.21"
_UNLISTED_PORT: Final = 80
_SLOWER_THAN_A_SERIES: Final = 450
"""Otherwise the rule for echoes could hide that a stranger is accepted."""


def create_clients(ports: list[int]) -> list[Client]:
    """Return the clients of a machine that these ports wake. The person and a mount share a laptop."""
    ssh, share, media = ports[0], ports[1], ports[-1]
    rare = _SLOWER_THAN_A_SERIES
    return [
        Client("192.0.2.20", media, "tv.lan", label="the TV", kind=Kind.PERSON),
        Client(_LAPTOP, share, "laptop.lan", patience=75, label="the laptop", kind=Kind.PERSON),
        Client("100.64.0.7", ssh, patience=120, label="a phone in the VPN", kind=Kind.PERSON),
        Client("192.0.2.22", share, every=3600, label="an hourly timer", kind=Kind.TIMER),
        Client(_LAPTOP, share, "laptop.lan", every=3, label="the laptop's mount", kind=Kind.ENDLESS),
        Client("192.0.2.30", media, every=60, label="a fast monitor", kind=Kind.ENDLESS),
        Client("192.0.2.31", media, every=300, label="a slow monitor", kind=Kind.ENDLESS),
        Client("192.0.2.31", ssh, every=300, label="a slow monitor of SSH", kind=Kind.ENDLESS),
        Client("11.0.0.1", ssh, every=rare, label="a scanner on the internet", kind=Kind.STRANGER),
        Client("192.0.2.41", share, every=rare, label="a client in ignoreClients", kind=Kind.STRANGER),
        Client("192.0.2.32", _UNLISTED_PORT, every=rare, label="a client of another port", kind=Kind.STRANGER),
    ]
