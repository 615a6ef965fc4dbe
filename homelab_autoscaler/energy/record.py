"""Updates the energy record in a slot's status. `accounting` defines the terms and has the calculations.

When a slot is first reported as booting, its startup Job may not have run yet, so the session's real start and first
meter reading are unknown. Until they are known, the open interval is *provisional* and has no `source`.
"""

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1.energy import (
    MAX_ENERGY_DAYS,
    EnergyCounters,
    EnergyRecord,
    EnergySource,
    EnergyState,
    EnergyTotals,
    OpenInterval,
    PowerSession,
    Tariff,
)
from homelab_autoscaler.energy.accounting import (
    MAX_ENERGY_VALUE,
    EnergyInterval,
    add_to_counters,
    epoch_seconds,
    estimated_watts,
    metered_joules,
    start_of_day,
    sum_tallies,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import tzinfo

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_api.v2alpha1.energy import EnergyDay, ManagerOutage


@dataclass(frozen=True, slots=True)
class EnergyObservation:
    """What one reconcile observed that affects the energy record.

    Attributes:
        state: The machine's state from `at` onwards.
        leader_since: When this manager became the leader.
        outages: The periods without a leading manager.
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
    outages: Sequence[ManagerOutage] = ()
    running: bool = False
    unsuspended_at: datetime | None = None
    reading_due: bool = False
    startup_joules: int | None = None
    shutdown_joules: int | None = None


def record_energy(slot: Node, observation: EnergyObservation) -> JsonObject:
    """Return the status patch that updates the energy record. It is empty if nothing changes.

    Use it only in a write that is conditional on the slot's resourceVersion.
    """
    updated = _advance_energy_record(slot, observation)
    return {} if updated is None else {"energy": updated.to_replacement_patch()}


def has_outdated_watts(slot: Node) -> bool:
    """Return whether `spec.watts` has changed since the record's open interval began."""
    if slot.status.energy is None:
        return False
    current = slot.status.energy.without_days().open_interval
    return (current.watts, current.saved_watts) != estimated_watts(slot, current.state)


def _advance_energy_record(slot: Node, observation: EnergyObservation) -> EnergyRecord | None:
    """Return the slot's energy record after the observation, or None if it does not change.

    The new record replaces the old one in a write that is conditional on the slot's resourceVersion. A lost, rejected
    or repeated write therefore never counts the same time twice.
    """
    now = epoch_seconds(observation.at)
    stored = slot.status.energy
    if stored is None:
        return EnergyRecord(
            since=_from_epoch_seconds(now), open_interval=_new_open_interval(slot, observation, observation.state, now)
        )
    record = stored.without_days()  # The status is kept packed in memory, with the daily totals in `stored.days()`.
    if record.open_interval.state is observation.state and not record.open_interval.is_provisional:
        if not has_outdated_watts(slot):
            return None
        if record.open_interval.source is EnergySource.MEASURED:  # The meter counts the session as a whole.
            corrected = record.open_interval.model_copy(update={"watts": estimated_watts(slot, observation.state).used})
            return EnergyRecord.model_validate(stored.to_json()).model_copy(update={"open_interval": corrected})
    observation = _without_earlier_startup(observation, record.last_session)

    current = record.open_interval
    last_session = record.last_session
    closed: list[EnergyInterval] = []
    if current.is_provisional:
        before_startup, current = _split_at_startup(slot, current, observation)
        closed.append(before_startup)
    if current.state is not observation.state or not closed:  # With the same state, the watts have changed.
        finished = _close_interval(slot, current, observation)
        closed.append(finished)
        if finished.state is EnergyState.ON:
            last_session = _to_session(finished, last_session)
        is_continued = current.state is observation.state
        following = (
            replace(observation, startup_joules=None, reading_due=False, running=True) if is_continued else observation
        )
        current = _new_open_interval(slot, following, observation.state, finished.end)

    # The metrics already include the open interval. The totals must grow by at least that published amount, or they
    # would appear to decrease.
    published = EnergyInterval.from_open(slot, record.open_interval, now).without_provisional(record.open_interval)
    added_joules = max(published.tally().joules, sum(part.tally().joules for part in closed))
    counters = _advance_counters(record, published, closed, observation)
    return EnergyRecord(
        since=record.since,
        open_interval=current,
        days=_daily_totals(stored.days(), closed, observation),
        total_joules=min(record.total_joules + added_joules, MAX_ENERGY_VALUE),
        last_session=last_session,
        counters=counters,
    )


def _without_earlier_startup(observation: EnergyObservation, last_session: PowerSession | None) -> EnergyObservation:
    """Drop `unsuspended_at` if it belongs to the startup of a session that has already ended."""
    unsuspended_at = observation.unsuspended_at
    if unsuspended_at is not None and last_session is not None and unsuspended_at < last_session.until:
        return replace(observation, unsuspended_at=None)
    return observation


def _split_at_startup(
    slot: Node, provisional: OpenInterval, observation: EnergyObservation
) -> tuple[EnergyInterval, OpenInterval]:
    """Split a provisional interval into the time before the startup, which counts as off, and a new open interval.

    A slot is reported as booting before its Job is unsuspended, which may happen much later or never.
    """
    now = epoch_seconds(observation.at)
    start = _clamped_start(provisional, now)
    if observation.unsuspended_at is not None:
        powered_on_at = _clamp(observation.unsuspended_at, start, now)
    elif observation.running:
        powered_on_at = start  # The machine runs without a known Job, so assume that it was on all the time.
    else:
        powered_on_at = now  # Nothing has powered the machine on so far.
    off = _new_open_interval(slot, observation, EnergyState.OFF, start)
    before_startup = EnergyInterval.from_open(slot, off, powered_on_at, observation.outages)
    return before_startup, _new_open_interval(slot, observation, EnergyState.ON, powered_on_at)


def _close_interval(slot: Node, current: OpenInterval, observation: EnergyObservation) -> EnergyInterval:
    """End the open interval. A power-off adds the session's metered energy."""
    now = epoch_seconds(observation.at)
    end, is_power_on = now, observation.state is EnergyState.ON and current.state is not EnergyState.ON
    if is_power_on and observation.unsuspended_at is not None:
        # The machine has been on since its startup Job was unsuspended, which may be before this reconcile.
        end = _clamp(observation.unsuspended_at, _clamped_start(current, now), now)
    closed = EnergyInterval.from_open(slot, current, end, observation.outages)
    if current.state is EnergyState.ON and observation.state is EnergyState.OFF:
        return replace(closed, measured_joules=metered_joules(current, observation.shutdown_joules, now))
    return closed


def _to_session(interval: EnergyInterval, previous: PowerSession | None) -> PowerSession:
    """A change of the watts splits a session. Its parts are joined again, with their average watts."""
    is_second_part = previous is not None and epoch_seconds(previous.until) == interval.start < interval.end
    if (
        previous
        and is_second_part
        and not interval.measured_joules
        and previous.watts
        and interval.watts
        and previous.watts != interval.watts
    ):
        start = epoch_seconds(previous.start)
        joules = previous.watts * (interval.start - start) + interval.watts * (interval.end - interval.start)
        interval = replace(interval, start=start, watts=joules / (interval.end - start))
    return PowerSession(
        start=_from_epoch_seconds(max(0, interval.start)),
        until=_from_epoch_seconds(interval.end),
        watts=interval.watts,
        measured_joules=interval.measured_joules,
    )


def _advance_counters(
    record: EnergyRecord, published: EnergyInterval, closed: Sequence[EnergyInterval], observation: EnergyObservation
) -> EnergyCounters:
    """Add the closed intervals to the leader's counters. Each counter grows by at least its published amount."""
    leader_start = epoch_seconds(observation.leader_since)
    closed_tally = sum_tallies(part.tally(leader_start) for part in closed)
    added = EnergyTotals(*map(max, published.tally(leader_start), closed_tally, strict=True))
    counters = add_to_counters(record, added, observation.tariff, observation.leader_since)
    capped = dict(zip(counters._fields, _capped(counters), strict=True))
    return EnergyCounters(since=_from_epoch_seconds(leader_start), **capped)


def _clamp(timestamp: datetime, earliest: int, latest: int) -> int:
    """Return the time in epoch seconds, limited to the range from `earliest` to `latest`."""
    return max(earliest, min(epoch_seconds(timestamp), latest))


def _clamped_start(open_interval: OpenInterval, now: int) -> int:
    """Return the interval's start. A wrong clock may have stored a time before the epoch or in the future."""
    return _clamp(open_interval.start, earliest=0, latest=now)


def _new_open_interval(slot: Node, observation: EnergyObservation, state: EnergyState, start: int) -> OpenInterval:
    """Return a new open interval. It is provisional until the startup has begun and no meter reading is due."""
    watts = estimated_watts(slot, state)
    meter = observation.startup_joules if state is EnergyState.ON else None
    source = EnergySource.ESTIMATED if meter is None else EnergySource.MEASURED
    startup_begun = observation.running or observation.unsuspended_at is not None
    is_provisional = state is EnergyState.ON and (observation.reading_due or not startup_begun)
    return OpenInterval(
        start=_from_epoch_seconds(start),
        state=state,
        watts=watts.used,
        saved_watts=watts.saved,
        source=None if is_provisional else source,
        meter_joules=meter,
        price_per_kwh=observation.tariff.price_per_kwh,
    )


def _daily_totals(
    previous: Mapping[str, Sequence[int]], intervals: Sequence[EnergyInterval], observation: EnergyObservation
) -> list[EnergyDay]:
    """Add the intervals to the previous tallies, which are keyed by ISO date. Return the days, oldest first."""
    today = observation.at.astimezone(observation.zone).date()
    # A future date was written under another time zone. Add its tally to today.
    future_tallies = [tally for iso_date, tally in previous.items() if iso_date > today.isoformat()]
    # The loop goes backwards from today, so the start of each day is the end of the day that is handled next.
    day_end = start_of_day(today + timedelta(days=1), observation.zone)
    days = []
    for days_ago in range(MAX_ENERGY_DAYS):
        day = today - timedelta(days=days_ago)
        tallies = [previous.get(day.isoformat(), EnergyTotals())]
        if day == today:
            tallies += future_tallies
        if day_end > intervals[0].start:  # Earlier days cannot overlap the intervals.
            day_start = start_of_day(day, observation.zone)
            tallies += [interval.tally(day_start, day_end) for interval in intervals]
            day_end = day_start
        if any(any(tally) for tally in tallies):  # Leave out days on which every value is zero.
            days.append(EnergyTotals(*_capped(sum_tallies(tallies))).to_energy_day(day.isoformat()))
    return days[::-1]


def _capped(numbers: Iterable[int]) -> list[int]:
    return [min(number, MAX_ENERGY_VALUE) for number in numbers]


def _from_epoch_seconds(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
