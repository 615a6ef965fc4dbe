"""Tests how the reflector reacts to each behavior of a list/watch source.

`FakeSource` starts at resourceVersion "10" and adds one for each change. Its `lists` and `watches` record the version
that each request asked for. There, "0" means any version and "" means a consistent read.
"""

import random
import threading

import pytest
import structlog
from runtime_helpers import FakeClock, FakeSource, eventually
from structlog.testing import CapturingLogger

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.cache import Backoff, Reflector, ReflectorOptions, WatchEvent
from homelab_autoscaler.runtime.cache.dynamic import DynamicWatch
from homelab_autoscaler.runtime.cache.listwatch import INACTIVITY_TIMEOUT
from homelab_autoscaler.runtime.cache.reflector import PAGE_SIZE, key_of
from homelab_autoscaler.runtime.errors import (
    ApiError,
    GoneError,
    InternalServerError,
    ServerTimeoutError,
    StallError,
    TooManyRequestsError,
    TransportError,
)

NORMAL_WATCH_SECONDS = 1
"""The reflector resumes a watch that lasted this long at once. After a shorter watch, it pauses first."""


class NoJitter(random.Random):
    def random(self):
        return 0.0


class RecordingSink:
    """A sink that stores objects and records each call."""

    def __init__(self):
        self.objects = {}
        self.calls = []

    def trimmed(self, obj):
        return {key: value for key, value in obj.items() if key != "status"}

    def replace(self, keys, objects, resource_version):
        self.objects = {key_of(obj): obj for obj in objects}
        assert list(self.objects) == list(keys)
        self.calls.append(f"list@{resource_version}")

    def upsert(self, obj):
        self.objects[key_of(obj)] = obj
        self.calls.append(f"put {obj['metadata']['name']}")

    def remove(self, obj):
        self.objects.pop(key_of(obj), None)
        self.calls.append(f"del {obj['metadata']['name']}")

    def bookmark(self, resource_version):
        self.calls.append(f"bookmark@{resource_version}")


class Harness:
    """A reflector with a fake source and clock.

    With `streaming`, both sides use streaming lists. With `client_tries_streaming`, the reflector requests a streaming
    list and the source rejects it.
    """

    def __init__(self, *, streaming=False, client_tries_streaming=False, **options):
        self.clock = FakeClock()
        self.source = FakeSource(CoreNode.resource, streaming_list=streaming)
        self.sink = RecordingSink()
        self.errors = []
        self.reflector = Reflector(
            self.source,
            self.sink,
            CoreNode.resource,
            self.clock,
            options=ReflectorOptions(streaming_list=streaming or client_tries_streaming, **options),
            on_error=self.errors.append,
            rng=NoJitter(),
        )
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.reflector.run, args=(self.stop,))

    def start(self):
        self.thread.start()
        return self

    def watching(self):
        self.source.wait_for_watch()
        return self

    def backoff(self):
        """Wait until the reflector sleeps, skip the sleep and return its length in seconds."""
        self.clock.wait_for_waiters()
        seconds = self.clock.next_deadline()
        self.clock.step(seconds)
        return seconds

    def end(self):
        self.stop.set()
        if self.thread.ident:
            self.thread.join(10)
            assert not self.thread.is_alive()


@pytest.fixture
def world():
    worlds = []

    def make(**options):
        worlds.append(Harness(**options))
        return worlds[-1]

    yield make
    for harness in worlds:
        harness.end()


def node(name, **metadata):
    return {"metadata": {"name": name, **metadata}}


def test_first_list_accepts_any_version_and_the_watch_resumes_from_it(world):
    w = world()
    w.source.add(node("n1"))
    w.start().watching()
    assert w.source.list_versions == ["0"]
    assert w.source.watch_versions == ["11"]
    w.source.add(node("n2"))
    eventually(lambda: w.reflector.resource_version == "12")
    assert w.sink.calls == ["list@11", "put n2"]


def test_dynamic_watch_lists_in_pages_with_a_consistent_read_and_frees_its_objects():
    source, stop = FakeSource(CoreNode.resource), StopSignal()
    watch = DynamicWatch(CoreNode, source, FakeClock(), options=None, stop=stop, on_change=lambda _: stop.set())
    source.add(node("n1"))
    watch.informer.run(stop)
    assert (source.list_versions, source.list_limits) == ([""], [PAGE_SIZE])
    assert len(watch.list()) == 1
    watch.discard()
    assert watch.list() == []


