"""Tests the runtime against an API server that is overloaded, failing or unreachable."""

import threading

import pytest
import structlog
from runtime_helpers import eventually

from homelab_api.core import CoreNode, Job
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    Client,
    ConflictError,
    ControllerBuilder,
    LeaderElectionOptions,
    LeadershipLost,
    MergePatch,
    NotFoundError,
    Result,
    StopSignal,
    SystemClock,
    TransportError,
    load_config,
)
from homelab_autoscaler.runtime.cache import Cache, ReflectorOptions
from homelab_autoscaler.runtime.client import RetryPolicy, Transport
from kube_sandbox.apiserver import Fault
from kube_sandbox.testing import running_api_server

FAST_RETRY = RetryPolicy(base=0.01, cap=0.02)


@pytest.fixture
def client(embedded):
    client = Client(load_config(str(embedded.kubeconfig)), SystemClock(), retry=FAST_RETRY)
    yield client
    client.close()


@pytest.fixture
def captured_logs():
    with structlog.testing.capture_logs() as logs:
        yield logs


def node(name, **labels):
    return CoreNode(metadata=ObjectMeta(name=name, labels=labels))


def server_versions(embedded):
    """Return the resourceVersion of each Node on the server, by name."""
    items = embedded.client().list("/api/v1/nodes")["items"]
    return {item["metadata"]["name"]: item["metadata"]["resourceVersion"] for item in items}


class NodeCache:
    """A running cache of Nodes."""

    def __init__(self, embedded, **options):
        self.config = load_config(str(embedded.kubeconfig))
        self.transport = Transport(self.config, SystemClock())
        self.errors = []
        self.cache = Cache(
            self.transport, SystemClock(), on_error=lambda kind, error: self.errors.append(error), **options
        )
        self.informer = self.cache.informer(CoreNode)
        self.events = []
        self.informer.add_handler(self.events.append)
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.cache.run, args=(self.stop,))
        self.thread.start()

    def state(self):
        return {obj.name: obj.metadata.resource_version for obj in self.informer.lister.list()}

    def end(self):
        self.stop.set()
        self.thread.join(10)
        assert not self.thread.is_alive()
        self.transport.close()


@pytest.fixture
def start_cache(embedded, captured_logs):
    caches = []

    def make(**options):
        caches.append(NodeCache(embedded, **options))
        return caches[-1]

    yield make
    for cache in caches:
        cache.end()


@pytest.mark.parametrize(
    "fault",
    [
        Fault(kind="watch-cut", resource="nodes", events=2),
        Fault(kind="watch-expired", resource="nodes", events=2, count=2),
        Fault(kind="duplicate-event", resource="nodes"),
        Fault(kind="delay-event", resource="nodes", seconds=0.02),
        Fault(kind="error", resource="nodes", verb="watch", code=500, count=1),
        Fault(kind="too-many-requests", resource="nodes", verb="watch", count=1),
        Fault(kind="reset", resource="nodes", verb="watch", count=1),
        Fault(kind="error", resource="nodes", verb="list", code=503, count=1),
        Fault(kind="stale-read", resource="nodes", verb="list", revisions=3),
    ],
    ids=lambda fault: f"{fault.kind}-{fault.verb}",
)
@pytest.mark.matrix
def test_cache_converges_despite_list_and_watch_faults(embedded, client, start_cache, fault):
    for number in range(4):
        client.create(node(f"before{number}"))
    embedded.add_fault(fault)
    node_cache = start_cache(options=ReflectorOptions(streaming_list=fault.verb != "list"))
    if fault.verb == "list":
        eventually(node_cache.informer.has_synced)
        embedded.clear_faults()
    for number in range(8):
        client.create(node(f"n{number}"))
        client.patch(CoreNode, f"n{number}", None, MergePatch({"metadata": {"labels": {"turn": "two"}}}))
    client.delete(CoreNode, "n3")
    eventually(lambda: node_cache.state() == server_versions(embedded), 20, what="cache equals server")
    eventually(lambda: node_cache.informer.pending == 0)


def test_stalled_watch_is_detected_and_reopened(embedded, client, start_cache):
    node_cache = start_cache(inactivity=0.3)
    eventually(node_cache.informer.has_synced)
    embedded.add_fault(Fault(kind="watch-stall", resource="nodes", seconds=30, count=1))
    client.create(node("unseen"))
    eventually(lambda: "unseen" in node_cache.state(), 20)


