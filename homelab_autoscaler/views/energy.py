"""Computes uptime, energy, cost and savings for machines, pools and claims.

A slot's energy record (`status.energy`) has totals up to the machine's last change of power state. The time since then
is the "open interval", which this module adds to those totals. A "tally" holds the seconds and joules
of a period. "Manager outages" are the times in which the operator was not running.

Unknown values are None, never 0. Cost uses the pool's current price. See docs/guides/energy.md.
"""

from collections import defaultdict
from dataclasses import dataclass
from datetime import timedelta
from enum import IntEnum
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1.energy import MAX_ENERGY_DAYS, EnergySource, EnergyState
from homelab_autoscaler.energy.accounting import (
    JOULES_PER_KWH,
    EnergyInterval,
    add_to_counters,
    claim_energy,
    energy_source,
    epoch_seconds,
    estimated_watts,
    manager_outages,
    pool_tariff,
    possibly_on_since,
    start_of_day,
    sum_tallies,
)
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.time_zones import zone_or_utc
from homelab_autoscaler.views.base import JsonView

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import ClaimPhase, Group, LastClaim, Node, NodeClaim
    from homelab_api.v2alpha1.energy import ClaimEnergy, EnergyRecord, EnergyTotals, Tariff
    from homelab_autoscaler.energy.accounting import CounterValues

_TOTALS_LAG: Final = 5
"""Seconds to leave out at the end of a total that must never decrease.

A write that ends the open interval may still be in flight, so the last few seconds may not belong to that interval.
"""


class EnergyPeriod(IntEnum):
    """A number of days in the pool's time zone, ending with today."""

    TODAY = 1
    WEEK = 7
    MONTH = MAX_ENERGY_DAYS


@dataclass(frozen=True, slots=True)
class Figures(JsonView):
    """Uptime, energy and cost over a period."""

    on_hours: float | None = None
    unknown_hours: float | None = None
    """Hours with an unknown power state. They count neither as uptime nor toward savings."""
    kwh: float | None = None
    source: str | None = None
    """Where kwh and cost come from: measured, estimated or mixed."""
    cost: float | None = None
    saved_kwh: float | None = None
    """Energy saved compared with idling instead of being off, based on estimated watts."""
    saved_cost: float | None = None
    currency: str | None = None
    """Null if no price is set, or for a sum over different currencies."""
    partial: bool = False
    """Whether hours or machines with unknown energy use were left out."""


@dataclass(frozen=True, slots=True)
class EnergyUsage:
    """The energy use of one or more machines.

    Attributes:
        periods: The figures for each requested period.
        time_zone: The time zone that defines a day. None for a sum over different time zones.
        since: When recording began, or None if there is no record yet.
        watts_now: The current power draw. Always an estimate, because meters are not polled.
        kwh_total: The total since recording began. It must never decrease while the slots exist. A meter's final
            reading may be lower than the estimate, so a metered machine's use is added only after it powers off.
        late_start: `since`, if it is within the last 31 days, so that the periods lack the time before it.
    """

    periods: Mapping[EnergyPeriod, Figures]
    time_zone: str | None = None
    since: datetime | None = None
    watts_now: float | None = None
    kwh_total: float | None = None
    late_start: datetime | None = None


def slot_energy(
    slot: Node, group: Group | None, now: datetime, periods: Iterable[EnergyPeriod] = EnergyPeriod
) -> EnergyUsage:
    """Return the energy use of one machine, by default for all periods. `group` is its pool."""
    tariff = pool_tariff(group)
    stored_record = slot.status.energy
    zone = zone_or_utc(tariff.time_zone)
    if stored_record is None:
        return EnergyUsage(dict.fromkeys(periods, Figures()), time_zone=str(zone))
    record = stored_record.without_days()  # The daily tallies are kept apart from the rest of the record.
    tallies_by_iso_date = stored_record.days()
    today = now.astimezone(zone).date()
    open_interval = EnergyInterval.from_open(slot, record.open_interval, epoch_seconds(now), manager_outages(group))
    has_estimate = estimated_watts(slot, EnergyState.ON).used is not None
    figures = {}
    for period in periods:
        first_day = today - timedelta(days=period - 1)
        first_iso_date = first_day.isoformat()
        recorded_days = [tally for iso_date, tally in tallies_by_iso_date.items() if iso_date >= first_iso_date]
        figures[period] = tally_figures(
            sum_tallies([*recorded_days, open_interval.tally(start_of_day(first_day, zone))]),
            tariff,
            has_estimate=has_estimate,
        )
    total_joules = record.total_joules + _countable_interval(slot, record, now).tally().joules
    kwh_total = total_joules / JOULES_PER_KWH if total_joules or has_estimate else None
    is_late = record.since.astimezone(zone).date() > today - timedelta(days=EnergyPeriod.MONTH)
    return EnergyUsage(
        figures,
        time_zone=str(zone),
        since=record.since,
        watts_now=_watts_now(slot, record),
        kwh_total=kwh_total,
        late_start=record.since if is_late else None,
    )


