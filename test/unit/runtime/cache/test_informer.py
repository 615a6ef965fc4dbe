"""Tests the guarantees of informers, stores, indexes and event handlers."""

import random
import threading

import pytest
import structlog
from runtime_helpers import FakeClock, FakeSource, MutationDetector, MutationError, eventually

from homelab_api.core import CoreNode, Job, Pod
from homelab_autoscaler.runtime import Cache, StopSignal
from homelab_autoscaler.runtime.cache import (
    CacheNotStartedError,
    Informer,
    ReflectorOptions,
    WatchEvent,
)
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.errors import GoneError


class Harness:
    def __init__(self, kind=CoreNode, indexers=None, transform=None, **options):
        self.clock = FakeClock()
        self.source = FakeSource(kind.resource)
        self.informer = Informer(
            kind, self.source, self.clock, options=ReflectorOptions(streaming_list=False), **options
        )
        self.informer.add_indexers(indexers or {})
        if transform is not None:
            self.informer.set_transform(transform)
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.informer.run, args=(self.stop,))
        self.events = []

    def listen(self, events=None, **options):
        sink = self.events if events is None else events
        return self.informer.add_handler(sink.append, **options)

    def start(self):
        self.thread.start()
        self.source.wait_for_watch()
        return self

    def relist(self):
        """Force a relist and skip its backoff."""
        before = len(self.source.list_versions)
        self.source.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
        self.clock.wait_for_waiters()
        self.clock.step(60)
        eventually(lambda: len(self.source.list_versions) > before)
        self.source.wait_for_watch()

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
    for first in worlds:
        first.end()


def node(name, **metadata):
    return {"metadata": {"name": name, **metadata}}


def test_added_event_for_a_stored_object_is_delivered_as_an_update(world):
    w = world()
    w.listen()
    w.start()
    stored = w.source.add(node("n1"))
    again = {**stored, "metadata": {**stored["metadata"], "resourceVersion": "50"}}
    w.source.emit(WatchEvent("ADDED", again))
    eventually(lambda: len(w.events) == 2)
    assert isinstance(w.events[0], CreateEvent)
    assert not w.events[0].initial
    assert isinstance(w.events[1], UpdateEvent)
    assert w.events[1].old.metadata.resource_version == "11"


def test_store_is_updated_before_handlers_are_called(world):
    w = world()
    seen = []
    w.informer.add_handler(lambda event: seen.append(w.informer.lister.get("n1")))
    w.start()
    w.source.add(node("n1"))
    eventually(lambda: seen)
    assert seen[0] is not None


def test_delete_event_has_the_final_state(world):
    w = world()
    w.listen()
    w.start()
    w.source.add(node("n1", labels={"a": "b"}))
    w.source.remove(None, "n1")
    eventually(lambda: len(w.events) == 2)
    assert isinstance(w.events[1], DeleteEvent)
    assert not w.events[1].state_unknown
    assert w.events[1].object.metadata.labels == {"a": "b"}
    assert w.informer.lister.get("n1") is None


def test_relist_delivers_a_missed_deletion_before_new_objects(world):
    w = world()
    w.listen()
    w.source.add(node("gone", labels={"last": "seen"}))
    w.start()
    eventually(lambda: len(w.events) == 1)
    w.source.hold()
    w.source.remove(None, "gone")
    w.source.add(node("new"))
    w.source.end_watches()
    w.source.release()
    w.source.compact()
    w.clock.step(2)
    w.clock.wait_for_waiters()
    w.clock.step(60)
    eventually(lambda: len(w.events) == 3)
    assert isinstance(w.events[1], DeleteEvent)
    assert w.events[1].state_unknown
    assert w.events[1].object.metadata.labels == {"last": "seen"}
    assert w.events[2].object.name == "new"


def test_missed_recreation_is_one_update_with_a_new_uid(world):
    w = world()
    w.listen()
    w.source.add(node("n1", uid="first"))
    w.start()
    eventually(lambda: len(w.events) == 1)
    w.source.hold()
    w.source.remove(None, "n1")
    w.source.add(node("n1", uid="second"))
    for watch in list(w.source._open):
        watch._held.clear()
    w.source.release()
    w.relist()
    eventually(lambda: len(w.events) == 2)
    assert isinstance(w.events[1], UpdateEvent)
    assert (w.events[1].old.uid, w.events[1].new.uid) == ("first", "second")


