"""What counts as silence of a kubelet: evidence that a machine is off, or none."""

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat, HeartbeatTracker
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError


class Leases:
    """The one Lease of the node; None if there is none. Counts how often it is read."""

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
    return Leases()


@pytest.fixture
def pulse(leases, clock):
    return HeartbeatTracker(leases, clock, 40)


@pytest.mark.requirement("CLAIM-180")
def test_a_node_that_the_cluster_itself_gave_up_is_silent(make, pulse, leases):
    assert pulse.read(make.node("Unknown", "NodeStatusUnknown")) is Heartbeat.STOPPED
    assert leases.reads == 0


@pytest.mark.requirement("CLAIM-180")
@pytest.mark.parametrize(("status", "reason"), [("False", "KubeletNotReady"), ("Unknown", "NodeStatusNeverUpdated")])
def test_a_node_that_is_merely_not_ready_is_not_silent(make, pulse, status, reason):
    assert pulse.read(make.node(status, reason)) is Heartbeat.UNKNOWN


@pytest.mark.requirement("CLAIM-180")
def test_silence_is_forty_seconds_between_two_reads_of_an_unchanged_lease(make, pulse, clock):
    node = make.node("False")
    assert pulse.read(node) is Heartbeat.UNKNOWN
    clock.step(39.9)
    assert pulse.read(node) is Heartbeat.UNKNOWN
    clock.step(0.1)
    assert pulse.read(node) is Heartbeat.STOPPED


@pytest.mark.requirement("CLAIM-180")
def test_a_lease_that_changed_between_two_reads_is_a_kubelet_that_lives_until_it_is_silent(make, pulse, leases, clock):
    node = make.node("False")
    pulse.read(node)
    clock.step(60)
    leases.version = "2"
    assert pulse.read(node) is Heartbeat.ALIVE
    clock.step(39)
    assert pulse.read(node) is Heartbeat.ALIVE
    clock.step(1)
    assert pulse.read(node) is Heartbeat.STOPPED


def test_a_lease_that_was_made_anew_is_another_one(make, pulse, leases, clock):
    node = make.node("False")
    pulse.read(node)
    clock.step(60)
    leases.uid = "another"
    assert pulse.read(node) is Heartbeat.ALIVE


def test_what_was_seen_before_a_machine_was_on_proves_nothing_after_it(make, pulse, clock):
    node = make.node("False")
    pulse.read(node)
    pulse.forget(node.name)
    clock.step(60)
    assert pulse.read(node) is Heartbeat.UNKNOWN


def test_a_missing_node_or_lease_is_said_to_be_missing(make, pulse, leases):
    assert pulse.read(None) is Heartbeat.NOT_FOUND
    leases.version = None
    assert pulse.read(make.node("False")) is Heartbeat.NOT_FOUND


def test_a_lease_that_stays_away_is_silence(make, pulse, leases, clock):
    node = make.node("False")
    leases.version = None
    assert pulse.read(node) is Heartbeat.NOT_FOUND
    clock.step(39)
    assert pulse.read(node) is Heartbeat.NOT_FOUND
    clock.step(1)
    assert pulse.read(node) is Heartbeat.STOPPED
    leases.version = "7"
    assert pulse.read(node) is Heartbeat.ALIVE


def test_a_lease_that_goes_on_after_the_cluster_gave_the_node_up_is_a_kubelet_that_lives(make, pulse, leases, clock):
    gone = make.node("Unknown", "NodeStatusUnknown")
    assert pulse.read(gone, verify_lease=True) is Heartbeat.STOPPED
    clock.step(15)
    assert pulse.read(gone, verify_lease=True) is Heartbeat.STOPPED
    leases.version = "2"
    assert pulse.read(gone, verify_lease=True) is Heartbeat.ALIVE
    clock.step(40)
    assert pulse.read(gone, verify_lease=True) is Heartbeat.STOPPED
    leases.version = None
    assert pulse.read(gone, verify_lease=True) is Heartbeat.STOPPED


def test_what_changed_before_the_cluster_gave_the_node_up_is_no_sign_of_life_after_it(make, pulse, leases, clock):
    pulse.read(make.node("False"))
    clock.step(10)
    leases.version = "2"
    assert pulse.read(make.node("False")) is Heartbeat.ALIVE
    clock.step(20)
    leases.version = "3"
    gone = make.node("Unknown", "NodeStatusUnknown")
    assert pulse.read(gone, verify_lease=True) is Heartbeat.STOPPED
    leases.version = "4"
    assert pulse.read(make.node("False")) is Heartbeat.ALIVE