@pytest.mark.exhaustive
def test_cache_is_replaced_when_the_server_restarts_empty(captured_logs):
    with running_api_server() as first:
        port = int(first.url.rsplit(":", 1)[1])
        client = Client(load_config(str(first.kubeconfig)), SystemClock(), retry=FAST_RETRY)
        for number in range(5):
            client.create(node(f"old{number}"))
        node_cache = NodeCache(first, options=ReflectorOptions(watch_timeout=3))
        eventually(lambda: len(node_cache.state()) == 5)
    try:
        with running_api_server(port=port):
            client.create(node("new"))
            eventually(lambda: set(node_cache.state()) == {"new"}, 30, what="the cache matching the new server")
            assert node_cache.informer.store.rewinds == 1
    finally:
        node_cache.end()
        client.close()


def fault_on(verb, kind, **more):
    return Fault(kind=kind, verb=verb, resource="nodes", count=1, **more)


@pytest.mark.parametrize("kind", ["drop-reply", "reset"])
def test_create_without_response_raises_and_a_read_shows_the_outcome(embedded, client, kind):
    embedded.add_fault(fault_on("create", kind))
    with pytest.raises(TransportError) as caught:
        client.create(node("n1"))
    assert caught.value.sent
    if kind == "drop-reply":
        assert client.get(CoreNode, "n1").name == "n1"
        with pytest.raises(AlreadyExistsError):
            client.create(node("n1"))
    else:
        with pytest.raises(NotFoundError):
            client.get(CoreNode, "n1")
        client.create(node("n1"))
    creates = [write for write in embedded.writes() if "n1" in str(write) and "create" in str(write).lower()]
    assert len(creates) == 1


@pytest.mark.parametrize("kind", ["drop-reply", "reset"])
def test_merge_patch_without_response_is_retried(embedded, client, kind):
    client.create(node("n1"))
    embedded.add_fault(fault_on("patch", kind))
    patched = client.patch(CoreNode, "n1", None, MergePatch({"metadata": {"labels": {"a": "b"}}}))
    assert patched.metadata.labels["a"] == "b"


def test_versioned_patch_with_lost_response_conflicts_on_retry(embedded, client):
    created = client.create(node("n1"))
    embedded.add_fault(fault_on("patch", "drop-reply"))
    body = {"metadata": {"resourceVersion": created.metadata.resource_version, "labels": {"a": "b"}}}
    with pytest.raises(ConflictError):
        client.patch(CoreNode, "n1", None, MergePatch(body))
    assert client.get(CoreNode, "n1").metadata.labels["a"] == "b"


def test_delete_with_lost_response_raises_not_found_on_retry(embedded, client):
    client.create(node("n1"))
    embedded.add_fault(fault_on("delete", "drop-reply"))
    with pytest.raises(NotFoundError):
        client.delete(CoreNode, "n1")


@pytest.mark.exhaustive
def test_all_creates_succeed_when_half_of_the_requests_get_429(embedded, captured_logs):
    client = Client(load_config(str(embedded.kubeconfig)), SystemClock(), retry=RetryPolicy(attempts=20))
    embedded.add_fault(Fault(kind="too-many-requests", resource="nodes", verb="create", probability=0.5, retry_after=0))
    for number in range(20):
        client.create(node(f"n{number}"))
    assert len(server_versions(embedded)) == 20
    client.close()


class LabelNodes:
    """Labels each Node and records the requests."""

    def __init__(self, manager):
        self.manager = manager
        self.nodes = manager.cache.lister(CoreNode)
        self.requests = []

    def reconcile(self, request):
        self.requests.append(request)
        found = self.nodes.get(request.name)
        if found is not None and "seen" not in found.metadata.labels:
            body = {"metadata": {"resourceVersion": found.metadata.resource_version, "labels": {"seen": "yes"}}}
            self.manager.client.patch(CoreNode, found.name, None, MergePatch(body))
        return Result()


def node_labeler(manager_for, embedded, **options):
    running = manager_for(load_config(str(embedded.kubeconfig)), **options)
    running.manager.cache.informer(CoreNode)
    running.label = LabelNodes(running.manager)
    ControllerBuilder(running.manager, "label").for_(CoreNode).with_options(workers=3).complete(running.label)
    return running


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "fault",
    [
        Fault(kind="conflict", resource="nodes", verb="patch", probability=0.5, count=20),
        Fault(kind="error", code=500, resource="nodes", verb="patch", probability=0.5, count=10),
        Fault(kind="drop-reply", resource="nodes", verb="patch", probability=0.5, count=10),
        Fault(kind="reset", resource="nodes", verb="patch", probability=0.5, count=10),
        Fault(kind="delay-event", resource="nodes", seconds=0.05, count=20),
        Fault(kind="watch-cut", resource="nodes", events=3),
    ],
    ids=lambda fault: fault.kind,
)
def test_controller_converges_despite_patch_and_watch_faults(embedded, client, manager_for, captured_logs, fault):
    embedded.add_fault(fault)
    running = node_labeler(manager_for, embedded).start()
    for number in range(12):
        client.create(node(f"n{number}"))
    eventually(
        lambda: sum("seen" in n.metadata.labels for n in client.list(CoreNode).items) == 12, 40, what="12 labels"
    )
    assert running.end() is None