def test_relist_of_unchanged_objects_delivers_no_events(world):
    w = world()
    w.listen()
    w.source.add(node("n1"))
    w.start()
    eventually(lambda: len(w.events) == 1)
    w.relist()
    w.source.add(node("n2"))
    eventually(lambda: len(w.events) == 2)
    assert w.events[1].object.name == "n2"


def test_older_duplicate_event_is_ignored(world):
    w = world()
    w.listen()
    w.start()
    first = w.source.add(node("n1", labels={"v": "1"}))
    w.source.add(node("n1", labels={"v": "2"}))
    w.source.emit(WatchEvent("MODIFIED", first))
    w.source.emit(WatchEvent("DELETED", first))
    w.source.add(node("end"))
    eventually(lambda: len(w.events) == 3)
    assert w.informer.lister.get("n1").metadata.labels == {"v": "2"}


def test_store_version_follows_events_and_bookmarks(world):
    w = world()
    w.start()
    assert w.informer.store.version == "10"
    w.source.add(node("n1"))
    eventually(lambda: w.informer.store.version == "11")
    w.source.remove(None, "n1")
    eventually(lambda: w.informer.store.version == "12")
    w.source.bump_version()
    w.source.bookmark()
    eventually(lambda: w.informer.store.version == "13")


def test_transform_is_applied(world):
    def drop_labels(obj):
        return {**obj, "metadata": {k: v for k, v in obj["metadata"].items() if k != "labels"}}

    w = world(transform=drop_labels)
    w.start()
    w.source.add(node("n1", labels={"a": "b"}))
    eventually(lambda: w.informer.lister.get("n1"))
    assert w.informer.lister.get("n1").metadata.labels == {}


def test_object_with_an_invalid_value_is_cached_as_unreadable(world):
    w = world()
    w.listen()
    w.start()
    w.source.add({"metadata": {"name": "bad"}, "spec": {"unschedulable": "perhaps", "providerID": "kept"}})
    eventually(lambda: w.events)
    cached = w.informer.lister.get("bad")
    assert (cached.spec.provider_id, cached.metadata.unreadable_field) == ("kept", ("spec.unschedulable", "perhaps"))


def test_empty_list_counts_as_synced(world):
    w = world()
    registration = w.listen()
    w.start()
    assert w.informer.wait_for_sync(w.stop, 5)
    assert registration.wait_for_sync(w.stop, 5)


def test_handler_syncs_only_after_its_initial_events_are_delivered(world):
    w = world()
    unblock = threading.Event()
    entered = threading.Event()

    def slow(event):
        entered.set()
        unblock.wait(10)

    registration = w.informer.add_handler(slow)
    w.source.add(node("n1"))
    w.start()
    assert entered.wait(5)
    assert w.informer.has_synced()
    assert not registration.has_synced()
    unblock.set()
    assert registration.wait_for_sync(w.stop, 5)


def test_wait_for_sync_ends_on_timeout_or_stop(world):
    w = world()
    registration = w.listen()
    results = []
    threads = [
        threading.Thread(target=lambda: results.append(w.informer.wait_for_sync(w.stop, 30))),
        threading.Thread(target=lambda: results.append(registration.wait_for_sync(w.stop, 30))),
    ]
    threads[0].start()
    threads[1].start()
    w.clock.wait_for_waiters(2)
    w.clock.step(30)
    for thread in threads:
        thread.join(5)
    assert results == [False, False]
    w.stop.set()
    assert not registration.wait_for_sync(w.stop, 30)


def test_late_handler_receives_existing_objects_first(world):
    w = world()
    w.source.add(node("n1"))
    w.start()
    events = []
    registration = w.listen(events)
    assert registration.wait_for_sync(w.stop, 5)
    w.source.add(node("n2"))
    eventually(lambda: len(events) == 2)
    assert [event.initial for event in events] == [True, False]


def test_failing_handler_drops_the_event_and_resumes_after_a_second(world):
    w = world()
    received = []

    def failing(event):
        if event.object.name == "bad":
            raise RuntimeError("cannot")
        received.append(event.object.name)

    w.informer.add_handler(failing)
    other = []
    w.listen(other)
    w.start()
    with structlog.testing.capture_logs():
        for name in ("one", "bad", "two"):
            w.source.add(node(name))
        eventually(lambda: len(other) == 3)
        w.clock.wait_for_waiters()
    assert received == ["one"]
    assert w.clock.next_deadline() == pytest.approx(1.0)
    w.clock.step(1)
    eventually(lambda: received == ["one", "two"])


