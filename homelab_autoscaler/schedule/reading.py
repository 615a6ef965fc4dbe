"""What the clocks say of a ScheduledMachine now: whether a window is open, until when, and what cannot be read."""

from __future__ import annotations

import threading
from collections import OrderedDict
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.grammar import Blocks, Fault, faults, override, override_fault, read
from homelab_autoscaler.schedule.window import active, excepted, next_change

if TYPE_CHECKING:
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine, ScheduleException
    from homelab_autoscaler.schedule.grammar import Calendar, Override
    from homelab_autoscaler.schedule.window import Change

_REMEMBERED: Final = 16384
"""Readings that are kept; one is a few hundred bytes."""


@dataclass(frozen=True, slots=True)
class Reading:
    """A ScheduledMachine's time, as of one instant.

    Attributes:
        enabled: `spec.schedule.enabled`.
        kill_switch: `spec.killSwitch`.
        faults: everything in it that cannot be understood.
        calendar: its schedule; None if that is among the faults.
        override: what a person decided for once, while it lasts.
        in_window: a window is open, whether the schedule is followed or not.
        exception: the day off that keeps a window closed now.
        change: when that is different next, None if never in the foreseeable time.
        opens_at: when a window opens next, None if none does.
        until: from then on some of this may be different though nobody changes anything, None if never. On a day off
            that is also when a window would have opened.
    """

    enabled: bool
    kill_switch: bool
    faults: tuple[Fault, ...] = ()
    calendar: Calendar | None = None
    override: Override | None = None
    in_window: bool = False
    exception: ScheduleException | None = None
    change: Change | None = None
    opens_at: datetime | None = None
    until: datetime | None = None

    @property
    def open(self) -> bool:
        """Whether the machine may serve now."""
        return self.followed and self.in_window

    @property
    def followed(self) -> bool:
        """Whether its windows count at all."""
        return self.enabled and not self.kill_switch

    @property
    def blocking(self) -> str:
        """The first fault that keeps a machine from being made; "" if none does."""
        found = (f"{fault.field}: {fault.text}" for fault in self.faults if fault.blocks is not Blocks.NOTHING)
        return next(found, "")


def reading(machine: ScheduledMachine, now: datetime) -> Reading:
    """Read one; costs as much as its schedule is long."""
    spec = machine.spec
    if spec.unread:
        newer = Fault(*spec.unread, "run the newer manager again, or change it", Blocks.SCHEDULE, "is too new")
        return Reading(spec.schedule.enabled, spec.kill_switch, (newer,))
    notes = machine.metadata.annotations
    misread = override_fault(notes)
    found = (*faults(spec, machine.name), *((misread,) if misread is not None else ()))
    first = Reading(spec.schedule.enabled, spec.kill_switch, found)
    said = override(notes)
    said = said if said is not None and now < said.until else None
    try:
        calendar = read(spec.schedule)
    except ValueError:
        return first
    change = next_change(calendar, now, said)
    after = change if change is None or change.opens else next_change(calendar, change.at, said)
    exception = excepted(calendar, now)
    ends = (
        change.at if change is not None else None,
        said.until if said is not None else None,
        _day_off_changes(calendar, now, exception),
    )
    return replace(
        first,
        calendar=calendar,
        override=said,
        in_window=active(calendar, now, said),
        exception=exception,
        change=change,
        opens_at=after.at if after is not None and after.opens else None,
        until=min((at for at in ends if at is not None), default=None),
    )


def _day_off_changes(calendar: Calendar, now: datetime, exception: ScheduleException | None) -> datetime | None:
    """When a day off begins or ceases to keep a window closed, or may be another one; None if there are none."""
    if not calendar.exceptions:
        return None
    # With the days off and without them, whatever was said for once.
    changes = [next_change(calendar, now), next_change(replace(calendar, exceptions=()), now)]
    found = [change.at for change in changes if change is not None]
    if exception is not None:
        tomorrow = now.astimezone(calendar.zone).date() + timedelta(days=1)
        found.append(datetime.combine(tomorrow, time(), calendar.zone).astimezone(UTC))
    return min(found, default=None)


class Readings:
    """Readings that are kept as long as they hold, so that asking costs nothing. Threads may share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._kept: OrderedDict[str, tuple[str, datetime, Reading]] = OrderedDict()

    def of(self, machine: ScheduledMachine, now: datetime) -> Reading:
        """The reading of a ScheduledMachine as of now."""
        # Not the resourceVersion: a status that is written changes nothing here.
        version = f"{machine.metadata.generation}/{sorted(machine.metadata.annotations.items())}"
        with self._lock:
            known = self._kept.get(machine.uid)
            if known is not None and known[0] == version and known[1] <= now and not _over(known[2], now):
                self._kept.move_to_end(machine.uid)
                return known[2]
        fresh = reading(machine, now)
        with self._lock:
            self._kept[machine.uid] = (version, now, fresh)
            self._kept.move_to_end(machine.uid)
            while len(self._kept) > _REMEMBERED:
                self._kept.popitem(last=False)
        return fresh


def _over(kept: Reading, now: datetime) -> bool:
    return kept.until is not None and now >= kept.until