def sum_energy(machines: Sequence[EnergyUsage], periods: Iterable[EnergyPeriod] = EnergyPeriod) -> EnergyUsage:
    """Add up the energy use of several machines. Each of them must have figures for all `periods`."""
    zones = {machine.time_zone for machine in machines}
    since = min((machine.since for machine in machines if machine.since), default=None)
    return EnergyUsage(
        periods={period: sum_figures([machine.periods[period] for machine in machines]) for period in periods},
        time_zone=zones.pop() if len(zones) == 1 else None,
        since=since,
        watts_now=_sum_known(machine.watts_now for machine in machines),
        kwh_total=_sum_known(machine.kwh_total for machine in machines),
        late_start=since if any(machine.late_start == since for machine in machines) else None,
    )


def claim_figures(claim: NodeClaim, slot: Node | None, group: Group | None, now: datetime) -> Figures:
    """Return a claim's energy use so far, or its final use if it has ended. Claims have no savings."""
    if slot and claim.active:
        return _claim_energy_figures(claim_energy(claim, slot, manager_outages(group), now), group)
    return _claim_energy_figures(claim.status.energy, group)


def last_claim_figures(last_claim: LastClaim, group: Group | None) -> Figures:
    """Return the energy use of the last claim recorded in a slot's status."""
    return _claim_energy_figures(last_claim.energy, group)


def energy_counters(
    slot: Node, group: Group | None, since: datetime, now: datetime
) -> tuple[CounterValues, float | None] | None:
    """Return the slot's counter metrics and its current estimated watts, or None if it has no energy record.

    The counters cover the time since `since`, which is when this operator process became the leader.
    """
    if slot.status.energy is None:
        return None
    record = slot.status.energy.without_days()
    unrecorded = _countable_interval(slot, record, now).tally(epoch_seconds(since))
    return add_to_counters(record, unrecorded, pool_tariff(group), since), _watts_now(slot, record)


def _countable_interval(slot: Node, record: EnergyRecord, now: datetime) -> EnergyInterval:
    """Return the part of the open interval that is safe to add to a total that must never decrease.

    This leaves out the last few seconds and values that may still be corrected, such as a metered machine's estimate.
    """
    open_interval = EnergyInterval.from_open(slot, record.open_interval, end=epoch_seconds(now) - _TOTALS_LAG)
    return open_interval.without_provisional(record.open_interval)


def _watts_now(slot: Node, record: EnergyRecord) -> float | None:
    state = record.open_interval.state
    if state is EnergyState.OFF and possibly_on_since(slot):
        return None  # The machine is reported as off, but may really be on.
    return estimated_watts(slot, state).used


def tally_figures(tally: EnergyTotals, tariff: Tariff, *, has_estimate: bool) -> Figures:
    """Convert a tally to figures. `has_estimate` tells whether the slot has estimated watts."""
    has_only_unknown_time = tally.unknown_seconds and not (tally.on_seconds or tally.joules or tally.saved_joules)
    # Zero joules can mean "nothing was used" or "nothing is known". Only the first is reported as 0.
    zero_is_known = has_estimate and not has_only_unknown_time
    kwh = tally.joules / JOULES_PER_KWH if tally.joules or zero_is_known else None
    saved = tally.saved_joules / JOULES_PER_KWH if tally.saved_joules or zero_is_known else None
    return Figures(
        on_hours=tally.on_seconds / 3600,
        unknown_hours=tally.unknown_seconds / 3600,
        kwh=kwh,
        source=None if kwh is None else energy_source(tally),
        cost=_cost(kwh, tariff),
        saved_kwh=saved,
        saved_cost=_cost(saved, tariff),
        currency=tariff.currency,
        partial=kwh is not None and tally.unknown_watts_seconds > 0,
    )


def _claim_energy_figures(usage: ClaimEnergy | None, group: Group | None) -> Figures:
    if usage is None:
        return Figures()
    kwh = None if usage.joules is None else usage.joules / JOULES_PER_KWH
    tariff = pool_tariff(group)
    return Figures(
        on_hours=usage.on_seconds / 3600,
        kwh=kwh,
        source=usage.source,
        cost=_cost(kwh, tariff),
        currency=tariff.currency,
    )


def _cost(kwh: float | None, tariff: Tariff) -> float | None:
    return None if kwh is None or tariff.price_per_kwh is None else kwh * float(tariff.price_per_kwh)


