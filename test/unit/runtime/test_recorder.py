"""Tests how events are written, aggregated, dropped and retried."""

import threading

import pytest
import structlog
from runtime_helpers import FakeClock, eventually

from homelab_api.core import CoreNode, Job
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime import EventRecorder, StopSignal, TransportError
from homelab_autoscaler.runtime.errors import ForbiddenError, NotFoundError
from homelab_autoscaler.runtime.recorder import COMBINED_PREFIX, CoreSink


class FakeEventClient:
    """A fake client that stores Events and supports fault injection."""

    def __init__(self):
        self.stored = {}
        self.fail = []
        self.calls = 0

    def _enter(self):
        self.calls += 1
        if self.fail:
            error = self.fail.pop(0)
            if error is not None:
                raise error

    def create_json(self, kind, body, namespace):
        self._enter()
        self.stored[body["metadata"]["name"]] = {**body, "kind_class": kind}

    def patch(self, kind, name, namespace, patch):
        self._enter()
        if name not in self.stored:
            raise NotFoundError("no such event", status=404)
        self.stored[name].update(patch.body)

    @property
    def events(self):
        return list(self.stored.values())


JOB = Job(metadata=ObjectMeta(name="j", namespace="ns", uid="u1", resource_version="5"))
NODE = CoreNode(metadata=ObjectMeta(name="n1", uid="u2"))


class Harness:
    def __init__(self, **options):
        self.clock = FakeClock()
        self.api = FakeEventClient()
        self.dropped = []
        self.sink = CoreSink(self.api, self.clock, "tester", "tester-1")
        self.recorder = EventRecorder(self.sink, self.clock, on_dropped=self.dropped.append, **options)
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.recorder.run, args=(self.stop,))
        self.is_writing = False
        self._take, self.recorder._take_next_event = self.recorder._take_next_event, self._take_and_track

    def _take_and_track(self, stop):
        with self.recorder._condition:
            self.is_writing = False
            event = self._take(stop)
            self.is_writing = event is not None
            return event

    def _is_idle(self):
        with self.recorder._condition:
            return not (self.recorder._queue or self.is_writing)

    def start(self):
        self.thread.start()
        return self

    def record(self, message="it happened", reason="Happened", obj=JOB, type_="Normal"):
        self.recorder.event(obj, type_, reason, message)

    def settled(self):
        eventually(self._is_idle)

    def end(self):
        self.stop.set()
        if self.thread.ident:
            self.thread.join(10)
            assert not self.thread.is_alive()


@pytest.fixture
def world():
    worlds = []

    def make(*args, **options):
        worlds.append(Harness(*args, **options))
        return worlds[-1]

    yield make
    for harness in worlds:
        harness.end()


def test_event_has_its_object_source_and_timestamp(world):
    w = world().start()
    w.record(type_="Warning")
    w.settled()
    (event,) = w.api.events
    assert event["involvedObject"] == {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "namespace": "ns",
        "name": "j",
        "uid": "u1",
        "resourceVersion": "5",
    }
    assert event["metadata"]["namespace"] == "ns"
    assert event["metadata"]["name"].startswith("j.")
    assert (event["type"], event["reason"], event["message"], event["count"]) == (
        "Warning",
        "Happened",
        "it happened",
        1,
    )
    assert event["source"] == {"component": "tester"}
    assert event["firstTimestamp"] == "2026-01-01T00:00:00Z"


def test_event_for_a_cluster_scoped_object_uses_the_default_namespace(world):
    w = world().start()
    w.record(obj=NODE)
    w.settled()
    assert w.api.events[0]["metadata"]["namespace"] == "default"


def test_repeat_updates_the_count_and_last_timestamp(world):
    w = world().start()
    w.record()
    w.settled()
    w.clock.step(60)
    w.record()
    w.settled()
    (event,) = w.api.events
    assert event["count"] == 2
    assert event["firstTimestamp"] == "2026-01-01T00:00:00Z"
    assert event["lastTimestamp"] == "2026-01-01T00:01:00Z"


def test_repeat_of_an_expired_event_creates_a_new_one(world):
    w = world().start()
    w.record()
    w.settled()
    w.api.stored.clear()
    w.record()
    w.settled()
    assert [event["count"] for event in w.api.events] == [1]