def test_handler_removed_during_delivery_receives_no_more_events(world):
    w = world()
    entered, unblock = threading.Event(), threading.Event()
    received = []

    def slow(event):
        received.append(event.object.name)
        entered.set()
        unblock.wait(10)

    registration = w.informer.add_handler(slow)
    w.start()
    w.source.add(node("n1"))
    w.source.add(node("n2"))
    assert entered.wait(5)
    w.informer.remove_handler(registration)
    w.informer.remove_handler(registration)
    unblock.set()
    w.source.add(node("n3"))
    eventually(lambda: w.informer.lister.get("n3"))
    eventually(lambda: not any(t.name.endswith("/handler") and t.is_alive() for t in w.informer._threads))
    assert received == ["n1"]


def test_removed_handlers_leak_no_registrations_or_threads(world):
    w = world()
    w.start()
    for _ in range(20):
        w.informer.remove_handler(w.listen([]))
    assert w.informer._registrations == []
    eventually(lambda: not any(thread.is_alive() for thread in w.informer._threads))
    w.listen([])
    assert len(w.informer._threads) == 1


def test_direct_handler_is_called_synchronously_without_a_thread(world):
    w = world()
    registration = w.listen(direct=True)
    w.source.add(node("n0"))
    w.start()
    assert registration.has_synced()
    w.informer.upsert({"kind": "Node", **node("n1", resourceVersion="90")})
    assert [(event.object.name, event.initial) for event in w.events] == [("n0", True), ("n1", False)]
    assert w.informer._threads == []
    late = []
    assert w.listen(late, direct=True).has_synced()
    assert [event.object.name for event in late] == ["n0", "n1"]
    w.informer.remove_handler(registration)
    w.informer.upsert({"kind": "Node", **node("n2", resourceVersion="91")})
    assert (len(w.events), len(late)) == (2, 3)


def test_failing_direct_handler_drops_only_that_event(world):
    w = world()
    received = []

    def failing(event):
        received.append(event.object.name)
        if event.object.name == "bad":
            raise RuntimeError("cannot")

    w.informer.add_handler(failing, direct=True)
    w.start()
    with structlog.testing.capture_logs() as logs:
        for name in ("one", "bad", "two"):
            w.source.add(node(name))
        eventually(lambda: w.informer.lister.get("two"))
    assert received == ["one", "bad", "two"]
    assert [log["event"] for log in logs if log["log_level"] == "error"] == ["event handler failed, dropping the event"]


def test_stopped_informer_rejects_handlers_and_restart(world):
    w = world().start()
    w.end()
    with pytest.raises(RuntimeError, match="has stopped"):
        w.listen()
    with pytest.raises(RuntimeError, match="already started"):
        w.informer.run(StopSignal())


class NoResyncJitter(random.Random):
    def uniform(self, a, b):
        return (a + b) / 2


def test_resync_reaches_only_subscribed_handlers_without_a_list():
    clock = FakeClock()
    source = FakeSource(CoreNode.resource)
    options = ReflectorOptions(streaming_list=False)
    cache = Cache(None, clock, options=options, make_source=lambda kind, namespace: source, rng=NoResyncJitter())
    informer = cache.informer(CoreNode)
    with_resync, without_resync = [], []
    informer.add_handler(with_resync.append, resync_period=10)
    informer.add_handler(without_resync.append)
    source.add(node("n1"))
    stop = StopSignal()
    thread = threading.Thread(target=cache.run, args=(stop,))
    thread.start()
    eventually(lambda: with_resync and without_resync)
    clock.wait_for_waiters()
    clock.step(10)
    eventually(lambda: len(with_resync) == 2)
    assert with_resync[1].unchanged
    assert with_resync[1].old is with_resync[1].new
    assert len(without_resync) == 1
    assert len(source.list_versions) == 1
    stop.set()
    thread.join(5)


