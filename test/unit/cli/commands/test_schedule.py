"""Tests for the `schedule` command: the chart, time formatting, and the extend and skip overrides."""

import io
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from rich.console import Console

from homelab_api.fivespot.v1beta1 import Schedule
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.schedules import extend_window, skip_window
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.schedule.parser import parse_schedule
from homelab_autoscaler.schedule.window import ScheduleOverride
from homelab_autoscaler.views.times import describe_next_change, format_local_time, format_time_span

BERLIN = ZoneInfo("Europe/Berlin")
OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "timezone": "Europe/Berlin"}


def berlin(text):
    return datetime.fromisoformat(text).replace(tzinfo=BERLIN)


def calendar(**fields):
    return parse_schedule(Schedule.model_validate(OFFICE | fields))


def render_chart(chart, width=80, encoding="utf-8"):
    """Render the chart without colours, check that it fits the width, and return its lines."""
    output = io.TextIOWrapper(io.BytesIO(), encoding=encoding)
    Console(file=output, width=width, highlight=False, legacy_windows=False).print(chart)
    output.seek(0)
    lines = output.read().splitlines()
    assert max(map(len, lines)) <= width
    return [line.rstrip() for line in lines]


def test_chart_has_one_row_per_day_and_one_cell_per_half_hour():
    schedule = calendar(exceptions=[{"from": "2026-12-24", "to": "2026-12-25", "reason": "Christmas"}])
    assert render_chart(ScheduleChart(schedule, berlin("2026-12-23 13:18"), days=4)) == [
        "           0     3     6     9     12    15    18    21    24",
        "Wed 23 Dec ··················██████████████████············",
        "                                     ▲ now 13:18",
        "Thu 24 Dec ··················xxxxxxxxxxxxxxxxxx············  Christmas",
        "Fri 25 Dec ··················xxxxxxxxxxxxxxxxxx············  as above",
        "Sat 26 Dec ················································",
        "",
        "█ open   x kept closed   · closed",
    ]


def test_chart_marks_dst_changes_and_leaves_skipped_hours_blank():
    nights = calendar(windows=[{"days": ["sat-sun"], "from": "01:15", "to": "04:00"}])
    assert render_chart(ScheduleChart(nights, berlin("2026-03-28 22:40"), days=2))[1:5] == [
        "Sat 28 Mar ··▄█████········································",
        "                                                        ▲ now 22:40",
        "Sun 29 Mar ··▄█  ██········································",
        "               ▲ 02:00 becomes 03:00",
    ]
    assert render_chart(ScheduleChart(nights, berlin("2026-10-25 22:40"), days=1))[1:4] == [
        "Sun 25 Oct ··▄█████········································",
        "                                                        ▲ now 22:40",
        "                 ▲ 03:00 becomes 02:00 again",
    ]


def test_now_marker_at_end_of_day_fits_terminal_width():
    lines = render_chart(ScheduleChart(calendar(), berlin("2026-03-02 23:59"), days=1), width=60)
    assert lines[2] == "                                  ▲ now 23:59"
    assert (
        render_chart(ScheduleChart(calendar(), berlin("2026-03-02 23:59"), days=1), width=32)[2]
        == "            now 23:59 ▲"
    )


def test_chart_falls_back_to_ascii():
    schedule = calendar(exceptions=[{"from": "2026-03-03"}])
    assert render_chart(ScheduleChart(schedule, berlin("2026-03-02 09:10"), days=2), encoding="ascii") == [
        "           0     3     6     9     12    15    18    21    24",
        "Mon 02 Mar ..................##################............",
        "                             ^ now 09:10",
        "Tue 03 Mar ..................xxxxxxxxxxxxxxxxxx............  exception",
        "",
        "# open   x kept closed   . closed",
    ]


def test_chart_applies_override_from_now_on():
    now = berlin("2026-03-02 12:00")
    skip = ScheduleOverride(berlin("2026-03-02 18:00").astimezone(UTC), open=False)
    longer = ScheduleOverride(berlin("2026-03-02 20:00").astimezone(UTC), open=True)
    assert (
        render_chart(ScheduleChart(calendar(), now, 1, skip))[1]
        == "Mon 02 Mar " + "·" * 18 + "█" * 6 + "x" * 12 + "·" * 12
    )
    assert render_chart(ScheduleChart(calendar(), now, 1, longer))[1] == "Mon 02 Mar " + "·" * 18 + "█" * 22 + "·" * 8


