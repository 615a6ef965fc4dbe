"""When a window is open, in cases that a person can check with a calendar."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1alpha1 import Schedule
from homelab_autoscaler.schedule.parser import parse_schedule
from homelab_autoscaler.schedule.window import (
    SEARCH_HORIZON,
    ScheduleOverride,
    WindowChange,
    active_exception,
    is_window_open,
    next_change,
)
from homelab_autoscaler.zones import load_zone

OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "timezone": "Europe/Berlin"}
NIGHTS = {"windows": [{"days": ["mon-fri"], "from": "22:30", "to": "06:00"}], "timezone": "Europe/Berlin"}


def calendar(**fields):
    return parse_schedule(Schedule.model_validate(fields))


def at(text):
    """An instant as people write it in logs: UTC unless it says otherwise."""
    instant = datetime.fromisoformat(text)
    return instant if instant.tzinfo else instant.replace(tzinfo=UTC)


def changes(found, start, count):
    """The next changes as the zone's clocks show them."""
    told, instant = [], at(start)
    for _ in range(count):
        change = next_change(found, instant)
        instant = change.at
        told.append(f"{instant.astimezone(found.zone):%a %d %b %H:%M} {'opens' if change.opens else 'closes'}")
    return told


def test_whole_hours_end_with_their_last_second():
    office = calendar(**OFFICE)
    assert not is_window_open(office, at("2026-03-02 08:59:59+01:00"))
    assert is_window_open(office, at("2026-03-02 09:00:00+01:00"))
    assert is_window_open(office, at("2026-03-02 17:59:59.999999+01:00"))
    assert not is_window_open(office, at("2026-03-02 18:00:00+01:00"))


def test_the_next_change_is_strictly_later():
    office = calendar(**OFFICE)
    opens, closes = at("2026-03-02 08:00"), at("2026-03-02 17:00")
    assert next_change(office, opens - timedelta(microseconds=1)) == WindowChange(opens, opens=True)
    assert next_change(office, opens) == WindowChange(closes, opens=False)


def test_over_a_weekend_an_office_stays_closed():
    assert changes(calendar(**OFFICE), "2026-03-06 12:00", 3) == [
        "Fri 06 Mar 18:00 closes",
        "Mon 09 Mar 09:00 opens",
        "Mon 09 Mar 18:00 closes",
    ]


def test_hours_past_midnight_belong_to_the_day_that_the_calendar_shows():
    """`fri` with `22-6` is the small hours of Friday and its late evening, as finos/5-spot has it."""
    assert changes(calendar(daysOfWeek=["fri"], hoursOfDay=["22-6"]), "2026-03-05 12:00", 4) == [
        "Fri 06 Mar 00:00 opens",
        "Fri 06 Mar 07:00 closes",
        "Fri 06 Mar 22:00 opens",
        "Sat 07 Mar 00:00 closes",
    ]


def test_a_window_past_midnight_belongs_to_the_day_on_which_it_begins():
    assert changes(calendar(**NIGHTS), "2026-03-06 12:00", 4) == [
        "Fri 06 Mar 22:30 opens",
        "Sat 07 Mar 06:00 closes",
        "Mon 09 Mar 22:30 opens",
        "Tue 10 Mar 06:00 closes",
    ]


def test_windows_and_hours_that_touch_are_one():
    joined = calendar(**OFFICE | {"windows": [{"from": "18:00", "to": "24:00"}, {"from": "00:00", "to": "00:15"}]})
    assert changes(joined, "2026-03-02 12:00", 2) == ["Tue 03 Mar 00:15 closes", "Tue 03 Mar 09:00 opens"]


def test_an_exception_closes_its_days_and_the_nights_that_begin_on_them():
    """Thursday is excepted: the night from Wednesday ends at midnight, the one from Thursday never begins."""
    nights = calendar(**NIGHTS, exceptions=[{"from": "2026-03-05", "reason": "stocktaking"}])
    assert changes(nights, "2026-03-04 12:00", 4) == [
        "Wed 04 Mar 22:30 opens",
        "Thu 05 Mar 00:00 closes",
        "Fri 06 Mar 22:30 opens",
        "Sat 07 Mar 06:00 closes",
    ]


def test_the_exception_that_keeps_a_window_closed_is_named_while_it_does():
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


