"""The monthly energy and the notification about a machine that does not sleep, with a running operator."""

from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.history import history_now, stored_history
from virtual.pending_pods import create_pending_pod
from virtual.people import notifications, set_on, wait_for_status
from virtual.views import web_detail

from homelab_api.core import Lease, Pod
from homelab_api.meta import format_micro_time
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.views.energy import EnergyPeriod, slot_energy

pytestmark = pytest.mark.faults

HOUR = 3600
WATTS = {"watts": {"idle": 100, "standby": 4}}


def today(cluster):
    return slot_energy(cluster.slot(), cluster.get(Group, "pool"), cluster.time.now()).periods[EnergyPeriod.TODAY]


def test_month_has_the_price_of_each_hour_and_outlasts_the_slot(cluster):
    cluster.apply_group(energy={"pricePerKWh": "1", "currency": "EUR"})
    cluster.add_standalone_machine(slot=WATTS)
    cluster.run(HOUR / 2)
    cluster.apply_group(energy={"pricePerKWh": "3", "currency": "EUR"})
    cluster.run(HOUR / 2)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(600)
    body = cluster.slot_body("m", **WATTS)
    cluster.client.create_json(Node, body, NAMESPACE)
    cluster.run(HOUR / 2)
    (month,) = history_now(cluster).months
    assert month.saved_cost_micros == pytest.approx(96 * (1 + 3 + 3) / 2 * 1000, rel=0.01)


@pytest.mark.parametrize(("is_on", "watt_hours"), [(True, (100 + 40) / 4), (False, (4 + 1.5) / 4)])
def test_corrected_watts_count_at_once(cluster, is_on, watt_hours):
    cluster.add_machine(slot=WATTS, boot_seconds=5)
    cluster.run(2)
    if is_on:
        set_on(cluster)
    cluster.run(HOUR / 4)
    before = today(cluster).kwh
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"watts": {"idle": 40, "standby": 1.5}}}))
    cluster.run(1)
    assert today(cluster).kwh >= before
    cluster.run(HOUR / 4)
    assert today(cluster).kwh * 1000 == pytest.approx(watt_hours, rel=0.03)
    assert history_now(cluster).months[0].joules == pytest.approx(today(cluster).kwh * 3.6e6, abs=2)
    if is_on:
        run_cli(cluster, "auto m")
        wait_for_status(cluster, "Off", 600)
        cluster.run(60)
        assert cluster.slot().status.last_claim.energy.joules == pytest.approx(watt_hours * HOUR, rel=0.06)


def test_figures_and_timeline_leave_out_an_outage_while_it_lasts_and_afterwards(cluster):
    def shown():
        report = web_detail(cluster).machine
        spans = [(span.start, span.end) for span in report.timeline if span.status == "On"]
        return report.energy.today.kwh, spans

    def set_lease(seconds):
        spec = {"renewTime": format_micro_time(cluster.time.now()), "leaseDurationSeconds": seconds}
        cluster.client.patch(Lease, LEADER_LEASE, NAMESPACE, MergePatch({"spec": spec}))

    cluster.add_machine(slot=WATTS, boot_seconds=5)
    cluster.run(2)
    set_on(cluster)
    cluster.advance_to("09:10")
    kwh, ((on_since, _),) = shown()
    stopped_at = cluster.time.now().replace(microsecond=0)
    set_lease(15)
    cluster.kill_operator()
    cluster.run(120)
    assert shown() == (kwh, [(on_since, stopped_at)])
    set_lease(HOUR)
    cluster.start(vacant_since=stopped_at)
    cluster.run(36)
    assert shown() == (pytest.approx(kwh + 0.001), [(on_since, stopped_at), (stopped_at + timedelta(minutes=2), None)])


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_machine_that_does_not_sleep_is_reported_once_even_across_restarts(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "10m"}, template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    cluster.add_machine(boot_seconds=5)
    cluster.add_machine("meant", slot={"nodeTaints": [{"key": "other", "effect": "NoSchedule"}]})
    cluster.run(5)
    create_pending_pod(cluster.client, "stuck")
    run_cli(cluster, "on meant")
    cluster.run(23.9 * HOUR)
    cluster.restart()
    assert notifications(cluster) == []
    cluster.run(0.2 * HOUR)
    (event,) = (event for event in cluster.reported if event.reason == "NotSleeping")
    assert event.message.startswith("m has not been off for a day. The main cause is: pod lab/stuck.")
    cluster.restart()
    cluster.run(3 * HOUR)
    assert notifications(cluster) == ["NotSleeping"]
    cluster.client.delete(Pod, "stuck", NAMESPACE, grace_period=0)
    wait_for_status(cluster, "Off", 1200)
    assert stored_history(cluster).reported_cause == ""
