"""Tests how events trigger reconciles, and how their results affect the queue."""

import threading

import pytest
import structlog
from runtime_helpers import FakeClock, FakeSource, eventually

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.runtime import Cache, Request, Result, StopSignal, TerminalError
from homelab_autoscaler.runtime.controller import CacheSyncError, ControllerRunner
from homelab_autoscaler.runtime.controller.controller import ControllerSpec
from homelab_autoscaler.runtime.controller.handler import enqueue_mapped, enqueue_owner, enqueue_self
from homelab_autoscaler.runtime.controller.reconcile import LOW_PRIORITY
from homelab_autoscaler.runtime.errors import ConflictError, DeadlineExceededError, NotFoundError, TransportError
from homelab_autoscaler.runtime.metrics import Metrics

REQUEST = Request("", "n1")


class ScriptedReconciler:
    """A reconciler that returns or raises the given outcomes in order, and records its requests."""

    def __init__(self, *outcomes):
        self.outcomes = list(outcomes)
        self.seen = []

    def reconcile(self, request):
        self.seen.append(request)
        outcome = self.outcomes.pop(0) if self.outcomes else Result()
        if callable(outcome):
            outcome = outcome()
        if isinstance(outcome, Exception):
            raise outcome
        return outcome


class Harness:
    def __init__(self, reconciler, workers=1, reconcile_timeout=60.0, **options):
        self.clock = FakeClock()
        self.sources = {CoreNode: FakeSource(CoreNode.resource), Job: FakeSource(Job.resource)}
        self.cache = Cache(None, self.clock, make_source=lambda kind, namespace: self.sources[kind])
        self.metrics = Metrics()
        spec = ControllerSpec("test", workers=workers, reconcile_timeout=reconcile_timeout)
        self.engine = ControllerRunner(spec, reconciler, self.clock, self.cache, self.metrics, **options)
        self.stop = StopSignal()
        self.threads = []
        self.errors = []

    def start(self):
        for target in (self.cache.run, self._run):
            thread = threading.Thread(target=target, args=(self.stop,))
            thread.start()
            self.threads.append(thread)

    def _run(self, stop):
        try:
            self.engine.run(stop)
        except Exception as error:  # noqa: BLE001 - checked by the test
            self.errors.append(error)

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join(10)
            assert not thread.is_alive()

    def count(self, name, **labels):
        return self.metrics.registry.get_sample_value(name, {"controller": "test", **labels}) or 0


@pytest.fixture
def world():
    worlds = []

    def make(reconciler, **options):
        worlds.append(Harness(reconciler, **options))
        return worlds[-1]

    yield make
    for harness in worlds:
        harness.end()


def process(world, request=REQUEST, priority=0):
    world.engine.queue.add(request, priority=priority)
    got, level = world.engine.queue.get()
    world.engine.process(got, level)
    world.engine.queue.done(got)


TOTAL = "controller_runtime_reconcile_total"


def test_success_resets_the_backoff_and_does_not_requeue(world):
    w = world(ScriptedReconciler(TransportError("x"), Result()))
    process(w)
    assert w.engine.queue.retries(REQUEST) == 1
    w.clock.step(1)
    process(w)
    assert w.engine.queue.retries(REQUEST) == 0
    assert w.engine.queue.delayed() == {}
    assert (w.count(TOTAL, result="success"), w.count(TOTAL, result="error")) == (1, 1)


def test_requeue_after_keeps_the_priority(world):
    w = world(ScriptedReconciler(Result(requeue_after=30)))
    process(w, priority=LOW_PRIORITY)
    assert w.engine.queue.delayed() == {REQUEST: 30}
    assert w.count(TOTAL, result="requeue_after") == 1
    w.clock.step(30)
    assert w.engine.queue.get() == (REQUEST, LOW_PRIORITY)


def test_result_can_change_the_priority(world):
    w = world(ScriptedReconciler(Result(requeue_after=30, priority=7)))
    process(w)
    w.clock.step(30)
    assert w.engine.queue.get() == (REQUEST, 7)


def test_exception_requeues_with_backoff_at_the_same_priority(world):
    w = world(ScriptedReconciler(RuntimeError("boom"), RuntimeError("boom")))
    process(w, priority=LOW_PRIORITY)
    assert w.engine.queue.delayed()[REQUEST] == pytest.approx(0.005)
    w.clock.step(1)
    got, level = w.engine.queue.get()
    assert level == LOW_PRIORITY
    w.engine.process(got, level)
    w.engine.queue.done(got)
    assert w.engine.queue.delayed()[REQUEST] == pytest.approx(0.01)
    assert w.count("controller_runtime_reconcile_errors_total") == 2
    assert w.count("controller_runtime_reconcile_panics_total") == 0


def test_terminal_error_is_not_requeued_and_keeps_the_failure_count(world):
    w = world(ScriptedReconciler(RuntimeError("boom"), TerminalError("never")))
    process(w)
    w.clock.step(1)
    process(w)
    assert w.engine.queue.delayed() == {}
    assert len(w.engine.queue) == 0
    assert w.engine.queue.retries(REQUEST) == 1
    assert w.count("controller_runtime_terminal_reconcile_errors_total") == 1
    assert w.count(TOTAL, result="error") == 2


