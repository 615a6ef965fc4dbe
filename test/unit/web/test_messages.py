"""The times and commands in the messages that the web UI shows."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from homelab_autoscaler.util.time_zones import format_in_zone
from homelab_autoscaler.web.messages import message_html

CHRISTMAS = '<time class="clock" datetime="2026-12-24T17:00:00Z">2026-12-24 17:00 UTC</time>'


@pytest.mark.parametrize(
    ("message", "html"),
    [
        ("<b> until 2026-12-24T17:00:00Z: <i>", f"&lt;b&gt; until {CHRISTMAS}: &lt;i&gt;"),
        ("run `a <b> 2026-12-24T17:00:00Z` or `", "run <code>a &lt;b&gt; 2026-12-24T17:00:00Z</code> or `"),
        ("override=2026-12-24T17:00:00Z/off", "override=2026-12-24T17:00:00Z/off"),
        ("2026-13-24T17:00:00Z", "2026-13-24T17:00:00Z"),
        ("Claims wait. To end the freeze now, run `homelab-autoscaler unfreeze rack`", "Claims wait"),
    ],
)
def test_message_is_escaped_and_its_times_and_commands_are_marked_up(message, html):
    assert message_html(message) == html


@pytest.mark.parametrize("name", ["UTC", "Europe/Berlin", "America/Chicago", "America/Lima", "Asia/Kathmandu"])
def test_time_in_the_zone_of_a_schedule_is_converted(name):
    text = format_in_zone(datetime(2026, 12, 24, 17, tzinfo=UTC), ZoneInfo(name))
    assert message_html(f"opens {text}.") == f"opens {CHRISTMAS}."
