"""The arithmetic of energy: what a stretch of time comes to. The record's writer and its readers share it.

Instants are whole seconds since the epoch, so that the parts of a stretch add up to the whole wherever it is cut, and a
day on which the clocks change has the length that it had.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import date, datetime, time
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1 import SlotCondition
from homelab_api.v2alpha1.energy import ClaimEnergy, Draw, EnergySource, Tally, Tariff

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_api.v2alpha1.energy import Absence, EnergyRecord, OpenStretch

JOULES_PER_KWH: Final = 3_600_000
LARGEST: Final = 2**53
"""No number grows beyond it, whatever was found in the record: the API server would refuse the whole report."""
_NO_TARIFF: Final = Tariff()
_MOST_OF_IT: Final = 0.9
_MOST_WATTS: Final = 25_000
"""More than three phases of 32 A give. A short session is allowed an hour of it: some meters report seldom."""


def second(instant: datetime) -> int:
    """The instant in whole seconds since the epoch."""
    return int(instant.timestamp())


def midnight(day: date, zone: tzinfo) -> int:
    """When the day begins there, also where the clocks skip or repeat its first hour."""
    return second(datetime.combine(day, time(), zone))


def summed(tallies: Iterable[Sequence[int]]) -> Tally:
    """The sum, number by number."""
    return Tally(*map(sum, zip(*tallies, strict=True)))


def tariff_of(group: Group | None) -> Tariff:
    """The pool's tariff; without one there is no price, and days are those of UTC."""
    return (group.spec.energy if group else None) or _NO_TARIFF


def absences_of(group: Group | None) -> list[Absence]:
    """When the pool had no manager, as far as it says."""
    return (group.status.manager_away if group else None) or []


def declared(slot: Node, state: Draw) -> tuple[int | None, int | None]:
    """Watts that the slot declares for the state, and watts saved in it; None is what it does not declare."""
    watts = slot.spec.watts
    if watts is None or state is Draw.UNKNOWN:
        return None, None
    if state is Draw.ON:
        return watts.idle or None, None
    return (watts.standby, max(0, watts.idle - watts.standby)) if watts.idle else (watts.standby or None, None)


def source_of(tally: Tally) -> EnergySource:
    """Where its joules come from."""
    if not tally.measured_joules:
        return EnergySource.DECLARED
    return EnergySource.MEASURED if tally.measured_joules == tally.joules else EnergySource.MIXED


