"""Energy accounting: compute what a machine used and update the energy record in its slot's status.

The record has one open interval, during which the machine is on, off or in an unknown state. When the state changes,
`advance_energy_record` adds that interval to the daily totals and opens the next one.

Times are whole seconds since the epoch. The parts of an interval therefore add up exactly wherever it is split, and
days with a daylight saving change get their real length.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, time, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1 import SlotCondition
from homelab_api.v2alpha1.energy import (
    MAX_ENERGY_DAYS,
    ClaimEnergy,
    EnergyCounters,
    EnergyRecord,
    EnergySource,
    EnergyState,
    EnergyTotals,
    OpenInterval,
    PowerSession,
    Tariff,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_api.v2alpha1.energy import EnergyDay, ManagerOutage

JOULES_PER_KWH: Final = 3_600_000
MAX_ENERGY_VALUE: Final = 2**53
"""Upper limit for every number in the record. The API server would reject a status with a larger one."""
_NO_TARIFF: Final = Tariff()
_PARTIAL_RESET_RATIO: Final = 0.9
_MAX_PLAUSIBLE_WATTS: Final = 25_000
"""More than a three-phase 32 A circuit can supply.

A short session may show up to one hour at this rate, because some meters update rarely.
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


def manager_absences(group: Group | None) -> list[ManagerOutage]:
    """Return the periods without a running manager that are recorded in the Group's status."""
    return (group.status.manager_away if group else None) or []


def estimated_watts(slot: Node, state: EnergyState) -> tuple[int | None, int | None]:
    """Return the watts used and the watts saved in a state, according to the slot's spec.

    Each value is None if the spec does not provide it.
    """
    watts = slot.spec.watts
    if watts is None or state is EnergyState.UNKNOWN:
        return None, None
    if state is EnergyState.ON:
        return watts.idle or None, None
    return (watts.standby, max(0, watts.idle - watts.standby)) if watts.idle else (watts.standby or None, None)


def energy_source(tally: EnergyTotals) -> EnergySource:
    """Return whether the tally's energy was estimated, measured or both."""
    if not tally.measured_joules:
        return EnergySource.DECLARED
    return EnergySource.MEASURED if tally.measured_joules == tally.joules else EnergySource.MIXED