def test_bug_is_counted_as_a_panic_and_retried(world):
    w = world(ScriptedReconciler(AttributeError("no such thing")))
    process(w)
    assert w.count("controller_runtime_reconcile_panics_total") == 1
    assert REQUEST in w.engine.queue.delayed()


def test_conflict_is_retried_and_logged_at_debug_level(world):
    w = world(ScriptedReconciler(ConflictError("changed meanwhile", status=409)))
    with structlog.testing.capture_logs() as logs:
        process(w)
    assert REQUEST in w.engine.queue.delayed()
    assert [entry["log_level"] for entry in logs] == ["debug"]


def test_missing_object_is_logged_as_a_failure_only_if_it_stays_missing(world):
    w = world(ScriptedReconciler(*[NotFoundError("deleted meanwhile", status=404)] * 9))
    with structlog.testing.capture_logs() as logs:
        for _ in range(9):
            process(w)
    assert [entry["log_level"] for entry in logs] == ["debug"] * 8 + ["warning"]


def test_only_a_reconcile_over_its_timeout_counts_as_a_timeout(world):
    clock_of = []
    slow = ScriptedReconciler(lambda: clock_of[0].step(61) or Result(), Result())
    w = world(slow, reconcile_timeout=60.0)
    clock_of.append(w.clock)
    process(w)
    assert w.count("controller_runtime_reconcile_timeouts_total") == 1
    process(w)
    assert w.count("controller_runtime_reconcile_timeouts_total") == 1
    assert w.count(TOTAL, result="success") == 2


def test_deadline_exceeded_counts_as_a_timeout_and_an_error(world):
    w = world(ScriptedReconciler(DeadlineExceededError("late")))
    process(w)
    assert w.count("controller_runtime_reconcile_timeouts_total") == 1
    assert w.count(TOTAL, result="error") == 1


def test_log_context_has_controller_object_and_a_unique_reconcile_id(world):
    contexts = []

    class Logging:
        def reconcile(self, request):
            contexts.append(structlog.contextvars.get_contextvars())
            return Result()

    w = world(Logging())
    w.sources[CoreNode].add({"metadata": {"name": "n1"}})
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    w.start()
    eventually(lambda: len(contexts) == 1)
    w.sources[CoreNode].add({"metadata": {"name": "n2"}})
    eventually(lambda: len(contexts) == 2)
    assert [c["object"] for c in contexts] == ["n1", "n2"]
    assert {c["controller"] for c in contexts} == {"test"}
    assert len({c["reconcile_id"] for c in contexts}) == 2


def test_key_is_marked_done_after_every_outcome(world):
    w = world(
        ScriptedReconciler(Result(), RuntimeError("x"), TerminalError("x"), KeyError("x"), Result(requeue_after=1))
    )
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    w.start()
    for n in range(5):
        w.sources[CoreNode].add({"metadata": {"name": f"n{n}"}})
    eventually(lambda: len(w.engine._reconciler.seen) >= 5)
    eventually(lambda: w.engine.queue.processing() == {})


def test_workers_start_only_after_all_informers_have_synced(world):
    r = ScriptedReconciler()
    w = world(r, sync_timeout=1e6)  # The test can advance the clock faster than the reflector retries.
    w.sources[Job].list_errors.extend([TransportError("away")] * 3)
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    w.engine.watch(w.cache.informer(Job), enqueue_owner(CoreNode))
    w.sources[CoreNode].add({"metadata": {"name": "n1"}})
    w.start()
    eventually(lambda: len(w.engine.queue) == 1)
    assert r.seen == []
    for _ in range(100):
        if r.seen:
            break
        w.clock.step(31)
        try:
            eventually(lambda: r.seen, 0.3)
        except TimeoutError:
            continue
    assert r.seen == [REQUEST]


def test_sync_timeout_names_the_unsynced_resource(world):
    w = world(ScriptedReconciler(), sync_timeout=120.0)
    w.engine.watch(w.cache.informer(Job), enqueue_self)
    w.sources[Job].list_errors.extend([TransportError("away")] * 10_000)
    w.start()
    for _ in range(200):
        if w.errors:
            break
        w.clock.step(31)
        try:
            eventually(lambda: w.errors, 0.1)
        except TimeoutError:
            continue
    assert isinstance(w.errors[0], CacheSyncError)
    assert "jobs.batch" in str(w.errors[0])


def test_warm_up_fills_the_queue_without_reconciling(world):
    r = ScriptedReconciler()
    w = world(r)
    w.sources[CoreNode].add({"metadata": {"name": "n1"}})
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    caching = threading.Thread(target=w.cache.run, args=(w.stop,))
    caching.start()
    w.engine.warm_up(w.stop)
    assert len(w.engine.queue) == 1
    assert r.seen == []
    working = threading.Thread(target=w.engine.run, args=(w.stop,))
    working.start()
    w.threads += [caching, working]
    eventually(lambda: r.seen == [REQUEST])


