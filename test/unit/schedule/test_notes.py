"""A schedule that is valid, but easy to mean differently, gets a note that says how it is understood."""

import pytest

from homelab_api.fivespot.v1beta1 import Windows
from homelab_autoscaler.schedule.notes import schedule_notes


def notes(**fields):
    return schedule_notes(Windows.model_validate({"timezone": "UTC", **fields}), "spec")


@pytest.mark.parametrize(
    ("fields", "understood", "fix"),
    [
        ({"hoursOfDay": ["9-5"]}, 'spec.hoursOfDay: "9-5" means 21 hours, from 09:00 to 05:59', '"9-17"'),
        ({"hoursOfDay": "7, 17-9"}, '"17-9" means 17 hours', '"17-23,0-9"'),
        ({"hoursOfDay": ["9-8"]}, '"9-8" means 24 hours', '"9-20"'),
        ({"daysOfWeek": ["fri-mon"]}, '4 days, write "fri,sat,sun,mon"', '"mon-fri"'),
        ({"windows": [{"days": "fri-tue", "from": "22:00", "to": "06:00"}]}, "spec.windows[0].days", '"tue-fri"'),
        ({"windows": [{"from": "9:00", "to": "5:30"}]}, "from 09:00 to 05:30 on the next day", '"17:30"'),
        ({"exceptions": [{"from": "12-31", "to": "12-24"}]}, '"12-24" of the next year', "swap from and to"),
    ],
)
def test_long_range_that_wraps_around_gets_a_note(fields, understood, fix):
    (note,) = notes(**fields)
    assert understood in note
    assert fix in note


@pytest.mark.parametrize(
    "fields",
    [
        {"hoursOfDay": ["9-17", "22-6", "0-23", "9-23,0-5", 9]},
        {"daysOfWeek": ["mon-sun", "sun-sat", "sat-mon", "fri,sat,sun,mon"]},
        {"windows": [{"from": "18:00", "to": "08:00"}, {"from": "00:00", "to": "24:00"}]},
        {"exceptions": [{"from": "12-24", "to": "01-02"}, {"from": "2026-01-01", "to": "2026-12-31"}]},
        {"hoursOfDay": ["9-5", "25"]},
    ],
)
def test_usual_or_invalid_ranges_get_no_note(fields):
    assert notes(**fields) == []


def test_missing_time_zone_gets_a_note_only_if_there_are_times():
    (note,) = schedule_notes(Windows(hours_of_day=["9-17"]), "spec")
    assert note.startswith("spec.timezone is not set, so the times are in UTC.")
    assert schedule_notes(Windows(), "spec") == []