def sum_figures(parts: Sequence[Figures]) -> Figures:
    """Add up figures. The sum has no cost unless all parts have the same currency."""
    known = [part for part in parts if part.kwh is not None]
    # Machines that used no energy determine the source only if no machine used any.
    sources = {part.source for part in known if part.kwh} or {part.source for part in known}
    currencies = {part.currency for part in known}
    currency = currencies.pop() if len(currencies) == 1 else None
    # A machine without kWh leaves a gap in the sum, unless it is known that the machine was never on.
    has_unknown_use = any(part.partial or (part.kwh is None and part.on_hours != 0) for part in parts)
    return Figures(
        on_hours=_sum_known(part.on_hours for part in parts),
        unknown_hours=_sum_known(part.unknown_hours for part in parts),
        kwh=_sum_known(part.kwh for part in known),
        source=EnergySource.MIXED if len(sources) > 1 else next(iter(sources), None),
        cost=_sum_known(part.cost for part in known) if currency else None,
        saved_kwh=_sum_known(part.saved_kwh for part in parts),
        saved_cost=_sum_known(part.saved_cost for part in parts) if currency else None,
        currency=currency,
        partial=bool(known) and has_unknown_use,
    )


def _sum_known(values: Iterable[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) if known else None


class ClaimEnergyRow(NamedTuple):
    """A claim and its total energy use. `ended` is None while the claim is active."""

    name: str
    slot: str
    phase: ClaimPhase
    ended: datetime | None
    figures: Figures


@dataclass(frozen=True, slots=True)
class EnergySummary:
    """The energy use of the machines, pools and claims in a namespace at one point in time.

    Attributes:
        machines: The use of each machine, by slot name.
        groups: The sum over each pool's machines, by pool name.
        claims: Active claims, and claims that ended within the longest period. Of the deleted claims, only each
            slot's last one is known.
        warnings: Problems with a pool's `spec.energy`.
    """

    at: datetime
    machines: Mapping[str, EnergyUsage]
    groups: Mapping[str, EnergyUsage]
    claims: Sequence[ClaimEnergyRow]
    warnings: Sequence[str]

    @classmethod
    def build(
        cls,
        slots: Iterable[Node],
        groups: Iterable[Group],
        claims: Iterable[NodeClaim],
        now: datetime,
        periods: Sequence[EnergyPeriod],
    ) -> EnergySummary:
        """Build the summary for these slots. Pools and claims of other slots are ignored."""
        pools = {group.name: group for group in groups}
        claims_by_slot = defaultdict(list)
        for claim in claims:
            claims_by_slot[claim.slot_name].append(claim)
        usage_by_pool = defaultdict(list)
        machines = {}
        rows = []
        for slot in sorted(slots, key=lambda slot: natural_key(slot.group, slot.name)):
            group = pools.get(slot.group)
            machines[slot.name] = slot_energy(slot, group, now, periods)
            usage_by_pool[slot.group].append(machines[slot.name])
            zone = zone_or_utc(pool_tariff(group).time_zone)
            cutoff = start_of_day(now.astimezone(zone).date() - timedelta(days=max(periods) - 1), zone)
            rows += [
                row
                for row in _claim_rows(slot, group, claims_by_slot[slot.name], now)
                if epoch_seconds(row.ended or now) >= cutoff
            ]
        # Slots without a pool have the pool name "" and get no total.
        pool_totals = {name: sum_energy(usage, periods) for name, usage in usage_by_pool.items() if name}
        warnings = []
        for name, usage in pool_totals.items():
            configured_zone = pool_tariff(pools.get(name)).time_zone
            if configured_zone != usage.time_zone:  # An unknown time zone was replaced with UTC.
                warnings.append(
                    f'pool {name}: spec.energy.timeZone "{configured_zone}" is not a valid time zone, so UTC is used. '
                    "Set an IANA name such as Europe/Berlin."
                )
        return cls(now, machines, pool_totals, rows, warnings)


def _claim_rows(
    slot: Node, group: Group | None, claims: Sequence[NodeClaim], now: datetime
) -> Iterator[ClaimEnergyRow]:
    """Yield a row for each claim, and one for the slot's `status.lastClaim` if that claim was deleted."""
    last_claim = slot.status.last_claim
    if last_claim is not None and all(claim.uid != last_claim.uid for claim in claims):
        yield ClaimEnergyRow(
            last_claim.name, slot.name, last_claim.phase, last_claim.finished_at, last_claim_figures(last_claim, group)
        )
    for claim in claims:
        yield ClaimEnergyRow(
            claim.name, slot.name, claim.phase, claim.status.finished_at, claim_figures(claim, slot, group, now)
        )
