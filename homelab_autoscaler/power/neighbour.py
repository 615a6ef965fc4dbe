"""Which network card has an address, by the neighbour table of this node."""

from __future__ import annotations

import socket
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_autoscaler.power.driver import Clock

_TABLE: Final = Path("/proc/net/arp")
_COMPLETE: Final = 0x2
_DISCARD: Final = 9
_TRIES: Final = 6


def card_of(address: str, clock: Clock) -> str | None:
    """The MAC address behind an IPv4 address; None if nobody beside this node has it.

    An empty datagram has the kernel ask, which needs no right and wakes nobody.
    """
    for _ in range(_TRIES):
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"", (address, _DISCARD))
        clock.wait(0.5)
        for line in _TABLE.read_text(encoding="utf-8").splitlines()[1:]:
            known, _kind, flags, card, *_rest = line.split()
            if known == address and int(flags, 16) & _COMPLETE:
                return card
    return None
