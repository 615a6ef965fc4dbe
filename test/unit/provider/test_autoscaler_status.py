"""Tests the AutoscalerConnected condition, which must not change unless the connection state does."""

from datetime import UTC, datetime, timedelta

from homelab_autoscaler.provider.autoscaler_status import HEARTBEAT_TIMEOUT, AutoscalerHeartbeat


class ManualClock:
    def __init__(self):
        self.seconds = 0.0

    def monotonic(self):
        return self.seconds

    def now(self):
        return datetime(2027, 3, 1, tzinfo=UTC) + timedelta(seconds=self.seconds)


def status_and_reason(heartbeat, current=()):
    return [(entry.status, entry.reason) for entry in heartbeat.conditions(current)]


def test_condition_follows_calls_stopping_and_resuming():
    time = ManualClock()
    heartbeat = AutoscalerHeartbeat(time)
    assert status_and_reason(heartbeat) == []
    heartbeat.record_call()
    first = heartbeat.conditions([])
    time.seconds = HEARTBEAT_TIMEOUT - 1
    heartbeat.record_call()
    assert heartbeat.conditions(first) == first
    time.seconds += HEARTBEAT_TIMEOUT
    timed_out = heartbeat.conditions(first)
    assert status_and_reason(heartbeat, first) == [("False", "Silent")]
    time.seconds += 5000
    assert heartbeat.conditions(timed_out) == timed_out
    heartbeat.record_call()
    assert status_and_reason(heartbeat, timed_out) == [("True", "Calls")]


def test_never_called_is_distinguished_from_called_an_earlier_leader():
    time = ManualClock()
    time.seconds = 50.0
    heartbeat = AutoscalerHeartbeat(time)
    called = AutoscalerHeartbeat(time)
    called.record_call()
    time.seconds += HEARTBEAT_TIMEOUT
    assert status_and_reason(heartbeat) == [("False", "NeverCalled")]
    assert status_and_reason(heartbeat, heartbeat.conditions([])) == [("False", "NeverCalled")]
    before = AutoscalerHeartbeat(ManualClock())
    before.record_call()
    assert status_and_reason(heartbeat, before.conditions([])) == [("False", "Silent")]
