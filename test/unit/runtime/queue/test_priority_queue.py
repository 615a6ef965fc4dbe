"""Tests the ordering, deduplication, delays, backoff and metrics of the work queue."""

import threading
import weakref

import pytest
from prometheus_client import CollectorRegistry
from runtime_helpers import FakeClock, eventually

from homelab_autoscaler.runtime.queue import (
    ExponentialLimiter,
    PriorityQueue,
    QueueMetrics,
    QueueShutDown,
    WorkqueueMetrics,
)


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def queue(clock):
    return PriorityQueue(clock)


def drain(queue):
    keys = []
    while len(queue):
        key, _ = queue.get()
        keys.append(key)
        queue.done(key)
    return keys


def test_keys_are_ordered_by_priority_then_by_insertion(queue):
    queue.add("flood-1", priority=-100)
    queue.add("flood-2", priority=-100)
    queue.add("change-1")
    queue.add("change-2", priority=0)
    assert drain(queue) == ["change-1", "change-2", "flood-1", "flood-2"]


def test_duplicate_add_keeps_the_higher_priority(queue):
    queue.add("a", priority=5)
    queue.add("b", priority=7)
    queue.add("a", priority=1)
    assert len(queue) == 2
    assert queue.get() == ("b", 7)
    assert queue.get() == ("a", 5)


def test_key_with_raised_priority_goes_to_the_end_of_that_priority(queue):
    queue.add("a", priority=-100)
    queue.add("b")
    queue.add("a", priority=0)
    assert drain(queue) == ["b", "a"]


def test_delayed_add_does_not_delay_a_ready_key(queue):
    queue.add("a")
    queue.add("a", after=60)
    assert drain(queue) == ["a"]
    assert queue.delayed() == {}


def test_immediate_add_cancels_a_pending_delay(queue, clock):
    queue.add("a", after=60)
    queue.add("a")
    assert drain(queue) == ["a"]
    clock.step(61)
    assert len(queue) == 0


def test_earliest_of_several_delays_wins(queue, clock):
    queue.add("a", after=60)
    queue.add("a", after=10)
    queue.add("a", after=30)
    clock.step(10)
    assert drain(queue) == ["a"]
    clock.step(100)
    assert len(queue) == 0


def test_expired_delay_is_queued_behind_ready_keys(queue, clock):
    queue.add("early", after=1)
    queue.add("a")
    clock.step(2)
    queue.add("b")
    assert drain(queue) == ["a", "early", "b"]


def test_shorter_of_delay_and_rate_limit_is_used(clock):
    queue = PriorityQueue(clock, ExponentialLimiter(8.0, 100.0))
    queue.add("a", after=3.0, rate_limited=True)
    assert queue.delayed() == {"a": 3.0}
    queue.add("b", after=30.0, rate_limited=True)
    assert queue.delayed()["b"] == 8.0


def test_key_in_progress_is_not_given_to_another_worker(queue):
    queue.add("a")
    assert queue.get()[0] == "a"
    queue.add("a", priority=100)
    queue.add("b")
    assert queue.get()[0] == "b"
    queue.done("b")
    queue.done("a")
    assert queue.get() == ("a", 100)


def test_delay_that_expires_during_processing_waits_for_done(queue, clock):
    queue.add("a")
    queue.get()
    queue.add("a", after=5)
    clock.step(5)
    queue.add("b")
    assert queue.get()[0] == "b"
    queue.done("a")
    assert queue.get()[0] == "a"


def test_parked_key_with_raised_priority_is_processed_once(queue):
    queue.add("a")
    queue.get()
    queue.add("a", priority=-100)
    queue.add("a", priority=3)
    queue.done("a")
    assert queue.get() == ("a", 3)
    queue.done("a")
    assert len(queue) == 0


def test_get_raises_after_shutdown_even_if_keys_remain(queue):
    queue.add("a")
    queue.shut_down()
    queue.add("b")
    with pytest.raises(QueueShutDown):
        queue.get()