def test_similar_events_are_aggregated_from_the_tenth_message(world):
    w = world().start()
    for number in range(12):
        w.record(f"message {number}")
    w.settled()
    messages = [event["message"] for event in w.api.events]
    assert messages[:9] == [f"message {number}" for number in range(9)]
    assert messages[9:] == [f"{COMBINED_PREFIX}message 11"]
    assert w.api.events[9]["count"] == 3


def test_aggregation_resets_after_the_window(world):
    w = world().start()
    for number in range(9):
        w.record(f"message {number}")
    w.settled()
    w.clock.step(601)
    w.record("message 10")
    w.settled()
    assert w.api.events[-1]["message"] == "message 10"


def test_object_is_limited_to_25_events_then_one_every_five_minutes(world):
    w = world().start()
    for number in range(30):
        w.record(reason=f"Reason{number}")
    w.settled()
    assert len(w.api.events) == 25
    assert w.dropped == ["spam"] * 5
    w.record(reason="Another", obj=NODE)
    w.settled()
    assert len(w.api.events) == 26
    w.clock.step(301)
    w.record(reason="Later")
    w.record(reason="TooMuch")
    w.settled()
    assert w.api.events[-1]["reason"] == "Later"


def test_event_is_retried_and_counted_once_after_an_outage(world):
    w = world().start()
    w.api.fail = [TransportError("away"), TransportError("away"), None]
    w.record()
    w.clock.wait_for_waiters()
    assert 0 <= w.clock.next_deadline() <= 10
    w.clock.step(10)
    w.clock.wait_for_waiters()
    assert w.clock.next_deadline() == pytest.approx(10)
    w.clock.step(10)
    w.settled()
    (event,) = w.api.events
    assert event["count"] == 1


def test_event_is_dropped_after_twelve_attempts(world):
    w = world().start()
    w.api.fail = [TransportError("away")] * 12
    with structlog.testing.capture_logs():
        w.record()
        for _ in range(11):
            w.clock.wait_for_waiters()
            w.clock.step(10)
        w.settled()
    assert w.api.calls == 12
    assert w.dropped == ["gave up"]
    w.record(reason="Next")
    w.settled()
    assert len(w.api.events) == 1


def test_denied_event_is_not_retried(world):
    w = world().start()
    details = {"causes": [{"reason": "NamespaceTerminating"}]}
    w.api.fail = [ForbiddenError("namespace ns is being terminated", status=403, details=details)]
    with structlog.testing.capture_logs() as logs:
        w.record()
        w.settled()
    assert w.dropped == ["refused"]
    assert [entry["log_level"] for entry in logs] == ["debug"]


def test_full_queue_drops_events_without_blocking(world):
    w = world(queue_size=3)
    with structlog.testing.capture_logs():
        for number in range(5):
            w.record(reason=f"R{number}")
    assert w.dropped == ["queue full"] * 2
    w.start()
    w.settled()
    assert [event["reason"] for event in w.api.events] == ["R0", "R1", "R2"]


def test_stop_writes_queued_events_and_ignores_later_ones(world):
    w = world()
    w.record()
    w.stop.set()
    w.start()
    w.thread.join(5)
    assert len(w.api.events) == 1
    w.record(reason="TooLate")
    assert len(w.recorder._queue) == 0


def test_long_message_is_truncated(world):
    w = world().start()
    w.record("x" * 5000)
    w.settled()
    assert len(w.api.events[0]["message"]) == 1024


def test_same_dedupe_values_are_dropped_for_two_minutes(world):
    w = world().start()

    def record(message, *values):
        w.recorder.event(JOB, "Normal", "Waiting", message, dedupe=values)

    record("for pod a since 1 s", "a")
    record("for pod a since 2 s", "a")
    record("for pod b since 1 s", "b")
    w.settled()
    assert [e["message"] for e in w.api.events] == ["for pod a since 1 s", "for pod b since 1 s"]
    w.clock.step(121)
    record("for pod a since 123 s", "a")
    w.settled()
    assert w.api.events[-1]["message"] == "for pod a since 123 s"


def test_event_names_are_unique(world):
    w = world().start()
    for number in range(5):
        w.record(reason=f"R{number}")
    w.settled()
    assert len(w.api.stored) == 5
