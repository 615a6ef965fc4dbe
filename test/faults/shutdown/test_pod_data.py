"""A pod with data in an `emptyDir` keeps its machine on, until a user accepts the loss or forces the power-off."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import create_pod_with_empty_dir
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api import names
from homelab_api.core import Pod
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.slot.requests import On, StoredRequests

pytestmark = pytest.mark.faults

REASON = 'has data in the emptyDir volume "storage". Fix: if that data may be lost, annotate the pod'


def request_with_mode_on(cluster):
    cluster.annotate(cluster.slot(), StoredRequests(on=On(cluster.time.now() + timedelta(minutes=1))).to_annotation())


def request_with_window(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:02"}]}, gracefulShutdownTimeout="1s")


def request_with_window_and_wake_on_demand(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    request_with_window(cluster)


def request_with_power_button(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "1m"})
    cluster.press_power_button()


def run_past_request(cluster, make_request=request_with_mode_on):
    cluster.add_machine(boot_seconds=3)
    make_request(cluster)
    cluster.until("the claim is ready", lambda: [claim for claim in cluster.claims() if claim.phase == "ready"])
    create_pod_with_empty_dir(cluster.client, "grafana", "node-m")
    create_pod_with_empty_dir(cluster.client, "web", "node-m", "/run")
    cluster.run(180)


def workloads(cluster):
    return [pod.name for pod in cluster.client.list(Pod, NAMESPACE).items if not pod.metadata.owner_references]


def wait_until_off(cluster):
    cluster.until("off", lambda: cluster.power() == "off", within=600, step=5)


@pytest.mark.parametrize(
    "make_request",
    [
        request_with_mode_on,
        *(
            pytest.param(entry, marks=pytest.mark.exhaustive)
            for entry in (request_with_window, request_with_window_and_wake_on_demand, request_with_power_button)
        ),
    ],
)
def test_machine_outlasts_its_request_until_the_loss_is_accepted(cluster, make_request):
    run_past_request(cluster, make_request)
    cluster.restart()
    cluster.run(400)
    assert (workloads(cluster), "off" in job_commands(cluster)) == (["grafana"], False)
    assert f"lab/grafana: it {REASON}" in cluster.condition(cluster.slot(), "DrainBlocked").message
    cluster.annotate(cluster.get(Pod, "grafana"), {names.ANNOTATION_SAFE_LOCAL_VOLUMES: "storage"})
    wait_until_off(cluster)


@pytest.mark.exhaustive
def test_wake_on_demand_keeps_the_claim_and_evicts_nothing(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    run_past_request(cluster)
    assert REASON in cluster.claims()[0].condition("Idle").message
    assert (workloads(cluster), cluster.node().spec.unschedulable) == (["grafana", "web"], False)


@pytest.mark.slow
def test_mode_off_deletes_the_data_only_with_force(cluster):
    run_past_request(cluster)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.run(400)
    assert (workloads(cluster), job_commands(cluster)) == (["grafana"], ["on"])
    assert REASON in cluster.condition(cluster.slot(), "DrainBlocked").message
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    wait_until_off(cluster)


@pytest.mark.exhaustive
def test_power_cut_does_not_wait_for_the_data(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    run_past_request(cluster)
    cluster.ups.report(LOW_BATTERY)
    wait_until_off(cluster)