def test_shutdown_wakes_all_waiting_workers(queue, clock):
    ended = []

    def work():
        try:
            queue.get()
        except QueueShutDown:
            ended.append(1)

    threads = [threading.Thread(target=work) for _ in range(4)]
    queue.add("later", after=100)
    for thread in threads:
        thread.start()
    clock.wait_for_waiters()
    queue.shut_down()
    for thread in threads:
        thread.join(5)
    assert len(ended) == 4


def test_waiting_worker_gets_a_delayed_key_on_time(queue, clock):
    got = []
    threads = [threading.Thread(target=lambda: got.append(queue.get()[0])) for _ in range(2)]
    for thread in threads:
        thread.start()
    queue.add("slow", after=30)
    queue.add("fast", after=5)
    eventually(lambda: clock.next_deadline() == 5)
    clock.step(5)
    eventually(lambda: got == ["fast"])
    eventually(lambda: clock.next_deadline() == 25)
    clock.step(25)
    for thread in threads:
        thread.join(5)
    assert got == ["fast", "slow"]


def test_queue_exports_depth_counts_and_durations(clock):
    registry = CollectorRegistry()
    queue = PriorityQueue(clock, None, QueueMetrics(WorkqueueMetrics(registry), "slot"))

    def value(name, **labels):
        return registry.get_sample_value(f"workqueue_{name}", {"name": "slot", "controller": "slot", **labels})

    queue.add("a")
    queue.add("b")
    clock.step(2)
    queue.add("a", priority=4)
    assert (value("depth", priority="0"), value("depth", priority="4")) == (1, 1)
    queue.get()
    clock.step(2)
    queue.get()
    clock.step(1)
    assert (value("unfinished_work_seconds"), value("longest_running_processor_seconds")) == (4, 3)
    queue.done("a")
    queue.add("a", after=1)
    assert (value("adds_total"), value("retries_total")) == (3, 1)
    assert (value("queue_duration_seconds_sum"), value("work_duration_seconds_sum")) == (6, 3)
    assert (value("depth", priority="0"), value("depth", priority="4")) == (0, 0)


def test_priorities_after_the_first_25_share_one_label(clock):
    registry = CollectorRegistry()
    queue = PriorityQueue(clock, None, QueueMetrics(WorkqueueMetrics(registry), "slot"))
    for priority in range(40):
        queue.add(priority, priority=priority)
    labels = {"name": "slot", "controller": "slot"}
    depths = [registry.get_sample_value("workqueue_depth", labels | {"priority": p}) for p in ("24", "25", "other")]
    assert depths == [1, None, 15]


def test_queue_keeps_no_reference_to_a_finished_key(queue):
    class Key:
        pass

    key = Key()
    reference = weakref.ref(key)
    queue.add(key)
    queue.done(queue.get()[0])
    del key
    assert reference() is None


def test_backoff_doubles_per_key_up_to_the_cap_and_forget_resets_it():
    limiter = ExponentialLimiter()
    delays = [limiter.when("a") for _ in range(3000)]  # 2.0 ** 1024 would overflow.
    assert delays[:5] == pytest.approx([0.005, 0.01, 0.02, 0.04, 0.08])
    assert (delays[-1], limiter.retries("a")) == (60.0, 3000)
    assert limiter.when("b") == 0.005
    limiter.forget("a")
    assert limiter.when("a") == 0.005


def test_cancelled_delays_do_not_accumulate(queue, clock):
    def stored_items():
        return sum(len(value) for value in vars(queue).values() if isinstance(value, list | dict))

    queue.add("quiet", after=1700.0)
    for turn in range(2000):
        key = f"slot-{turn % 10}"
        queue.add(key)
        queue.get()
        queue.add(key, after=1800.0)  # The periodic requeue of an idle reconcile.
        queue.done(key)
        clock.step(0.01)
    assert stored_items() < 200
    assert len(queue.delayed()) == 11
    clock.step(1800.0)
    assert drain(queue) == ["quiet", *(f"slot-{number}" for number in range(10))]
