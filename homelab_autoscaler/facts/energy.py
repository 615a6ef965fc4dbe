"""Hours on, energy, cost and savings of machines, pools and claims: their records, and the time since the last write.

What is not known is None, never 0. Cost is energy at the pool's present price.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import IntEnum
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.energy import DAYS_KEPT, Draw, EnergySource
from homelab_autoscaler.facts.shape import Shape
from homelab_autoscaler.phase.stretch import (
    JOULES_PER_KWH,
    Stretch,
    absences_of,
    counted,
    declared,
    may_be_on,
    midnight,
    second,
    source_of,
    summed,
    tariff_of,
    used_by,
)
from homelab_autoscaler.zones import zone_or_utc

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, LastClaim, Node, NodeClaim
    from homelab_api.v2alpha1.energy import ClaimEnergy, EnergyRecord, Tally, Tariff
    from homelab_autoscaler.phase.stretch import Counted

_LAG: Final = 5
"""Seconds by which what must never fall stays behind: the write that ends the open stretch may be on its way."""


class Period(IntEnum):
    """So many days of the pool's time zone, today being the last."""

    TODAY = 1
    WEEK = 7
    MONTH = DAYS_KEPT


@dataclass(frozen=True, slots=True)
class Figures(Shape):
    """What was used in some time."""

    on_hours: float | None = None
    unknown_hours: float | None = None
    """In which nobody knew whether the machine was on: neither on nor saved."""
    kwh: float | None = None
    source: str | None = None
    """Of kwh and cost: measured, declared or mixed."""
    cost: float | None = None
    saved_kwh: float | None = None
    """Against a machine that idles instead of being off; from declared watts."""
    saved_cost: float | None = None
    currency: str | None = None
    """Null without a price, and for a sum of different ones."""
    partial: bool = False
    """Hours or machines whose energy is not known are left out."""


@dataclass(frozen=True, slots=True)
class Energy:
    """The energy of a machine, or of several.

    Attributes:
        periods: the figures of each period that was asked for.
        time_zone: whose days these are; None for a sum over different ones.
        since: when the record began; None while there is none.
        watts_now: always the declared number: no meter is polled.
        kwh_total: since the record began. It never falls while its slots exist; so a metered session enters at its end.
    """

    periods: Mapping[Period, Figures]
    time_zone: str | None = None
    since: datetime | None = None
    watts_now: float | None = None
    kwh_total: float | None = None


def of_slot(slot: Node, group: Group | None, now: datetime, periods: Iterable[Period] = Period) -> Energy:
    """The energy of one machine, whose pool is `group`."""
    tariff, packed = tariff_of(group), slot.status.energy
    zone = zone_or_utc(tariff.time_zone)
    if packed is None:
        return Energy(dict.fromkeys(periods, Figures()), str(zone))
    record, days, today = packed.head(), packed.days(), now.astimezone(zone).date()
    opened = Stretch.of(slot, record.open, second(now), absences_of(group))
    rated = declared(slot, Draw.ON)[0] is not None
    figures = {}
    for period in periods:
        first = today - timedelta(days=period - 1)
        named = first.isoformat()
        closed = [numbers for date, numbers in days.items() if date >= named]
        figures[period] = _figures(summed([*closed, opened.tally(midnight(first, zone))]), tariff, rated=rated)
    total = record.total_joules + _certain(slot, record, now).tally().joules
    kwh_total = total / JOULES_PER_KWH if total or rated else None
    return Energy(figures, str(zone), record.since, _watts_now(slot, record), kwh_total)


def together(machines: Sequence[Energy], periods: Iterable[Period] = Period) -> Energy:
    """The sum over machines, such as those of a pool. Each has to have the periods."""
    zones = {machine.time_zone for machine in machines}
    return Energy(
        {period: _added([machine.periods[period] for machine in machines]) for period in periods},
        zones.pop() if len(zones) == 1 else None,
        min((machine.since for machine in machines if machine.since), default=None),
        _sum(machine.watts_now for machine in machines),
        _sum(machine.kwh_total for machine in machines),
    )


def of_claim(claim: NodeClaim, slot: Node | None, group: Group | None, now: datetime) -> Figures:
    """What a claim has used so far, or had used at its end. A claim saves nothing."""
    return _of_use(used_by(claim, slot, absences_of(group), now) if slot and claim.live else claim.status.energy, group)


def of_last_claim(last: LastClaim, group: Group | None) -> Figures:
    """What the claim had used that a slot remembers."""
    return _of_use(last.energy, group)


def counters(slot: Node, group: Group | None, since: datetime, now: datetime) -> tuple[Counted, int | None] | None:
    """What was counted under the manager that began at `since`, and the declared watts now; None without a record."""
    if slot.status.energy is None:
        return None
    record = slot.status.energy.head()
    more = _certain(slot, record, now).tally(second(since))
    return counted(record, more, tariff_of(group), since), _watts_now(slot, record)


def _certain(slot: Node, record: EnergyRecord, now: datetime) -> Stretch:
    return Stretch.of(slot, record.open, second(now) - _LAG).certain(record.open)


def _watts_now(slot: Node, record: EnergyRecord) -> int | None:
    state = record.open.state
    return None if state is Draw.OFF and may_be_on(slot) else declared(slot, state)[0]


def _figures(tally: Tally, tariff: Tariff, *, rated: bool) -> Figures:
    if tally.unknown_seconds and not (tally.on_seconds or tally.joules or tally.saved_joules):
        rated = False  # Nothing is known of the whole time.
    kwh = tally.joules / JOULES_PER_KWH if tally.joules or rated else None
    saved = tally.saved_joules / JOULES_PER_KWH if tally.saved_joules or rated else None
    return Figures(
        on_hours=tally.on_seconds / 3600,
        unknown_hours=tally.unknown_seconds / 3600,
        kwh=kwh,
        source=None if kwh is None else source_of(tally),
        cost=_cost(kwh, tariff),
        saved_kwh=saved,
        saved_cost=_cost(saved, tariff),
        currency=tariff.currency,
        partial=kwh is not None and tally.unrated_seconds > 0,
    )


def _of_use(used: ClaimEnergy | None, group: Group | None) -> Figures:
    if used is None:
        return Figures()
    kwh, tariff = None if used.joules is None else used.joules / JOULES_PER_KWH, tariff_of(group)
    return Figures(used.on_seconds / 3600, None, kwh, used.source, _cost(kwh, tariff), currency=tariff.currency)


def _cost(kwh: float | None, tariff: Tariff) -> float | None:
    return None if kwh is None or tariff.price_per_kwh is None else kwh * float(tariff.price_per_kwh)


def _added(parts: Sequence[Figures]) -> Figures:
    known = [part for part in parts if part.kwh is not None]
    sources = {part.source for part in known if part.kwh} or {part.source for part in known}
    currencies = {part.currency for part in known}
    currency = currencies.pop() if len(currencies) == 1 else None
    return Figures(
        on_hours=_sum(part.on_hours for part in parts),
        unknown_hours=_sum(part.unknown_hours for part in parts),
        kwh=_sum(part.kwh for part in known),
        source=EnergySource.MIXED if len(sources) > 1 else next(iter(sources), None),
        cost=_sum(part.cost for part in known) if currency else None,
        saved_kwh=_sum(part.saved_kwh for part in parts),
        saved_cost=_sum(part.saved_cost for part in parts) if currency else None,
        currency=currency,
        partial=bool(known) and any(part.partial or (part.kwh is None and part.on_hours != 0) for part in parts),
    )


def _sum(values: Iterable[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) if known else None