@pytest.mark.parametrize("streaming", [False, True])
def test_list_items_are_trimmed_before_they_are_buffered(world, streaming):
    w = world(streaming=streaming)
    w.source.add({**node("n1"), "spec": {"providerID": "p"}, "status": {"images": ["many"]}})
    w.start().watching()
    eventually(lambda: w.sink.calls)
    (kept,) = w.sink.objects.values()
    assert kept["spec"] == {"providerID": "p"}
    assert "status" not in kept


def test_watch_timeout_is_random_between_five_and_ten_minutes():
    source = FakeSource(CoreNode.resource)
    clock = FakeClock()
    options = ReflectorOptions(streaming_list=False)
    reflector = Reflector(source, RecordingSink(), CoreNode.resource, clock, options=options, rng=random.Random(5))
    stop = StopSignal()
    thread = threading.Thread(target=reflector.run, args=(stop,))
    thread.start()
    for number in range(30):
        eventually(lambda number=number: len(source.watch_timeouts) > number and source.open_watches)
        source.bookmark()
        clock.step(NORMAL_WATCH_SECONDS)
        source.end_watches()
    stop.set()
    thread.join(10)
    assert not thread.is_alive()
    assert all(300 <= seconds < 600 for seconds in source.watch_timeouts)
    assert len(set(source.watch_timeouts)) > 20


def test_ended_watch_resumes_from_the_last_event_without_a_relist(world):
    w = world().start().watching()
    w.source.add(node("n1"))
    eventually(lambda: w.sink.calls == ["list@10", "put n1"])
    w.clock.step(NORMAL_WATCH_SECONDS)
    w.source.end_watches()
    eventually(lambda: w.source.watch_versions == ["10", "11"])
    assert len(w.source.list_versions) == 1
    assert w.errors == []


def test_bookmark_advances_the_version_without_adding_an_object(world):
    w = world().start().watching()
    w.source.bump_version()
    version = w.source.bookmark()
    eventually(lambda: w.sink.calls == ["list@10", f"bookmark@{version}"])
    w.clock.step(NORMAL_WATCH_SECONDS)
    w.source.end_watches()
    eventually(lambda: w.source.watch_versions == ["10", version])
    assert w.sink.objects == {}


def test_410_on_opening_a_watch_relists_at_the_last_version(world):
    w = world()
    w.start().watching()
    w.source.bump_version()
    w.source.compact()
    w.source.add(node("n1"))
    eventually(lambda: w.sink.calls[-1] == "put n1")
    w.source.hold()
    w.source.add(node("n2"))
    w.source.compact()
    w.clock.step(NORMAL_WATCH_SECONDS)
    w.source.end_watches()
    w.source.release()
    assert w.backoff() == pytest.approx(0.8)
    eventually(lambda: w.sink.calls[-1] == "list@13")
    assert w.source.list_versions == ["0", "12"]
    assert isinstance(w.errors[-1], GoneError)
    assert set(w.sink.objects) == {"n1", "n2"}


def test_410_event_relists_at_the_last_version(world):
    w = world().start().watching()
    w.source.emit(WatchEvent("ERROR", {"kind": "Status", "code": 410, "reason": "Gone", "message": "too old"}))
    w.backoff()
    eventually(lambda: len(w.source.list_versions) == 2)
    assert w.source.list_versions == ["0", "10"]


def test_410_from_a_list_retries_with_a_consistent_read(world):
    w = world().start().watching()
    w.source.list_errors.append(GoneError("too old", status=410))
    w.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    w.backoff()
    eventually(lambda: w.source.list_versions == ["0", "10", ""])
    w.source.wait_for_watch()
    w.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    w.backoff()
    eventually(lambda: w.source.list_versions == ["0", "10", "", "10"])


def test_too_large_version_from_a_list_retries_with_a_consistent_read(world):
    w = world()
    w.source.bump_version()
    w.start().watching()
    w.source.rewind(5)
    w.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    w.backoff()
    eventually(lambda: w.source.list_versions == ["0", "11", ""])
    eventually(lambda: w.reflector.resource_version == "5")


