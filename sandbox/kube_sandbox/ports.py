"""Ports for programs that have to be told theirs before they listen.

One that the kernel chose for a moment it may give to the next connection of anybody. These lie outside the range from
which it chooses, in blocks of which each belongs to one process: to the one that holds the block's first port.
"""

from __future__ import annotations

import functools
import os
import socket
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_BLOCKS: Final = range(20_000, 30_000, 50)
"""Above the ports that browsers refuse, below those of Kubernetes' NodePorts."""
_lock: Final = threading.Lock()


def free_port() -> int:
    """A port that is free for TCP and UDP, and that no other call gets, in any process, as long as this one lives.

    On a machine that was set to choose from all of 20000 to 29999 by itself, a connection may still take it.

    Raises:
        OSError: none is left.
    """
    with _lock:
        for port in _ports_of(os.getpid()):
            if _is_free(port):
                return port
    raise OSError(f"no port from {_BLOCKS.start} to {_BLOCKS.stop - 1} is left: end programs that listen there")


@functools.cache
def _ports_of(pid: int) -> Iterator[int]:
    """By pid, since a fork must not go on in its parent's block; nor does each process begin where the last one did."""
    low, high = _ephemeral()
    turn = pid % len(_BLOCKS)
    for first in sorted([*_BLOCKS[turn:], *_BLOCKS[:turn]], key=lambda first: low - _BLOCKS.step < first <= high):
        with socket.socket() as holder:
            try:
                holder.bind(("127.0.0.1", first))
            except OSError:
                continue
            holder.detach()  # It stays open until the process ends.
        yield from range(first + 1, first + _BLOCKS.step)


def _ephemeral() -> tuple[int, int]:
    try:
        low, high = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text("ascii").split()
    except OSError:
        return 49_152, 65_535  # RFC 6335, which other systems follow
    return int(low), int(high)


def _is_free(port: int) -> bool:
    try:
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as probe:
                probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True
