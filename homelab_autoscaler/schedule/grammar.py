"""What may stand in a ScheduledMachine, and what it means. Admission and the controller ask the same rules.

Days, hours and durations mean what they mean to finos/5-spot. An object is read whatever it says: each value that
cannot be used is a `Fault`, which tells what it keeps from going on.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import ANNOTATION_OVERRIDE
from homelab_api.meta import format_time
from homelab_autoscaler import zones
from homelab_autoscaler.schedule.fault import Blocks, Fault
from homelab_autoscaler.schedule.machine_rules import machine_faults, machine_warnings
from homelab_autoscaler.schedule.timetable import DAY, Calendar, Closure, Window
from homelab_autoscaler.schedule.window import Override

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from zoneinfo import ZoneInfo

    from homelab_api.fivespot.v1alpha1 import Schedule, ScheduledMachineSpec, ScheduleException, TimeWindow

__all__ = [
    "DAYS",
    "LONGEST",
    "Blocks",
    "Calendar",
    "Fault",
    "Override",
    "duration",
    "faults",
    "override",
    "override_fault",
    "override_text",
    "read",
    "warnings",
]

DAYS: Final = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_EVERY_DAY: Final = frozenset(range(len(DAYS)))
LONGEST: Final = timedelta(hours=24)
"""The longest duration that may be written."""

# Digits are counted without zeros before them: Python reads no number of thousands of digits.
_HOUR: Final = re.compile(r"[+]?0*([0-9]{1,2})")
_DURATION: Final = re.compile(r"[+]?0*([0-9]{1,5})([smh])")
_UNITS: Final = {"s": timedelta(seconds=1), "m": timedelta(minutes=1), "h": timedelta(hours=1)}
_MINUTE: Final = re.compile(r"([01]?[0-9]|2[0-3]):([0-5][0-9])")
_DATE: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")
_OVERRIDE: Final = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.][0-9]{1,9})?(?:Z|[+-][0-9]{2}:[0-9]{2}))/(on|off)"
)

_MAX_PARTS: Final = 256
"""Days, hours or ranges in one list. The CRD does not limit them, and each can become a fault."""
_MAX_WINDOWS: Final = 64
"""As in the CRD. A request sent straight to the webhook has not been validated against it."""

_ABBREVIATION: Final = 4
"""Characters of an abbreviation like CEST: what looks alike is another zone."""

_WRITE_HOURS: Final = "write whole hours from 0 to 23, like 9 or 9-17; minutes belong into spec.schedule.windows"
_WHOLE_DAY: Final = "a whole day is from 00:00 to 24:00"
_WRITE_END: Final = "write hours and minutes, from 00:00 to 24:00"
_WRITE_DATE: Final = "write year, month and day, like 2026-12-24"


def faults(spec: ScheduledMachineSpec, name: str = "") -> list[Fault]:
    """Everything in a spec that cannot be used.

    Args:
        spec: as it was read.
        name: the object's; "" leaves its rules out.
    """
    found: list[Fault] = []
    _calendar(spec.schedule, found)
    found += _gaps(spec.schedule)
    for field, text in (
        ("spec.gracefulShutdownTimeout", spec.graceful_shutdown_timeout),
        ("spec.nodeDrainTimeout", spec.node_drain_timeout),
    ):
        if _duration(text) is None:
            fix = "write a number with one unit, s, m or h, up to 24h, like 90s or 5m; until then it is 5m"
            found.append(Fault(field, text, fix, Blocks.NOTHING, "is not a duration"))
    return found + machine_faults(spec, name)


def warnings(spec: ScheduledMachineSpec) -> list[str]:
    """What can be used and is probably not meant, each with its field."""
    return machine_warnings(spec)


def read(schedule: Schedule) -> Calendar:
    """The schedule in the form that `window` takes.

    Raises:
        ValueError: it cannot be read; the text names field, value and fix of its first fault.
    """
    found: list[Fault] = []
    calendar = _calendar(schedule, found)
    if found:
        raise ValueError(str(found[0]))
    return calendar


def duration(text: str, default: timedelta) -> timedelta:
    """The duration that is written, or `default` for what is none."""
    found = _duration(text)
    return default if found is None else found


def override(annotations: Mapping[str, str]) -> Override | None:
    """What a person said by hand, passed or not; None if nothing, or nothing that can be read."""
    text = annotations.get(ANNOTATION_OVERRIDE)
    return None if text is None else _override(text)


def override_fault(annotations: Mapping[str, str]) -> Fault | None:
    """The fault of an override that cannot be read, and so is passed over."""
    text = annotations.get(ANNOTATION_OVERRIDE)
    if text is None or _override(text) is not None:
        return None
    fix = "write an instant with its zone and on or off, like 2026-12-24T18:00:00Z/off, or remove the annotation"
    return Fault(f"metadata.annotations[{ANNOTATION_OVERRIDE}]", text, fix, Blocks.NOTHING, "is no override")


def override_text(value: Override) -> str:
    """The annotation's value for an override; `override` reads it back to the second."""
    return f"{format_time(value.until.replace(microsecond=0))}/{'on' if value.open else 'off'}"


