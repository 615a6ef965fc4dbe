"""Tests for the real-time sandbox clocks, which can also be set or advanced."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from kube_sandbox.clock import FastForwardSandboxClock, SystemSandboxClock


def test_advance_wakes_sleepers_in_order():
    async def scenario():
        clock = FastForwardSandboxClock()
        begin = clock.monotonic()
        wakeups = []

        async def work(name, pause):
            for _ in range(2):
                await clock.sleep(pause)
                wakeups.append((name, round((clock.monotonic() - begin) / 100)))

        tasks = [asyncio.create_task(work(name, pause)) for name, pause in (("slow", 5000), ("quick", 2000))]
        await clock.advance(12_000)
        await asyncio.gather(*tasks)
        assert wakeups == [("quick", 20), ("quick", 40), ("slow", 50), ("slow", 100)]

    asyncio.run(scenario())


def test_clock_runs_in_real_time_and_advance_shortens_sleeps():
    async def scenario():
        clock = FastForwardSandboxClock()
        late = asyncio.create_task(clock.sleep(3600.05))
        await clock.sleep(0.01)
        assert not late.done()
        await clock.advance(3600)
        await late

    asyncio.run(scenario())


def test_cancelled_sleeper_does_not_block_advance():
    async def scenario():
        clock = FastForwardSandboxClock()
        cancelled = asyncio.create_task(clock.sleep(10))
        remaining = asyncio.create_task(clock.sleep(20))
        await clock.sleep(0)
        cancelled.cancel()
        await clock.advance(30)
        assert (cancelled.cancelled(), remaining.done()) == (True, True)

    asyncio.run(scenario())


def test_resetting_wall_clock_does_not_wake_sleepers():
    async def scenario():
        clock = FastForwardSandboxClock()
        waiting = asyncio.create_task(clock.sleep(7200))
        await clock.advance(3600)
        assert clock.now() - datetime.now(UTC) > timedelta(minutes=59)
        clock.reset_wall_clock()
        assert clock.now() - datetime.now(UTC) < timedelta(minutes=1)
        await clock.sleep(0)
        assert not waiting.done()
        await clock.advance(3600)
        await waiting

    asyncio.run(scenario())


@pytest.mark.parametrize("kind", [SystemSandboxClock, FastForwardSandboxClock])
def test_setting_wall_clock_does_not_affect_monotonic_time(kind):
    clock = kind()
    begin, new_year = clock.monotonic(), datetime(2031, 1, 1, tzinfo=UTC)
    clock.set(new_year)
    assert timedelta() <= clock.now() - new_year < timedelta(minutes=1)
    assert clock.monotonic() - begin < 60
