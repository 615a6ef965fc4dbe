"""Recorded watch events are sorted into the order in which the writes happened."""

from datetime import UTC, datetime, timedelta

from harness.record import ObjectChange, PowerCommand, sort_chronologically

NOW = datetime(2026, 3, 4, tzinfo=UTC)


def change(version, second, kind="claim"):
    body = {"metadata": {"uid": "u"}}
    return ObjectChange(NOW + timedelta(seconds=second), str(version), kind, "c", body, body)


def test_late_event_is_sorted_by_resource_version():
    job, claim = change(12, 1.0, "job"), change(11, 1.5)
    assert [(entry.kind, entry.at) for entry in sort_chronologically([job, claim])] == [
        ("claim", job.at),
        ("job", job.at),
    ]


def test_events_received_in_order_keep_their_times():
    changes = [change(9, 0), change(10, 1), change(100, 2)]
    assert sort_chronologically(changes) == changes


def test_command_sorts_after_changes_with_same_time():
    command = PowerCommand(NOW, "m", "on", "job", "accepted")
    assert sort_chronologically([command, change(2, 0), change(1, 0)]) == [change(1, 0), change(2, 0), command]
