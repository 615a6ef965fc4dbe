"""When a missing kubelet heartbeat counts as evidence that a machine is off."""

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError


class FakeLeaseClient:
    """A fake client for the Node's Lease that counts reads. Set `version` to None to delete the Lease."""

    def __init__(self):
        self.version = "1"
        self.uid = "u"
        self.reads = 0
        self.error = None

    def get(self, kind, name, namespace):
        assert (kind, name, namespace) == (Lease, "node-worker-01", "kube-node-lease")
        self.reads += 1
        if self.error:
            raise self.error
        if self.version is None:
            raise NotFoundError("no such Lease", status=404)
        metadata = {"name": name, "namespace": namespace, "uid": self.uid, "resourceVersion": self.version}
        return Lease.from_json({"metadata": metadata})


@pytest.fixture
def leases():
    return FakeLeaseClient()


@pytest.fixture
def heartbeat(leases, clock):
    return HeartbeatTracker(leases, clock, 40)


def test_node_status_unknown_counts_as_stopped_without_reading_lease(make, heartbeat, leases):
    assert heartbeat.read(make.node("Unknown", "NodeStatusUnknown")) is Heartbeat.STOPPED
    assert leases.reads == 0


@pytest.mark.parametrize(("status", "reason"), [("False", "KubeletNotReady"), ("Unknown", "NodeStatusNeverUpdated")])
def test_not_ready_node_does_not_count_as_stopped(make, heartbeat, status, reason):
    assert heartbeat.read(make.node(status, reason)) is Heartbeat.UNKNOWN


def test_heartbeat_stops_after_forty_seconds_of_unchanged_lease(make, heartbeat, clock):
    node = make.node("False")
    assert heartbeat.read(node) is Heartbeat.UNKNOWN
    clock.step(39.9)
    assert heartbeat.read(node) is Heartbeat.UNKNOWN
    clock.step(0.1)
    assert heartbeat.read(node) is Heartbeat.STOPPED


def test_renewed_lease_counts_as_alive_for_forty_seconds(make, heartbeat, leases, clock):
    node = make.node("False")
    heartbeat.read(node)
    clock.step(60)
    leases.version = "2"
    assert heartbeat.read(node) is Heartbeat.ALIVE
    clock.step(39)
    assert heartbeat.read(node) is Heartbeat.ALIVE
    clock.step(1)
    assert heartbeat.read(node) is Heartbeat.STOPPED


def test_recreated_lease_counts_as_heartbeat(make, heartbeat, leases, clock):
    node = make.node("False")
    heartbeat.read(node)
    clock.step(60)
    leases.uid = "another"
    assert heartbeat.read(node) is Heartbeat.ALIVE


def test_forget_discards_earlier_observations(make, heartbeat, clock):
    node = make.node("False")
    heartbeat.read(node)
    heartbeat.forget(node.name)
    clock.step(60)
    assert heartbeat.read(node) is Heartbeat.UNKNOWN


def test_absent_node_or_lease_is_reported_as_missing(make, heartbeat, leases):
    assert heartbeat.read(None) is Heartbeat.NOT_FOUND
    leases.version = None
    assert heartbeat.read(make.node("False")) is Heartbeat.NOT_FOUND


def test_lease_missing_for_forty_seconds_counts_as_stopped(make, heartbeat, leases, clock):
    node = make.node("False")
    leases.version = None
    assert heartbeat.read(node) is Heartbeat.NOT_FOUND
    clock.step(39)
    assert heartbeat.read(node) is Heartbeat.NOT_FOUND
    clock.step(1)
    assert heartbeat.read(node) is Heartbeat.STOPPED
    leases.version = "7"
    assert heartbeat.read(node) is Heartbeat.ALIVE


def test_renewal_after_node_status_unknown_counts_as_alive(make, heartbeat, leases, clock):
    unknown_node = make.node("Unknown", "NodeStatusUnknown")
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.STOPPED
    clock.step(15)
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.STOPPED
    leases.version = "2"
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.ALIVE
    clock.step(40)
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.STOPPED
    leases.version = None
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.STOPPED


def test_renewal_before_node_status_unknown_does_not_count_as_alive(make, heartbeat, leases, clock):
    heartbeat.read(make.node("False"))
    clock.step(10)
    leases.version = "2"
    assert heartbeat.read(make.node("False")) is Heartbeat.ALIVE
    clock.step(20)
    leases.version = "3"
    unknown_node = make.node("Unknown", "NodeStatusUnknown")
    assert heartbeat.read(unknown_node, verify_lease=True) is Heartbeat.STOPPED
    leases.version = "4"
    assert heartbeat.read(make.node("False")) is Heartbeat.ALIVE


def test_slow_response_does_not_count_toward_timeout(make, heartbeat, leases, clock):
    node = make.node("False")
    heartbeat.read(node)
    original_get = leases.get

    def slow(*args):
        found = original_get(*args)
        clock.step(45)
        return found

    clock.step(10)
    leases.get = slow
    assert heartbeat.read(node) is Heartbeat.UNKNOWN, "the two reads were only ten seconds apart"
    leases.get = original_get
    assert heartbeat.read(node) is Heartbeat.STOPPED


def test_out_of_order_response_is_not_a_heartbeat(make, heartbeat, leases, clock):
    node = make.node("False")
    heartbeat.read(node)
    original_get = leases.get

    def overtaken(*args):
        late = original_get(*args)
        leases.get, leases.version = original_get, "2"
        clock.step(5)
        assert heartbeat.read(node) is Heartbeat.ALIVE
        return late

    leases.get = overtaken
    clock.step(5)
    assert heartbeat.read(node) is Heartbeat.ALIVE
    clock.step(40)
    assert heartbeat.read(node) is Heartbeat.STOPPED, "the Lease has not been renewed since"


def test_lower_resource_version_does_not_keep_kubelet_alive_forever(make, heartbeat, leases, clock):
    node = make.node("False")
    leases.version = "900"
    heartbeat.read(node)
    leases.version = "100"
    clock.step(5)
    assert heartbeat.read(node) is Heartbeat.ALIVE
    clock.step(40)
    assert heartbeat.read(node) is Heartbeat.STOPPED


def test_forbidden_lease_gives_no_result_and_other_errors_are_raised(make, heartbeat, leases):
    leases.error = ForbiddenError("forbidden", status=403)
    assert heartbeat.read(make.node("False")) is Heartbeat.UNKNOWN
    leases.error = ApiError("unavailable", status=503)
    for read in (heartbeat.read, lambda node: heartbeat.last_renewal(node.name)):
        with pytest.raises(ApiError, match="unavailable"):
            read(make.node("False"))


@pytest.mark.parametrize(("version", "expected"), [("1", Heartbeat.STOPPED), ("2", Heartbeat.UNKNOWN)])
def test_unknown_status_restarts_the_heartbeat_timeout_only_if_the_lease_changed(
    make, heartbeat, leases, clock, version, expected
):
    heartbeat.read(make.node("False"))
    clock.step(30)
    leases.version = version
    heartbeat.read(make.node("Unknown", "NodeStatusUnknown"), verify_lease=True)
    clock.step(10)
    assert heartbeat.read(make.node("False")) is expected


def test_deleted_lease_is_not_a_heartbeat(make, heartbeat, leases):
    node = make.node("False")
    heartbeat.read(node)
    leases.version = None
    assert heartbeat.read(node) is Heartbeat.NOT_FOUND
    assert heartbeat.read(make.node("Unknown", "NodeStatusUnknown"), verify_lease=True) is Heartbeat.STOPPED
