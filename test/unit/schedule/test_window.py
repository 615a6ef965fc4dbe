"""Tests for when a schedule window is open, using examples that can be checked against a calendar."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1beta1 import Schedule
from homelab_autoscaler.schedule.parser import parse_schedule
from homelab_autoscaler.schedule.window import (
    SEARCH_HORIZON,
    ScheduleOverride,
    WindowChange,
    active_exception,
    is_window_open,
    next_change,
)
from homelab_autoscaler.util.time_zones import load_zone

OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "timezone": "Europe/Berlin"}
NIGHTS = {"windows": [{"days": ["mon-fri"], "from": "22:30", "to": "06:00"}], "timezone": "Europe/Berlin"}


def calendar(**fields):
    return parse_schedule(Schedule.model_validate(fields))


def at(text):
    """Parse an ISO 8601 timestamp, assuming UTC if it has no offset."""
    instant = datetime.fromisoformat(text)
    return instant if instant.tzinfo else instant.replace(tzinfo=UTC)


def next_changes(schedule, start, count):
    """Return the next `count` openings and closings, formatted in the schedule's time zone."""
    lines, instant = [], at(start)
    for _ in range(count):
        change = next_change(schedule, instant)
        instant = change.at
        lines.append(f"{instant.astimezone(schedule.zone):%a %d %b %H:%M} {'opens' if change.opens else 'closes'}")
    return lines


def test_hour_range_includes_whole_last_hour():
    office = calendar(**OFFICE)
    assert not is_window_open(office, at("2026-03-02 08:59:59+01:00"))
    assert is_window_open(office, at("2026-03-02 09:00:00+01:00"))
    assert is_window_open(office, at("2026-03-02 17:59:59.999999+01:00"))
    assert not is_window_open(office, at("2026-03-02 18:00:00+01:00"))


def test_next_change_is_strictly_after_given_time():
    office = calendar(**OFFICE)
    opens, closes = at("2026-03-02 08:00"), at("2026-03-02 17:00")
    assert next_change(office, opens - timedelta(microseconds=1)) == WindowChange(opens, opens=True)
    assert next_change(office, opens) == WindowChange(closes, opens=False)


def test_weekday_schedule_stays_closed_over_weekend():
    assert next_changes(calendar(**OFFICE), "2026-03-06 12:00", 3) == [
        "Fri 06 Mar 18:00 closes",
        "Mon 09 Mar 09:00 opens",
        "Mon 09 Mar 18:00 closes",
    ]


def test_wrapping_hour_range_applies_within_each_calendar_day():
    """As in finos/5-spot, `fri` with `22-6` means early Friday morning and late Friday evening."""
    assert next_changes(calendar(daysOfWeek=["fri"], hoursOfDay=["22-6"]), "2026-03-05 12:00", 4) == [
        "Fri 06 Mar 00:00 opens",
        "Fri 06 Mar 07:00 closes",
        "Fri 06 Mar 22:00 opens",
        "Sat 07 Mar 00:00 closes",
    ]


def test_overnight_window_belongs_to_its_start_day():
    assert next_changes(calendar(**NIGHTS), "2026-03-06 12:00", 4) == [
        "Fri 06 Mar 22:30 opens",
        "Sat 07 Mar 06:00 closes",
        "Mon 09 Mar 22:30 opens",
        "Tue 10 Mar 06:00 closes",
    ]


def test_adjacent_windows_and_hours_are_merged():
    joined = calendar(**OFFICE | {"windows": [{"from": "18:00", "to": "24:00"}, {"from": "00:00", "to": "00:15"}]})
    assert next_changes(joined, "2026-03-02 12:00", 2) == ["Tue 03 Mar 00:15 closes", "Tue 03 Mar 09:00 opens"]


def test_exception_closes_its_days_and_windows_starting_on_them():
    """With an exception on Thursday, Wednesday's window ends at midnight and Thursday's never opens."""
    nights = calendar(**NIGHTS, exceptions=[{"from": "2026-03-05", "reason": "stocktaking"}])
    assert next_changes(nights, "2026-03-04 12:00", 4) == [
        "Wed 04 Mar 22:30 opens",
        "Thu 05 Mar 00:00 closes",
        "Fri 06 Mar 22:30 opens",
        "Sat 07 Mar 06:00 closes",
    ]


def test_exception_is_reported_only_while_it_closes_a_window():
    nights = calendar(
        **NIGHTS,
        exceptions=[{"from": "2026-03-05", "reason": "stocktaking"}, {"from": "2026-03-06", "to": "2026-03-09"}],
    )
    assert active_exception(nights, at("2026-03-04 23:00+01:00")) is None
    assert active_exception(nights, at("2026-03-05 05:59:59+01:00")).reason == "stocktaking"
    assert active_exception(nights, at("2026-03-05 06:00+01:00")) is None
    assert active_exception(nights, at("2026-03-06 03:00+01:00")).to == "2026-03-09"
    assert active_exception(nights, at("2026-03-10 03:00+01:00")).to == "2026-03-09"
    assert active_exception(nights, at("2026-03-10 23:00+01:00")) is None