def test_an_hour_that_clocks_skip_is_never_open():
    """On the last Sunday of March clocks in Berlin go from 02:00 to 03:00."""
    skipped = calendar(daysOfWeek=["sun"], hoursOfDay=["2"], timezone="Europe/Berlin")
    assert changes(skipped, "2026-03-28 12:00", 1) == ["Sun 05 Apr 02:00 opens"]
    partly = calendar(windows=[{"days": ["sun"], "from": "01:30", "to": "02:30"}], timezone="Europe/Berlin")
    assert next_change(partly, at("2026-03-29 01:30+01:00")) == WindowChange(at("2026-03-29 01:00"), opens=False)
    later = calendar(windows=[{"days": ["sun"], "from": "02:30", "to": "03:30"}], timezone="Europe/Berlin")
    assert next_change(later, at("2026-03-29 00:00")) == WindowChange(at("2026-03-29 01:00"), opens=True)


def test_an_hour_that_clocks_show_twice_is_open_twice():
    """On the last Sunday of October clocks in Berlin go from 03:00 back to 02:00."""
    twice = calendar(windows=[{"days": ["sun"], "from": "02:00", "to": "02:30"}], timezone="Europe/Berlin")
    instants = ["2026-10-25 00:00", "2026-10-25 00:30", "2026-10-25 01:00", "2026-10-25 01:30"]
    found, instant = [], at("2026-10-24 12:00")
    for _ in instants:
        instant = next_change(twice, instant).at
        found.append(instant)
    assert found == [at(text) for text in instants]


def test_a_day_that_a_zone_skips_has_no_window_though_its_night_has_an_end():
    """Samoa had no 30 December 2011."""
    friday = calendar(windows=[{"days": ["fri"], "from": "20:00", "to": "04:00"}], timezone="Pacific/Apia")
    assert changes(friday, "2011-12-28 00:00", 3) == [
        "Sat 31 Dec 00:00 opens",
        "Sat 31 Dec 04:00 closes",
        "Fri 06 Jan 20:00 opens",
    ]


@pytest.mark.parametrize("fields", [{}, {"windows": [{"from": "00:00", "to": "24:00"}], "timezone": "Europe/Berlin"}])
def test_what_never_opens_or_never_closes_has_no_change(fields):
    found = calendar(**fields)
    assert next_change(found, at("2026-01-01 12:00")) is None
    assert is_window_open(found, at("2026-01-01 12:00")) is bool(fields)


def test_a_change_is_looked_for_as_far_as_the_horizon():
    """All of 2026 is excepted but its last day."""
    far = calendar(windows=[{"from": "00:00", "to": "24:00"}], exceptions=[{"from": "2020-01-01", "to": "2026-12-30"}])
    opens = at("2026-12-31")
    assert next_change(far, opens - SEARCH_HORIZON) == WindowChange(opens, opens=True)
    assert next_change(far, opens - SEARCH_HORIZON - timedelta(seconds=1)) is None


def test_an_instant_is_the_same_in_any_zone():
    """A year of New York's own days is an hour longer or shorter when it ends on the other side of a change."""
    far = calendar(windows=[{"from": "00:00", "to": "24:00"}], exceptions=[{"from": "2020-01-01", "to": "2026-12-30"}])
    opens = at("2026-12-31")
    for instant in (opens - SEARCH_HORIZON, opens - SEARCH_HORIZON - timedelta(seconds=1), at("2026-03-08 06:59:59.5")):
        assert next_change(far, instant.astimezone(load_zone("America/New_York"))) == next_change(far, instant)


def test_an_override_counts_until_it_has_passed():
    office = calendar(**OFFICE)
    longer = ScheduleOverride(at("2026-03-02 20:00+01:00"), open=True)
    assert is_window_open(office, at("2026-03-02 19:59:59+01:00"), longer)
    assert not is_window_open(office, longer.until, longer)
    assert next_change(office, at("2026-03-02 12:00"), longer) == WindowChange(longer.until, opens=False)
    assert next_change(office, longer.until, longer) == WindowChange(at("2026-03-03 09:00+01:00"), opens=True)


def test_an_override_that_ends_in_the_same_state_changes_nothing():
    office = calendar(**OFFICE)
    skip = ScheduleOverride(at("2026-03-02 18:00+01:00"), open=False)
    assert next_change(office, at("2026-03-02 12:00"), skip) == WindowChange(at("2026-03-03 09:00+01:00"), opens=True)
    overnight = ScheduleOverride(at("2026-03-03 10:00+01:00"), open=True)
    assert next_change(office, at("2026-03-02 12:00"), overnight) == WindowChange(
        at("2026-03-03 18:00+01:00"), opens=False
    )


def test_an_override_without_an_end_in_sight_has_no_change():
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
    assert changes(gap, "2026-03-02 12:00", 2) == ["Tue 03 Mar 00:00 closes", "Tue 03 Mar 00:01 opens"]