def test_a_ready_node_is_heard_when_its_lease_moves_between_two_looks_that_lie_close_together(
    make, pulse, leases, clock
):
    node = make.node()
    assert not pulse.renewed_recently(node), "one look shows nothing"
    clock.step(12)
    leases.version = "2"
    pulse.forget(node.name)
    assert pulse.renewed_recently(node)
    clock.step(12)
    assert pulse.renewed_recently(node)
    clock.step(1)
    assert not pulse.renewed_recently(node), "a machine that has gone to sleep since"
    clock.step(30)
    leases.version = "3"
    assert not pulse.renewed_recently(node), "it moved, and nobody knows when"
    leases.version = None
    assert not pulse.renewed_recently(node)
    assert not pulse.renewed_recently(None)


def test_an_answer_that_was_long_on_its_way_proves_no_silence_up_to_when_it_came(make, pulse, leases, clock):
    node = make.node("False")
    pulse.read(node)
    plain = leases.get

    def slow(*what):
        found = plain(*what)
        clock.step(45)
        return found

    clock.step(10)
    leases.get = slow
    assert pulse.read(node) is Heartbeat.UNKNOWN, "ten seconds lay between what was read"
    leases.get = plain
    assert pulse.read(node) is Heartbeat.STOPPED


def test_an_answer_that_another_has_overtaken_is_no_sign_of_life(make, pulse, leases, clock):
    node = make.node("False")
    pulse.read(node)
    plain = leases.get

    def overtaken(*what):
        late = plain(*what)
        leases.get, leases.version = plain, "2"
        clock.step(5)
        assert pulse.read(node) is Heartbeat.ALIVE
        return late

    leases.get = overtaken
    clock.step(5)
    assert pulse.read(node) is Heartbeat.ALIVE
    clock.step(40)
    assert pulse.read(node) is Heartbeat.STOPPED, "the Lease has not moved since"


def test_a_server_that_went_back_does_not_make_a_kubelet_live_for_ever(make, pulse, leases, clock):
    node = make.node("False")
    leases.version = "900"
    pulse.read(node)
    leases.version = "100"
    clock.step(5)
    assert pulse.read(node) is Heartbeat.ALIVE
    clock.step(40)
    assert pulse.read(node) is Heartbeat.STOPPED


def test_nodes_that_nobody_looks_at_any_more_are_forgotten(make, clock):
    class Any:
        def get(self, kind, name, namespace):
            return Lease.from_json({"metadata": {"name": name, "uid": "u", "resourceVersion": "1"}})

    pulse = HeartbeatTracker(Any(), clock, 40)
    for number in range(5000):
        pulse.read(
            make.node("False").model_copy(
                update={"metadata": make.node("False").metadata.model_copy(update={"name": f"n{number}"})}
            )
        )
        clock.step(60)
    assert len(pulse._history) <= 1025


def test_forbidden_lease_gives_no_result_and_other_errors_are_raised(make, pulse, leases):
    leases.error = ForbiddenError("forbidden", status=403)
    assert pulse.read(make.node("False")) is Heartbeat.UNKNOWN
    assert pulse.renewed_recently(make.node()) is False
    leases.error = ApiError("unavailable", status=503)
    for read in (pulse.read, pulse.renewed_recently):
        with pytest.raises(ApiError, match="unavailable"):
            read(make.node("False"))


@pytest.mark.parametrize(("seconds", "heard"), [(23, True), (24, True), (25, False)])
def test_lease_renewal_is_recent_only_if_the_previous_read_is_recent(make, pulse, leases, clock, seconds, heard):
    pulse.renewed_recently(make.node())
    clock.step(seconds)
    leases.version = "2"
    assert pulse.renewed_recently(make.node()) is heard
    clock.step(5)
    assert pulse.renewed_recently(make.node()) is heard


@pytest.mark.parametrize(("version", "expected"), [("1", Heartbeat.STOPPED), ("2", Heartbeat.UNKNOWN)])
def test_unknown_status_restarts_the_heartbeat_timeout_only_if_the_lease_changed(
    make, pulse, leases, clock, version, expected
):
    pulse.read(make.node("False"))
    clock.step(30)
    leases.version = version
    pulse.read(make.node("Unknown", "NodeStatusUnknown"), verify_lease=True)
    clock.step(10)
    assert pulse.read(make.node("False")) is expected


def test_deleted_lease_is_not_a_heartbeat(make, pulse, leases):
    node = make.node("False")
    pulse.read(node)
    leases.version = None
    assert pulse.read(node) is Heartbeat.NOT_FOUND
    assert pulse.read(make.node("Unknown", "NodeStatusUnknown"), verify_lease=True) is Heartbeat.STOPPED
