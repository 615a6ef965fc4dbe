import asyncio

import pytest

from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.framework.workqueue import WorkQueue


def run(scenario):
    async def with_timeout():
        clock = ManualSandboxClock()
        queue = WorkQueue(clock)
        try:
            async with asyncio.timeout(10):
                await scenario(queue, clock)
        finally:
            queue.close()

    asyncio.run(with_timeout())


async def drain(queue):
    """Take and return all keys that are available without waiting."""
    keys = []
    while True:
        task = asyncio.ensure_future(queue.get())
        for _ in range(3):
            await asyncio.sleep(0)
        if not task.done():
            task.cancel()
            return keys
        keys.append(task.result())
        queue.done(task.result())


def test_duplicate_keys_are_queued_once():
    async def scenario(queue, clock):
        queue.add("a")
        queue.add("b")
        queue.add("a")
        assert await drain(queue) == ["a", "b"]

    run(scenario)


def test_key_added_during_processing_is_requeued_when_done():
    async def scenario(queue, clock):
        queue.add("a")
        assert await queue.get() == "a"
        queue.add("a")
        assert await drain(queue) == []
        queue.done("a")
        assert await drain(queue) == ["a"]

    run(scenario)


def test_delayed_key_is_available_after_delay():
    async def scenario(queue, clock):
        queue.add_after("a", 10)
        await clock.advance(9)
        assert await drain(queue) == []
        await clock.advance(1)
        assert await drain(queue) == ["a"]

    run(scenario)


def test_shortest_delay_wins():
    async def scenario(queue, clock):
        queue.add_after("a", 10)
        queue.add_after("a", 3)
        queue.add_after("a", 20)
        await clock.advance(3)
        assert await drain(queue) == ["a"]
        await clock.advance(100)
        assert await drain(queue) == []

    run(scenario)


def test_retry_backs_off_exponentially_and_resets_on_success():
    async def scenario(queue, clock):
        queue.add("a")
        pauses = []
        for _ in range(4):
            await queue.get()
            before = clock.monotonic()
            queue.retry("a")
            while not queue._waiting:
                await clock.advance(0.005)
            pauses.append(round(clock.monotonic() - before, 3))
        assert pauses == pytest.approx([0.01, 0.02, 0.04, 0.08], abs=0.006)
        await queue.get()
        queue.done("a")
        queue.add("a")
        await queue.get()
        queue.retry("a")
        await clock.advance(0.01)
        assert await drain(queue) == ["a"]

    run(scenario)
