"""The times and commands in the messages that the web UI shows."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from homelab_autoscaler.util.time_zones import format_in_zone
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.web.messages import message_html
from homelab_autoscaler.web.plain_words import plain_words

CHRISTMAS = '<time class="clock" datetime="2026-12-24T17:00:00Z">2026-12-24 17:00 UTC</time>'


@pytest.mark.parametrize(
    ("message", "html"),
    [
        ("<b> until 2026-12-24T17:00:00Z: <i>", f"&lt;b&gt; until {CHRISTMAS}: &lt;i&gt;"),
        ("run `a <b> 2026-12-24T17:00:00Z` or `", "run <code>a &lt;b&gt; 2026-12-24T17:00:00Z</code> or `"),
        ("override=2026-12-24T17:00:00Z/off", "override=2026-12-24T17:00:00Z/off"),
        ("2026-13-24T17:00:00Z", "2026-13-24T17:00:00Z"),
    ],
)
def test_message_is_escaped_and_its_times_and_commands_are_marked_up(message, html):
    assert message_html(message) == html


@pytest.mark.parametrize("name", ["UTC", "Europe/Berlin", "America/Chicago", "America/Lima", "Asia/Kathmandu"])
def test_time_in_the_zone_of_a_schedule_is_converted(name):
    text = format_in_zone(datetime(2026, 12, 24, 17, tzinfo=UTC), ZoneInfo(name))
    assert message_html(f"opens {text}.") == f"opens {CHRISTMAS}."


@pytest.mark.parametrize(
    ("message", "plain"),
    [
        (
            "It is frozen. To end that, run `homelab-autoscaler unfreeze a`.",
            "It is frozen. To end that, select Unfreeze.",
        ),
        (
            "it stays on. Set spec.activityCheck, or run `homelab-autoscaler off a`",
            "it stays on. To power it off, select Off",
        ),
        ("it is silent. If it is hung, run `homelab-autoscaler off a --force`", "it is silent"),
        ("it is disabled. To enable it, run: homelab-autoscaler return sm/a", "it is disabled"),
        ("the schedule is disabled. To enable it, set spec.schedule.enabled to true", "the schedule is disabled"),
        ("it is silent. Set spec.activityCheck; requested by a user", "it is silent; requested by a user"),
        ("waiting for 30s (spec.minOffTime)", "waiting for 30s"),
        ("never, while spec.killSwitch is true", "never, while its kill switch is set"),
        (
            "spec.dependsOn: the slot depends on itself",
            "a setting needs to be corrected: the machine depends on itself",
        ),
        ("the slot has no Group", "the machine has no pool"),
        ("Claim nas-1 failed (StartupJobFailed).", "Request nas-1 failed (startup job failed)."),
        ("in use: bob is running PlexTranscoder", "in use: bob is running PlexTranscoder"),
        ("frozen: my time slot. Ask Kim; pod claim-db/slot-1", "frozen: my time slot. Ask Kim; pod claim-db/slot-1"),
        ("", ""),
    ],
)
def test_plain_words_drop_instructions_and_jargon_but_keep_names_and_notes(message, plain):
    assert plain_words(message) == plain


def test_machine_name_at_the_start_of_a_sentence_keeps_its_case():
    assert [sentence(text, "gpu") for text in ("gpu stays on", "nothing wakes gpu")] == [
        "gpu stays on.",
        "Nothing wakes gpu.",
    ]
