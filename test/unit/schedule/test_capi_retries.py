"""How far attempts are apart that a person has to help with, and how kinds are asked for."""

from datetime import timedelta

import orjson
import pytest

from homelab_api.fivespot.v1alpha1 import MachineReason, ScheduledMachine
from homelab_autoscaler.runtime.client.transport import Reply
from homelab_autoscaler.runtime.errors import BadRequestError, KindNotServedError, NotFoundError, UnavailableError
from homelab_autoscaler.schedule.backend.capi.create import CreationBackoff
from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery


def scheduled(generation=1, uid="sm"):
    metadata = {"name": "web", "uid": uid, "generation": generation}
    return ScheduledMachine.from_json({"metadata": metadata, "spec": {"schedule": {}}})


def fail(retries, machine, now):
    return (retries.record_failure(machine, MachineReason.FOREIGN_OBJECT, "taken", now).retry_at - now).total_seconds()


@pytest.mark.requirement("SCHEDULE-57")
def test_attempts_are_ten_seconds_apart_then_twice_as_much_each_time_up_to_five_minutes(clock):
    retries = CreationBackoff()
    assert [fail(retries, scheduled(), clock.now()) for _ in range(7)] == [10, 20, 40, 80, 160, 300, 300]


@pytest.mark.requirement("SCHEDULE-57")
def test_a_new_spec_another_object_and_a_success_are_tried_at_once(clock):
    retries, now = CreationBackoff(), clock.now()
    for _ in range(3):
        fail(retries, scheduled(), now)
    assert retries.pending_failure(scheduled(), now + timedelta(seconds=39))
    assert not retries.pending_failure(scheduled(), now + timedelta(seconds=40))
    assert not retries.pending_failure(scheduled(generation=2), now)
    assert not retries.pending_failure(scheduled(uid="other"), now)
    assert fail(retries, scheduled(generation=2), now) == 10
    retries.forget(scheduled())
    assert not retries.pending_failure(scheduled(generation=2), now)


def test_a_clock_that_is_put_back_makes_no_rest_longer(clock):
    retries = CreationBackoff()
    fail(retries, scheduled(), clock.now())
    assert not retries.pending_failure(scheduled(), clock.now() - timedelta(hours=1))


def test_retry_delay_stays_at_five_minutes_after_many_failures(clock):
    retries, now = CreationBackoff(), clock.now()
    assert [fail(retries, scheduled(), now) for _ in range(100)][-1] == 300
    waiting = [
        bool(retries.pending_failure(scheduled(), now + timedelta(seconds=later))) for later in (-1, 0, 299, 300, 301)
    ]
    assert waiting == [False, True, True, False, False]


GROUP = "infrastructure.cluster.x-k8s.io"


class Server:
    """Serves discovery documents, and objects of kinds that it has."""

    def __init__(self, **versions):
        self.versions = versions
        self.asked = []
        self.transport = self
        self.status = 200

    def request(self, method, target):
        self.asked.append(target)
        if self.status != 200:
            return Reply(self.status, {}, b"")
        version = target.removeprefix(f"/apis/{GROUP}").strip("/")
        if not self.versions or (version and version not in self.versions):
            return Reply(404, {}, b"{}")
        if not version:
            return Reply(200, {}, orjson.dumps({"versions": [{"version": name} for name in self.versions]}))
        found = [{"name": plural, "kind": kind, "namespaced": True} for kind, plural in self.versions[version].items()]
        found += [{**entry, "name": f"{entry['name']}/status"} for entry in found]
        return Reply(200, {}, orjson.dumps({"resources": found}))

    def get(self, kind, name, namespace):
        if self.versions.get(kind.resource.version, {}).get(kind.resource.kind) != kind.resource.plural:
            raise KindNotServedError("no such kind", status=404)
        if name == "none":
            raise NotFoundError("not there", status=404)
        return kind.from_json({"metadata": {"name": name, "namespace": namespace}})


@pytest.mark.requirement("SCHEDULE-56")
def test_a_plural_is_what_the_server_says_and_another_version_serves_where_the_asked_one_does_not(clock):
    kinds = KindDiscovery(Server(v1beta2={"Chassis": "chassis"}, v1beta1={"Chassis": "chassis", "Old": "olden"}), clock)
    assert kinds.find(GROUP, "Chassis", "v1beta1").resource.api_version == f"{GROUP}/v1beta1"
    assert kinds.find(GROUP, "Chassis", "v1alpha4").resource.api_version == f"{GROUP}/v1beta2"
    assert kinds.find(GROUP, "Old").resource.plural == "olden"
    assert kinds.versions(GROUP, "Chassis") == ("v1beta2", "v1beta1")
    assert kinds.find(GROUP, "New") is None


def test_the_server_is_asked_once_in_ten_minutes_and_soon_again_for_what_was_missing(clock):
    server = Server(v1beta1={"Chassis": "chassis"})
    kinds = KindDiscovery(server, clock)
    for _ in range(3):
        kinds.find(GROUP, "Chassis")
    assert len(server.asked) == 2
    server.versions["v1beta1"]["New"] = "news"
    clock.step(4)
    assert kinds.find(GROUP, "New") is None
    clock.step(1)
    assert kinds.find(GROUP, "New").resource.plural == "news"
    asked = len(server.asked)
    clock.step(599)
    kinds.find(GROUP, "Chassis")
    assert len(server.asked) == asked
    clock.step(1)
    kinds.find(GROUP, "Chassis")
    assert len(server.asked) == asked + 2


def test_an_object_is_found_in_the_version_that_its_kind_has_moved_to(clock):
    server = Server(v1beta1={"Chassis": "chassis"})
    kinds = KindDiscovery(server, clock)
    old = kinds.find(GROUP, "Chassis")
    server.versions = {"v1beta2": {"Chassis": "chassis"}}
    assert kinds.get_object(old, "web", "lab").resource.version == "v1beta2"
    assert kinds.get_object(kinds.find(GROUP, "Chassis"), "none", "lab") is None
    server.versions = {}
    assert kinds.get_object(old, "web", "lab") is None


@pytest.mark.parametrize(("status", "error"), [(400, BadRequestError), (503, UnavailableError)])
def test_a_server_that_does_not_say_is_no_server_without_the_kind(clock, status, error):
    server = Server(v1beta1={"Chassis": "chassis"})
    server.status = status
    with pytest.raises(error):
        KindDiscovery(server, clock).find(GROUP, "Chassis")
