"""Property tests of the work queue: no key is lost or processed concurrently, and every delay expires."""

import threading
from collections import Counter

from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from runtime_helpers import FakeClock

from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.queue import (
    ExponentialLimiter,
    PriorityQueue,
    QueueShutDown,
)

KEYS = st.sampled_from("abcd")
JOBS = st.lists(st.tuples(st.sampled_from(["add", "after", "limited"]), KEYS), min_size=1, max_size=12)
DELAYS = st.sampled_from([0.0, 0.5, 1.0, 3.0, 10.0])


class PriorityQueueModel(RuleBasedStateMachine):
    """Compares a PriorityQueue with a simple reference model."""

    def __init__(self):
        super().__init__()
        self.clock = FakeClock()
        self.queue = PriorityQueue(self.clock, ExponentialLimiter(1.0, 8.0))
        self.queued = {}
        self.working = {}
        self.sequence = 0
        self.failures = Counter()

    def _promote_due(self):
        now = self.clock.monotonic()
        due = sorted((e for e in self.queued.values() if e["at"] is not None and e["at"] <= now), key=self._when)
        for entry in due:
            self.sequence += 1
            entry.update(at=None, order=self.sequence)

    @staticmethod
    def _when(entry):
        return (entry["at"], entry["waited"])

    def _enqueue(self, key, priority, delay):
        self._promote_due()
        at = self.clock.monotonic() + delay if delay > 0 else None
        self.sequence += 1
        entry = self.queued.get(key)
        if entry is None:
            self.queued[key] = {"priority": priority, "at": at, "order": self.sequence, "waited": self.sequence}
            return
        raised = priority > entry["priority"]
        if entry["at"] is None:
            if raised:
                entry.update(priority=priority, order=self.sequence)
            return
        if raised:
            entry["priority"] = priority
        if at is None:
            entry.update(at=None, order=self.sequence)
        elif at < entry["at"]:
            entry.update(at=at, waited=self.sequence)

    @rule(key=KEYS, priority=st.sampled_from([-100, 0, 5]))
    def add(self, key, priority):
        self.queue.add(key, priority=priority)
        self._enqueue(key, priority, 0)

    @rule(key=KEYS, delay=DELAYS)
    def add_after(self, key, delay):
        self.queue.add(key, after=delay)
        self._enqueue(key, 0, delay)

    @rule(key=KEYS)
    def add_rate_limited(self, key):
        self.queue.add_rate_limited(key)
        delay = min(8.0, 2.0 ** self.failures[key])
        self.failures[key] += 1
        self._enqueue(key, 0, delay)

    @rule(key=KEYS)
    def forget(self, key):
        self.queue.forget(key)
        self.failures[key] = 0

    @rule(seconds=st.sampled_from([0.25, 1.0, 4.0]))
    def time_passes(self, seconds):
        self.clock.step(seconds)
        self._promote_due()

    def _next(self):
        self._promote_due()
        ready = [(key, e) for key, e in self.queued.items() if e["at"] is None and key not in self.working]
        return min(ready, key=lambda pair: (-pair[1]["priority"], pair[1]["order"]), default=None)

    @precondition(lambda self: self._next() is not None)
    @rule()
    def get(self):
        expected, entry = self._next()
        assert self.queue.get() == (expected, entry["priority"])
        assert expected not in self.working
        self.working[expected] = entry
        del self.queued[expected]

    @precondition(lambda self: self.working)
    @rule(data=st.data())
    def done(self, data):
        key = data.draw(st.sampled_from(sorted(self.working)))
        self.queue.done(key)
        del self.working[key]

    @invariant()
    def queue_matches_the_model(self):
        self._promote_due()
        assert len(self.queue) == sum(entry["at"] is None for entry in self.queued.values())
        assert set(self.queue.delayed()) == {key for key, entry in self.queued.items() if entry["at"] is not None}
        assert set(self.queue.processing()) == set(self.working)


TestPriorityQueueModel = PriorityQueueModel.TestCase
TestPriorityQueueModel.settings = settings(max_examples=60, stateful_step_count=40, deadline=None)


class ConcurrentQueue(RuleBasedStateMachine):
    """Runs producers, workers and shutdowns in concurrent threads.

    Each add marks its key as unprocessed, and a worker clears the mark. A key that is still marked at the end was
    lost. After a shutdown, all workers must end, and the test continues with a new queue.
    """

    def __init__(self):
        super().__init__()
        self.lock = threading.Lock()
        self.busy = Counter()
        self.unprocessed = set()
        self.overlaps = []
        self.pace = threading.Event()
        self.producers = []
        self._open()

    def _open(self):
        self.queue = PriorityQueue(SystemClock(), ExponentialLimiter(0.001, 0.01))
        self.workers = [threading.Thread(target=self._work, args=(self.queue,)) for _ in range(3)]
        for worker in self.workers:
            worker.start()

    def _work(self, queue):
        while True:
            try:
                key, _ = queue.get()
            except QueueShutDown:
                return
            with self.lock:
                self.busy[key] += 1
                if self.busy[key] > 1:
                    self.overlaps.append(key)
                self.unprocessed.discard(key)
            self.pace.wait(0.0002)
            with self.lock:
                self.busy[key] -= 1
            queue.done(key)

    def _produce(self, queue, jobs):
        for action, key in jobs:
            with self.lock:
                self.unprocessed.add(key)
            if action == "add":
                queue.add(key)
            elif action == "after":
                queue.add(key, after=0.001)
            else:
                queue.add_rate_limited(key)
                queue.forget(key)

    @rule(jobs=JOBS, threads=st.integers(1, 3))
    def produce(self, jobs, threads):
        for _ in range(threads):
            thread = threading.Thread(target=self._produce, args=(self.queue, jobs))
            thread.start()
            self.producers.append(thread)

    @rule(jobs=JOBS, queued=st.sets(KEYS), closers=st.integers(1, 3))
    def shut_down_in_the_middle(self, jobs, queued, closers):
        self._join_producers()
        for key in queued:
            self.queue.add(key)
        racing = [threading.Thread(target=self._produce, args=(self.queue, jobs)) for _ in range(2)]
        racing += [threading.Thread(target=self.queue.shut_down) for _ in range(closers)]
        for thread in racing:
            thread.start()
        for thread in (*racing, *self.workers):
            thread.join(10)
            assert not thread.is_alive()
        self.queue.add("a")
        assert self.queue.processing() == {}
        with self.lock:
            self.unprocessed = set()
        self._open()

    def _join_producers(self):
        for producer in self.producers:
            producer.join(10)
            assert not producer.is_alive()
        self.producers = []

    @invariant()
    def no_key_is_processed_concurrently(self):
        assert self.overlaps == []

    def teardown(self):
        self._join_producers()
        for _ in range(2000):
            with self.lock:
                if not self.unprocessed:
                    break
            self.pace.wait(0.002)
        self.queue.shut_down()
        self.queue.add("a")
        for worker in self.workers:
            worker.join(10)
            assert not worker.is_alive()
        assert self.unprocessed == set()
        assert self.overlaps == []


SLOW = [HealthCheck.too_slow]
TestConcurrentQueue = ConcurrentQueue.TestCase
TestConcurrentQueue.settings = settings(
    max_examples=30, stateful_step_count=12, deadline=None, suppress_health_check=SLOW
)
