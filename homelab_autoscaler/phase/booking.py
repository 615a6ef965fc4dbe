"""How the energy record goes on at a change: the open stretch is put into its days, and the next one begins.

The new record follows from the old one and the instant alone, and replaces it whole in a write that is bound to the
slot as it was read. So a write that is lost, refused or repeated counts no second twice.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1.energy import (
    DAYS_KEPT,
    Draw,
    EnergyCounters,
    EnergyRecord,
    EnergySource,
    OpenStretch,
    Session,
    Tally,
)
from homelab_autoscaler.phase.stretch import LARGEST, Stretch, counted, declared, metered, midnight, second, summed

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1 import Node
    from homelab_api.v2alpha1.energy import Absence, EnergyDay, Tariff


@dataclass(frozen=True, slots=True)
class Sight:
    """What a pass knows for the record.

    Attributes:
        state: what the time from `at` on counts as.
        led_since: when this manager began to lead.
        away: when none did.
        running: the machine's kubelet speaks.
        released: when the latest startup Job was released.
        reading_due: a startup Job runs that may yet read a meter.
        first_joules: the meter's total as this session's startup Job read it; `last_joules`: its shutdown Job.
    """

    at: datetime
    state: Draw
    tariff: Tariff
    zone: tzinfo
    led_since: datetime
    away: Sequence[Absence] = ()
    running: bool = False
    released: datetime | None = None
    reading_due: bool = False
    first_joules: int | None = None
    last_joules: int | None = None


def advance(slot: Node, sight: Sight) -> EnergyRecord | None:
    """The slot's record after what was seen; None if it stays as it is."""
    packed, now = slot.status.energy, second(sight.at)
    if packed is None:
        return EnergyRecord(since=_instant(now), open=_opened(slot, sight, sight.state, now))
    record = packed.head()
    opened, last = record.open, record.last_session
    if opened.state is sight.state and opened.source is not None:
        return None
    if sight.released is not None and last is not None and sight.released < last.until:
        sight = replace(sight, released=None)  # It is that of an earlier boot.
    start, closed = max(0, min(second(opened.start), now)), []
    if opened.source is None:
        # A slot is reported as booting before its Job is released, which may come much later, or never.
        began = _released_between(sight, start, now, otherwise=start if sight.running else now)
        closed.append((_opened(slot, sight, Draw.OFF, start), began))
        opened, start = _opened(slot, sight, Draw.ON, began), began
    measured = metered(opened, sight.last_joules, now) if sight.state is Draw.OFF else None
    if opened.state is not sight.state:
        end = _released_between(sight, start, now, otherwise=now) if sight.state is Draw.ON else now
        closed.append((opened, end))
        opened = _opened(slot, sight, sight.state, end)
    stretches = [Stretch.of(slot, *ended, sight.away) for ended in closed]
    if (session := stretches[-1]).state is Draw.ON:
        stretches[-1] = replace(session, measured=measured)
        last = Session(start=_instant(start), until=_instant(now), watts=session.watts, measured_joules=measured)

    # Readers have shown the open stretch already, and what counts up must not fall behind that.
    shown = Stretch.of(slot, record.open, now).certain(record.open)
    joules = max(shown.tally().joules, sum(part.tally().joules for part in stretches))
    led = second(sight.led_since)
    more = Tally(*map(max, shown.tally(led), summed(part.tally(led) for part in stretches)))
    numbers = counted(record, more, sight.tariff, sight.led_since)
    return EnergyRecord(
        since=record.since,
        open=opened,
        days=_days(packed.days(), stretches, sight),
        total_joules=min(record.total_joules + joules, LARGEST),
        last_session=last,
        counters=EnergyCounters(since=_instant(led), **dict(zip(numbers._fields, _bounded(numbers), strict=True))),
    )


def _released_between(sight: Sight, start: int, end: int, *, otherwise: int) -> int:
    released = None if sight.released is None else second(sight.released)
    return otherwise if released is None else max(start, min(released, end))


def _opened(slot: Node, sight: Sight, state: Draw, start: int) -> OpenStretch:
    watts, saved = declared(slot, state)
    meter = sight.first_joules if state is Draw.ON else None
    source = EnergySource.DECLARED if meter is None else EnergySource.MEASURED
    waits = state is Draw.ON and (sight.reading_due or not (sight.running or sight.released))
    return OpenStretch(
        start=_instant(start),
        state=state,
        watts=watts,
        saved_watts=saved,
        source=None if waits else source,
        meter_joules=meter,
        price_per_kwh=sight.tariff.price_per_kwh,
    )


def _days(before: Mapping[str, Sequence[int]], stretches: Sequence[Stretch], sight: Sight) -> list[EnergyDay]:
    today, days = sight.at.astimezone(sight.zone).date(), []
    # A day that lies ahead was written in another time zone.
    ahead = [numbers for date, numbers in before.items() if date > today.isoformat()]
    end = midnight(today + timedelta(days=1), sight.zone)
    for back in range(DAYS_KEPT):
        day = today - timedelta(days=back)
        parts = [before.get(day.isoformat(), Tally()), *(() if back else ahead)]
        if end > stretches[0].start:
            start = midnight(day, sight.zone)
            parts += [part.tally(start, end) for part in stretches]
            end = start
        if any(map(any, parts)):
            days.append(Tally(*_bounded(summed(parts))).day(day.isoformat()))
    return days[::-1]


def _bounded(numbers: Iterable[int]) -> list[int]:
    return [min(number, LARGEST) for number in numbers]


def _instant(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