def test_too_large_version_from_a_watch_relists_with_a_consistent_read(world):
    w = world()
    details = {"causes": [{"reason": "ResourceVersionTooLarge"}]}
    w.source.watch_errors.append(ServerTimeoutError("Too large resource version", status=504, details=details))
    w.start()
    w.backoff()
    w.watching()
    assert w.source.list_versions == ["0", ""]


def test_older_bookmark_relists_with_a_consistent_read(world):
    w = world()
    w.source.add(node("n1"))
    w.start().watching()
    w.source.rewind(4)
    w.source.bookmark()
    w.backoff()
    eventually(lambda: w.source.list_versions == ["0", ""])
    eventually(lambda: w.reflector.resource_version == "4")


def test_older_duplicate_event_does_not_lower_the_version(world):
    w = world().start().watching()
    first = w.source.add(node("n1"))
    w.source.add(node("n2"))
    w.source.emit(WatchEvent("MODIFIED", first))
    w.source.add(node("n3"))
    eventually(lambda: "n3" in w.sink.objects)
    w.clock.step(NORMAL_WATCH_SECONDS)
    w.source.end_watches()
    eventually(lambda: w.source.watch_versions == ["10", "13"])


def test_429_or_connection_error_on_opening_backs_off_without_a_relist(world):
    w = world()
    w.source.watch_errors.extend([TooManyRequestsError("busy", status=429), TransportError("refused", sent=False)])
    w.start()
    assert w.backoff() == pytest.approx(0.8)
    assert w.backoff() == pytest.approx(1.6)
    w.watching()
    assert len(w.source.list_versions) == 1
    assert w.source.watch_versions == ["10", "10", "10"]


def test_429_event_backs_off_without_a_relist(world):
    w = world().start().watching()
    w.source.emit(WatchEvent("ERROR", {"code": 429, "reason": "TooManyRequests"}))
    w.backoff()
    eventually(lambda: len(w.source.watch_versions) == 2)
    assert len(w.source.list_versions) == 1


def test_500_event_relists(world):
    w = world().start().watching()
    w.source.emit(WatchEvent("ERROR", {"code": 500, "reason": "InternalError"}))
    w.backoff()
    eventually(lambda: len(w.source.list_versions) == 2)
    assert isinstance(w.errors[0], InternalServerError)


def test_500_event_is_retried_without_a_relist_if_configured(world):
    w = world(internal_error_retry=5.0).start().watching()
    w.source.emit(WatchEvent("ERROR", {"code": 500, "reason": "InternalError"}))
    w.backoff()
    eventually(lambda: len(w.source.watch_versions) == 2)
    assert len(w.source.list_versions) == 1


def test_broken_connection_resumes_the_watch_without_a_relist(world):
    w = world().start().watching()
    w.source.add(node("n1"))
    eventually(lambda: w.sink.objects)
    w.clock.step(NORMAL_WATCH_SECONDS)
    w.source.end_watches(TransportError("reset"))
    eventually(lambda: w.source.watch_versions == ["10", "11"])
    assert len(w.source.list_versions) == 1
    assert len(w.errors) == 1


def test_inactive_watch_resumes_from_the_last_version(world):
    w = world().start().watching()
    w.clock.step(INACTIVITY_TIMEOUT)
    w.source.end_watches(StallError("silent"))
    eventually(lambda: w.source.watch_versions == ["10", "10"])
    assert len(w.source.list_versions) == 1


def test_immediately_ended_empty_watch_backs_off_and_relists(world):
    w = world().start().watching()
    w.source.end_watches()
    assert w.backoff() == pytest.approx(0.8)
    w.watching()
    w.source.end_watches()
    assert w.backoff() == pytest.approx(1.6)
    w.watching()
    assert len(w.source.list_versions) == 3


@pytest.mark.parametrize("received", ["a bookmark", "a duplicate event", "a malformed event and a bookmark"])
@pytest.mark.parametrize("end", [None, TransportError("reset")])
def test_short_watch_without_changes_backs_off(world, received, end):
    w = world()
    known = w.source.add(node("n1"))
    w.start().watching()
    for seconds in [0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 30.0, 30.0]:
        if received == "a duplicate event":
            w.source.emit(WatchEvent("MODIFIED", known))
        else:
            if received != "a bookmark":
                w.source.emit(WatchEvent("ADDED", {"kind": "Table"}))
            w.source.bookmark()
        w.source.end_watches(end)
        assert w.backoff() == pytest.approx(seconds)
        w.watching()
    assert len(w.source.list_versions) == 1, "a short watch with events needs no relist"
    assert len(w.source.watch_versions) == 9


