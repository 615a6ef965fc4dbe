"""Tests for the real-time sandbox clock."""

from datetime import UTC, datetime, timedelta

from kube_sandbox.clock import SystemSandboxClock


def test_setting_wall_clock_does_not_affect_monotonic_time():
    clock = SystemSandboxClock()
    begin, new_year = clock.monotonic(), datetime(2031, 1, 1, tzinfo=UTC)
    clock.set(new_year)
    assert timedelta() <= clock.now() - new_year < timedelta(minutes=1)
    assert clock.monotonic() - begin < 60