def _override(text: str) -> Override | None:
    found = _OVERRIDE.fullmatch(text)
    if found is None:
        return None
    try:
        return Override(datetime.fromisoformat(found[1]).astimezone(UTC), open=found[2] == "on")
    except (ValueError, OverflowError):  # a day that is in no calendar, or that UTC puts outside of it
        return None


def _duration(text: str) -> timedelta | None:
    found = _DURATION.fullmatch(text.strip())
    if found is None:
        return None
    value = int(found[1]) * _UNITS[found[2]]
    return value if value <= LONGEST else None


def _gaps(schedule: Schedule) -> list[Fault]:
    """A schedule that can be read and says less than its writer meant."""
    days, hours = bool(schedule.days_of_week), bool(schedule.hours_of_day)
    if days and not hours:
        fix = "write hours, like 9-17, or 0-23 for whole days"
        return [Fault("spec.schedule.hoursOfDay", "", fix, Blocks.CREATION, "leaves daysOfWeek without effect")]
    if hours and not days:
        fix = "write days, like mon-fri"
        return [Fault("spec.schedule.daysOfWeek", "", fix, Blocks.CREATION, "leaves hoursOfDay without effect")]
    if schedule.enabled and not (days or schedule.windows):
        fix = "write daysOfWeek and hoursOfDay, or windows, or set enabled to false"
        return [Fault("spec.schedule", "", fix, Blocks.CREATION, "never opens a window")]
    return []


def _calendar(schedule: Schedule, found: list[Fault]) -> Calendar:
    """The schedule without what cannot be read, which is added to `found`."""
    windows = schedule.windows
    if len(windows) > _MAX_WINDOWS:
        fix = f"write at most {_MAX_WINDOWS}"
        found.append(Fault("spec.schedule.windows", f"{len(windows)} windows", fix, Blocks.SCHEDULE, "are too many"))
        windows = []
    return Calendar(
        zone=_zone(schedule.timezone, found),
        days=_numbers("spec.schedule.daysOfWeek", schedule.days_of_week, _WEEKDAYS, found),
        hours=_numbers("spec.schedule.hoursOfDay", schedule.hours_of_day, _HOURS, found),
        windows=tuple(
            window
            for index, entry in enumerate(windows)
            if (window := _window(f"spec.schedule.windows[{index}]", entry, found))
        ),
        exceptions=tuple(
            closure
            for index, entry in enumerate(schedule.exceptions)
            if (closure := _closure(f"spec.schedule.exceptions[{index}]", entry, found))
        ),
    )


def _zone(name: str, found: list[Fault]) -> ZoneInfo:
    try:
        return zones.zone(name)
    except ValueError:
        fix = f'write "{near}"' if (near := _near(name)) else "write a name like Europe/Berlin, or UTC"
        found.append(Fault("spec.schedule.timezone", name, fix, Blocks.SCHEDULE, "is no time zone"))
        return zones.zone("UTC")


def _near(name: str) -> str:
    """The zone that was probably meant, by its whole name or by its city; "" for a guess that is none."""
    known = {zone.rpartition("/")[2].lower(): zone for zone in sorted(zones.names())}
    known |= {zone.lower(): zone for zone in zones.names()}
    meant = name.strip().replace(" ", "_").lower()
    if meant in known or len(meant) <= _ABBREVIATION:
        return known.get(meant, "")
    close = get_close_matches(meant[:64], known, n=1, cutoff=0.8)
    return known[close[0]] if close else ""


