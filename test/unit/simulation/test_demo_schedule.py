"""Tests that the demo's overnight schedule works on any day of the year."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.schedule.parser import parse_schedule, validate_spec
from homelab_autoscaler.schedule.window import next_change
from homelab_simulation.demo import workstation

START_TIMES = [datetime(2026, 1, 1, 0, 30, tzinfo=UTC) + timedelta(hours=hour) for hour in range(0, 366 * 24, 5)]


def test_window_opens_next_tuesday_evening_at_least_one_hour_ahead():
    for now in START_TIMES:
        opens = workstation.next_window_start(now)
        assert f"{opens:%a %H:%M %Z}" in {"Tue 19:00 CET", "Tue 19:00 CEST"}
        assert timedelta(hours=1) <= opens - now <= timedelta(days=7, hours=2)


@pytest.mark.slow
@pytest.mark.parametrize("factor", [1, 20, 200])
def test_schedule_opens_at_that_time_and_closes_twelve_hours_later(factor):
    for now in START_TIMES[::5]:
        opens = workstation.next_window_start(now)
        machine = ScheduledMachine.from_json(workstation.nightly_schedule(opens.date(), factor))
        assert list(validate_spec(machine.spec)) == []
        calendar = parse_schedule(machine.spec.schedule)
        changes = [next_change(calendar, opens - timedelta(minutes=15)), next_change(calendar, opens)]
        assert [(change.at, change.opens) for change in changes] == [
            (opens, True),
            (opens + workstation.WINDOW_LENGTH, False),
        ]
