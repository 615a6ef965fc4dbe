"""Energy accounting: computes what a machine used from the energy record in its slot's status.

The record has one open interval, during which the machine is on, off or in an unknown state. When the state changes,
`record_energy` adds that interval to the daily totals and opens the next one. A *session* is an interval
during which the machine is on. A *tally* is the `EnergyTotals` of some period. An *outage* is a period in which no
manager was the leader, so the machine's state was not observed.

Energy is *measured* if the startup and shutdown Jobs both read the total of a smart plug's meter. Otherwise it is
*estimated* from the slot's `spec.watts`. The record also holds the counters behind the energy metrics, and
`claim_energy` computes the energy of one claim from it.

Times are whole seconds since the epoch. The parts of an interval therefore add up exactly wherever it is split, and
days with a daylight saving change get their real length.
"""

from dataclasses import dataclass, replace
from datetime import date, datetime, time
from typing import TYPE_CHECKING, Final, NamedTuple, Self

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_api.v2alpha1.energy import (
    ClaimEnergy,
    EnergyRecord,
    EnergySource,
    EnergyState,
    EnergyTotals,
    OpenInterval,
    Tariff,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_api.v2alpha1.energy import ManagerOutage

JOULES_PER_KWH: Final = 3_600_000
MAX_ENERGY_VALUE: Final = 2**53
"""Upper limit for every number in the record. The API server would reject a status with a larger one."""
_NO_TARIFF: Final = Tariff()
MICROS_PER_UNIT: Final = 1e6
_SECONDS_PER_HOUR: Final = 3600
_PARTIAL_RESET_RATIO: Final = 0.9
"""Tells apart the two reasons why a meter's total can drop.

If the total is still at least 90% of the earlier reading, the meter lost unsaved data. Otherwise it was reset to zero.
"""
_MAX_PLAUSIBLE_WATTS: Final = 25_000
"""More than a three-phase 32 A circuit can supply.

A session shorter than an hour gets the limit of a full hour, because some meters update their total rarely.
"""


def epoch_seconds(timestamp: datetime) -> int:
    """Return the time in whole seconds since the epoch."""
    return int(timestamp.timestamp())


def start_of_day(day: date, zone: tzinfo) -> int:
    """Return the start of the day in epoch seconds, even if a clock change skips or repeats midnight."""
    return epoch_seconds(datetime.combine(day, time(), zone))


def sum_tallies(tallies: Iterable[Sequence[int]]) -> EnergyTotals:
    """Return the field-by-field sum of the tallies."""
    return EnergyTotals(*map(sum, zip(*tallies, strict=True)))


def pool_tariff(group: Group | None) -> Tariff:
    """Return the pool's tariff. The default has no price and counts days in UTC."""
    return (group.spec.energy if group else None) or _NO_TARIFF


def manager_outages(group: Group | None) -> list[ManagerOutage]:
    """Return the outages that are recorded in the Group's `status.managerOutages`."""
    return (group.status.manager_outages if group else None) or []


class EstimatedWatts(NamedTuple):
    """The watts that a machine uses, and those it saves compared with being idle. None means unknown."""

    used: float | None = None
    saved: float | None = None


def estimated_watts(slot: Node, state: EnergyState) -> EstimatedWatts:
    """Return the watts in a state, according to the slot's spec. An idle value of 0 means unknown."""
    watts = slot.spec.watts
    if watts is None or state is EnergyState.UNKNOWN:
        return EstimatedWatts()
    if state is EnergyState.ON:
        return EstimatedWatts(used=watts.idle or None)
    # The machine is off. The saving can only be computed if the idle watts are known.
    if not watts.idle:
        return EstimatedWatts(used=watts.standby or None)
    return EstimatedWatts(used=watts.standby, saved=max(0, watts.idle - watts.standby))


def energy_source(tally: EnergyTotals) -> EnergySource:
    """Return whether the tally's energy was estimated, measured or both."""
    if not tally.measured_joules:
        return EnergySource.ESTIMATED
    return EnergySource.MEASURED if tally.measured_joules == tally.joules else EnergySource.MIXED


@dataclass(frozen=True, slots=True)
class EnergyInterval:
    """A period that a machine spent in one state. Unlike the stored `OpenInterval`, it has an end.

    Attributes:
        watts: The estimated power use, or None if unknown.
        saved_watts: The estimated saving compared with an idle machine, or None if unknown.
        measured_joules: The metered energy for the whole interval. It is assumed to be spread evenly.
        unobserved: Sorted (start, end) periods in which the machine's state was unknown. Only metered energy is counted
            for them.
    """

    start: int
    end: int
    state: EnergyState
    watts: float | None = None
    saved_watts: float | None = None
    measured_joules: int | None = None
    unobserved: tuple[tuple[int, int], ...] = ()

    @classmethod
    def with_stored_watts(cls, open_interval: OpenInterval, end: int, outages: Iterable[ManagerOutage]) -> Self:
        """Return an open interval, cut off at `end`."""
        return cls(
            start=min(epoch_seconds(open_interval.start), end),
            end=end,
            state=open_interval.state,
            watts=open_interval.watts,
            saved_watts=open_interval.saved_watts,
            unobserved=tuple(sorted((epoch_seconds(gap.start), epoch_seconds(gap.until)) for gap in outages)),
        )

    @classmethod
    def from_open(
        cls, slot: Node, open_interval: OpenInterval, end: int, outages: Iterable[ManagerOutage] = ()
    ) -> Self:
        """Return the open interval of the slot's record, cut off at `end`.

        If the spec had no watts when the interval began, its current watts apply to the whole interval.
        """
        interval = cls.with_stored_watts(open_interval, end, outages)
        if open_interval.watts is None:
            watts = estimated_watts(slot, open_interval.state)
            interval = replace(interval, watts=watts.used, saved_watts=watts.saved)
        if open_interval.state is EnergyState.OFF and (since := possibly_on_since(slot)):
            interval = replace(interval, unobserved=tuple(sorted([*interval.unobserved, (epoch_seconds(since), end)])))
        return interval

    def tally(self, start: int | None = None, end: int | None = None) -> EnergyTotals:
        """Return the totals between two times. None means the interval's own start or end."""
        start = self.start if start is None else max(start, self.start)
        end = self.end if end is None else min(end, self.end)
        if end <= start:
            return EnergyTotals()
        unknown_seconds = end - start if self.state is EnergyState.UNKNOWN else self._unobserved_seconds(start, end)
        known_seconds = end - start - unknown_seconds
        on_seconds = known_seconds if self.state is EnergyState.ON else 0
        if self.measured_joules is not None:
            # Subtract two running totals, so that rounding loses nothing when the interval is split into days.
            length = self.end - self.start
            joules_until_start = self.measured_joules * (start - self.start) // length
            joules_until_end = self.measured_joules * (end - self.start) // length
            joules = joules_until_end - joules_until_start
            return EnergyTotals(
                on_seconds=on_seconds, joules=joules, measured_joules=joules, unknown_seconds=unknown_seconds
            )
        return EnergyTotals(
            on_seconds=on_seconds,
            joules=round(known_seconds * (self.watts or 0)),
            saved_joules=round(known_seconds * (self.saved_watts or 0)),
            unknown_seconds=unknown_seconds,
            unknown_watts_seconds=on_seconds if self.watts is None else 0,
        )

    def without_provisional(self, open_interval: OpenInterval) -> EnergyInterval:
        """Return this interval without the values that could still decrease, so that a counter can include it.

        `open_interval` is the stored interval that this one was built from. Its watts are used and never those in the
        slot's spec, which a user could lower.
        """
        if open_interval.is_provisional:
            return replace(self, end=self.start)  # An empty interval, because even the start may still change.
        if open_interval.source is EnergySource.MEASURED:
            # The meter's final reading will replace the estimate, and may be lower.
            return replace(self, watts=None, saved_watts=open_interval.saved_watts)
        return replace(self, watts=open_interval.watts, saved_watts=open_interval.saved_watts)

    def _unobserved_seconds(self, start: int, end: int) -> int:
        seconds = 0
        for gap_start, gap_end in self.unobserved:
            seconds += max(0, min(gap_end, end) - max(gap_start, start))
            start = max(start, gap_end)  # Do not count overlapping periods twice.
        return seconds


def power_unknown_since(slot: Node) -> datetime | None:
    """Return when the slot's PowerUnknown condition became true, or None if it is not true."""
    return _condition_true_since(slot, SlotCondition.POWER_UNKNOWN)


def possibly_on_since(slot: Node) -> datetime | None:
    """Return since when a machine reported as off may really be on, or None.

    That is the case when its shutdown was never confirmed or its power device reports a different state.
    """
    times = (power_unknown_since(slot), _condition_true_since(slot, SlotCondition.POWER_MISMATCH))
    return min((since for since in times if since is not None), default=None)


def _condition_true_since(slot: Node, condition_type: SlotCondition) -> datetime | None:
    current = find_condition(slot.status.conditions, condition_type)
    return current.last_transition_time if current and current.status == "True" else None


class CounterValues(NamedTuple):
    """The numeric fields of `EnergyCounters`."""

    on_seconds: int
    measured_joules: int
    estimated_joules: int
    saved_joules: int
    cost_micros: int


def add_to_counters(record: EnergyRecord, added: EnergyTotals, tariff: Tariff, leader_since: datetime) -> CounterValues:
    """Return the record's counters plus `added`, for the manager that became leader at `leader_since`.

    Counters stored by an earlier leader are ignored, so they restart at zero.
    """
    price = float(record.open_interval.price_per_kwh or tariff.price_per_kwh or 0)
    cost = round(added.joules * price * MICROS_PER_UNIT / JOULES_PER_KWH)
    increase = CounterValues(
        added.on_seconds, added.measured_joules, added.joules - added.measured_joules, added.saved_joules, cost
    )
    stored = record.counters
    if stored is None or epoch_seconds(stored.since) != epoch_seconds(leader_since):
        return increase
    return CounterValues(*(getattr(stored, name) + value for name, value in increase._asdict().items()))


def metered_joules(open_interval: OpenInterval, total: int | None, end: int) -> int | None:
    """Return the joules of a session from the meter's final total, or None if it is not plausible.

    A total far below the first reading means that the meter was reset to zero, so all of it belongs to the session.
    A total only slightly below means that the meter lost unsaved data, so the session's share is unknown. Such a
    reading is discarded, because a wrong value would stay in the slot's total permanently.
    A running machine uses energy, so a result of zero comes from a meter that is missing, stuck or too coarse.
    """
    first = open_interval.meter_joules
    if first is None or total is None:
        return None
    if first * _PARTIAL_RESET_RATIO <= total < first:
        return None
    joules = total - first if total >= first else total
    seconds = max(end - epoch_seconds(open_interval.start), _SECONDS_PER_HOUR)
    return joules if 0 < joules <= _MAX_PLAUSIBLE_WATTS * seconds else None


def claim_energy(
    claim: NodeClaim, slot: Node, outages: Sequence[ManagerOutage], now: datetime, meter_joules: int | None = None
) -> ClaimEnergy | None:
    """Return the energy used for an active claim, or None if it never had the machine or the slot has no record.

    The result is the same just before and just after the slot's record changes to off.

    Args:
        claim: Counting starts when its startup Job was unsuspended, or when it got a running machine.
        slot: The claim's slot.
        outages: The periods without a leading manager.
        now: The end of the period to count.
        meter_joules: The meter's total after the shutdown, if there is one.
    """
    status = claim.status
    has_unstarted_job = bool(status.job_name) and status.power_requested_at is None
    if status.started_at is None or has_unstarted_job or slot.status.energy is None:
        return None
    start = epoch_seconds(max(status.started_at, status.power_requested_at or status.started_at))
    record = slot.status.energy.without_days()
    until_now = EnergyInterval.from_open(slot, record.open_interval, epoch_seconds(now), outages)
    parts = []
    if until_now.state is EnergyState.ON:
        measured = metered_joules(record.open_interval, meter_joules, until_now.end)
        parts.append(replace(until_now, measured_joules=measured))
    if record.last_session is not None:  # The record may already have closed the claim's session.
        parts.append(
            EnergyInterval(
                start=epoch_seconds(record.last_session.start),
                end=epoch_seconds(record.last_session.until),
                state=EnergyState.ON,
                watts=record.last_session.watts,
                measured_joules=record.last_session.measured_joules,
                unobserved=until_now.unobserved,
            )
        )
    used = sum_tallies(part.tally(start) for part in parts)
    # Zero joules is a real result only if the machine was on, with a meter or known watts for all of that time.
    is_energy_known = used.on_seconds > 0 and used.unknown_watts_seconds == 0
    if used.joules or is_energy_known:
        joules = min(used.joules, MAX_ENERGY_VALUE)
        return ClaimEnergy(on_seconds=used.on_seconds, joules=joules, source=energy_source(used))
    return ClaimEnergy(on_seconds=used.on_seconds)