def test_resync_skips_objects_with_a_buffered_event(world):
    w = world()
    entered, unblock = threading.Event(), threading.Event()
    received = []

    def slow(event):
        received.append(event)
        entered.set()
        unblock.wait(10)

    w.informer.add_handler(slow, resync_period=10)
    w.source.add(node("n1"))
    w.start()
    assert entered.wait(5)
    w.source.add(node("n2"))
    eventually(lambda: w.informer.lister.get("n2"))
    w.clock.step(10)
    w.informer.resync()
    unblock.set()
    eventually(lambda: len(received) == 3)
    assert [(type(event), event.new.name) for event in received[2:]] == [(UpdateEvent, "n1")]
    assert isinstance(received[1], CreateEvent)


def test_resync_periods_have_ten_percent_jitter():
    clock = FakeClock()
    cache = Cache(None, clock, make_source=lambda kind, namespace: FakeSource(kind.resource), rng=random.Random(3))
    dues = []
    for number in range(50):
        informer = cache.informer(CoreNode, namespace=str(number))
        informer.add_handler(print, resync_period=1000)
        dues.append(informer.seconds_until_resync())
    assert all(900 <= due <= 1100 for due in dues)
    assert min(dues) < 930
    assert max(dues) > 1070


def test_resync_period_is_at_least_one_second(world):
    w = world()
    assert w.listen(resync_period=0.01).resync_period == 1.0


def pod(name, node_name="", namespace="ns", **metadata):
    return {"metadata": {"name": name, "namespace": namespace, **metadata}, "spec": {"nodeName": node_name}}


def by_node(obj):
    return [obj.spec.node_name]


def names(objects):
    return sorted(obj.name for obj in objects)


def test_index_follows_updates_and_deletes(world):
    w = world(Pod, indexers={"node": by_node})
    w.source.add(pod("p", "n1"))
    w.start()
    assert names(w.informer.lister.by_index("node", "n1")) == ["p"]
    w.source.add(pod("p", "n2"))
    eventually(lambda: names(w.informer.lister.by_index("node", "n2")) == ["p"])
    assert w.informer.lister.by_index("node", "n1") == []
    assert w.informer.lister.index_values("node") == ["n2"]
    w.source.remove("ns", "p")
    eventually(lambda: w.informer.lister.by_index("node", "n2") == [])
    assert w.informer.lister.index_values("node") == []


def test_index_supports_several_values_per_object(world):
    w = world(indexers={"label": lambda obj: obj.metadata.labels})
    w.source.add(node("a", labels={"x": "", "y": ""}))
    w.source.add(node("b", labels={"y": ""}))
    w.start()
    assert names(w.informer.lister.by_index("label", "y")) == ["a", "b"]
    w.source.add(node("a", labels={"x": ""}))
    eventually(lambda: names(w.informer.lister.by_index("label", "y")) == ["b"])
    assert names(w.informer.lister.by_index("label", "x")) == ["a"]


def test_index_added_later_includes_existing_objects(world):
    w = world(Pod)
    w.source.add(pod("p", "n1"))
    w.start()
    w.informer.add_indexers({"node": by_node})
    assert names(w.informer.lister.by_index("node", "n1")) == ["p"]


def test_duplicate_index_name_is_rejected(world):
    w = world(Pod, indexers={"node": by_node})
    with pytest.raises(ValueError, match='"node" already exists'):
        w.informer.add_indexers({"node": lambda obj: []})


def test_unknown_index_raises_and_unknown_value_matches_nothing(world):
    w = world(Pod, indexers={"node": by_node})
    with pytest.raises(KeyError, match="available indexes: node"):
        w.start().informer.lister.by_index("nodes", "n1")
    assert w.informer.lister.by_index("node", "nowhere") == []


def test_empty_index_value_matches_nothing(world):
    w = world(Pod, indexers={"node": by_node})
    w.source.add(pod("unscheduled"))
    w.start()
    assert w.informer.lister.by_index("node", "") == []


def test_namespace_index_is_built_in(world):
    w = world(Pod)
    w.source.add(pod("a", namespace="one"))
    w.source.add(pod("b", namespace="two"))
    w.start()
    assert names(w.informer.lister.by_index("namespace", "two")) == ["b"]
    assert names(w.informer.lister.list("one")) == ["a"]
    assert names(w.informer.lister.list()) == ["a", "b"]


