"""Tests the manager's startup and shutdown order, grace period, failure handling and probes."""

import threading
import urllib.error
import urllib.request

import pytest
from runtime_helpers import FakeClock, FakeSource, eventually

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.runtime import (
    ControllerBuilder,
    LeaderElectionOptions,
    Manager,
    ManagerOptions,
    Result,
    StopSignal,
)
from homelab_autoscaler.runtime.cache import Cache
from homelab_autoscaler.runtime.manager import GroupStopped, StopTimeoutError


class RecordingRunnable:
    """A runnable that records when it starts and stops."""

    def __init__(self, name, journal):
        self.name = name
        self.journal = journal
        self.started = threading.Event()

    def run(self, stop):
        self.journal.append(f"+{self.name}")
        self.started.set()
        ended = threading.Event()
        stop.on_set(ended.set)
        ended.wait(20)
        self.journal.append(f"-{self.name}")


class RunningManager:
    """A manager that runs in a thread."""

    def __init__(self, manager):
        self.manager = manager
        self.stop = StopSignal()
        self.error = None
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        try:
            self.manager.run(self.stop)
        except Exception as error:  # noqa: BLE001 - checked by the test
            self.error = error

    def end(self):
        self.stop.set()
        self.thread.join(20)
        assert not self.thread.is_alive()
        return self.error


@pytest.fixture
def start(script):
    script.reply(404, {"kind": "Status", "code": 404, "reason": "NotFound"})
    running = []

    def begin(manager):
        running.append(RunningManager(manager))
        return running[-1]

    begin.config = script.config
    yield begin
    for runner in running:
        runner.end()


def make_manager(start, **options):
    manager = Manager(ManagerOptions(config=start.config, **options))
    source = FakeSource(CoreNode.resource)
    manager.cache = Cache(None, manager.clock, make_source=lambda kind, namespace: source)
    manager.source = source
    return manager


def get(url):
    try:
        with urllib.request.urlopen(url, timeout=5) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def test_runnable_groups_start_and_stop_in_order(start):
    journal = []
    manager = make_manager(start)
    leader, other, webhook = (RecordingRunnable(name, journal) for name in ("leader", "other", "webhook"))
    manager.add(leader)
    manager.add(other, needs_leader=False)
    manager.add_webhook(webhook)
    running = start(manager)
    for probe in (webhook, other, leader):
        assert probe.started.wait(5)
    assert running.end() is None
    assert journal.index("+webhook") < journal.index("+other") < journal.index("+leader")
    assert [entry for entry in journal if entry[0] == "-"] == ["-other", "-leader", "-webhook"]


def test_failing_runnable_stops_the_manager_with_its_error(start):
    class Broken:
        def run(self, stop):
            raise OSError("no more disk")

    journal = []
    manager = make_manager(start)
    probe = RecordingRunnable("leader", journal)
    manager.add(probe)
    running = start(manager)
    assert probe.started.wait(5)
    manager.add(Broken())
    running.thread.join(10)
    assert isinstance(running.error, OSError)
    assert journal == ["+leader", "-leader"]


def test_grace_period_error_names_the_hung_runnable(start):
    release = threading.Event()

    class Hung:
        name = "hung-one"

        def run(self, stop):
            release.wait(30)

    manager = make_manager(start, graceful_timeout=0.2)
    manager.add(Hung())
    running = start(manager)
    eventually(lambda: "hung-one" in manager._leaders._running.values())
    error = running.end()
    release.set()
    assert isinstance(error, StopTimeoutError)
    assert "hung-one" in str(error)


def test_default_grace_period_is_30_seconds(start):
    release = threading.Event()

    class Hung:
        name = "hung-one"

        def run(self, stop):
            release.wait(30)

    clock = FakeClock()
    manager = make_manager(start, clock=clock)
    manager.add(Hung())
    running = start(manager)
    eventually(lambda: "hung-one" in manager._leaders._running.values())
    clock.wait_for_waiters(1)  # The cache waits for its next resync.
    running.stop.set()
    clock.wait_for_waiters(2)  # The manager also waits, for the hung runnable.
    clock.step(29)
    assert running.thread.is_alive()
    clock.step(1)
    error = running.end()
    release.set()
    assert isinstance(error, StopTimeoutError)
    assert "30s" in str(error)


def test_probes_respond_during_shutdown(start):
    release = threading.Event()

    class Slow:
        def run(self, stop):
            release.wait(30)

    manager = make_manager(start, health_address="127.0.0.1:0")
    manager.add(Slow())
    running = start(manager)
    eventually(lambda: manager._leaders._running)
    running.stop.set()
    eventually(lambda: manager._stopping)
    assert get(f"http://127.0.0.1:{manager.health_server.port}/healthz") == (200, "ok\n")
    release.set()
    assert running.end() is None


def test_liveness_fails_when_the_leader_stops_renewing(start):
    clock = FakeClock()
    election = LeaderElectionOptions(name="lock", namespace="ns")
    manager = make_manager(start, clock=clock, leader_election=election)
    assert manager.checks.handle("/healthz/leader-election", {}).status == 200
    manager.leadership.record_renewal(clock.monotonic(), 1)
    clock.step(election.lease_duration + 5)
    assert manager.checks.handle("/healthz/leader-election", {}).status == 200
    clock.step(1)
    assert manager.checks.handle("/healthz/leader-election", {}).status == 500
    assert manager.checks.handle("/readyz", {"exclude": ["informers"]}).status == 200