@dataclass(frozen=True, slots=True)
class Stretch:
    """A time in one state.

    Attributes:
        watts: declared for it, None if not; `saved_watts` likewise.
        measured: joules that a meter showed for all of it. They are spread evenly: nobody knows better.
        blind: times in which nobody knew of the machine, as start and end. Only a meter counts through them.
    """

    start: int
    end: int
    state: Draw
    watts: int | None = None
    saved_watts: int | None = None
    measured: int | None = None
    blind: tuple[tuple[int, int], ...] = ()

    @classmethod
    def of(cls, slot: Node, opened: OpenStretch, end: int, away: Iterable[Absence] = ()) -> Stretch:
        """The open stretch up to `end`. Watts that were first declared during it count for all of it."""
        watts = declared(slot, opened.state) if opened.watts is None else (opened.watts, opened.saved_watts)
        blind = [(second(gap.start), second(gap.until)) for gap in away]
        if opened.state is Draw.OFF and (since := may_be_on(slot)):
            blind.append((second(since), end))
        return cls(min(second(opened.start), end), end, opened.state, *watts, blind=tuple(sorted(blind)))

    def tally(self, start: int | None = None, end: int | None = None) -> Tally:
        """What the part between two instants comes to; None is the stretch's own."""
        start = self.start if start is None else max(start, self.start)
        end = self.end if end is None else min(end, self.end)
        if end <= start:
            return Tally()
        unknown = end - start if self.state is Draw.UNKNOWN else self._blind(start, end)
        known = end - start - unknown
        on = known if self.state is Draw.ON else 0
        if self.measured is not None:
            before, after = (self.measured * (at - self.start) // (self.end - self.start) for at in (start, end))
            return Tally(on, after - before, after - before, unknown_seconds=unknown)
        unrated = on if self.watts is None else 0
        return Tally(on, known * (self.watts or 0), 0, known * (self.saved_watts or 0), unknown, unrated)

    def certain(self, opened: OpenStretch) -> Stretch:
        """The open stretch as far as a counter may show it.

        That is without what a Job or a meter has yet to tell, and without watts that stand in the spec alone: these
        may yet be lowered.
        """
        if opened.source is None:
            return replace(self, end=self.start)
        watts = None if opened.source is EnergySource.MEASURED else opened.watts
        return replace(self, watts=watts, saved_watts=opened.saved_watts)

    def _blind(self, start: int, end: int) -> int:
        seconds = 0
        for first, last in self.blind:
            seconds += max(0, min(last, end) - max(first, start))
            start = max(start, last)
        return seconds


def in_doubt(slot: Node) -> datetime | None:
    """Since when it is not known whether the machine is on; None if that is known."""
    return _since(slot, SlotCondition.POWER_UNKNOWN)


def may_be_on(slot: Node) -> datetime | None:
    """Since when a slot that reports off is not believed: its shutdown is unproven, or its device contradicts."""
    return min(filter(None, (in_doubt(slot), _since(slot, SlotCondition.POWER_MISMATCH))), default=None)


def _since(slot: Node, kind: SlotCondition) -> datetime | None:
    found = next((entry for entry in slot.status.conditions if entry.type == kind), None)
    return found.last_transition_time if found and found.status == "True" else None


class Counted(NamedTuple):
    """The numbers of `EnergyCounters`."""

    on_seconds: int
    measured_joules: int
    declared_joules: int
    saved_joules: int
    cost_micros: int


def counted(record: EnergyRecord, more: Tally, tariff: Tariff, since: datetime) -> Counted:
    """The counters of the manager that began at `since`, with so much more of the open stretch."""
    price = float(record.open.price_per_kwh or tariff.price_per_kwh or 0)
    cost = round(more.joules * price * 1e6 / JOULES_PER_KWH)
    gain = Counted(more.on_seconds, more.measured_joules, more.joules - more.measured_joules, more.saved_joules, cost)
    kept = record.counters
    if kept is None or second(kept.since) != second(since):
        return gain
    return Counted(*(getattr(kept, name) + value for name, value in gain._asdict().items()))


def metered(opened: OpenStretch, total: int | None, end: int) -> int | None:
    """Joules of a session at whose end the meter shows this total; None if the two readings do not tell.

    A total that went back has begun anew, at 0, unless most of it is left: then the meter lost only what it had not
    stored, and the rest is that of its whole life. A wrong number would stay in the slot's total for good.
    """
    first = opened.meter_joules
    if first is None or total is None or first * _MOST_OF_IT <= total < first:
        return None
    joules = total - first if total >= first else total
    return joules if joules <= _MOST_WATTS * max(end - second(opened.start), 3600) else None


def used_by(
    claim: NodeClaim, slot: Node, away: Sequence[Absence], now: datetime, meter: int | None = None
) -> ClaimEnergy | None:
    """What the machine has used for a live claim; None if the claim never had it, or nothing is recorded.

    The answer is the same just before and just after the slot's record says that the machine is off.

    Args:
        claim: it counts from the release of its startup Job, or from when it took a running machine.
        slot: its slot.
        away: when no manager led.
        now: up to when.
        meter: joules that the meter showed after the shutdown, if there was one.
    """
    status = claim.status
    began = status.started_at if status.power_requested_at or not status.job_name else None
    if began is None or slot.status.energy is None:
        return None
    record, start = slot.status.energy.head(), second(max(began, status.power_requested_at or began))
    opened, last = Stretch.of(slot, record.open, second(now), away), record.last_session
    parts = [replace(opened, measured=metered(record.open, meter, opened.end))] if opened.state is Draw.ON else []
    if last is not None:
        ends = second(last.start), second(last.until)
        parts.append(Stretch(*ends, Draw.ON, last.watts, measured=last.measured_joules, blind=opened.blind))
    used = summed(part.tally(start) for part in parts)
    if not used.joules and (used.unrated_seconds or not used.on_seconds):
        return ClaimEnergy(on_seconds=used.on_seconds)
    return ClaimEnergy(on_seconds=used.on_seconds, joules=min(used.joules, LARGEST), source=source_of(used))
