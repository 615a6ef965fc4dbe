"""Certificates near their end become events, on every Group: its machines are what would stop being switched."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.events import CERTIFICATE_EXPIRING

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Clock, EventRecorder, Lister, StopSignal

WARNING: Final = timedelta(days=14)
"""What the manager renews itself is renewed long before."""
_FIRST_LOOK: Final = 60.0
"""Seconds in which the servers load their certificates."""
_NEXT_LOOK: Final = 3600.0
_DAY: Final = 86400.0


class ExpiryWatch:
    """Looks once an hour, and says it once a day. A Runnable; `time_factor` divides its waits."""

    name = "expiry"

    def __init__(self, groups: Lister[Group], recorder: EventRecorder, clock: Clock, time_factor: float) -> None:
        self._groups = groups
        self._events = recorder
        self._clock = clock
        self._factor = time_factor
        self._ports: dict[str, Callable[[], Mapping[str, datetime]]] = {}

    def add(self, port: str, expiry: Callable[[], Mapping[str, datetime]]) -> None:
        """Before the start: a port, in words, and what gives the role and the end of each certificate in use there."""
        self._ports[port] = expiry

    def run(self, stop: StopSignal) -> None:
        """Look until stopped."""
        wait = _FIRST_LOOK
        while not self._clock.sleep(wait / self._factor, stop):
            wait = _NEXT_LOOK
            for port, expiry in self._ports.items():
                for role, end in expiry().items():
                    if end - self._clock.now() < WARNING:
                        self._say(f"the {role} certificate of {port} is valid until {format_time(end)}: renew it")

    def _say(self, text: str) -> None:
        for group in self._groups.list():
            self._events.event(group, "Warning", CERTIFICATE_EXPIRING, text, dedupe=(text,), window=_DAY)
