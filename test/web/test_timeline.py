"""The timeline of a machine's display statuses."""

import pytest
from harness.builders import NOW, Builders, timestamp_at

from homelab_autoscaler.views.history import recent_boots, status_timeline, status_transitions
from homelab_autoscaler.web.rendering import timeline_paths


def slot(*changes):
    """Build a slot from changes of its display status, each given as (hours ago, status)."""
    history = [{"at": timestamp_at(-3600 * hours), "to": to} for hours, to in changes]
    return Builders.slot(status={"displayStatusHistory": history})


@pytest.mark.parametrize(
    ("machine", "statuses_and_hours_ago"),
    [
        pytest.param(slot(), [], id="never seen"),
        pytest.param(slot((2, "On")), [("On", 2)], id="first seen"),
        pytest.param(slot((30, "Off"), (2, "On")), [("Off", 24), ("On", 2)], id="off since yesterday"),
        pytest.param(slot((30, "Off"), (25, "On")), [("On", 24)], id="on for more than a day"),
        pytest.param(slot((2, "Off"), (3, "On")), [("On", 3)], id="clock set back"),
    ],
)
def test_timeline_covers_the_last_day_of_the_slot_history(machine, statuses_and_hours_ago):
    spans = status_timeline(machine, (), NOW)
    assert [(span.status, (NOW - span.start).total_seconds() / 3600) for span in spans] == statuses_and_hours_ago


def test_each_status_is_one_path_and_short_spans_have_a_minimum_width():
    """The SVG has one unit per minute of the last 24 hours. A span without duration is drawn 6 units wide."""
    spans = status_timeline(slot((12, "Off"), (6, "Starting"), (6, "Off")), (), NOW)
    assert timeline_paths(spans, NOW) == [
        ("Off", "M720 0h360v1H720zM1080 0h360v1H1080z"),
        ("Starting", "M1080 0h6v1H1080z"),
        ("Off", "M1440 0h30v1H1440z"),
    ]


def test_timeline_ends_in_the_current_status_and_still_shows_a_recent_boot():
    spans = status_timeline(slot((0.02, "Starting"), (0.01, "On")), (), NOW)
    assert timeline_paths(spans, NOW)[-2:] == [("Starting", "M1434 0h6v1H1434z"), ("On", "M1440 0h30v1H1440z")]


def test_boot_history_includes_failed_boots_but_not_cordons():
    rows = [(9, "off", "booting"), (8, "booting", "off"), (7, "off", "ready"), (6, "ready", "booting")]
    transitions = [{"at": timestamp_at(-3600 * hours), "from": before, "to": to} for hours, before, to in rows]
    activations = [timestamp_at(-9 * 3600), timestamp_at(-7 * 3600)]
    found = recent_boots(Builders.slot(status={"recentTransitions": transitions, "recentActivations": activations}))
    assert [(boot.seconds, boot.ready) for boot in found] == [(None, True), (3600, False)]


def test_claim_and_reason_come_from_the_latest_phase_change_and_reason_is_not_repeated():
    def rows(*changes, **fields):
        return [{"at": timestamp_at(-60 * minutes), "to": to, **fields} for minutes, to in changes]

    statuses = rows((5, "Off"), (4, "On"), (3, "Stopping"), (2, "Problem"), (1, "On"))
    phases = rows((4, "ready"), (3, "draining"), claim="a", reason="MachineReady")
    phases += rows((1, "ready"), claim="b", reason="MachineReady")
    machine = Builders.slot(status={"displayStatusHistory": statuses, "recentTransitions": phases})
    assert [entry.claim for entry in status_transitions(machine)] == ["b", "a", "a", "a", None]
    assert [span.reason for span in status_timeline(machine, (), NOW)] == [
        None,
        "MachineReady",
        None,
        None,
        "MachineReady",
    ]
