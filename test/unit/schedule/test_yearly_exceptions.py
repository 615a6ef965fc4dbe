"""Exceptions without a year, such as `12-24`."""

import io
from datetime import UTC, date, datetime, timedelta

import pytest
from rich.console import Console

from homelab_api.fivespot.v1beta1 import ScheduledMachine, Windows
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.parser import parse_schedule, validate_windows
from homelab_autoscaler.schedule.window import WindowChange, next_change

ALL_DAY = {"windows": [{"from": "00:00", "to": "24:00"}]}


def windows(*exceptions, **fields):
    return Windows.model_validate({**ALL_DAY, "exceptions": exceptions, **fields})


def utc(text):
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


@pytest.mark.parametrize(
    ("first", "last", "year", "closed"),
    [
        ("12-24", "", 2026, "12-24"),
        ("12-24", "12-25", 1999, "12-24 12-25"),
        ("12-31", "01-02", 2027, "01-01 01-02 12-31"),
        ("02-29", "", 2027, ""),
        ("02-29", "", 2028, "02-29"),
        ("02-28", "02-29", 2027, "02-28"),
        ("02-29", "03-01", 2100, "03-01"),
        ("02-28", "03-01", 2028, "02-28 02-29 03-01"),
    ],
)
def test_yearly_exception_closes_exactly_its_days(first, last, year, closed):
    calendar = parse_schedule(windows({"from": first, "to": last}))
    days = range(date(year, 1, 1).toordinal(), date(year + 1, 1, 1).toordinal())
    assert [f"{date.fromordinal(day):%m-%d}" for day in days if not calendar.open_ranges(day)] == closed.split()
    assert all((calendar.exception_on(day) is None) == bool(calendar.open_ranges(day)) for day in days)


def test_next_change_crosses_the_new_year_and_an_adjacent_dated_exception():
    exceptions = {"from": "12-24", "to": "01-01"}, {"from": "2027-01-02"}
    calendar = parse_schedule(windows(*exceptions, timezone="Europe/Berlin"))
    assert next_change(calendar, utc("2026-12-25")) == WindowChange(utc("2027-01-02T23:00"), opens=True)
    assert next_change(calendar, utc("2027-01-05")) == WindowChange(utc("2027-12-23T23:00"), opens=False)
    assert next_change(calendar, utc("2027-12-25")) == WindowChange(utc("2028-01-01T23:00"), opens=True)


def test_overnight_window_that_starts_on_a_yearly_exception_is_skipped():
    calendar = parse_schedule(windows({"from": "12-31"}, windows=[{"from": "22:00", "to": "06:00"}]))
    assert next_change(calendar, utc("2026-12-31T01:00")) == WindowChange(utc("2027-01-01T22:00"), opens=True)


def test_leap_day_beyond_the_search_horizon_still_closes_a_cached_schedule():
    schedule = {**ALL_DAY, "exceptions": [{"from": "02-29"}]}
    machine = ScheduledMachine.from_json({"spec": {"slotRef": {"name": "m"}, "schedule": schedule}})
    cache, leap_day = ScheduleStateCache(), utc("2028-02-29")
    assert cache.get(machine, leap_day - timedelta(days=900)).is_open
    assert not cache.get(machine, leap_day).is_open


def test_chart_shows_the_reason_of_a_yearly_exception():
    calendar = parse_schedule(windows({"from": "12-31", "to": "01-01", "reason": "party"}))
    output = io.StringIO()
    Console(file=output, width=100).print(ScheduleChart(calendar, utc("2030-12-29")))
    assert output.getvalue().count("party") == output.getvalue().count("as above") == 1


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"from": "02-30"}, 'from: "02-30" is a date that does not exist: use YYYY-MM-DD'),
        ({"from": "24-12"}, "or MM-DD for every year"),
        ({"from": "1-1"}, 'from: "1-1" is not a date'),
        ({"from": "12-24", "to": "2027-01-01"}, 'to: "2027-01-01" has another format than the start date: give both'),
        ({"from": "2026-12-24", "to": "12-26"}, 'to: "12-26" has another format'),
    ],
)
def test_invalid_yearly_exception_names_field_value_and_fix(entry, message):
    (error,) = validate_windows(windows(entry), "spec")
    assert error.field.startswith("spec.exceptions[0].")
    assert message in str(error)