def test_short_watch_with_a_change_pauses_briefly(world):
    w = world().start().watching()
    w.source.bookmark()
    w.source.end_watches()
    assert w.backoff() == pytest.approx(0.8)
    for number in range(20):
        w.watching()
        w.source.add(node(f"new-{number}"))
        w.source.end_watches()
        assert w.backoff() == pytest.approx(0.2)
    w.watching()
    w.source.bookmark()
    w.source.end_watches()
    assert w.backoff() == pytest.approx(0.8), "a real change resets the backoff"
    assert len(w.source.list_versions) == 1
    assert len(w.sink.objects) == 20


def test_streaming_list_that_ends_immediately_backs_off(world):
    w = world(streaming=True)
    w.source.add(node("n1"))
    w.source.end_at_once = True
    w.start()
    assert [w.backoff() for _ in range(4)] == pytest.approx([0.8, 1.6, 3.2, 6.4])


def test_watch_rate_is_bounded_when_every_watch_ends_immediately():
    source = FakeSource(CoreNode.resource)
    clock = FastForwardClock(2 * 3600)
    reflector = Reflector(source, RecordingSink(), CoreNode.resource, clock, rng=NoJitter())
    source.end_at_once = True
    source.final_event = WatchEvent("BOOKMARK", {"kind": "Node", "metadata": {"resourceVersion": "10"}})
    reflector.run(clock.stop)
    assert 200 < len(source.watch_versions) < 300
    assert len(source.list_versions) == 1


class FastForwardClock(FakeClock):
    """A clock whose sleeps advance virtual time at once. It sets `stop` after the given seconds."""

    def __init__(self, seconds):
        super().__init__()
        self.stop = StopSignal()
        self._end = self.monotonic() + seconds

    def sleep(self, seconds, stop=None):
        self.step(seconds)
        if self.monotonic() >= self._end:
            self.stop.set()
        return self.stop.is_set()


def test_list_backoff_doubles_up_to_30_seconds(world):
    w = world()
    w.source.list_errors.extend(TransportError("away") for _ in range(8))
    w.start()
    assert [w.backoff() for _ in range(8)] == pytest.approx([0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 30.0, 30.0])
    w.watching()


def test_backoff_resets_after_two_minutes_without_failures():
    clock = FakeClock()
    backoff = Backoff(clock, NoJitter())
    assert [backoff.take_next_delay(), backoff.take_next_delay()] == pytest.approx([0.8, 1.6])
    clock.step(121)
    assert backoff.take_next_delay() == pytest.approx(0.8)


def test_jitter_extends_a_delay_by_up_to_100_percent():
    backoff = Backoff(FakeClock(), random.Random(1))
    assert 0.8 <= backoff.take_next_delay() <= 1.6


def test_stop_interrupts_a_backoff(world):
    w = world()
    w.source.list_errors.append(TransportError("away"))
    w.start()
    w.clock.wait_for_waiters()
    w.end()


def test_stop_interrupts_a_watch(world):
    w = world().start().watching()
    w.end()
    assert w.source.open_watches == 0


def test_stop_during_a_list_opens_no_watch(world):
    w = world()
    entered, unblock = threading.Event(), threading.Event()
    inner = w.source.list

    def slow(**query):
        entered.set()
        unblock.wait(10)
        return inner(**query)

    w.source.list = slow
    w.start()
    assert entered.wait(5)
    w.stop.set()
    unblock.set()
    w.end()
    assert w.source.watch_versions == []


def test_long_list_is_paginated(world):
    w = world()
    for number in range(101):
        w.source.add(node(f"n{number}"))
    w.start().watching()
    assert len(w.sink.objects) == 101
    assert w.source.list_limits == [100, 100]
    assert w.source.list_versions[1].startswith("continue:")


def test_expired_continue_token_retries_without_pagination(world):
    w = world(page_size=2)
    for number in range(5):
        w.source.add(node(f"n{number}"))
    inner = w.source.list

    def expiring(**query):
        if query["continue_token"]:
            w.source.list = inner
            raise GoneError("token expired", status=410)
        return inner(**query)

    w.source.list = expiring
    w.start().watching()
    assert len(w.sink.objects) == 5
    assert w.source.list_versions == ["0", "0"]
    assert w.source.list_limits == [2, 0]


