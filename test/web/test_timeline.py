"""The timeline of a machine's phases."""

import pytest
from harness.builders import NOW, Builders, timestamp_at

from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.history import phase_timeline, phase_transitions, recent_boots
from homelab_autoscaler.web.rendering import timeline_paths


def slot(*rows, created=100, **status):
    """Build a slot from transitions, each given as (hours ago, from, to)."""
    history = [{"at": timestamp_at(-3600 * hours), "from": before, "to": to} for hours, before, to in rows]
    return Builders.slot(
        metadata={"creationTimestamp": timestamp_at(-3600 * created)}, status={"recentTransitions": history, **status}
    )


@pytest.mark.parametrize(
    ("machine", "first_phase_and_hours_ago"),
    [
        pytest.param(slot(), [], id="never seen"),
        pytest.param(slot((2, None, "ready")), [("ready", 2)], id="first seen"),
        pytest.param(slot(*[(2, "off", "ready")] * 32), [("ready", 2)], id="full history"),
        pytest.param(slot((2, "off", "ready")), [("off", 24)], id="older rows expired"),
        pytest.param(slot((2, "off", "ready"), created=3), [("off", 3)], id="new slot"),
        pytest.param(slot((30, None, "off"), (25, "off", "ready")), [("ready", 24)], id="rows not expired yet"),
        pytest.param(slot(phase="ready", lastTransitionTime=timestamp_at(-200_000)), [("ready", 24)], id="on for days"),
    ],
)
def test_timeline_starts_where_the_slot_history_starts(machine, first_phase_and_hours_ago):
    assert [
        (span.phase, (NOW - span.start).total_seconds() / 3600) for span in phase_timeline(machine, NOW, Settings())[:1]
    ] == first_phase_and_hours_ago


def test_each_phase_is_one_path_and_short_phases_have_a_minimum_width():
    """The SVG has one unit per minute of the last 24 hours. A phase without duration is drawn 6 units wide."""
    spans = phase_timeline(slot((12, None, "off"), (6, "off", "booting"), (6, "booting", "off")), NOW, Settings())
    assert timeline_paths(spans, NOW) == [
        ("off", "M720 0h360v1H720zM1080 0h360v1H1080z"),
        ("booting", "M1080 0h6v1H1080z"),
    ]


def test_boot_history_includes_failed_boots_but_not_cordons():
    rows = [(9, "off", "booting"), (8, "booting", "off"), (7, "off", "ready"), (6, "ready", "booting")]
    found = recent_boots(slot(*rows, recentActivations=[timestamp_at(-9 * 3600), timestamp_at(-7 * 3600)]))
    assert [(boot.seconds, boot.ready) for boot in found] == [(None, True), (3600, False)]


def test_reason_is_not_repeated_within_one_claim():
    phases = [("ready", "a"), ("draining", "a"), ("off", "a"), ("ready", "b")]
    rows = [{"at": timestamp_at(-60), "to": to, "claim": claim, "reason": "MachineReady"} for to, claim in phases]
    machine = slot(recentTransitions=rows)
    for entries in (phase_transitions(machine), phase_timeline(machine, NOW, Settings())):
        assert [entry.reason for entry in entries] == ["MachineReady", None, None, "MachineReady"]