def test_hour_skipped_by_dst_is_never_open():
    """On the last Sunday of March, clocks in Berlin jump from 02:00 to 03:00."""
    skipped = calendar(daysOfWeek=["sun"], hoursOfDay=["2"], timezone="Europe/Berlin")
    assert next_changes(skipped, "2026-03-28 12:00", 1) == ["Sun 05 Apr 02:00 opens"]
    partly = calendar(windows=[{"days": ["sun"], "from": "01:30", "to": "02:30"}], timezone="Europe/Berlin")
    assert next_change(partly, at("2026-03-29 01:30+01:00")) == WindowChange(at("2026-03-29 01:00"), opens=False)
    later = calendar(windows=[{"days": ["sun"], "from": "02:30", "to": "03:30"}], timezone="Europe/Berlin")
    assert next_change(later, at("2026-03-29 00:00")) == WindowChange(at("2026-03-29 01:00"), opens=True)


def test_hour_repeated_by_dst_is_open_twice():
    """On the last Sunday of October, clocks in Berlin go back from 03:00 to 02:00."""
    twice = calendar(windows=[{"days": ["sun"], "from": "02:00", "to": "02:30"}], timezone="Europe/Berlin")
    instants = ["2026-10-25 00:00", "2026-10-25 00:30", "2026-10-25 01:00", "2026-10-25 01:30"]
    found, instant = [], at("2026-10-24 12:00")
    for _ in instants:
        instant = next_change(twice, instant).at
        found.append(instant)
    assert found == [at(text) for text in instants]


def test_overnight_window_of_skipped_day_opens_only_after_midnight():
    """Samoa skipped 30 December 2011."""
    friday = calendar(windows=[{"days": ["fri"], "from": "20:00", "to": "04:00"}], timezone="Pacific/Apia")
    assert next_changes(friday, "2011-12-28 00:00", 3) == [
        "Sat 31 Dec 00:00 opens",
        "Sat 31 Dec 04:00 closes",
        "Fri 06 Jan 20:00 opens",
    ]


@pytest.mark.parametrize("fields", [{}, {"windows": [{"from": "00:00", "to": "24:00"}], "timezone": "Europe/Berlin"}])
def test_always_open_or_closed_schedule_has_no_next_change(fields):
    found = calendar(**fields)
    assert next_change(found, at("2026-01-01 12:00")) is None
    assert is_window_open(found, at("2026-01-01 12:00")) is bool(fields)


def test_next_change_is_searched_up_to_horizon():
    """The exception covers all of 2026 except the last day."""
    far = calendar(windows=[{"from": "00:00", "to": "24:00"}], exceptions=[{"from": "2020-01-01", "to": "2026-12-30"}])
    opens = at("2026-12-31")
    assert next_change(far, opens - SEARCH_HORIZON) == WindowChange(opens, opens=True)
    assert next_change(far, opens - SEARCH_HORIZON - timedelta(seconds=1)) is None


def test_next_change_does_not_depend_on_time_zone_of_argument():
    """Adding days in New York local time would be off by an hour across a DST change."""
    far = calendar(windows=[{"from": "00:00", "to": "24:00"}], exceptions=[{"from": "2020-01-01", "to": "2026-12-30"}])
    opens = at("2026-12-31")
    for instant in (opens - SEARCH_HORIZON, opens - SEARCH_HORIZON - timedelta(seconds=1), at("2026-03-08 06:59:59.5")):
        assert next_change(far, instant.astimezone(load_zone("America/New_York"))) == next_change(far, instant)


def test_override_applies_until_it_expires():
    office = calendar(**OFFICE)
    longer = ScheduleOverride(at("2026-03-02 20:00+01:00"), open=True)
    assert is_window_open(office, at("2026-03-02 19:59:59+01:00"), longer)
    assert not is_window_open(office, longer.until, longer)
    assert next_change(office, at("2026-03-02 12:00"), longer) == WindowChange(longer.until, opens=False)
    assert next_change(office, longer.until, longer) == WindowChange(at("2026-03-03 09:00+01:00"), opens=True)


def test_override_expiry_is_not_a_change_if_state_stays_the_same():
    office = calendar(**OFFICE)
    skip = ScheduleOverride(at("2026-03-02 18:00+01:00"), open=False)
    assert next_change(office, at("2026-03-02 12:00"), skip) == WindowChange(at("2026-03-03 09:00+01:00"), opens=True)
    overnight = ScheduleOverride(at("2026-03-03 10:00+01:00"), open=True)
    assert next_change(office, at("2026-03-02 12:00"), overnight) == WindowChange(
        at("2026-03-03 18:00+01:00"), opens=False
    )


def test_override_beyond_horizon_has_no_next_change():
    assert (
        next_change(calendar(**OFFICE), at("2026-03-02 12:00"), ScheduleOverride(at("2099-01-01"), open=True)) is None
    )


def test_changes_are_found_up_to_400_days_ahead():
    now = at("2026-01-01")
    assert next_change(calendar(), now, ScheduleOverride(at("2027-02-05"), open=True)) == WindowChange(
        at("2027-02-05"), opens=False
    )
    assert next_change(calendar(), now, ScheduleOverride(at("2027-02-05 00:00:01"), open=True)) is None


def test_expired_override_has_no_effect():
    assert is_window_open(
        calendar(**OFFICE), at("2026-03-02 12:00"), ScheduleOverride(at("2026-03-02 11:00"), open=False)
    )


def test_gap_of_one_minute_after_midnight_closes_the_window():
    gap = calendar(windows=[{"from": "00:01", "to": "24:00"}])
    assert next_changes(gap, "2026-03-02 12:00", 2) == ["Tue 03 Mar 00:00 closes", "Tue 03 Mar 00:01 opens"]
