"""Tests the clock that follows the API server's time."""

from datetime import UTC, datetime, timedelta
from email.utils import format_datetime

import pytest
from runtime_helpers import FakeClock

from homelab_autoscaler.runtime.server_clock import TOLERANCE, ClockJump, ServerClock, wait_start

NOON = datetime(2026, 3, 4, 12, tzinfo=UTC)


def date(instant):
    return format_datetime(instant.replace(microsecond=0), usegmt=True)


@pytest.fixture
def base():
    return FakeClock(NOON)


@pytest.fixture
def clock(base):
    return ServerClock(base)


def skew(clock, instant):
    return abs((clock.now() - instant).total_seconds())


def test_local_time_is_used_before_the_first_response(base, clock):
    assert clock.now() == NOON
    base.step(5)
    assert clock.now() == NOON + timedelta(seconds=5)
    assert clock.monotonic() == base.monotonic()


def test_small_skew_is_not_corrected(base, clock):
    clock.observe_date(date(NOON - timedelta(seconds=1)), base.monotonic())
    assert clock.now() == NOON


@pytest.mark.parametrize("off", [-3650 * 86400, -3600, -4, 4, 3600, 3650 * 86400])
def test_large_skew_is_corrected(base, clock, off):
    server = NOON + timedelta(seconds=off)
    clock.observe_date(date(server), base.monotonic())
    assert skew(clock, server) <= 1
    base.step(100)
    assert skew(clock, server + timedelta(seconds=100)) <= 1


def test_jump_of_the_local_wall_clock_has_no_effect(base, clock):
    clock.observe_date(date(NOON), base.monotonic())
    base.set(NOON + timedelta(days=3650))
    assert clock.now() == NOON
    base.set(NOON - timedelta(hours=1))
    base.step(1)
    assert clock.now() == NOON + timedelta(seconds=1)


def test_time_is_corrected_after_a_suspend(base, clock):
    """The monotonic clock does not advance while the machine is suspended."""
    later = NOON + timedelta(hours=8)
    clock.observe_date(date(later), base.monotonic())
    assert skew(clock, later) <= 1


def test_listeners_are_called_only_when_the_clock_steps(base, clock):
    steps = []
    clock.on_jump(steps.append)
    clock.observe_date(date(NOON), base.monotonic())
    base.step(100)
    clock.observe_date(date(NOON + timedelta(seconds=101)), base.monotonic())
    assert steps == []
    clock.observe_date(date(NOON + timedelta(hours=8)), base.monotonic())
    assert steps == [pytest.approx(8 * 3600 - 100, abs=1)]
    assert skew(clock, NOON + timedelta(hours=8)) <= 1


def test_slow_response_is_ignored(base, clock):
    sent = base.monotonic()
    base.step(TOLERANCE + 60)
    before = clock.now()
    clock.observe_date(date(NOON), sent)
    assert clock.now() == before


@pytest.mark.parametrize("text", [None, "", "yesterday", "Wed, 04 Mar 2026 25:00:00 GMT"])
def test_invalid_date_header_is_ignored(base, clock, text):
    clock.observe_date(text, base.monotonic())
    assert clock.now() == NOON


def test_sleep_uses_the_local_clock(base, clock):
    assert not clock.sleep(0)
    assert base.waiters == 0


def test_only_a_large_change_after_the_first_response_is_a_jump(base, clock):
    first = NOON + timedelta(days=1)
    second, third = first + timedelta(minutes=4), first + timedelta(hours=1)
    for at in (first, second):
        clock.observe_date(date(at), base.monotonic())
    assert clock.last_jump is None
    clock.observe_date(date(third), base.monotonic())
    assert clock.last_jump == ClockJump(second, third)


@pytest.mark.parametrize(
    ("start", "jump", "expected"),
    [
        (-5, (0, 60), 60),
        (-15, (0, 60), -15),  # The wait had already ended.
        (61, (0, 60), 61),
        (-5, (0, -60), -5),
        (-5, (0, 60, -2), -5),  # It began before the clock was set back.
    ],
)
def test_wait_starts_again_only_if_the_jump_has_cut_it_short(start, jump, expected):
    def at(minutes):
        return NOON + timedelta(minutes=minutes)

    assert wait_start(at(start), ClockJump(*map(at, jump)), within=timedelta(minutes=10)) == at(expected)