@dataclass(frozen=True, slots=True)
class EnergyInterval:
    """A period that a machine spent in one state.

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
    watts: int | None = None
    saved_watts: int | None = None
    measured_joules: int | None = None
    unobserved: tuple[tuple[int, int], ...] = ()

    @classmethod
    def from_open(
        cls, slot: Node, open_interval: OpenInterval, end: int, absences: Iterable[ManagerOutage] = ()
    ) -> EnergyInterval:
        """Return the record's open interval, cut off at `end`.

        If the spec had no watts when the interval began, its current watts apply to the whole interval.
        """
        watts = (
            estimated_watts(slot, open_interval.state)
            if open_interval.watts is None
            else (open_interval.watts, open_interval.saved_watts)
        )
        unobserved = [(epoch_seconds(gap.start), epoch_seconds(gap.until)) for gap in absences]
        if open_interval.state is EnergyState.OFF and (since := possibly_on_since(slot)):
            unobserved.append((epoch_seconds(since), end))
        return cls(
            min(epoch_seconds(open_interval.start), end),
            end,
            open_interval.state,
            *watts,
            unobserved=tuple(sorted(unobserved)),
        )

    def tally(self, start: int | None = None, end: int | None = None) -> EnergyTotals:
        """Return the totals between two times. None means the interval's own start or end."""
        start = self.start if start is None else max(start, self.start)
        end = self.end if end is None else min(end, self.end)
        if end <= start:
            return EnergyTotals()
        unknown = end - start if self.state is EnergyState.UNKNOWN else self._unobserved_seconds(start, end)
        known = end - start - unknown
        on = known if self.state is EnergyState.ON else 0
        if self.measured_joules is not None:
            before, after = (self.measured_joules * (at - self.start) // (self.end - self.start) for at in (start, end))
            return EnergyTotals(on, after - before, after - before, unknown_seconds=unknown)
        unrated = on if self.watts is None else 0
        return EnergyTotals(on, known * (self.watts or 0), 0, known * (self.saved_watts or 0), unknown, unrated)

    def without_provisional(self, open_interval: OpenInterval) -> EnergyInterval:
        """Return the part of the open interval that a monotonic counter may include.

        This leaves out values that a Job or a meter has yet to report. It also leaves out watts that are only in the
        spec, because a user could still lower them.
        """
        if open_interval.source is None:
            return replace(self, end=self.start)
        watts = None if open_interval.source is EnergySource.MEASURED else open_interval.watts
        return replace(self, watts=watts, saved_watts=open_interval.saved_watts)

    def _unobserved_seconds(self, start: int, end: int) -> int:
        seconds = 0
        for gap_start, gap_end in self.unobserved:
            seconds += max(0, min(gap_end, end) - max(gap_start, start))
            start = max(start, gap_end)
        return seconds


def power_unknown_since(slot: Node) -> datetime | None:
    """Return when the slot's PowerUnknown condition became true, or None if it is not true."""
    return _condition_true_since(slot, SlotCondition.POWER_UNKNOWN)


def possibly_on_since(slot: Node) -> datetime | None:
    """Return since when a machine reported as off may really be on, or None.

    That is the case when its shutdown is unproven or its power device reports a different state.
    """
    return min(
        filter(None, (power_unknown_since(slot), _condition_true_since(slot, SlotCondition.POWER_MISMATCH))),
        default=None,
    )


def _condition_true_since(slot: Node, condition_type: SlotCondition) -> datetime | None:
    current = next((entry for entry in slot.status.conditions if entry.type == condition_type), None)
    return current.last_transition_time if current and current.status == "True" else None


class CounterValues(NamedTuple):
    """The numeric fields of `EnergyCounters`."""

    on_seconds: int
    measured_joules: int
    declared_joules: int
    saved_joules: int
    cost_micros: int


def add_to_counters(record: EnergyRecord, added: EnergyTotals, tariff: Tariff, since: datetime) -> CounterValues:
    """Return the record's counters plus `added`, for the manager that became leader at `since`.

    Counters stored by an earlier leader are ignored, so they restart at zero.
    """
    price = float(record.open.price_per_kwh or tariff.price_per_kwh or 0)
    cost = round(added.joules * price * 1e6 / JOULES_PER_KWH)
    increase = CounterValues(
        added.on_seconds, added.measured_joules, added.joules - added.measured_joules, added.saved_joules, cost
    )
    stored = record.counters
    if stored is None or epoch_seconds(stored.since) != epoch_seconds(since):
        return increase
    return CounterValues(*(getattr(stored, name) + value for name, value in increase._asdict().items()))


def metered_joules(open_interval: OpenInterval, total: int | None, end: int) -> int | None:
    """Return the joules of a session from the meter's final total, or None if it is not plausible.

    A total lower than the first reading means that the meter was reset to zero. If it is only slightly lower, the meter
    lost unsaved data instead, and the total covers its whole lifetime. Such a reading is discarded, because a wrong
    value would stay in the slot's total permanently.
    """
    first = open_interval.meter_joules
    if first is None or total is None or first * _PARTIAL_RESET_RATIO <= total < first:
        return None
    joules = total - first if total >= first else total
    return joules if joules <= _MAX_PLAUSIBLE_WATTS * max(end - epoch_seconds(open_interval.start), 3600) else None


def claim_energy(
    claim: NodeClaim, slot: Node, absences: Sequence[ManagerOutage], now: datetime, meter_joules: int | None = None
) -> ClaimEnergy | None:
    """Return the energy used for an active claim, or None if it never had the machine or has no record.

    The result is the same just before and just after the slot's record changes to off.

    Args:
        claim: Counting starts when its startup Job was unsuspended, or when it took over a running machine.
        slot: The claim's slot.
        absences: The periods without a leading manager.
        now: The end of the period to count.
        meter_joules: The meter's total after the shutdown, if there is one.
    """
    status = claim.status
    began = status.started_at if status.power_requested_at or not status.job_name else None
    if began is None or slot.status.energy is None:
        return None
    record, start = slot.status.energy.without_days(), epoch_seconds(max(began, status.power_requested_at or began))
    open_interval, last_session = (
        EnergyInterval.from_open(slot, record.open, epoch_seconds(now), absences),
        record.last_session,
    )
    parts = (
        [replace(open_interval, measured_joules=metered_joules(record.open, meter_joules, open_interval.end))]
        if open_interval.state is EnergyState.ON
        else []
    )
    if last_session is not None:
        bounds = epoch_seconds(last_session.start), epoch_seconds(last_session.until)
        parts.append(
            EnergyInterval(
                *bounds,
                EnergyState.ON,
                last_session.watts,
                measured_joules=last_session.measured_joules,
                unobserved=open_interval.unobserved,
            )
        )
    used = sum_tallies(part.tally(start) for part in parts)
    if not used.joules and (used.unrated_seconds or not used.on_seconds):
        return ClaimEnergy(on_seconds=used.on_seconds)
    return ClaimEnergy(
        on_seconds=used.on_seconds, joules=min(used.joules, MAX_ENERGY_VALUE), source=energy_source(used)
    )


@dataclass(frozen=True, slots=True)
class EnergyObservation:
    """What one reconcile observed that affects the energy record.

    Attributes:
        state: The machine's state from `at` onwards.
        leader_since: When this manager became the leader.
        absences: The periods without a leading manager.
        running: The machine's kubelet is running.
        unsuspended_at: When the latest startup Job was unsuspended.
        reading_due: A startup Job is running and may still report a meter reading.
        startup_joules: The meter's total as read by this session's startup Job.
        shutdown_joules: The meter's total as read by this session's shutdown Job.
    """

    at: datetime
    state: EnergyState
    tariff: Tariff
    zone: tzinfo
    leader_since: datetime
    absences: Sequence[ManagerOutage] = ()
    running: bool = False
    unsuspended_at: datetime | None = None
    reading_due: bool = False
    startup_joules: int | None = None
    shutdown_joules: int | None = None


def advance_energy_record(slot: Node, observation: EnergyObservation) -> EnergyRecord | None:
    """Return the slot's energy record after the observation, or None if it does not change.

    The new record replaces the old one in a write that is conditional on the slot's resourceVersion. A lost, rejected
    or repeated write therefore never counts the same time twice.
    """
    packed, now = slot.status.energy, epoch_seconds(observation.at)
    if packed is None:
        return EnergyRecord(
            since=_from_epoch_seconds(now), open=_open_interval(slot, observation, observation.state, now)
        )
    record = packed.without_days()
    current, last_session = record.open, record.last_session
    if current.state is observation.state and current.source is not None:
        return None
    if (
        observation.unsuspended_at is not None
        and last_session is not None
        and observation.unsuspended_at < last_session.until
    ):
        observation = replace(observation, unsuspended_at=None)  # That time belongs to an earlier startup.
    start, closed = max(0, min(epoch_seconds(current.start), now)), []
    if current.source is None:
        # A slot is reported as booting before its Job is unsuspended, which may happen much later or never.
        began = _clamp_unsuspend_time(observation, start, now, default=start if observation.running else now)
        closed.append((_open_interval(slot, observation, EnergyState.OFF, start), began))
        current, start = _open_interval(slot, observation, EnergyState.ON, began), began
    measured = (
        metered_joules(current, observation.shutdown_joules, now) if observation.state is EnergyState.OFF else None
    )
    if current.state is not observation.state:
        end = (
            _clamp_unsuspend_time(observation, start, now, default=now) if observation.state is EnergyState.ON else now
        )
        closed.append((current, end))
        current = _open_interval(slot, observation, observation.state, end)
    intervals = [EnergyInterval.from_open(slot, *ended, observation.absences) for ended in closed]
    if (session := intervals[-1]).state is EnergyState.ON:
        intervals[-1] = replace(session, measured_joules=measured)
        last_session = PowerSession(
            start=_from_epoch_seconds(start),
            until=_from_epoch_seconds(now),
            watts=session.watts,
            measured_joules=measured,
        )

    # Readers have already published the open interval, and counters must not drop below those values.
    published = EnergyInterval.from_open(slot, record.open, now).without_provisional(record.open)
    joules = max(published.tally().joules, sum(part.tally().joules for part in intervals))
    leader_start = epoch_seconds(observation.leader_since)
    added = EnergyTotals(
        *map(max, published.tally(leader_start), sum_tallies(part.tally(leader_start) for part in intervals))
    )
    counters = add_to_counters(record, added, observation.tariff, observation.leader_since)
    return EnergyRecord(
        since=record.since,
        open=current,
        days=_daily_totals(packed.days(), intervals, observation),
        total_joules=min(record.total_joules + joules, MAX_ENERGY_VALUE),
        last_session=last_session,
        counters=EnergyCounters(
            since=_from_epoch_seconds(leader_start), **dict(zip(counters._fields, _capped(counters), strict=True))
        ),
    )


def _clamp_unsuspend_time(observation: EnergyObservation, start: int, end: int, *, default: int) -> int:
    unsuspended_at = None if observation.unsuspended_at is None else epoch_seconds(observation.unsuspended_at)
    return default if unsuspended_at is None else max(start, min(unsuspended_at, end))


def _open_interval(slot: Node, observation: EnergyObservation, state: EnergyState, start: int) -> OpenInterval:
    watts, saved = estimated_watts(slot, state)
    meter = observation.startup_joules if state is EnergyState.ON else None
    source = EnergySource.DECLARED if meter is None else EnergySource.MEASURED
    undecided = state is EnergyState.ON and (
        observation.reading_due or not (observation.running or observation.unsuspended_at)
    )
    return OpenInterval(
        start=_from_epoch_seconds(start),
        state=state,
        watts=watts,
        saved_watts=saved,
        source=None if undecided else source,
        meter_joules=meter,
        price_per_kwh=observation.tariff.price_per_kwh,
    )


def _daily_totals(
    previous: Mapping[str, Sequence[int]], intervals: Sequence[EnergyInterval], observation: EnergyObservation
) -> list[EnergyDay]:
    today, days = observation.at.astimezone(observation.zone).date(), []
    # A future date was written under another time zone. Add it to today.
    future_days = [numbers for date, numbers in previous.items() if date > today.isoformat()]
    end = start_of_day(today + timedelta(days=1), observation.zone)
    for days_ago in range(MAX_ENERGY_DAYS):
        day = today - timedelta(days=days_ago)
        parts = [previous.get(day.isoformat(), EnergyTotals()), *(() if days_ago else future_days)]
        if end > intervals[0].start:
            start = start_of_day(day, observation.zone)
            parts += [part.tally(start, end) for part in intervals]
            end = start
        if any(map(any, parts)):
            days.append(EnergyTotals(*_capped(sum_tallies(parts))).to_energy_day(day.isoformat()))
    return days[::-1]


def _capped(numbers: Iterable[int]) -> list[int]:
    return [min(number, MAX_ENERGY_VALUE) for number in numbers]


def _from_epoch_seconds(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