def test_reconcile_waits_until_the_cache_has_the_previous_write(embedded, client, manager_for, captured_logs):
    """Watch events are delayed, so without the consistency gate each requeue would repeat the write."""
    running = manager_for(load_config(str(embedded.kubeconfig)))
    manager = running.manager
    manager.cache.informer(CoreNode)
    lister = manager.cache.lister(CoreNode)
    writes = []

    class Count:
        def reconcile(self, request):
            found = lister.get(request.name)
            if found is not None and found.metadata.labels.get("count") is None:
                writes.append(request)
                manager.client.patch(
                    CoreNode, found.name, None, MergePatch({"metadata": {"labels": {"count": str(len(writes))}}})
                )
            return Result(requeue_after=0.02)

    ControllerBuilder(manager, "count").for_(CoreNode).complete(Count())
    embedded.add_fault(Fault(kind="delay-event", resource="nodes", seconds=0.2))
    client.create(node("n1"))
    running.start()
    eventually(lambda: (found := lister.get("n1")) and found.metadata.labels.get("count"), 20)
    assert len(writes) == 1
    skips = manager.metrics.registry.get_sample_value(
        "controller_runtime_reconcile_stale_cache_skips_total", {"controller": "count"}
    )
    assert skips > 0


def leader_candidate(manager_for, embedded, lease=60, **options):
    election = LeaderElectionOptions(
        name="lock", namespace="default", lease_duration=lease, renew_deadline=lease - 1, retry_period=0.1
    )
    return node_labeler(manager_for, embedded, leader_election=election, **options)


@pytest.mark.slow
def test_leader_that_cannot_renew_stops_and_rejects_writes(embedded, client, manager_for, captured_logs):
    leader = leader_candidate(manager_for, embedded, lease=4).start()
    eventually(leader.manager.leadership.is_leader)
    embedded.add_fault(Fault(kind="error", code=503, resource="*leases", verb="patch"))
    embedded.add_fault(Fault(kind="error", code=503, resource="*leases", verb="get"))
    leader.thread.join(20)
    assert isinstance(leader.error, LeadershipLost)
    embedded.clear_faults()
    with pytest.raises(LeadershipLost):
        leader.manager.client.create(node("too-late"))
    assert "too-late" not in server_versions(embedded)
    successor = leader_candidate(manager_for, embedded).start()
    eventually(successor.manager.leadership.is_leader, 20)
    assert successor.manager.leadership.transitions == 1
    for group in (leader.manager._leaders, leader.manager._caches, leader.manager._recorders):
        group.request_stop()


def test_leader_survives_a_short_lease_outage(embedded, client, manager_for, captured_logs):
    leader = leader_candidate(manager_for, embedded).start()
    eventually(leader.manager.leadership.is_leader)
    embedded.add_fault(Fault(kind="error", code=503, resource="*leases", count=3))
    client.create(node("n1"))
    eventually(lambda: "seen" in client.get(CoreNode, "n1").metadata.labels)
    assert leader.manager.leadership.is_leader()
    assert leader.end() is None


def test_namespaced_informer_ignores_other_namespaces(embedded, client, start_cache):
    node_cache = start_cache()
    informer = node_cache.cache.informer(Job, namespace="default")
    eventually(informer.has_synced)
    body = {"metadata": {"name": "j"}, "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [
        {"name": "c", "image": "i"}]}}}}  # fmt: skip
    for namespace in ("kube-system", "default"):
        client.create_json(Job, {**body, "apiVersion": "batch/v1", "kind": "Job"}, namespace)
    eventually(lambda: informer.lister.get("j", "default"))
    assert informer.lister.get("j", "kube-system") is None


@pytest.mark.slow
def test_lease_is_renewed_while_other_requests_are_blocked(embedded, manager_for, captured_logs, monkeypatch):
    leader = leader_candidate(manager_for, embedded).start()
    eventually(leader.manager.leadership.is_leader)
    transport = leader.manager.client.transport
    unblock = threading.Event()
    send = transport.request
    monkeypatch.setattr(transport, "request", lambda *args, **kwargs: unblock.wait(60) and send(*args, **kwargs))
    readers = [threading.Thread(target=leader.manager.client.list, args=(CoreNode,)) for _ in range(8)]
    for thread in readers:
        thread.start()
    try:
        renewals = len(lease_writes(embedded))
        eventually(lambda: len(lease_writes(embedded)) >= renewals + 10)
        assert leader.manager.leadership.is_leader()
    finally:
        unblock.set()
        for thread in readers:
            thread.join(20)


def lease_writes(embedded):
    return [write for write in embedded.writes() if write.resource.endswith("leases")]