def test_leader_election_has_its_own_connections_and_timeout(start):
    election = LeaderElectionOptions(name="lock", namespace="ns")
    manager = make_manager(start, leader_election=election)
    client = manager._elector._client
    assert client.transport is not manager.client.transport
    assert client._sender._timeout == 5.0


def test_runnable_added_late_starts_but_is_rejected_after_shutdown(start):
    journal = []
    manager = make_manager(start)
    first = RecordingRunnable("first", journal)
    manager.add(first)
    running = start(manager)
    assert first.started.wait(5)
    late = RecordingRunnable("late", journal)
    manager.add(late)
    assert late.started.wait(5)
    running.end()
    with pytest.raises(GroupStopped, match="manager is stopping"):
        manager.add(RecordingRunnable("later", journal))


def test_manager_cannot_run_twice(start):
    manager = make_manager(start)
    start(manager).end()
    with pytest.raises(RuntimeError, match="only be run once"):
        manager.run(StopSignal())


def test_duplicate_controller_name_is_rejected(start):
    manager = make_manager(start)

    class Nothing:
        def reconcile(self, request):
            return Result()

    ControllerBuilder(manager, "twin").for_(CoreNode).complete(Nothing())
    with pytest.raises(ValueError, match="twin"):
        ControllerBuilder(manager, "twin").for_(CoreNode).complete(Nothing())


def test_owned_object_enqueues_its_owner(start):
    manager = make_manager(start)
    jobs = FakeSource(Job.resource)
    manager.cache = Cache(None, manager.clock, make_source=lambda kind, _: jobs if kind is Job else manager.source)
    reconciled = []

    class Note:
        def reconcile(self, request):
            reconciled.append(request.name)
            return Result()

    ControllerBuilder(manager, "note").for_(CoreNode).owns(Job).complete(Note())
    start(manager)
    owner = {"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "u", "controller": True}
    jobs.add({"metadata": {"name": "j", "namespace": "ns", "ownerReferences": [owner]}})
    eventually(lambda: reconciled == ["n"])
    with pytest.raises(ValueError, match=r"call for_\(\) before owns"):
        ControllerBuilder(manager, "other").owns(Job)


def test_probes_respond_before_cache_sync_and_readiness_waits_for_it(start):
    manager = make_manager(start, health_address="127.0.0.1:0")
    manager.cache.informer(CoreNode)
    release = threading.Event()
    inner = manager.source.list

    def slow(**query):
        release.wait(10)
        return inner(**query)

    manager.source.list = slow
    running = start(manager)
    eventually(lambda: hasattr(manager, "health_server"))
    base = f"http://127.0.0.1:{manager.health_server.port}"
    assert get(f"{base}/healthz") == (200, "ok\n")
    status, body = get(f"{base}/readyz?verbose")
    assert status == 500
    assert "[-]informers failed: reason withheld" in body
    assert get(f"{base}/readyz/informers")[0] == 500
    assert get(f"{base}/readyz?exclude=informers")[0] == 200
    release.set()
    eventually(lambda: get(f"{base}/readyz")[0] == 200)
    assert get(f"{base}/elsewhere")[0] == 404
    running.end()


def test_readiness_fails_while_an_informer_receives_nothing(start):
    manager = make_manager(start, health_address="127.0.0.1:0")
    clock = FakeClock()
    manager.cache = Cache(None, clock, make_source=lambda kind, namespace: manager.source)
    manager.cache.informer(CoreNode)
    running = start(manager)
    eventually(lambda: hasattr(manager, "health_server"))
    url = f"http://127.0.0.1:{manager.health_server.port}/readyz/informers"
    eventually(lambda: get(url)[0] == 200)
    clock.step(manager.options.cache_max_silence + 1)
    assert get(url)[0] == 500
    manager.source.bookmark()
    eventually(lambda: get(url)[0] == 200)
    running.end()


def test_standard_metrics_are_exported_before_the_first_reconcile(start):
    manager = make_manager(start, metrics_address="127.0.0.1:0")

    class Nothing:
        def reconcile(self, request):
            return Result()

    ControllerBuilder(manager, "zero").for_(CoreNode).complete(Nothing())
    start(manager)
    eventually(lambda: hasattr(manager, "metrics_server"))
    _, body = get(f"http://127.0.0.1:{manager.metrics_server.port}/metrics")
    for line in (
        'controller_runtime_reconcile_total{controller="zero",result="success"} 0.0',
        'controller_runtime_reconcile_errors_total{controller="zero"} 0.0',
        'controller_runtime_max_concurrent_reconciles{controller="zero"} 1.0',
        'workqueue_depth{controller="zero",name="zero",priority="0"} 0.0',
        "process_resident_memory_bytes ",
        'workqueue_unfinished_work_seconds{controller="zero",name="zero"} 0.0',
    ):
        assert line in body


def test_threads_are_named_and_end_with_the_manager(start):
    before = set(threading.enumerate())
    manager = make_manager(start, health_address="127.0.0.1:0", metrics_address="127.0.0.1:0")

    class Nothing:
        def reconcile(self, request):
            return Result()

    ControllerBuilder(manager, "some").for_(CoreNode).with_options(workers=3).complete(Nothing())
    running = start(manager)
    eventually(lambda: any(t.name.startswith("some/worker") for t in threading.enumerate()))
    get(f"http://127.0.0.1:{manager.health_server.port}/healthz")
    names = {thread.name for thread in set(threading.enumerate()) - before}
    assert {"informer/nodes", "recorder/recorder", "leader/some", "some/worker-0", "server/HttpServer"} <= names
    running.end()
    eventually(lambda: not [t for t in set(threading.enumerate()) - before if "process_request" not in t.name])
