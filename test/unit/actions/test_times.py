"""Tests for parsing the end time of a claim or a freeze."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.times import parse_future_time

WEEK = timedelta(days=7)
pytestmark = pytest.mark.usefixtures("berlin_time_zone")


@pytest.mark.parametrize(
    ("text", "now", "expected"),
    [
        ("18:00", "2026-03-04T12:00:00+00:00", "2026-03-04T18:00:00+01:00"),
        ("18:00", "2026-03-04T17:00:00+00:00", "2026-03-05T18:00:00+01:00"),
        ("0:30", "2026-03-04T23:10:00+00:00", "2026-03-05T00:30:00+01:00"),
        ("06:00", "2026-03-28T20:00:00+00:00", "2026-03-29T06:00:00+02:00"),
        ("90m", "2026-03-04T12:00:00.5+00:00", "2026-03-04T13:30:00+00:00"),
        ("2026-03-05T00:00:00Z", "2026-03-04T12:00:00+00:00", "2026-03-05T00:00:00+00:00"),
    ],
)
def test_end_time_accepts_time_of_day_duration_and_timestamp(text, now, expected):
    assert parse_future_time("--until", text, datetime.fromisoformat(now), WEEK) == datetime.fromisoformat(expected)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("soon", "not a valid time"),
        ("25:00", "not a valid time"),
        ("90", "not a valid time"),
        ("2026-03-05T00:00:00", "not a valid time"),
        ("0s", "past"),
        ("500ms", "past"),
        ("2026-03-01T00:00:00Z", "past"),
        ("169h", "more than 7 days in the future"),
        ("99999999999999h", "not a valid time"),
    ],
)
def test_end_time_rejects_malformed_past_and_distant_values(text, message):
    with pytest.raises(InvalidInputError, match=f"--until: .*{message}"):
        parse_future_time("--until", text, datetime(2026, 3, 4, 12, tzinfo=UTC), WEEK)
