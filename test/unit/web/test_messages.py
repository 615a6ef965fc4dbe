"""The times and commands in the messages that the web UI shows."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from homelab_api.meta import format_time
from homelab_autoscaler.schedule.window import format_window_time
from homelab_autoscaler.web.messages import message_html

CHRISTMAS = '<time class="clock" datetime="2026-12-24T17:00:00Z">2026-12-24 17:00 UTC</time>'


@pytest.mark.parametrize(
    ("message", "html"),
    [
        ("<b> until 2026-12-24T17:00:00Z: <i>", f"&lt;b&gt; until {CHRISTMAS}: &lt;i&gt;"),
        ("run `a <b> 2026-12-24T17:00:00Z` or `", "run <code>a &lt;b&gt; 2026-12-24T17:00:00Z</code> or `"),
        ("override=2026-12-24T17:00:00Z/off", "override=2026-12-24T17:00:00Z/off"),
        ("2026-13-24T17:00:00Z, Mon 31 Feb 10:00 UTC", "2026-13-24T17:00:00Z, Mon 31 Feb 10:00 UTC"),
        ("Claims wait. To end the freeze now, run `homelab-autoscaler unfreeze rack`", "Claims wait"),
    ],
)
def test_message_is_escaped_and_its_times_and_commands_are_marked_up(message, html):
    assert message_html(message) == html


@pytest.mark.parametrize("name", ["UTC", "Europe/Berlin", "America/Chicago", "America/Lima", "Asia/Kathmandu"])
@pytest.mark.parametrize("days", [-30, 0, 180, 366])
def test_time_in_the_zone_of_a_schedule_is_converted(name, days):
    at, zone = datetime.now(UTC).replace(second=0, microsecond=0) + timedelta(days=days), ZoneInfo(name)
    assert f'datetime="{format_time(at)}"' in message_html(f"opens {format_window_time(at, zone)}.", [zone])


def test_time_with_an_unknown_or_ambiguous_zone_is_left_unchanged():
    zones = [ZoneInfo("America/Regina"), ZoneInfo("Asia/Shanghai")]  # Both are called CST.
    text = format_window_time(datetime.now(UTC), zones[0])
    assert (message_html(text), message_html(text, zones)) == (text, text)
