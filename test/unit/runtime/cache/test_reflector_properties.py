"""Property tests: under any list and watch faults, the store converges and handlers get consistent events."""

import random
import threading

import structlog
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from runtime_helpers import FakeClock, FakeSource, eventually

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.cache import Informer, ReflectorOptions, WatchEvent
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent
from homelab_autoscaler.runtime.errors import (
    GoneError,
    InternalServerError,
    StallError,
    TooManyRequestsError,
    TransportError,
)

NAMES = st.sampled_from(["n1", "n2", "n3", "n4"])
ERRORS = st.sampled_from(
    [
        TransportError("reset"),
        TransportError("refused", sent=False),
        GoneError("too old", status=410),
        TooManyRequestsError("busy", status=429),
        InternalServerError("oops", status=500),
    ]
)
STATUSES = st.sampled_from(
    [
        {"code": 410, "reason": "Expired"},
        {"code": 410, "reason": "Gone"},
        {"code": 429, "reason": "TooManyRequests"},
        {"code": 500, "reason": "InternalError"},
    ]
)


class FastForwardClock(FakeClock):
    """A clock whose sleeps advance virtual time at once."""

    def sleep(self, seconds, stop=None):
        self.step(seconds)
        return stop is not None and stop.wait(0, self)


class ConsistencyChecker:
    """A handler that rebuilds the objects from its events and records each inconsistent event."""

    def __init__(self):
        self.objects = {}
        self.violations = []

    def __call__(self, event):
        if isinstance(event, CreateEvent):
            if event.object.name in self.objects:
                self.violations.append(f"{event.object.name} created twice")
            self.objects[event.object.name] = event.object
        elif isinstance(event, DeleteEvent):
            if self.objects.pop(event.object.name, None) is None:
                self.violations.append(f"{event.object.name} deleted but never created")
        else:
            known = self.objects.get(event.new.name)
            if known is None or known.metadata.resource_version != event.old.metadata.resource_version:
                self.violations.append(f"{event.new.name} changed from a state that was never delivered")
            self.objects[event.new.name] = event.new


class FaultyServer(RuleBasedStateMachine):
    """A server that disconnects, delays, duplicates, compacts and fails."""

    streaming = False

    def __init__(self):
        super().__init__()
        self.logs = structlog.testing.capture_logs()
        self.logs.__enter__()
        self.source = FakeSource(CoreNode.resource, streaming_list=self.streaming)
        self.checker = ConsistencyChecker()
        self.clock = FastForwardClock()
        self.informer = Informer(
            CoreNode,
            self.source,
            self.clock,
            options=ReflectorOptions(streaming_list=self.streaming, page_size=3),
            rng=random.Random(1),
        )
        self.informer.add_indexers({"label": lambda node: node.metadata.labels.values()})
        self.informer.add_handler(self.checker)
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.informer.run, args=(self.stop,))
        self.thread.start()
        self.written = []
        self.deleted = []

    @rule(name=NAMES, value=st.sampled_from("xyz"), uid=st.sampled_from(["u1", "u2"]))
    def store(self, name, value, uid):
        self.written.append(self.source.add({"metadata": {"name": name, "uid": uid, "labels": {"l": value}}}))

    @precondition(lambda self: self.source.keys())
    @rule(data=st.data())
    def delete(self, data):
        self.deleted.append(self.source.remove(None, data.draw(st.sampled_from(sorted(self.source.keys())))))

    @rule()
    def bookmark(self):
        self.source.bookmark()

    @rule()
    def touch(self):
        self.source.bump_version()

    @rule(error=st.sampled_from([None, TransportError("reset"), StallError("silent")]))
    def cut(self, error):
        self.source.end_watches(error)

    @rule()
    def compact(self):
        self.source.compact()

    @rule()
    def hold(self):
        self.source.hold()

    @rule()
    def release(self):
        self.source.release()

    @rule(error=ERRORS)
    def fail_next_list(self, error):
        self.source.list_errors.append(error)

    @rule(error=ERRORS)
    def fail_next_watch(self, error):
        self.source.watch_errors.append(error)

    @rule(status=STATUSES)
    def report_an_error(self, status):
        self.source.emit(WatchEvent("ERROR", {"kind": "Status", **status}))

    @precondition(lambda self: self.written)
    @rule(data=st.data(), kind=st.sampled_from(["ADDED", "MODIFIED"]))
    def repeat_an_old_event(self, data, kind):
        """Send an old event again, but only for a name that still exists, so that a newer version supersedes it."""
        held = self.source.keys()
        candidates = [o for o in self.written if o["metadata"]["name"] in held]
        if candidates:
            self.source.emit(WatchEvent(kind, data.draw(st.sampled_from(candidates))))

    @precondition(lambda self: self.deleted)
    @rule(data=st.data())
    def repeat_an_old_deletion(self, data):
        """Send an old deletion again for an object that has been re-created. It must be ignored."""
        candidates = [obj for obj in self.deleted if obj["metadata"]["name"] in self.source.keys()]  # noqa: SIM118
        if candidates:
            self.source.emit(WatchEvent("DELETED", data.draw(st.sampled_from(candidates))))

    @rule(nonsense=st.sampled_from([WatchEvent("", {}), WatchEvent("ADDED", {"kind": "Table"})]))
    def send_malformed_event(self, nonsense):
        self.source.emit(nonsense)

    @invariant()
    def events_are_consistent(self):
        assert self.checker.violations == []

    def teardown(self):
        try:
            self.source.release()
            self.source.list_errors.clear()
            self.source.watch_errors.clear()
            self.source.end_watches()
            self.source.compact()
            eventually(self._has_converged, what="store equals server")
            eventually(lambda: self.informer.pending == 0)
            assert self.checker.violations == []
            assert {n: o.metadata.resource_version for n, o in self.checker.objects.items()} == self._server()
            for value in "xyz":
                indexed = {node.name for node in self.informer.lister.by_index("label", value)}
                assert indexed == {n.name for n in self.informer.lister.list() if n.metadata.labels["l"] == value}
        finally:
            self.stop.set()
            self.thread.join(10)
            self.logs.__exit__(None, None, None)
        assert not self.thread.is_alive()

    def _server(self):
        return {key: obj["metadata"]["resourceVersion"] for key, obj in self.source._objects.items()}

    def _has_converged(self):
        store = {node.name: node.metadata.resource_version for node in self.informer.lister.list()}
        return self.informer.has_synced() and store == self._server()


class FaultyStreamingServer(FaultyServer):
    streaming = True


OPTIONS = settings(max_examples=40, stateful_step_count=30, deadline=None, suppress_health_check=[HealthCheck.too_slow])
TestFaultyServer = FaultyServer.TestCase
TestFaultyServer.settings = OPTIONS
TestFaultyStreamingServer = FaultyStreamingServer.TestCase
TestFaultyStreamingServer.settings = OPTIONS