def test_failing_index_function_omits_the_object_from_that_index_only(world):
    def failing(obj):
        if obj.name == "odd":
            raise TypeError("odd")
        return ["all"]

    w = world(indexers={"fragile": failing})
    with structlog.testing.capture_logs():
        w.source.add(node("odd"))
        w.source.add(node("even"))
        w.start()
    assert names(w.informer.lister.by_index("fragile", "all")) == ["even"]
    assert names(w.informer.lister.list()) == ["even", "odd"]


@pytest.fixture
def cache():
    return Cache(None, FakeClock(), make_source=lambda kind, namespace: FakeSource(kind.resource))


def test_reading_an_unregistered_kind_raises_with_the_fix(cache):
    with pytest.raises(LookupError, match=r"jobs\.batch.*cache\.informer\(Job\)"):
        cache.lister(Job)


def test_reading_an_unstarted_cache_raises(world):
    w = world()
    errors = []

    def read():
        try:
            w.informer.lister.list()
        except CacheNotStartedError as error:
            errors.append(str(error))

    thread = threading.Thread(target=read)
    thread.start()
    w.clock.wait_for_waiters()
    w.clock.step(5)
    thread.join(5)
    assert errors == ["nodes was read before the cache was started"]


def test_read_just_before_the_start_waits_for_it(world):
    w = world()
    answers = []
    thread = threading.Thread(target=lambda: answers.append(w.informer.lister.get("n1")))
    thread.start()
    w.clock.wait_for_waiters()
    w.start()
    thread.join(5)
    assert answers == [None]


def test_informer_is_shared_and_accumulates_indexes(cache):
    first = cache.informer(Pod, indexers={"node": by_node})
    second = cache.informer(Pod, indexers={"node": by_node, "name": lambda obj: [obj.name]})
    assert first is second
    assert set(first.store.indexers()) == {"node", "name"}
    with pytest.raises(ValueError, match="exists"):
        cache.informer(Pod, indexers={"node": lambda obj: []})


def test_any_caller_can_set_one_transform_before_the_start(cache):
    def trim(obj):
        return obj | {"metadata": obj["metadata"] | {"labels": {"trimmed": "yes"}}}

    plain = cache.informer(Pod)
    assert cache.informer(Pod, transform=trim) is cache.informer(Pod, transform=trim) is plain
    with pytest.raises(ValueError, match="different transform"):
        cache.informer(Pod, transform=lambda obj: obj)
    plain.upsert({"metadata": {"name": "p", "namespace": "x", "resourceVersion": "1"}})
    assert plain.store.get("x/p").metadata.labels == {"trimmed": "yes"}


def test_transform_after_the_start_is_rejected(world):
    w = world()
    w.start()
    eventually(w.informer.has_synced)
    with pytest.raises(ValueError, match="cannot set a transform"):
        w.informer.set_transform(lambda obj: obj)


def test_informers_are_selected_by_namespace(cache):
    first = cache.informer(Pod, namespace="one")
    cache.informer(Pod, namespace="two")
    assert cache.lister(Pod, namespace="one") is first.lister
    with pytest.raises(LookupError, match="several namespaces"):
        cache.lister(Pod)
    assert cache.find_informer(Pod, "one") is first
    assert cache.find_informer(Pod, "three") is None


def test_mutation_detector_finds_a_modified_object(world):
    clock = FakeClock()
    source = FakeSource(CoreNode.resource)
    cache = Cache(None, clock, make_source=lambda kind, namespace: source)
    informer = cache.informer(CoreNode)
    detector = MutationDetector(cache)
    source.add(node("n1", labels={"a": "b"}))
    stop = StopSignal()
    thread = threading.Thread(target=cache.run, args=(stop,))
    thread.start()
    assert informer.wait_for_sync(stop, 5)
    detector.check()
    cache.lister(CoreNode).get("n1").metadata.labels["sneaky"] = "yes"
    with pytest.raises(MutationError, match="Node n1 was changed in the cache: metadata"):
        detector.check()
    stop.set()
    thread.join(5)


def test_relist_accepts_an_older_version_after_a_restore(world):
    w = world()
    w.listen()
    w.source.add(node("n1", labels={"v": "new"}))
    w.start()
    w.source.rewind(3)
    w.source.list_errors.append(GoneError("gone", status=410))
    w.relist()
    w.source.add(node("n1", labels={"v": "restored"}))
    eventually(lambda: w.informer.store.rewinds == 1)
    eventually(lambda: w.informer.store.version == "4")