def _numbers(field: str, texts: Sequence[str], of: _Numbers, found: list[Fault]) -> frozenset[int]:
    """The union of numbers and ranges; a range may go on past the last number to the first."""
    parts = sum(text.count(",") + 1 for text in texts)
    if parts > _MAX_PARTS:
        fix = f"write at most {_MAX_PARTS}, and use ranges"
        found.append(Fault(field, f"{parts} values", fix, Blocks.SCHEDULE, "are too many"))
        return frozenset()
    numbers: set[int] = set()
    for index, text in enumerate(texts):
        for part in text.split(","):
            ends = [of.read(end.strip()) for end in part.split("-", 2)]
            first, last = ends[0], ends[-1]
            if first is None or last is None or len(ends) > 2:
                value = part.strip() or text
                problem = of.problem if part.strip() or not text else "has nothing between two commas or at an end"
                found.append(Fault(f"{field}[{index}]", value, of.fix(part), Blocks.SCHEDULE, problem))
                continue
            numbers.update((first + step) % of.size for step in range((last - first) % of.size + 1))
    return _shared(frozenset(numbers))


@lru_cache(maxsize=512)
def _shared(numbers: frozenset[int]) -> frozenset[int]:
    """One object for equal sets: a fleet has few kinds of weeks, and a set is large for what it holds."""
    return numbers


def _day(text: str) -> int | None:
    return DAYS.index(text) if text in DAYS else None


def _day_fix(part: str) -> str:
    """Long names and capitals are common: then what was meant is plain."""
    meant = [end.strip().lower()[:3] for end in part.split("-", 2)]
    if len(meant) <= 2 and all(word in DAYS for word in meant):
        return f'write "{"-".join(meant)}"'
    return "write mon, tue, wed, thu, fri, sat or sun, or a range like mon-fri"


def _hour(text: str) -> int | None:
    found = _HOUR.fullmatch(text)
    return int(found[1]) if found and int(found[1]) < 24 else None


@dataclass(frozen=True, slots=True)
class _Numbers:
    """What a list of days or hours is made of: how many there are, and how one is read."""

    size: int
    read: Callable[[str], int | None]
    problem: str
    fix: Callable[[str], str]


_WEEKDAYS: Final = _Numbers(7, _day, "is neither a day nor a range of days", _day_fix)
_HOURS: Final = _Numbers(24, _hour, "is neither an hour nor a range of hours", lambda _: _WRITE_HOURS)


def _window(field: str, entry: TimeWindow, found: list[Fault]) -> Window | None:
    before = len(found)
    days = _numbers(f"{field}.days", entry.days, _WEEKDAYS, found) if entry.days else _EVERY_DAY
    start = _minute(f"{field}.from", entry.from_, "write hours and minutes, from 00:00 to 23:59", found)
    end = DAY if entry.to == "24:00" else _minute(f"{field}.to", entry.to, _WRITE_END, found)
    if start is not None and start == end:
        fix = f"write another minute than in from; {_WHOLE_DAY}"
        found.append(Fault(f"{field}.to", entry.to, fix, Blocks.SCHEDULE, "leaves no time between from and to"))
    if start is None or end is None or len(found) > before:
        return None
    return Window(days, start, end if end > start else end + DAY)


def _minute(field: str, text: str, fix: str, found: list[Fault]) -> int | None:
    hit = _MINUTE.fullmatch(text)
    if hit is None:
        found.append(Fault(field, text, fix, Blocks.SCHEDULE, "is no time of day"))
        return None
    return int(hit[1]) * 60 + int(hit[2])


def _closure(field: str, entry: ScheduleException, found: list[Fault]) -> Closure | None:
    first = _date(f"{field}.from", entry.from_, found)
    last = _date(f"{field}.to", entry.to, found) if entry.to else first
    if first is None or last is None:
        return None
    if last < first:
        fix = f'write "{entry.from_}" or a later day, or swap the two'
        found.append(Fault(f"{field}.to", entry.to, fix, Blocks.SCHEDULE, "is before from"))
        return None
    return Closure(first, last, entry)


def _date(field: str, text: str, found: list[Fault]) -> int | None:
    try:
        if _DATE.fullmatch(text):
            return date.fromisoformat(text).toordinal()
        problem = "is no date"
    except ValueError:
        problem = "is in no calendar"
    found.append(Fault(field, text, _WRITE_DATE, Blocks.SCHEDULE, problem))
    return None
