"""Time zone lookups that use the bundled tzdata package instead of the host's database.

Time zone rules change several times a year. With bundled data, managers of the same version always agree.
`homelab-autoscaler version` prints the release in use.
"""

import math
from datetime import UTC, datetime, timedelta, tzinfo
from functools import cache
from importlib import resources
from typing import Final
from zoneinfo import ZoneInfo

import tzdata

from homelab_api.meta import abbreviate

VERSION: Final[str] = tzdata.IANA_VERSION
"""The release of the IANA time zone database, for example `2026f`."""

_SEARCH_STEP: Final = timedelta(days=5)
"""No zone has ever changed its offset twice within six days, so this step cannot skip a change."""
_SECOND: Final = timedelta(seconds=1)


@cache
def zone_names() -> frozenset[str]:
    """Return all known time zone names, for example `Europe/Berlin`."""
    return frozenset(resources.files(tzdata).joinpath("zones").read_text(encoding="utf-8").split())


@cache
def load_zone(name: str) -> ZoneInfo:
    """Return the time zone with the given name.

    Raises:
        ValueError: The name is unknown. Names are case-sensitive.
    """
    if name not in zone_names():
        raise ValueError(f'unknown time zone "{abbreviate(name)}". Use an IANA name such as Europe/Berlin, or UTC')
    with resources.files(tzdata).joinpath("zoneinfo", *name.split("/")).open("rb") as data:
        return ZoneInfo.from_file(data, key=name)


def zone_or_utc(name: str) -> tzinfo:
    """Return the time zone with the given name, or UTC if the name is unknown."""
    return load_zone(name) if name != "UTC" and name in zone_names() else UTC


def utc_offset(tz: ZoneInfo, timestamp: datetime) -> timedelta:
    """Return the zone's offset from UTC at a timezone-aware time."""
    return timestamp.astimezone(tz).utcoffset() or timedelta()


def next_offset_change(tz: ZoneInfo, start: datetime, end: datetime) -> datetime | None:
    """Return the first time in (start, end] at which the zone's UTC offset changes, or None.

    Args:
        tz: The time zone.
        start: A UTC time in whole seconds. Offsets only change on whole seconds.
        end: A UTC time.
    """
    old_offset = utc_offset(tz, start)
    while start < end:
        step_end = min(start + _SEARCH_STEP, end)
        if utc_offset(tz, step_end) != old_offset:
            return _bisect(tz, start, step_end, old_offset)
        start = step_end
    return None


def _bisect(tz: ZoneInfo, low: datetime, high: datetime, old_offset: timedelta) -> datetime:
    """Return the second in (low, high] at which the offset changes. It must have changed by `high`."""
    first, last = 0, math.ceil((high - low) / _SECOND)  # Seconds after `low`.
    while last - first > 1:
        middle = (first + last) // 2
        if utc_offset(tz, low + middle * _SECOND) == old_offset:
            first = middle
        else:
            last = middle
    return low + last * _SECOND


def to_utc_second(timestamp: datetime) -> datetime:
    """Convert a time to UTC and round it down to a whole second."""
    return timestamp.astimezone(UTC).replace(microsecond=0)


def format_in_zone(when: datetime, zone: tzinfo = UTC) -> str:
    """Format a time for a message, like `2026-12-24T18:00:00+01:00`. The web UI converts such RFC 3339 timestamps."""
    return when.astimezone(zone).isoformat(timespec="seconds").replace("+00:00", "Z")
