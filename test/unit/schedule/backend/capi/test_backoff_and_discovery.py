"""Tests for the Cluster API backend's retry backoff and its cached API discovery."""

from datetime import timedelta

import orjson
import pytest

from homelab_api.fivespot.v1beta1 import MachineReason, ScheduledMachine
from homelab_autoscaler.runtime.client.transport import Reply
from homelab_autoscaler.runtime.errors import BadRequestError, KindNotServedError, NotFoundError, UnavailableError
from homelab_autoscaler.schedule.backend.capi.create import CreationBackoff
from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery


def scheduled_machine(generation=1, uid="sm"):
    metadata = {"name": "web", "uid": uid, "generation": generation}
    return ScheduledMachine.from_json({"metadata": metadata, "spec": {"schedule": {}}})


def fail_and_get_delay(backoff, machine, now):
    return (backoff.record_failure(machine, MachineReason.FOREIGN_OBJECT, "taken", now).retry_at - now).total_seconds()


def test_backoff_doubles_from_ten_seconds_to_five_minutes(clock):
    backoff = CreationBackoff()
    delays = [fail_and_get_delay(backoff, scheduled_machine(), clock.now()) for _ in range(7)]
    assert delays == [10, 20, 40, 80, 160, 300, 300]


def test_backoff_resets_on_new_generation_new_uid_or_success(clock):
    backoff, now = CreationBackoff(), clock.now()
    for _ in range(3):
        fail_and_get_delay(backoff, scheduled_machine(), now)
    assert backoff.pending_failure(scheduled_machine(), now + timedelta(seconds=39))
    assert not backoff.pending_failure(scheduled_machine(), now + timedelta(seconds=40))
    assert not backoff.pending_failure(scheduled_machine(generation=2), now)
    assert not backoff.pending_failure(scheduled_machine(uid="other"), now)
    assert fail_and_get_delay(backoff, scheduled_machine(generation=2), now) == 10
    backoff.forget(scheduled_machine())
    assert not backoff.pending_failure(scheduled_machine(generation=2), now)


def test_clock_moving_backwards_does_not_extend_backoff(clock):
    backoff = CreationBackoff()
    fail_and_get_delay(backoff, scheduled_machine(), clock.now())
    assert not backoff.pending_failure(scheduled_machine(), clock.now() - timedelta(hours=1))


def test_retry_delay_stays_at_five_minutes_after_many_failures(clock):
    backoff, now = CreationBackoff(), clock.now()
    assert [fail_and_get_delay(backoff, scheduled_machine(), now) for _ in range(100)][-1] == 300
    waiting = [
        bool(backoff.pending_failure(scheduled_machine(), now + timedelta(seconds=later)))
        for later in (-1, 0, 299, 300, 301)
    ]
    assert waiting == [False, True, True, False, False]


GROUP = "infrastructure.cluster.x-k8s.io"


class FakeDiscoveryServer:
    """A fake API server that serves discovery documents and objects of the given kinds."""

    def __init__(self, **versions):
        self.versions = versions
        self.requests = []
        self.transport = self
        self.status = 200

    def request(self, method, target, **_):
        self.requests.append(target)
        if self.status != 200:
            return Reply(self.status, {}, b"")
        version = target.removeprefix(f"/apis/{GROUP}").strip("/")
        if not self.versions or (version and version not in self.versions):
            return Reply(404, {}, b"{}")
        if not version:
            return Reply(200, {}, orjson.dumps({"versions": [{"version": name} for name in self.versions]}))
        resources = [
            {"name": plural, "kind": kind, "namespaced": True} for kind, plural in self.versions[version].items()
        ]
        resources += [{**entry, "name": f"{entry['name']}/status"} for entry in resources]
        return Reply(200, {}, orjson.dumps({"resources": resources}))

    def get(self, kind, name, namespace):
        if self.versions.get(kind.resource.version, {}).get(kind.resource.kind) != kind.resource.plural:
            raise KindNotServedError("no such kind", status=404)
        if name == "none":
            raise NotFoundError("not there", status=404)
        return kind.from_json({"metadata": {"name": name, "namespace": namespace}})


def test_discovery_finds_plural_and_falls_back_to_served_version(clock):
    discovery = KindDiscovery(
        FakeDiscoveryServer(v1beta2={"Chassis": "chassis"}, v1beta1={"Chassis": "chassis", "Old": "olden"}), clock
    )
    assert discovery.find(GROUP, "Chassis", "v1beta1").resource.api_version == f"{GROUP}/v1beta1"
    assert discovery.find(GROUP, "Chassis", "v1alpha4").resource.api_version == f"{GROUP}/v1beta2"
    assert discovery.find(GROUP, "Old").resource.plural == "olden"
    assert discovery.versions(GROUP, "Chassis") == ("v1beta2", "v1beta1")
    assert discovery.find(GROUP, "New") is None


def test_discovery_is_cached_for_ten_minutes_and_misses_for_five_seconds(clock):
    server = FakeDiscoveryServer(v1beta1={"Chassis": "chassis"})
    discovery = KindDiscovery(server, clock)
    for _ in range(3):
        discovery.find(GROUP, "Chassis")
    assert len(server.requests) == 2
    server.versions["v1beta1"]["New"] = "news"
    clock.step(4)
    assert discovery.find(GROUP, "New") is None
    clock.step(1)
    assert discovery.find(GROUP, "New").resource.plural == "news"
    request_count = len(server.requests)
    clock.step(599)
    discovery.find(GROUP, "Chassis")
    assert len(server.requests) == request_count
    clock.step(1)
    discovery.find(GROUP, "Chassis")
    assert len(server.requests) == request_count + 2


def test_read_follows_kind_to_new_api_version(clock):
    server = FakeDiscoveryServer(v1beta1={"Chassis": "chassis"})
    discovery = KindDiscovery(server, clock)
    old = discovery.find(GROUP, "Chassis")
    server.versions = {"v1beta2": {"Chassis": "chassis"}}
    assert discovery.get_object(old, "web", "lab").resource.version == "v1beta2"
    assert discovery.get_object(discovery.find(GROUP, "Chassis"), "none", "lab") is None
    server.versions = {}
    assert discovery.get_object(old, "web", "lab") is None


@pytest.mark.parametrize(("status", "error"), [(400, BadRequestError), (503, UnavailableError)])
def test_discovery_error_is_raised_instead_of_reporting_missing_kind(clock, status, error):
    server = FakeDiscoveryServer(v1beta1={"Chassis": "chassis"})
    server.status = status
    with pytest.raises(error):
        KindDiscovery(server, clock).find(GROUP, "Chassis")
