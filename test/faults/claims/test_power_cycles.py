"""Takes each claim source through one power cycle.

Each scenario requests the machine, yields until the claim is ready, and then ends the request unless it expires.
"""

from contextlib import contextmanager
from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.autoscaler import VirtualAutoscaler
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.connections import VirtualWatcher
from virtual.daemon_sets import DaemonSet
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Node, NodeClaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.claim.sources import SOURCES
from homelab_autoscaler.power.timetable import Task, Timetable
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions

pytestmark = pytest.mark.faults


def create_pool(cluster, *, on=False, **spec):
    cluster.apply_group(template={"capacity": CAPACITY}, **spec)
    cluster.add_machine(on=on, boot_seconds=5)


def ready_calls(cluster):
    claims = (claim for claim in cluster.claims() if claim.slot_name == "m")
    return [claim.spec.request.call for claim in claims if claim.wants_machine and claim.phase == "ready"]


def wait_until_off(cluster):
    cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims(), within=900, step=5)


@contextmanager
def manual(cluster):
    create_pool(cluster)
    cluster.create_manual_claim("mine")
    yield
    cluster.client.delete(NodeClaim, "mine", NAMESPACE)


@contextmanager
def adoption(cluster):
    create_pool(cluster, on=True, adoptRunningMachines=True)
    yield
    cluster.client.delete(NodeClaim, cluster.claims()[0].name, NAMESPACE)


@contextmanager
def power_button(cluster):
    create_pool(cluster, manualPowerOn={"keepFor": "2m"})
    cluster.run(10)
    cluster.press_power_button()
    yield


@contextmanager
def schedule(cluster):
    create_pool(cluster)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:03"}]})
    yield


@contextmanager
def wake_on_demand(cluster):
    create_pool(cluster, wakeOnDemand={"idleTimeout": "1m"})
    create_pending_pod(cluster.client, "work")
    yield
    assert cluster.get(Pod, "work").status.phase == "Running"
    cluster.client.delete(Pod, "work", NAMESPACE)


@contextmanager
def cluster_autoscaler(cluster):
    create_pool(cluster)
    times = AutoscalerDurations(scale_down_unneeded_time=30, scale_down_delay_after_add=0)
    autoscaler = VirtualAutoscaler(cluster, AutoscalerOptions(times=times))
    create_pending_pod(cluster.client, "work")
    autoscaler.until("the pod runs", lambda: cluster.get(Pod, "work").status.phase == "Running")
    yield
    cluster.client.delete(Pod, "work", NAMESPACE)
    autoscaler.until("the scale-down", lambda: not ready_calls(cluster))


@contextmanager
def maintenance(cluster):
    create_pool(cluster, maintenance={"afterOff": "3m", "duration": "1m"})
    yield


@contextmanager
def rollout(cluster):
    agent = DaemonSet(cluster)
    create_pool(cluster, on=True, nodeObjects="Keep")
    wait_until_off(cluster)
    cluster.run(60)
    agent.set_image("v2")
    yield
    assert agent.is_rolled_out()


@contextmanager
def dependency(cluster):
    create_pool(cluster)
    cluster.add_machine("guest", slot={"dependsOn": ["m"]}, boot_seconds=5)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"activityCheck": ACTIVITY_CHECK}}))
    claim = cluster.create_claim("guest")
    yield
    cluster.delete_claim(claim)


@contextmanager
def script(cluster):
    create_pool(cluster)
    request = ScriptRequest(Actor(cluster.client, cluster.clock), cluster.slot())
    request.renew()
    yield
    request.finish()


@contextmanager
def power_test(cluster):
    create_pool(cluster)
    cluster.annotate(cluster.slot(), PowerTest(cluster.clock.now() + timedelta(minutes=2), boots=True).to_annotation())
    yield


@contextmanager
def wake(cluster):
    create_pool(cluster, manualPowerOn={"keepFor": "2m"})
    run_cli(cluster, "wake m")
    yield


@contextmanager
def connection(cluster):
    watcher = VirtualWatcher(cluster)
    cluster.restart()
    cluster.apply_group(wakeOnDemand={"idleTimeout": "2m"})
    watcher.add_sleeping_machine(boot_seconds=5)
    watcher.connect()
    yield


@contextmanager
def timetable(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    cluster.scripts.timetables["m"] = Timetable(tasks=(Task("backup", "21 9 * * *"),))
    cluster.add_standalone_machine(on=True, boot_seconds=5)
    cluster.advance_to("09:08")
    yield


SCENARIOS = {
    Call.TIMETABLE: (timetable, ["off", "on", "off"]),
    Call.CONNECTION: (connection, ["on", "off"]),
    Call.WAKE: (wake, ["on", "off"]),
    Call.SCRIPT: (script, ["on", "off"]),
    Call.POWER_TEST: (power_test, ["on", "off"]),
    Call.DEPENDENCY: (dependency, ["on", "off"]),
    Call.MANUAL: (manual, ["on", "off"]),
    Call.ADOPT: (adoption, ["off"]),
    Call.MANUAL_POWER_ON: (power_button, ["on", "off"]),
    Call.SCHEDULE: (schedule, ["on", "off"]),
    Call.WAKE_ON_DEMAND: (wake_on_demand, ["on", "off"]),
    Call.INCREASE_SIZE: (cluster_autoscaler, ["on", "off"]),
    Call.MAINTENANCE: (maintenance, ["on", "off"]),
    Call.ROLLOUT: (rollout, ["off", "on", "off"]),
}
"""The scenario of each source, and the power commands that the machine must receive."""


@pytest.mark.parametrize("call", sorted(SOURCES.keys() - {Call.DELETE_NODES, Call.DECREASE_TARGET_SIZE}))
def test_machine_is_on_while_the_source_requests_it_and_then_powers_off(cluster, call):
    scenario, commands = SCENARIOS[call]
    with scenario(cluster):
        cluster.until("the claim is ready", lambda: ready_calls(cluster) == [call], within=300, step=5)
        cluster.run(15)
        assert (cluster.power(), ready_calls(cluster)) == ("up", [call])
    wait_until_off(cluster)
    cluster.run(30)
    assert cluster.commands() == commands
