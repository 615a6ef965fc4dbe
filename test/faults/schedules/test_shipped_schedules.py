"""The controllers of TimeBasedSpotSchedule and PrometheusSpotSchedule, on virtual time."""

from dataclasses import replace
from datetime import timedelta

import pytest
from harness.shipped_schedules import PROVIDER, create_provider
from virtual.cluster import NAMESPACE, START
from virtual.prometheus import FakePrometheus
from virtual.queries import job_commands

from homelab_api.core import Lease
from homelab_api.meta import format_micro_time
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_autoscaler.lifecycle.other_controllers import FIVE_SPOT
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

UNTIL_09_02 = [{"from": "09:00", "to": "09:02"}]
ABOVE_10 = {"query": "watts", "activeWhen": "Above", "threshold": "10"}


class Provider:
    """A schedule provider in the cluster."""

    def __init__(self, cluster, kind=TimeBasedSpotSchedule, **spec):
        self._cluster, self._kind = cluster, kind
        self.reference = create_provider(cluster.client, NAMESPACE, kind, **spec)
        cluster.run(1)

    @property
    def status(self):
        return self._cluster.get(self._kind, PROVIDER).status

    @property
    def answer(self):
        """`active`, and the status and reason of the Ready condition."""
        (ready,) = self.status.conditions
        return self.status.active, ready.status, ready.reason

    @property
    def message(self):
        return self.status.conditions[0].message

    def change(self, **spec):
        self._cluster.client.patch(self._kind, PROVIDER, NAMESPACE, MergePatch({"spec": spec}))
        self._cluster.run(1)

    def write_as_five_spot(self, *, active):
        ready = {"type": "Ready", "status": "True", "reason": "WindowClosed", "message": ""}
        patch = MergePatch({"status": {"active": active, "observedGeneration": 1, "conditions": [ready]}})
        self._cluster.client.patch(self._kind, PROVIDER, NAMESPACE, patch, subresource="status")

    def operator_writes(self):
        return sum(f"{self._kind.resource.plural}/" in path for path in self._cluster.operator.client.transport.writes)


@pytest.fixture
def prometheus(cluster):
    server = FakePrometheus(cluster.clock)
    cluster.assembly = replace(cluster.assembly, prometheus_servers={"default": server})
    cluster.restart()
    return server


def follow(cluster, provider):
    cluster.add_machine(boot_seconds=3, stop_seconds=1)
    cluster.apply_schedule(schedule=provider.reference, gracefulShutdownTimeout="0s")


def test_status_changes_exactly_at_the_window_boundaries(cluster):
    provider = Provider(cluster, windows=[{"from": "10:01", "to": "10:02"}], timezone="Europe/Berlin")
    assert provider.answer == (False, "True", "WindowClosed")
    assert provider.status.next_transition_time == START + timedelta(minutes=1)
    cluster.advance_to("09:01")
    cluster.run(0.1)
    assert provider.answer == (True, "True", "WindowOpen")
    assert provider.status.last_transition_time == START + timedelta(minutes=1)
    cluster.run(60)
    assert provider.answer == (False, "True", "WindowClosed")
    assert provider.status.next_transition_time == START + timedelta(days=1, minutes=1)
    assert provider.operator_writes() == 3


def test_days_and_hours_mean_the_same_as_in_five_spot(cluster):
    provider = Provider(cluster, daysOfWeek=["mon-wed,fri"], hoursOfDay=["7-9"])
    assert (provider.status.active, provider.status.next_transition_time) == (True, START + timedelta(hours=1))
    provider.change(enabled=False)
    assert (provider.answer, provider.status.next_transition_time) == ((False, "True", "Disabled"), None)
    provider.change(enabled=True, hoursOfDay=[])
    assert provider.answer == (False, "True", "WindowClosed")
    assert "spec.hoursOfDay is empty" in provider.message


def test_boundary_is_met_after_the_clock_jumps(cluster):
    cluster.kill_operator()
    provider = Provider(cluster, windows=[{"from": "12:00", "to": "13:00"}])
    clock = cluster.start().clock
    cluster.run(1)
    assert provider.status.active is False
    cluster.operator.client.transport._clock = None
    clock.observe_date("Wed, 04 Mar 2026 11:59:50 GMT", clock.monotonic())
    cluster.run(11)
    assert provider.status.active is True


@pytest.mark.slow
def test_stored_invalid_spec_keeps_the_machine_on_until_it_is_fixed(cluster):
    provider = Provider(cluster, windows=UNTIL_09_02)
    follow(cluster, provider)
    cluster.until("on", lambda: job_commands(cluster) == ["on"])
    provider.change(timezone="berlin")
    assert provider.answer == (True, "False", "InvalidSpec")
    assert "Europe/Berlin" in provider.message
    cluster.advance_to("09:04")
    assert [claim.wants_machine for claim in cluster.claims()] == [True]
    provider.change(timezone="UTC")
    cluster.until("off", lambda: job_commands(cluster) == ["on", "off"], within=120)