def test_watch_added_after_start_takes_effect_immediately(world):
    r = ScriptedReconciler()
    w = world(r)
    informer = w.cache.informer(CoreNode)
    w.sources[CoreNode].add({"metadata": {"name": "n1"}})
    w.start()
    eventually(lambda: w.engine._handlers_registered)
    w.engine.watch(informer, enqueue_self)
    eventually(lambda: r.seen == [REQUEST])


def test_starting_twice_is_an_error(world):
    w = world(ScriptedReconciler())
    w.start()
    eventually(lambda: w.engine._started)
    with pytest.raises(RuntimeError, match="already started"):
        w.engine.run(w.stop)


def test_real_change_overtakes_the_initial_list(world):
    order = []
    gate = threading.Event()

    class Slow:
        def reconcile(self, request):
            order.append(request.name)
            gate.wait(10)
            return Result()

    w = world(Slow())
    for n in range(20):
        w.sources[CoreNode].add({"metadata": {"name": f"n{n}"}})
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    w.start()
    eventually(lambda: order == ["n0"])
    w.sources[CoreNode].add({"metadata": {"name": "n19", "labels": {"a": "b"}}})
    eventually(lambda: w.cache.lister(CoreNode).get("n19").metadata.labels)
    eventually(lambda: w.cache.require_informer(CoreNode).pending == 0)
    gate.set()
    eventually(lambda: len(order) >= 20)
    assert order[1] == "n19"


def node_named(name, **metadata):
    return CoreNode.from_json({"metadata": {"name": name, **metadata}})


def test_blocked_mapper_delays_only_its_own_controller(world):
    quick, slow = ScriptedReconciler(), ScriptedReconciler()
    w, other = world(quick), world(slow)
    informer = w.cache.informer(CoreNode)
    unblock = threading.Event()

    def hang(node):
        unblock.wait(10)
        return [Request("", node.name)]

    w.engine.watch(informer, enqueue_self)
    other.engine.watch(informer, enqueue_mapped(hang))
    w.sources[CoreNode].add({"metadata": {"name": "n1"}})
    w.start()
    other.start()
    eventually(lambda: quick.seen == [REQUEST])
    assert slow.seen == []
    unblock.set()
    eventually(lambda: slow.seen == [REQUEST])


def test_owner_change_enqueues_the_old_and_the_new_owner(world):
    r = ScriptedReconciler()
    w = world(r)
    w.engine.watch(w.cache.informer(Job), enqueue_owner(CoreNode, controller_only=True))

    def job(owner, *, controller=True):
        reference = {"apiVersion": "v1", "kind": "Node", "name": owner, "uid": "u", "controller": controller}
        return {"metadata": {"name": "j", "namespace": "ns", "ownerReferences": [reference]}}

    w.start()
    w.sources[Job].wait_for_watch()
    w.sources[Job].add(job("n1"))
    eventually(lambda: r.seen == [Request("", "n1")])
    w.sources[Job].add(job("n2"))
    eventually(lambda: len(r.seen) == 3)
    assert set(r.seen[1:]) == {Request("", "n1"), Request("", "n2")}
    w.sources[Job].add(job("n3", controller=False))
    eventually(lambda: len(r.seen) == 4)
    assert r.seen[3] == Request("", "n2")


def test_duplicate_mapped_requests_are_reconciled_once(world):
    r = ScriptedReconciler()
    w = world(r)
    w.engine.watch(w.cache.informer(Job), enqueue_mapped(lambda job: [REQUEST, REQUEST, Request("", "n2")]))
    w.start()
    w.sources[Job].wait_for_watch()
    w.sources[Job].add({"metadata": {"name": "j", "namespace": "ns"}})
    eventually(lambda: len(r.seen) == 2)
    assert r.seen == [REQUEST, Request("", "n2")]


def test_missed_deletion_enqueues_the_object(world):
    r = ScriptedReconciler()
    w = world(r)
    source = w.sources[CoreNode]
    source.add({"metadata": {"name": "n1"}})
    w.engine.watch(w.cache.informer(CoreNode), enqueue_self)
    w.start()
    eventually(lambda: len(r.seen) == 1)
    source.hold()
    source.remove(None, "n1")
    source.compact()
    source.release()
    source.end_watches()
    source.held = False
    for _ in range(100):
        if len(r.seen) > 1:
            break
        w.clock.step(31)
        try:
            eventually(lambda: len(r.seen) > 1, 0.2)
        except TimeoutError:
            continue
    assert r.seen[1:] == [REQUEST]
    assert w.cache.lister(CoreNode).get("n1") is None


def test_stop_waits_for_the_running_reconcile(world):
    entered, unblock, ended = threading.Event(), threading.Event(), []

    class Slow:
        def reconcile(self, request):
            entered.set()
            unblock.wait(10)
            ended.append(request)
            return Result()

    w = world(Slow())
    w.start()
    w.engine.enqueue(REQUEST)
    assert entered.wait(5)
    w.stop.set()
    unblock.set()
    w.end()
    assert ended == [REQUEST]
