"""Tests that a reconcile waits until the cache contains the writes of the previous one."""

import threading

import pytest
from runtime_helpers import FakeClock, FakeSource, eventually

from homelab_api.core import CoreNode, Job, Pod
from homelab_autoscaler.runtime import Cache, Request, Result, StopSignal
from homelab_autoscaler.runtime.cache import ReflectorOptions, WatchEvent
from homelab_autoscaler.runtime.client import Write
from homelab_autoscaler.runtime.controller import ConsistencyGate, ControllerRunner, report_writes_to_gates
from homelab_autoscaler.runtime.controller.controller import ControllerSpec
from homelab_autoscaler.runtime.errors import GoneError
from homelab_autoscaler.runtime.metrics import Metrics

OWNER = Request("", "n1")
OTHER = Request("", "n2")


class Harness:
    def __init__(self):
        self.clock = FakeClock()
        self.nodes = FakeSource(CoreNode.resource)
        self.jobs = FakeSource(Job.resource)
        sources = {CoreNode: self.nodes, Job: self.jobs}
        self.cache = Cache(
            None,
            self.clock,
            options=ReflectorOptions(streaming_list=False),
            make_source=lambda kind, namespace: sources[kind],
        )
        self.cache.informer(CoreNode)
        self.cache.informer(Job)
        self.node = self.nodes.add({"metadata": {"name": "n1", "uid": "u1"}})
        self.gate = ConsistencyGate(self.cache, CoreNode)
        self.stop = StopSignal()
        self.thread = threading.Thread(target=self.cache.run, args=(self.stop,))
        self.thread.start()
        assert self.cache.wait_for_sync(self.stop, 5)
        self.nodes.wait_for_watch()
        self.jobs.wait_for_watch()

    def wrote_job(self, version, **more):
        self.gate.record_write(OWNER, Write(Job, "ns", "j", "ju", str(version), **more))

    def end(self):
        self.stop.set()
        self.thread.join(10)


@pytest.fixture
def world():
    world = Harness()
    yield world
    world.end()


def job(name="j", **metadata):
    return {"metadata": {"name": name, "namespace": "ns", **metadata}}


def test_gate_is_open_without_writes(world):
    assert world.gate.is_open_for(OWNER)


def test_gate_is_closed_until_the_cache_has_the_write(world):
    world.jobs.hold()
    written = world.jobs.add(job())
    world.wrote_job(written["metadata"]["resourceVersion"])
    assert not world.gate.is_open_for(OWNER)
    assert world.gate.is_open_for(OTHER)
    world.jobs.release()
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_bookmark_opens_the_gate(world):
    version = int(world.jobs.bump_version())
    world.wrote_job(version)
    assert not world.gate.is_open_for(OWNER)
    world.jobs.bookmark()
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_recreating_the_object_drops_its_pending_writes(world):
    world.wrote_job(99)
    assert not world.gate.is_open_for(OWNER)
    world.nodes.add({"metadata": {"name": "n1", "uid": "u2"}})
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_deleting_the_object_drops_its_pending_writes(world):
    world.wrote_job(99)
    world.nodes.remove(None, "n1")
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_non_numeric_version_does_not_close_the_gate(world):
    world.wrote_job("not-a-number")
    assert world.gate.is_open_for(OWNER)


def test_write_already_in_the_cache_is_not_recorded(world):
    version = int(world.jobs.add(job())["metadata"]["resourceVersion"])
    eventually(lambda: world.cache.require_informer(Job).store.version == str(version))
    world.wrote_job(version)
    assert world.gate.pending_count == 0
    assert world.gate.is_open_for(OWNER)


def test_writes_for_deleted_objects_are_not_recorded(world):
    for number in range(1000):
        world.gate.record_write(Request("", f"gone-{number}"), Write(Job, "ns", "j", "ju", "99"))
    assert world.gate.pending_count == 0


def test_write_after_the_objects_deletion_drops_its_record(world):
    world.wrote_job(99)
    assert world.gate.pending_count == 1
    world.nodes.remove(None, "n1")
    eventually(lambda: world.cache.require_informer(CoreNode).store.get("n1") is None)
    world.wrote_job(100)
    assert world.gate.pending_count == 0


def test_write_to_an_uncached_kind_does_not_close_the_gate(world):
    world.gate.record_write(OWNER, Write(Pod, "ns", "p", "u", "99"))
    assert world.gate.is_open_for(OWNER)


def test_delete_closes_the_gate_until_the_cache_drops_the_object(world):
    written = world.jobs.add(job(uid="ju"))
    eventually(lambda: world.cache.lister(Job).get("j", "ns"))
    assert written["metadata"]["uid"] == "ju"
    world.jobs.hold()
    world.jobs.remove("ns", "j")
    world.wrote_job("", deleted=True)
    assert not world.gate.is_open_for(OWNER)
    world.jobs.release()
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_delete_is_observed_when_another_uid_has_the_name(world):
    world.jobs.add(job(uid="ju"))
    eventually(lambda: world.cache.lister(Job).get("j", "ns"))
    world.wrote_job("", deleted=True)
    assert not world.gate.is_open_for(OWNER)
    world.jobs.add(job(uid="another"))
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_gate_opens_after_the_server_is_restored_from_a_backup(world):
    world.wrote_job(10_000)
    assert not world.gate.is_open_for(OWNER)
    world.jobs.rewind(2)
    world.jobs.list_errors.append(GoneError("gone", status=410))
    world.jobs.emit(WatchEvent("ERROR", {"code": 410, "reason": "Expired"}))
    for _ in range(500):
        if world.gate.is_open_for(OWNER):
            break
        world.clock.step(30)
        threading.Event().wait(0.02)
    assert world.gate.is_open_for(OWNER)


def test_gate_waits_for_the_newest_of_several_writes(world):
    version = int(world.jobs.bump_version())
    world.wrote_job(version)
    world.wrote_job(version - 5)
    assert not world.gate.is_open_for(OWNER)
    world.jobs.bookmark()
    eventually(lambda: world.gate.is_open_for(OWNER))


def test_reconcile_on_a_stale_cache_is_delayed_and_counted(world):
    """Without the gate, a second reconcile on the stale cache would create a second Job."""
    observers = []

    class Api:
        def on_write(self, observer):
            observers.append(observer)

    report_writes_to_gates(Api())
    created = []

    class CreateOne:
        def reconcile(self, request):
            if not world.cache.lister(Job).list("ns"):
                stored = world.jobs.add(job(f"j{len(created)}"))
                created.append(stored)
                observers[0](Write(Job, "ns", "j", "u", stored["metadata"]["resourceVersion"]))
            return Result()

    metrics = Metrics()
    engine = ControllerRunner(ControllerSpec("once"), CreateOne(), world.clock, world.cache, metrics, gate=world.gate)
    world.jobs.hold()

    def process_once():
        engine.queue.add(OWNER)
        request, priority = engine.queue.get()
        engine.process(request, priority)
        engine.queue.done(request)

    for _ in range(5):
        process_once()
    assert len(created) == 1
    skips = "controller_runtime_reconcile_stale_cache_skips_total"
    assert metrics.registry.get_sample_value(skips, {"controller": "once"}) == 4
    assert engine.queue.delayed() == {OWNER: pytest.approx(0.1)}
    world.jobs.release()
    eventually(lambda: world.gate.is_open_for(OWNER))
    process_once()
    assert len(created) == 1
