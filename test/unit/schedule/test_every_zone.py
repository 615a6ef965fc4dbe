"""Compare random schedules with a minute-by-minute reference around UTC offset changes in every time zone.

Only a sample runs by default. Set SCHEDULE_WHOLE=1 to run everything and SCHEDULE_SEED to get other schedules.
"""

import random
from datetime import UTC, datetime, timedelta

import pytest
from random_schedules import (
    SEED,
    WHOLE,
    ZoneTransition,
    distinct_zones,
    random_schedule,
    transitions_by_kind,
    zone_transitions,
)

from homelab_autoscaler.schedule import parser
from homelab_autoscaler.schedule.window import ScheduleOverride, WindowChange, is_window_open, next_change
from homelab_autoscaler.util import time_zones

PARTS = 16
SCHEDULES_PER_SHIFT = 4 if WHOLE else 3
"""Minimum number of schedules for each tested offset change."""
SCHEDULES_PER_KIND = 40
"""Minimum number of schedules for each kind of offset change in a full run."""
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
UNUSUAL_SHIFTS = (
    ZoneTransition("Pacific/Apia", datetime(2011, 12, 30, 10, tzinfo=UTC), timedelta(hours=-10), timedelta(hours=14)),
    ZoneTransition(
        "Australia/Lord_Howe", datetime(2026, 4, 4, 15, tzinfo=UTC), timedelta(hours=11), timedelta(hours=10.5)
    ),
    ZoneTransition("Europe/Dublin", datetime(2026, 3, 29, 1, tzinfo=UTC), timedelta(0), timedelta(hours=1)),
    ZoneTransition("Africa/Casablanca", datetime(2026, 2, 15, 2, tzinfo=UTC), timedelta(hours=1), timedelta(0)),
    ZoneTransition("Antarctica/Troll", datetime(2026, 3, 29, 1, tzinfo=UTC), timedelta(0), timedelta(hours=2)),
)
"""Unusual changes: a skipped day, a half-hour shift, negative DST, Ramadan and a two-hour shift."""

pytestmark = pytest.mark.timeout(3600 if WHOLE else 120)


def check_random_schedule(zone, near, number):
    """Check one random schedule around the given time, and add the seed to any failure."""
    try:
        compare_with_reference(zone, near, number)
    except Exception as error:
        error.add_note(f"SCHEDULE_SEED={SEED}: {zone}, around {near}, schedule {number}")
        raise


def compare_with_reference(zone, near, number):
    """Compare with the reference at every minute of two days and at every hour of fourteen days."""
    rng = random.Random(f"{SEED} {zone} {near} {number}")
    tz = time_zones.load_zone(zone)
    reference = random_schedule(rng, zone, near.astimezone(tz))
    calendar = parser.parse_schedule(reference.to_schedule(rng))
    override = None
    if rng.random() < 0.2:
        override = ScheduleOverride(near + rng.randint(-2000, 2000) * MINUTE, open=rng.random() < 0.5)

    def expected(instant):
        if override and instant < override.until:
            return override.open
        return reference.is_open_at(instant.astimezone(tz))

    def check(start, count, step):
        """Check the state at each step. Return the initial state and the times at which it changes."""
        states = [expected(start + index * step) for index in range(count)]
        assert [is_window_open(calendar, start + index * step, override) for index in range(count)] == states
        edges = [start + index * step for index in range(1, count) if states[index] != states[index - 1]]
        return states[0], edges

    is_open, edges = check(near - DAY, 2 * 1440, MINUTE)
    start_time = near - DAY
    for edge in edges:
        is_open = not is_open
        between = start_time + rng.random() * (edge - start_time)
        for instant in (start_time, between, edge - timedelta(microseconds=1)):
            assert next_change(calendar, instant, override) == WindowChange(edge, is_open)
        start_time = edge
    after = next_change(calendar, start_time, override)
    assert after is None or (after.at >= near + DAY and after.opens is not is_open)

    check(near - 7 * DAY, 14 * 24, HOUR)


@pytest.mark.exhaustive
@pytest.mark.parametrize("part", range(PARTS))
def test_window_follows_wall_clock_around_offset_changes(part):
    checked = 0
    for number, (kind, members) in enumerate(transitions_by_kind().items()):
        if number % PARTS != part:
            continue
        schedule_count = (
            max(SCHEDULES_PER_SHIFT, -(-SCHEDULES_PER_KIND // len(members))) if WHOLE else SCHEDULES_PER_SHIFT
        )
        for shift in members if WHOLE else [random.Random(f"{SEED} {kind}").choice(members)]:
            for schedule in range(schedule_count):
                check_random_schedule(shift.zone, shift.at, schedule)
                checked += 1
    assert checked


@pytest.mark.exhaustive
@pytest.mark.parametrize("shift", UNUSUAL_SHIFTS, ids=lambda shift: shift.zone)
def test_window_follows_wall_clock_around_unusual_offset_changes(shift):
    assert [found.at for found in zone_transitions(shift.zone, shift.at - DAY, shift.at + DAY)] == [shift.at]
    assert time_zones.next_offset_change(time_zones.load_zone(shift.zone), shift.at - DAY, shift.at + DAY) == shift.at
    for schedule in range(SCHEDULES_PER_KIND):
        check_random_schedule(shift.zone, shift.at, schedule)


@pytest.mark.exhaustive
def test_window_follows_wall_clock_in_zones_with_fixed_offset():
    changed = {shift.zone for members in transitions_by_kind().values() for shift in members}
    fixed_offset_zones = [zone for zone in distinct_zones() if zone not in changed]
    assert len(fixed_offset_zones) > 100
    for zone in fixed_offset_zones if WHOLE else random.Random(SEED).sample(fixed_offset_zones, 5):
        for schedule in range(SCHEDULES_PER_SHIFT):
            check_random_schedule(zone, datetime(2026, 2, 28, 12, tzinfo=UTC), schedule)


def test_every_offset_change_is_found():
    """Compare with sampling every six hours from 1973 to 2040, because historical rules are more irregular.

    The last offset change that was not on a whole minute was Liberia's, in 1972.
    """
    first, last = datetime(1973, 1, 1, tzinfo=UTC), datetime(2040, 1, 1, tzinfo=UTC)
    for zone in distinct_zones() if WHOLE else ("Europe/Lisbon",):
        tz, at, found = time_zones.load_zone(zone), first, []
        while (shift := time_zones.next_offset_change(tz, at, last)) is not None:
            found.append(shift)
            at = shift
        assert found == [shift.at for shift in zone_transitions(zone, first, last, 6 * HOUR)], zone