def test_window_that_closed_while_the_operator_was_down_claims_no_machine(cluster):
    provider = Provider(cluster, windows=UNTIL_09_02)
    cluster.kill_operator()
    follow(cluster, provider)
    cluster.advance_to("09:03")
    cluster.start().paused_kinds.add(TimeBasedSpotSchedule)
    cluster.run(20)
    assert provider.status.active is True
    cluster.operator.paused_kinds.clear()
    cluster.run(5)
    assert provider.status.active is False
    assert not [write for write in cluster.writes() if write.resource == "nodeclaims"]


@pytest.mark.slow
def test_window_that_reopened_while_the_operator_was_down_keeps_the_machine_on(cluster):
    provider = Provider(cluster, windows=[*UNTIL_09_02, {"from": "09:04", "to": "10:00"}])
    follow(cluster, provider)
    cluster.apply_schedule(gracefulShutdownTimeout="1m")
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready")
    cluster.create_pod("work")
    cluster.until("grace period", lambda: cluster.scheduled_machine().status.phase == "ShuttingDown")
    cluster.kill_operator()
    cluster.advance_to("09:05")
    cluster.start().paused_kinds.add(TimeBasedSpotSchedule)
    cluster.run(20)
    cluster.operator.paused_kinds.clear()
    cluster.run(20)
    assert [claim.wants_machine for claim in cluster.claims()] == [True]
    assert [pod.deleting for pod in cluster.pods() if pod.name == "work"] == [False]
    assert job_commands(cluster) == ["on"]


def test_nothing_is_written_while_five_spot_holds_its_lease(cluster):
    spec = {"holderIdentity": "5spot", "renewTime": format_micro_time(START), "leaseDurationSeconds": 30}
    cluster.client.create_json(Lease, {"metadata": {"name": FIVE_SPOT.lease}, "spec": spec}, NAMESPACE)
    provider = Provider(cluster, windows=UNTIL_09_02)
    assert provider.operator_writes() == 0
    assert cluster.reasons(PROVIDER) == ["AnotherController"]
    cluster.run(45)
    assert provider.status.active is True


def test_status_of_a_running_five_spot_provider_is_not_flipped(cluster):
    cluster.kill_operator()
    provider = Provider(cluster, windows=[{"from": "09:00", "to": "12:00"}])
    provider.write_as_five_spot(active=False)  # It does not know `windows`.
    cluster.start()
    for _ in range(90):
        cluster.run(1)
        assert provider.status.active is False
        provider.write_as_five_spot(active=False)
    assert provider.operator_writes() == 2
    assert any("spot-schedule-time-based" in event.message for event in cluster.reported)
    cluster.run(75)
    assert provider.answer == (True, "True", "WindowOpen")


def test_status_of_a_stopped_five_spot_provider_is_replaced_at_once(cluster):
    cluster.kill_operator()
    provider = Provider(cluster, daysOfWeek=["wed"], hoursOfDay=["9"])
    provider.write_as_five_spot(active=False)
    cluster.start()
    cluster.run(1)
    assert provider.answer == (True, "True", "WindowOpen")


def test_changing_value_is_polled_but_rarely_written_and_never_expires(cluster, prometheus):
    provider = Provider(cluster, PrometheusSpotSchedule, interval="10s", **ABOVE_10)
    for step in range(40):
        prometheus.result = step / 10
        cluster.run(10)
        assert provider.status.valid_until > cluster.clock.now()
    assert (prometheus.query_count, provider.operator_writes()) == (41, 2)
    assert provider.status.value == "2.9"


def test_disabling_ends_the_minimum_on_time_and_the_queries(cluster, prometheus):
    prometheus.result = 11
    provider = Provider(cluster, PrometheusSpotSchedule, minOnTime="1h", interval="1s", **ABOVE_10)
    provider.change(enabled=False)
    queries = prometheus.query_count
    cluster.run(5)
    assert provider.answer == (False, "True", "Disabled")
    assert prometheus.query_count == queries


def test_unknown_server_is_not_queried_and_the_fix_is_named(cluster, prometheus):
    provider = Provider(cluster, PrometheusSpotSchedule, server="other", **ABOVE_10)
    assert provider.answer == (None, "False", "ServerNotConfigured")
    assert "Helm value" in provider.message
    assert prometheus.query_count == 0
    provider.change(server="default")
    assert provider.answer == (False, "True", "ThresholdNotMet")
