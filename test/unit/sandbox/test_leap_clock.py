"""Clocks that go by themselves, and can be set or moved ahead."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from kube_sandbox.clock import LeapSandboxClock, SystemSandboxClock


def test_what_would_have_happened_on_the_way_happens_in_its_order():
    async def story():
        clock = LeapSandboxClock()
        begin = clock.monotonic()
        seen = []

        async def work(name, pause):
            for _ in range(2):
                await clock.sleep(pause)
                seen.append((name, round((clock.monotonic() - begin) / 100)))

        tasks = [asyncio.create_task(work(name, pause)) for name, pause in (("slow", 5000), ("quick", 2000))]
        await clock.advance(12_000)
        await asyncio.gather(*tasks)
        assert seen == [("quick", 20), ("quick", 40), ("slow", 50), ("slow", 100)]

    asyncio.run(story())


def test_it_goes_by_itself_and_what_is_due_later_comes_earlier_by_what_was_skipped():
    async def story():
        clock = LeapSandboxClock()
        late = asyncio.create_task(clock.sleep(3600.05))
        await clock.sleep(0.01)
        assert not late.done()
        await clock.advance(3600)
        await late

    asyncio.run(story())


def test_a_sleeper_that_gave_up_is_no_hindrance():
    async def story():
        clock = LeapSandboxClock()
        gone = asyncio.create_task(clock.sleep(10))
        stays = asyncio.create_task(clock.sleep(20))
        await clock.sleep(0)
        gone.cancel()
        await clock.advance(30)
        assert (gone.cancelled(), stays.done()) == (True, True)

    asyncio.run(story())


def test_the_wall_clock_is_put_right_without_waking_anybody():
    async def story():
        clock = LeapSandboxClock()
        waiting = asyncio.create_task(clock.sleep(7200))
        await clock.advance(3600)
        assert clock.now() - datetime.now(UTC) > timedelta(minutes=59)
        clock.reset_wall_clock()
        assert clock.now() - datetime.now(UTC) < timedelta(minutes=1)
        await clock.sleep(0)
        assert not waiting.done()
        await clock.advance(3600)
        await waiting

    asyncio.run(story())


@pytest.mark.parametrize("kind", [SystemSandboxClock, LeapSandboxClock])
def test_a_wall_clock_that_is_set_goes_on_from_there_and_ages_inside_the_cluster_stay_true(kind):
    clock = kind()
    begin, new_year = clock.monotonic(), datetime(2031, 1, 1, tzinfo=UTC)
    clock.set(new_year)
    assert timedelta() <= clock.now() - new_year < timedelta(minutes=1)
    assert clock.monotonic() - begin < 60
