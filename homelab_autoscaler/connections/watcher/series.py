"""Groups the connection attempts to one machine into series."""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.connections.messages import MAX_SERIES, Series

if TYPE_CHECKING:
    from ipaddress import IPv4Address

MAX_GAP: Final = 360.0
"""A series ends after so many seconds without an attempt. Monitors often connect every five minutes."""
ECHO_WINDOW: Final = 360.0
"""A series that begins within so many seconds of taking the address is an echo."""


class _Entry(NamedTuple):
    series: Series
    last_attempt_at: float


class SeriesTable:
    """The series since the watcher first took the address, at the monotonic time `taken_at`."""

    def __init__(self, taken_at: float) -> None:
        self._taken_at = taken_at
        self._entries: dict[tuple[IPv4Address, int], _Entry] = {}

    def add(self, client: IPv4Address, port: int, now: float) -> None:
        """Count an attempt. If the table is full, it replaces the series that has been quiet for longest."""
        key = (client, port)
        if (entry := self._entries.get(key)) and now - entry.last_attempt_at <= MAX_GAP:
            self._entries[key] = _Entry(entry.series, now)
            return
        self._entries.pop(key, None)
        if len(self._entries) >= MAX_SERIES:
            del self._entries[min(self._entries.items(), key=lambda item: item[1].last_attempt_at)[0]]
        self._entries[key] = _Entry(Series(client=client, port=port, is_echo=now - self._taken_at <= ECHO_WINDOW), now)

    def current(self, now: float) -> tuple[Series, ...]:
        """Return the series that have not ended, oldest first."""
        return tuple(entry.series for entry in self._entries.values() if now - entry.last_attempt_at <= MAX_GAP)
