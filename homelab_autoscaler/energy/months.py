"""Adds what a slot's energy record has counted to the monthly totals in its NodeHistory.

The record has the last 31 days and the open interval. A *checkpoint* is a copy of it that the months already include,
so the difference between the two is what is new. A lost or repeated write therefore never counts anything twice.
"""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1.energy import MAX_ENERGY_DAYS, EnergyTotals
from homelab_api.v2alpha1.history import MAX_MONTHS, EnergyCheckpoint, EnergyMonth
from homelab_autoscaler.energy.accounting import (
    JOULES_PER_KWH,
    MAX_ENERGY_VALUE,
    MICROS_PER_UNIT,
    EnergyInterval,
    epoch_seconds,
    start_of_day,
    sum_tallies,
)

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1 import Node
    from homelab_api.v2alpha1.energy import EnergyDay, ManagerOutage, Tariff

type _Days = dict[str, EnergyTotals]
"""Totals by ISO date."""

_MAX_AGE: Final = timedelta(days=31 * (MAX_MONTHS + 1))
_AMOUNTS: Final = (*EnergyTotals._fields, "cost_micros", "saved_cost_micros")


class MonthlyEnergy(NamedTuple):
    """The two fields of a `History` that hold its energy."""

    months: list[EnergyMonth]
    checkpoint: EnergyCheckpoint | None


def totals_of(entry: EnergyMonth | EnergyDay) -> EnergyTotals:
    """Return the times and the energy of a month or a day."""
    return EnergyTotals(*(getattr(entry, name) or 0 for name in EnergyTotals._fields))


def advance_months(
    stored: MonthlyEnergy,
    slot: Node | None,
    tariff: Tariff,
    zone: tzinfo,
    *,
    outages: Sequence[ManagerOutage],
    now: datetime,
) -> MonthlyEnergy:
    """Return the months up to `now`. The checkpoint's price applies until then, and that of `tariff` afterwards."""
    last, packed = stored.checkpoint, slot.status.energy if slot else None
    counted = {day.date: totals_of(day) for day in last.days} if last else {}
    if slot is None or packed is None:
        if last is None:
            return stored
        added = _extrapolate(last, epoch_seconds(now), outages, zone)
        days, since, open_interval = _sum_days(counted, added), last.since, None
    else:
        record = packed.without_days()
        since, open_interval = record.since, record.open_interval
        interval = EnergyInterval.from_open(slot, open_interval, epoch_seconds(now), outages)
        days = _sum_days({day: EnergyTotals(*tally) for day, tally in packed.days().items()}, _by_day(interval, zone))
        if last is not None and last.since == since:
            first_day = min(days, default=now.astimezone(zone).date().isoformat())
            changes = _changes(counted, days, max(first_day, _first_counted_day(last.at, zone)))
            # After a long time in one state, the record has dropped days that the checkpoint had not reached.
            since_checkpoint = _extrapolate(last, interval.start, outages, zone)
            added = changes | {day: tally for day, tally in since_checkpoint.items() if day < first_day}
        else:
            added = _sum_days(days, _extrapolate(last, epoch_seconds(since), outages, zone) if last else {})
    checkpoint = EnergyCheckpoint(
        at=now,
        since=since,
        days=[days[day].to_energy_day(day) for day in sorted(days) if day >= _first_counted_day(now, zone)],
        open_interval=open_interval,
        time_zone=tariff.time_zone,
        price_per_kwh=tariff.price_per_kwh,
        currency=tariff.currency,
    )
    entries = [_priced(EnergyMonth(month=day[:7], **tally._asdict()), last) for day, tally in added.items()]
    # Energy from before the first price gets that price.
    months = _merged([_priced(entry, checkpoint) for entry in (*stored.months, *entries)])
    today = now.astimezone(zone)
    year, month = divmod(today.year * 12 + today.month - 1 - MAX_MONTHS, 12)
    return MonthlyEnergy([entry for entry in months if entry.month >= f"{year:04}-{month + 1:02}"], checkpoint)


def _first_counted_day(at: datetime, zone: tzinfo) -> str:
    """Return the first day that a checkpoint lists. Earlier days are final."""
    return (at.astimezone(zone).date() - timedelta(days=MAX_ENERGY_DAYS - 1)).isoformat()


def _changes(before: _Days, after: _Days, first_day: str) -> _Days:
    """A day can also decrease, for example when a meter's reading replaces an estimate."""
    negated = {day: EnergyTotals(*(-number for number in tally)) for day, tally in before.items()}
    return {day: tally for day, tally in _sum_days(after, negated).items() if day >= first_day}


def _extrapolate(last: EnergyCheckpoint, end: int, outages: Sequence[ManagerOutage], zone: tzinfo) -> _Days:
    """Return the days from the checkpoint until `end`, during which the machine's state has not changed."""
    if last.open_interval is None:
        return {}
    interval = EnergyInterval.with_stored_watts(last.open_interval, end, outages)
    return _by_day(replace(interval, start=epoch_seconds(last.at)), zone)


def _by_day(interval: EnergyInterval, zone: tzinfo) -> _Days:
    start = max(interval.start, interval.end - int(_MAX_AGE.total_seconds()))
    days, day = {}, datetime.fromtimestamp(start, UTC).astimezone(zone).date()
    while start < interval.end:
        end = start_of_day(day + timedelta(days=1), zone)
        if any(tally := interval.tally(start, end)):
            days[day.isoformat()] = tally
        start, day = end, day + timedelta(days=1)
    return days


def _sum_days(one: _Days, other: _Days) -> _Days:
    return {day: sum_tallies(days[day] for days in (one, other) if day in days) for day in one | other}


def _priced(entry: EnergyMonth, checkpoint: EnergyCheckpoint | None) -> EnergyMonth:
    """Return the entry with the checkpoint's price, unless it already has one."""
    if entry.currency or checkpoint is None or not (checkpoint.price_per_kwh and checkpoint.currency):
        return entry
    micros_per_joule = float(checkpoint.price_per_kwh) * MICROS_PER_UNIT / JOULES_PER_KWH
    amounts = {
        "cost_micros": round(entry.joules * micros_per_joule),
        "saved_cost_micros": round(entry.saved_joules * micros_per_joule),
    }
    return entry.model_copy(update={"currency": checkpoint.currency, **amounts})


def _merged(entries: Sequence[EnergyMonth]) -> list[EnergyMonth]:
    """Return one entry for each month and currency, oldest first."""
    totals: dict[tuple[str, str], dict[str, int]] = {}
    for entry in entries:
        total = totals.setdefault((entry.month, entry.currency or ""), dict.fromkeys(_AMOUNTS, 0))
        for name in _AMOUNTS:
            total[name] = min(total[name] + getattr(entry, name), MAX_ENERGY_VALUE)
    return [
        EnergyMonth(month=month, currency=currency or None, **total)
        for (month, currency), total in sorted(totals.items())
        if any(total.values())
    ]
