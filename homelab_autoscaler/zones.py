"""Time zones, by the data that is installed with this program, whatever the machine has.

Rules change several times a year. With the package's data two managers of one version agree, and `homelab-autoscaler
version` says by which rules they go.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, tzinfo
from functools import cache
from importlib import resources
from typing import Final
from zoneinfo import ZoneInfo

import tzdata

from homelab_api.meta import abbreviate

VERSION: Final[str] = tzdata.IANA_VERSION
"""Release of the IANA time zone database, like `2026f`."""

_STRIDE: Final = timedelta(days=5)
"""No zone ever changed its offset twice within six days, so that none is missed between two looks."""
_SECOND: Final = timedelta(seconds=1)


@cache
def names() -> frozenset[str]:
    """Every name that `zone` knows, like `Europe/Berlin`."""
    return frozenset(resources.files(tzdata).joinpath("zones").read_text(encoding="utf-8").split())


@cache
def zone(name: str) -> ZoneInfo:
    """The zone of that name.

    Raises:
        ValueError: there is none; upper and lower case count.
    """
    if name not in names():
        raise ValueError(f'no time zone is named "{abbreviate(name)}"')
    with resources.files(tzdata).joinpath("zoneinfo", *name.split("/")).open("rb") as data:
        return ZoneInfo.from_file(data, key=name)


def zone_or_utc(name: str) -> tzinfo:
    """The zone of that name; UTC for a name that is none. `str` of it says which it is."""
    return zone(name) if name != "UTC" and name in names() else UTC


def offset(place: ZoneInfo, instant: datetime) -> timedelta:
    """How far the zone's clocks are ahead of UTC at an aware instant."""
    return instant.astimezone(place).utcoffset() or timedelta()


def next_shift(place: ZoneInfo, start: datetime, end: datetime) -> datetime | None:
    """The first instant after `start`, up to `end`, from which on the zone's clocks show another offset.

    Args:
        place: the zone.
        start: in UTC, of whole seconds, as all changes of clocks are.
        end: in UTC.
    """
    before = offset(place, start)
    while start < end:
        probe = min(start + _STRIDE, end)
        if offset(place, probe) != before:
            return _bisect(place, start, probe, before)
        start = probe
    return None


def _bisect(place: ZoneInfo, low: datetime, high: datetime, before: timedelta) -> datetime:
    """The whole second in (low, high] at which the offset is no longer `before`; at `high` it is not."""
    first, last = 0, -(-(high - low) // _SECOND)
    while last - first > 1:
        middle = (first + last) // 2
        if offset(place, low + middle * _SECOND) == before:
            first = middle
        else:
            last = middle
    return low + last * _SECOND


def utc(instant: datetime) -> datetime:
    """The instant in UTC, its whole second."""
    return instant.astimezone(UTC).replace(microsecond=0)
