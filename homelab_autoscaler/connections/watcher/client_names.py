"""Looks up the DNS names of clients in the background, because the system's lookup has no timeout."""

import re
import socket
import threading
import time
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.slot.machine_addresses import HOST_NAME_PATTERN

if TYPE_CHECKING:
    from collections.abc import Collection
    from ipaddress import IPv4Address

_WAIT: Final = 0.2
"""A router usually answers much sooner. A slower answer must not delay the wake."""
_MAX_RUNNING: Final = 4
_MAX_AGE: Final = 3600.0


class _Lookup(NamedTuple):
    name: Future[str]
    started_at: float


class ClientNames:
    """Remembers the names of the clients that were last asked for. Use it from one thread."""

    def __init__(self) -> None:
        self._lookups: dict[IPv4Address, _Lookup] = {}
        self._slots = threading.Semaphore(_MAX_RUNNING)

    def find(self, clients: Collection[IPv4Address]) -> dict[IPv4Address, str]:
        """Return the names that are known after a short wait."""
        now, started = time.monotonic(), []
        self._lookups = {
            client: lookup
            for client, lookup in self._lookups.items()
            if client in clients and now - lookup.started_at < _MAX_AGE
        }
        for client in clients:
            if client not in self._lookups and self._slots.acquire(blocking=False):
                started.append(name := Future[str]())
                self._lookups[client] = _Lookup(name, now)
                threading.Thread(target=self._look_up, args=(client, name), name="name-lookup", daemon=True).start()
        wait(started, _WAIT)
        return {client: lookup.name.result() for client, lookup in self._lookups.items() if lookup.name.done()}

    def _look_up(self, client: IPv4Address, result: Future[str]) -> None:
        name = ""
        with suppress(OSError, UnicodeError):
            name = socket.getnameinfo((str(client), 0), socket.NI_NAMEREQD)[0]
        self._slots.release()
        result.set_result(name if re.fullmatch(HOST_NAME_PATTERN, name) else "")