def test_long_exception_reason_is_sanitized_wrapped_and_truncated():
    reason = "the \x1b[31mboiler is being replaced" + ", and nobody can work here" * 20
    schedule = calendar(exceptions=[{"from": "2026-03-02", "reason": reason}])
    lines = render_chart(ScheduleChart(schedule, berlin("2026-03-02 12:00"), 1))
    notes = [line[61:] for line in lines[1:-3]]
    assert notes[:3] == ["the  [31mboiler is", "being replaced, and", "nobody can work"]
    assert notes[-1].endswith("…")
    assert len(notes) < 8


@pytest.mark.parametrize(
    ("instant", "expected"),
    [
        ("2026-12-24 18:00", "today at 18:00"),
        ("2026-12-25 00:00", "tomorrow at 00:00"),
        ("2026-12-30 09:00", "Wednesday at 09:00"),
        ("2026-12-31 09:00", "Thursday, 31 December 2026 at 09:00"),
        ("2026-12-23 09:00", "Wednesday, 23 December 2026 at 09:00"),
    ],
)
def test_time_is_formatted_relative_to_today(instant, expected):
    assert format_local_time(berlin(instant), BERLIN, berlin("2026-12-24 23:30")) == expected


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (29, "less than a minute"),
        (59, "1m"),
        (7800, "2h10m"),
        (7199.5, "2h"),
        (86400, "1d"),
        (3 * 86400 + 4 * 3600 + 240, "3d4h"),
    ],
)
def test_duration_is_formatted_with_at_most_two_units(seconds, expected):
    assert format_time_span(timedelta(seconds=seconds)) == expected


def test_next_change_is_described_in_one_sentence():
    now = berlin("2026-03-06 15:50")
    assert describe_next_change(calendar(), now, None, now) == "open, closes today at 18:00, in 2h10m"
    friday_night = berlin("2026-03-06 18:00")
    assert (
        describe_next_change(calendar(), friday_night, None, friday_night) == "closed, opens Monday at 09:00, in 2d15h"
    )
    assert describe_next_change(calendar(), friday_night, None, None) == (
        "closed, opens Monday, 9 March 2026 at 09:00, 2d15h later"
    )
    always = calendar(windows=[{"from": "00:00", "to": "24:00"}])
    assert describe_next_change(always, now, None, now) == "open, with no change in the next 400 days"


def describe_override(override):
    return f"{override.until.astimezone(BERLIN):%a %H:%M} {'on' if override.open else 'off'}"


def test_extend_adds_to_end_of_open_window_and_accumulates():
    now, hours = berlin("2026-03-02 12:00"), timedelta(hours=2)
    once = extend_window(calendar(), now, None, hours)
    assert describe_override(once) == "Mon 20:00 on"
    assert describe_override(extend_window(calendar(), now, once, hours)) == "Mon 22:00 on"


def test_extend_outside_window_opens_one_now():
    assert (
        describe_override(extend_window(calendar(), berlin("2026-03-01 12:00"), None, timedelta(hours=2)))
        == "Sun 14:00 on"
    )


def test_skip_closes_current_window_or_else_the_next():
    now = berlin("2026-03-06 12:00")
    first_skip = skip_window(calendar(), now, None)
    assert describe_override(first_skip) == "Fri 18:00 off"
    assert describe_override(skip_window(calendar(), now, first_skip)) == "Mon 18:00 off"
    assert describe_override(skip_window(calendar(), berlin("2026-03-07 12:00"), None)) == "Mon 18:00 off"


def test_extend_and_skip_fail_when_schedule_never_changes():
    now = berlin("2026-03-02 12:00")
    always, never = calendar(windows=[{"from": "00:00", "to": "24:00"}]), calendar(daysOfWeek=[], hoursOfDay=[])
    with pytest.raises(ActionError, match="stays open for the next 400 days"):
        extend_window(always, now, None, timedelta(hours=1))
    with pytest.raises(ActionError, match=r"Set spec\.enabled to false"):
        skip_window(always, now, None)
    with pytest.raises(ActionError, match="no window opens in the next 400 days"):
        skip_window(never, now, None)