def test_relist_at_a_specific_version_is_not_paginated(world):
    w = world(page_size=2)
    w.source.add(node("n1"))
    w.start().watching()
    w.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    w.backoff()
    eventually(lambda: len(w.source.list_limits) == 2)
    assert w.source.list_limits == [2, 0]


@pytest.mark.parametrize(
    "event",
    [
        WatchEvent("", {}),
        WatchEvent("ADDED", {"kind": "Node"}),
        WatchEvent("ADDED", {"kind": "Node", "metadata": {}}),
        WatchEvent("ADDED", {"kind": "Table", "metadata": {"name": "t", "resourceVersion": "99"}}),
        WatchEvent("SURPRISE", {"kind": "Node", "metadata": {"name": "x"}}),
    ],
)
def test_malformed_event_is_skipped_and_the_watch_continues(world, event):
    w = world().start().watching()
    with structlog.testing.capture_logs():
        w.source.emit(event)
        w.source.add(node("n1"))
        eventually(lambda: "n1" in w.sink.objects)
    assert w.reflector.skipped == 1
    assert w.reflector.resource_version == "11"
    assert len(w.source.watch_versions) == 1


def test_synthetic_added_events_do_not_advance_the_version(world):
    w = world()
    inner = w.source.list

    def without_version(**query):
        page = inner(**query)
        return type(page)([], "", "")

    w.source.list = without_version
    w.source.add(node("n1"))
    w.start().watching()
    eventually(lambda: "n1" in w.sink.objects)
    assert w.reflector.resource_version == ""
    w.source.add(node("n1"))
    eventually(lambda: w.reflector.resource_version == "12")


def test_streaming_list_continues_as_the_watch(world):
    w = world(streaming=True)
    w.source.add(node("n1"))
    w.source.add(node("n2"))
    w.start().watching()
    eventually(lambda: w.sink.calls == ["list@12"])
    w.source.add(node("n3"))
    eventually(lambda: w.sink.calls == ["list@12", "put n3"])
    assert w.source.list_versions == []
    assert len(w.source.watch_versions) == 1


def test_failed_streaming_list_falls_back_to_a_normal_list(world):
    w = world(streaming=True)
    w.source.add(node("n1"))
    w.source.watch_errors.append(TransportError("reset"))
    w.start().watching()
    eventually(lambda: w.source.list_versions == ["0"])
    assert set(w.sink.objects) == {"n1"}


def test_unsupported_streaming_list_is_tried_only_once(world):
    w = world(client_tries_streaming=True)
    w.start().watching()
    assert w.source.list_versions == ["0"]
    w.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    w.backoff()
    eventually(lambda: w.source.list_versions == ["0", "10"])
    w.source.wait_for_watch()
    assert len(w.source.watch_versions) == 3


def test_silence_is_the_time_since_the_last_event(world):
    w = world().start().watching()
    w.clock.step(40)
    assert w.reflector.seconds_since_contact == 40
    w.source.bookmark()
    eventually(lambda: w.reflector.seconds_since_contact == 0)


def test_exception_in_the_sink_is_reported_and_retried(world):
    w = world()
    w.source.add(node("n1"))
    inner, calls = w.sink.replace, []

    def broken(*args):
        calls.append(1)
        if len(calls) == 1:
            raise KeyError("bug")
        inner(*args)

    w.sink.replace = broken
    with structlog.testing.capture_logs():
        w.start()
        w.backoff()
        w.watching()
    assert isinstance(w.errors[0], KeyError)
    assert not isinstance(w.errors[0], ApiError)
    assert set(w.sink.objects) == {"n1"}


def test_inactivity_and_expiry_are_not_warnings_but_a_connection_error_is(world, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.cache.reflector._log", log := CapturingLogger())
    w = world().start()
    for answer in (GoneError("too old", status=410), TransportError("no route")):
        w.watching().source.add(node(name := f"n{answer.status}"))
        eventually(lambda name=name: name in w.sink.objects)
        w.clock.step(INACTIVITY_TIMEOUT)
        w.source.watch_errors.append(answer)
        w.source.end_watches(StallError("silent"))
        w.backoff()
    (warned,) = [call for call in log.calls if call.method_name != "debug"]
    assert "no route" in warned.kwargs["error"]
    assert not any(isinstance(error, StallError) for error in w.errors)
