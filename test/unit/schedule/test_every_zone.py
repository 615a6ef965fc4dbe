"""Schedules by chance around every change of every zone's clocks, against minute by minute reading of the wall clock.

By default it takes a sample; SCHEDULE_WHOLE=1 takes everything, SCHEDULE_SEED other schedules.
"""

from __future__ import annotations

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

from homelab_autoscaler import zones
from homelab_autoscaler.schedule import parser
from homelab_autoscaler.schedule.window import ScheduleOverride, WindowChange, is_window_open, next_change

PARTS = 16
EACH = 4 if WHOLE else 3
"""Schedules for each change of clocks that is looked at, at least."""
KIND = 40
"""Schedules for each kind of change when everything is looked at, at least."""
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
OTHERS = (
    ZoneTransition("Pacific/Apia", datetime(2011, 12, 30, 10, tzinfo=UTC), timedelta(hours=-10), timedelta(hours=14)),
    ZoneTransition(
        "Australia/Lord_Howe", datetime(2026, 4, 4, 15, tzinfo=UTC), timedelta(hours=11), timedelta(hours=10.5)
    ),
    ZoneTransition("Europe/Dublin", datetime(2026, 3, 29, 1, tzinfo=UTC), timedelta(0), timedelta(hours=1)),
    ZoneTransition("Africa/Casablanca", datetime(2026, 2, 15, 2, tzinfo=UTC), timedelta(hours=1), timedelta(0)),
    ZoneTransition("Antarctica/Troll", datetime(2026, 3, 29, 1, tzinfo=UTC), timedelta(0), timedelta(hours=2)),
)
"""Changes that are unlike others: a day that never was, half an hour, winter as the exception, Ramadan, two hours."""

pytestmark = pytest.mark.timeout(3600 if WHOLE else 120)


def judge(zone, near, number):
    """One schedule by chance around an instant."""
    try:
        compare(zone, near, number)
    except Exception as error:
        error.add_note(f"SCHEDULE_SEED={SEED}: {zone}, around {near}, schedule {number}")
        raise


def compare(zone, near, number):
    """By the minute for two days, by the hour for fourteen."""
    chance = random.Random(f"{SEED} {zone} {near} {number}")
    place = zones.load_zone(zone)
    said = random_schedule(chance, zone, near.astimezone(place))
    calendar = parser.parse_schedule(said.to_schedule(chance))
    override = None
    if chance.random() < 0.2:
        override = ScheduleOverride(near + chance.randint(-2000, 2000) * MINUTE, open=chance.random() < 0.5)

    def expected(instant):
        if override and instant < override.until:
            return override.open
        return said.is_open_at(instant.astimezone(place))

    def check(start, count, step):
        """Each instant by itself, and what comes next from each change on."""
        states = [expected(start + index * step) for index in range(count)]
        assert [is_window_open(calendar, start + index * step, override) for index in range(count)] == states
        edges = [start + index * step for index in range(1, count) if states[index] != states[index - 1]]
        return states[0], edges

    is_open, edges = check(near - DAY, 2 * 1440, MINUTE)
    asked = near - DAY
    for edge in edges:
        is_open = not is_open
        between = asked + chance.random() * (edge - asked)
        for instant in (asked, between, edge - timedelta(microseconds=1)):
            assert next_change(calendar, instant, override) == WindowChange(edge, is_open)
        asked = edge
    after = next_change(calendar, asked, override)
    assert after is None or (after.at >= near + DAY and after.opens is not is_open)

    check(near - 7 * DAY, 14 * 24, HOUR)


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-1")
@pytest.mark.parametrize("part", range(PARTS))
def test_around_each_change_of_clocks_a_window_is_open_when_the_wall_clock_says_so(part):
    looked_at = 0
    for number, (kind, members) in enumerate(transitions_by_kind().items()):
        if number % PARTS != part:
            continue
        each = max(EACH, -(-KIND // len(members))) if WHOLE else EACH
        for shift in members if WHOLE else [random.Random(f"{SEED} {kind}").choice(members)]:
            for schedule in range(each):
                judge(shift.zone, shift.at, schedule)
                looked_at += 1
    assert looked_at


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-1")
@pytest.mark.parametrize("shift", OTHERS, ids=lambda shift: shift.zone)
def test_around_changes_that_are_unlike_others(shift):
    assert [found.started_at for found in zone_transitions(shift.zone, shift.at - DAY, shift.at + DAY)] == [shift.at]
    assert zones.next_offset_change(zones.load_zone(shift.zone), shift.at - DAY, shift.at + DAY) == shift.at
    for schedule in range(KIND):
        judge(shift.zone, shift.at, schedule)


def test_where_clocks_are_never_changed():
    changed = {shift.zone for members in transitions_by_kind().values() for shift in members}
    still = [zone for zone in distinct_zones() if zone not in changed]
    assert len(still) > 100
    for zone in still if WHOLE else random.Random(SEED).sample(still, 5):
        for schedule in range(EACH):
            judge(zone, datetime(2026, 2, 28, 12, tzinfo=UTC), schedule)


def test_no_change_of_clocks_is_missed():
    """Looked for four times a day over two generations, since rules of the past are odder than those of today.

    Liberia was the last to change its clocks at a part of a minute, in 1972.
    """
    first, last = datetime(1973, 1, 1, tzinfo=UTC), datetime(2040, 1, 1, tzinfo=UTC)
    for zone in distinct_zones() if WHOLE else ("Europe/Lisbon",):
        place, at, found = zones.load_zone(zone), first, []
        while (shift := zones.next_offset_change(place, at, last)) is not None:
            found.append(shift)
            at = shift
        assert found == [shift.at for shift in zone_transitions(zone, first, last, 6 * HOUR)], zone
