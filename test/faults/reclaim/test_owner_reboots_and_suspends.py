"""A machine stays with its owner across a reboot or a suspend."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.core import Pod
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

LONGER_THAN_A_REBOOT = 600


@pytest.fixture(autouse=True)
def card(cluster):
    with network_card(cluster, "m"):
        cluster.restart()
        yield


def add_pc(cluster, node_objects="Delete", sleep=None, idle_timeout="1m", *, has_check=True):
    pool = {"wakeOnDemand": {"idleTimeout": idle_timeout}, "manualPowerOn": {"keepFor": "2h"}}
    cluster.apply_group(nodeObjects=node_objects, **pool)
    slot = {"killIfCommands": ["steam"], "nodeCapacity": CAPACITY} | wake_on_lan_slot_spec(sleep=sleep)
    slot["activityCheck"] = ACTIVITY_CHECK if has_check else None
    cluster.add_machine(slot=slot, boot_seconds=8, suspends=bool(sleep), restarts_kubelet=sleep == "restart")
    cluster.run(2)


def is_left_on(cluster):
    waiting = cluster.condition(cluster.slot(), "Waiting")
    return waiting is not None and waiting.reason == "LeftOn" and cluster.node().spec.unschedulable


def reclaim(cluster):
    return cluster.get(NodeReclaim, "m")


def is_bound(cluster):
    return bool(cluster.get(Pod, "p").spec.node_name)


def power_on(cluster):
    cluster.press_power_button()
    cluster.run(40)
    assert reclaim(cluster).spec.source == "PowerButton"


def stop(cluster, seconds=LONGER_THAN_A_REBOOT, *, suspends):
    cluster.set_behaviour("m", suspends=suspends)
    cluster.press_power_button()
    cluster.run(seconds)


def reboot(cluster, seconds=8):
    cluster.set_behaviour("m", boot_seconds=seconds)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)


def finish_pod(cluster):
    cluster.until("bound", lambda: is_bound(cluster), within=120, step=5)
    cluster.run(20)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.run(5)


def run_pod(cluster):
    create_pending_pod(cluster.client, "p")
    finish_pod(cluster)


def use_while_pod_waits(cluster, **options):
    add_pc(cluster, **options)
    power_on(cluster)
    create_pending_pod(cluster.client, "p")


def test_reclaim_outlasts_reboot_and_ends_after_shutdown(cluster):
    use_while_pod_waits(cluster)
    uid = reclaim(cluster).uid
    reboot(cluster, 240)
    cluster.run(100)
    cluster.restart()
    cluster.run(200)
    assert (reclaim(cluster).uid, cluster.claims(), is_bound(cluster)) == (uid, [], False)
    cluster.set_behaviour("m", boot_seconds=8, announce_shutdown=True)
    stop(cluster, suspends=False)
    finish_pod(cluster)
    cluster.run(100)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.parametrize(
    "options", [{}, {"node_objects": "Keep"}, {"sleep": "keepNode"}, {"sleep": "restart"}], ids=str
)
def test_pod_runs_on_a_machine_that_its_owner_has_suspended_and_without_a_check_it_stays_on(cluster, options):
    use_while_pod_waits(cluster, has_check=False, **options)
    stop(cluster, suspends=True)
    finish_pod(cluster)
    cluster.restart()
    cluster.until("left on", lambda: is_left_on(cluster), within=120, step=5)
    assert (cluster.power(), job_commands(cluster), reclaim(cluster)) == ("up", ["on"], None)


def test_network_outage_does_not_give_the_operators_boot_to_the_owner(cluster):
    add_pc(cluster, idle_timeout="10m")
    run_pod(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(180)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.until("off", lambda: cluster.power() == "off", within=700, step=20)
    assert "PoweredOnByOwner" not in cluster.reasons()


def test_pod_wakes_a_machine_that_its_owner_has_shut_down_during_the_idle_timeout(cluster):
    add_pc(cluster, idle_timeout="10m")
    run_pod(cluster)
    stop(cluster, 60, suspends=False)
    run_pod(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=700, step=20)
    assert "PoweredOnByOwner" not in cluster.reasons()


def test_owners_boot_that_a_window_has_taken_and_resumed_is_not_powered_off(cluster):
    add_pc(cluster, has_check=False)
    power_on(cluster)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:08"}]}, gracefulShutdownTimeout="1s")
    cluster.advance_to("09:02")
    stop(cluster, 200, suspends=True)
    assert (cluster.power(), reclaim(cluster)) == ("up", None)
    cluster.advance_to("09:10")
    assert is_left_on(cluster)
    assert (cluster.power(), job_commands(cluster)) == ("up", ["on"])


def test_claim_that_user_deletes_during_resume_does_not_power_off(cluster):
    add_pc(cluster, has_check=False)
    power_on(cluster)
    stop(cluster, suspends=True)
    claim = cluster.create_manual_claim("mine")
    cluster.until("resuming", lambda: cluster.power() != "off")
    cluster.client.delete(type(claim), claim.name, NAMESPACE)
    cluster.run(200)
    assert is_left_on(cluster)
    assert job_commands(cluster) == ["on"]


def test_return_gives_suspended_boot_to_cluster(cluster):
    use_while_pod_waits(cluster)
    stop(cluster, 100, suspends=True)
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    finish_pod(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=700, step=20)


def test_owners_boot_without_a_claim_survives_off_with_force(cluster):
    add_pc(cluster)
    power_on(cluster)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.run(LONGER_THAN_A_REBOOT)
    assert (cluster.power(), job_commands(cluster), reclaim(cluster).spec.source) == ("up", [], "PowerButton")
