from __future__ import annotations

from datetime import UTC, datetime, timedelta

from rich.console import Console

from homelab_api.v2alpha1 import Node
from homelab_simulation.demo.summary import parse_ledger, status_spans, timeline, timeline_bar

START = datetime(2026, 1, 1, 12, tzinfo=UTC)


def at(seconds):
    return START + timedelta(seconds=seconds)


def slot(*transitions):
    return Node.from_json(
        {
            "metadata": {"name": "rack-1", "namespace": "default"},
            "spec": {
                "kubernetesNodeName": "rack-1",
                "startupPodSpec": {"image": "a"},
                "shutdownPodSpec": {"image": "a"},
            },
            "status": {
                "displayStatusHistory": [{"at": at(second).isoformat(), "to": to} for second, to in transitions],
            },
        }
    )


def test_each_span_lasts_until_the_next_transition_or_the_end():
    parts = status_spans(slot((0, "Off"), (4, "Booting"), (10, "Ready")), at(20))

    assert [(part.status, part.seconds) for part in parts] == [("Off", 4), ("Booting", 6), ("Ready", 10)]


def test_timeline_is_drawn_to_scale():
    parts = status_spans(slot((0, "Off"), (5, "Ready")), at(10))

    assert timeline_bar(parts, at(0), at(10), width=10).plain == "·····█████"


def test_very_short_status_gets_one_timeline_cell():
    parts = status_spans(slot((0, "Off"), (5, "Ready"), (9.95, "Draining")), at(10))

    assert timeline_bar(parts, at(0), at(10), width=10).plain == "·····████▓"


def test_slot_without_transitions_is_omitted_from_timeline():
    console = Console(width=100)
    with console.capture() as text:
        console.print(timeline([slot()]))

    assert status_spans(slot(), at(1)) == []
    assert "rack-1" not in text.get()


def test_power_ledger_is_parsed_from_json_lines():
    text = (
        '{"time": "2026-01-01T12:00:01.000000Z", "machine": "rack-1", "command": "on", "sender": "j", '
        '"result": "accepted"}\n\n'
    )

    [entry] = parse_ledger(text)

    assert (entry.time, entry.machine, entry.command, entry.sender, entry.result) == (
        at(1),
        "rack-1",
        "on",
        "j",
        "accepted",
    )
