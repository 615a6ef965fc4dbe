"""`manualPowerOn.keepFor`: a machine without an owner that is powered on manually gets an expiring claim."""

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import Freeze
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet.node_agent import KubeletTimings

pytestmark = pytest.mark.faults


@pytest.fixture
def pool(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "8m"})
    return cluster


def requesting_claims(cluster):
    return [claim for claim in cluster.claims() if claim.wants_machine]


def power_on(cluster):
    """Press the power button and wait until the operator has seen the kubelet."""
    cluster.run(2)
    cluster.press_power_button()
    cluster.until("up", lambda: cluster.power() == "up")
    cluster.run(20)


def wait_until_off(cluster, within=600):
    cluster.until("off", lambda: cluster.power() == "off", within=within, step=5)


@pytest.mark.exhaustive
@pytest.mark.parametrize("adopts", [True, False])
def test_first_boot_is_adopted_or_else_kept_on_like_any_boot_without_a_claim(pool, adopts):
    pool.apply_group(adoptRunningMachines=adopts)
    pool.add_machine(on=True, boot_seconds=3, create_slot=False)
    pool.run(15)
    pool.client.create_json(Node, pool.slot_body("m"), NAMESPACE)
    pool.run(10)
    assert [claim.spec.request.call for claim in pool.claims()] == ["Adopt" if adopts else "ManualPowerOn"]


@pytest.mark.exhaustive
def test_machine_that_gains_owner_stays_on_when_its_claim_expires(pool):
    pool.apply_group(manualPowerOn={"keepFor": "1m"})
    pool.add_machine(boot_seconds=3)
    power_on(pool)
    pool.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"killIfCommands": ["steam"]}}))
    pool.run(70)
    assert (pool.condition(pool.slot(), "Waiting").reason, pool.node().spec.unschedulable) == ("LeftOn", True)
    assert job_commands(pool) == []


def test_machine_is_not_adopted_outside_its_window(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.apply_schedule()
    cluster.add_machine(on=True, boot_seconds=3)
    cluster.run(20)
    assert [write for write in cluster.writes() if write.resource == "nodeclaims"] == []
    assert cluster.condition(cluster.slot(), "Waiting").reason == "NeverClaimed"


def test_machine_with_owner_is_reclaimed_instead_of_claimed(pool):
    pool.add_machine(boot_seconds=3, slot={"killIfCommands": ["steam"]})
    power_on(pool)
    assert pool.get(NodeReclaim, "m") is not None
    assert pool.claims() == []


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("kill_switch_first", [True, False])
def test_kill_switch_powers_off_manually_started_machine(pool, kill_switch_first):
    pool.add_machine(boot_seconds=3)
    pool.apply_schedule(killSwitch=kill_switch_first, schedule={"windows": [{"from": "20:00", "to": "21:00"}]})
    power_on(pool)
    assert len(requesting_claims(pool)) == (0 if kill_switch_first else 1)  # A closed window does not overrule it.
    assert kill_switch_first or (pool.power(), job_commands(pool)) == ("up", [])
    pool.apply_schedule(killSwitch=True)
    wait_until_off(pool, within=90)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("window", "off_at"), [(("20:00", "21:00"), "09:08"), (("09:02", "09:04"), "09:08"), (("09:05", "09:12"), "09:12")]
)
def test_machine_stays_on_for_both_its_claim_and_its_window(pool, window, off_at):
    pool.add_machine(boot_seconds=3)
    pool.apply_schedule(schedule={"windows": [{"from": window[0], "to": window[1]}]}, gracefulShutdownTimeout="1s")
    power_on(pool)
    pool.create_pod("work")  # An empty node would get no grace period.
    pool.advance_to(off_at)
    assert job_commands(pool) == []
    wait_until_off(pool, within=60)


@pytest.mark.slow
def test_waiting_claim_never_powers_machine_on(pool):
    pool.apply_group(nodeObjects="Keep")
    pool.add_machine(boot_seconds=3)
    pool.delete_claim(pool.claim_and_wait_until_ready())
    pool.until("the claim is gone", lambda: not pool.claims(), step=5)
    cordon = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: None}}, "spec": {"unschedulable": True}}
    pool.client.patch(CoreNode, "node-m", None, MergePatch(cordon))
    power_on(pool)
    assert [claim.phase for claim in pool.claims()] == ["pending"]
    pool.press_power_button()
    pool.until("the claim is gone", lambda: not pool.claims(), within=900, step=30)
    assert job_commands(pool).count("on") == 1


@pytest.mark.exhaustive
@pytest.mark.parametrize("boot_seconds", [3, 300])
def test_machine_that_returns_after_two_shutdowns_stays_on_until_it_is_set_to_off(pool, boot_seconds):
    pool.apply_group(manualPowerOn={"keepFor": "1m"})
    pool.add_machine(boot_seconds=boot_seconds)
    pool.delete_claim(pool.claim_and_wait_until_ready())
    for _ in range(2):
        wait_until_off(pool)
        power_on(pool)
    pool.run(900)
    assert job_commands(pool) == ["on", "off", "off"]
    waiting = pool.condition(pool.slot(), "Waiting")
    assert (waiting.reason, "`homelab-autoscaler off m`" in waiting.message) == ("ReturnsAfterShutdown", True)
    assert not pool.condition(pool.slot(), "PowersOnByItself"), "only the third restart is a problem"
    modes.set_off(Actor(pool.client, pool.clock), pool.slot(), None)
    wait_until_off(pool, within=60)


def test_failed_boot_causes_no_power_cycle_if_a_person_had_powered_the_machine_on(cluster):
    """The machine is running a firmware update, for example."""
    cluster.add_machine(on=True, never_boots=True, slot=redfish_slot_spec("m"))
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=30)
    assert "already on" in cluster.refetch(claim).status.message
    cluster.run(360)
    assert (job_commands(cluster), cluster.condition(cluster.slot(), "PowerUnknown").reason) == ([], "NotResponding")
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    wait_until_off(cluster, within=60)


@pytest.mark.slow
def test_owners_machine_rejoins_without_a_power_cycle_after_a_long_network_partition(cluster):
    cluster.add_machine(boot_seconds=3, slot={"killIfCommands": ["game"]})
    cluster.press_power_button()
    cluster.run(30)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "11:00"}]})
    cluster.advance_to("09:02")
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("the next claim tried a startup", lambda: job_commands(cluster), step=30)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(60)
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in cluster.claims()), step=10)
    assert job_commands(cluster) == ["on"]


def assert_shutdown_is_not_mistaken_for_a_wake(cluster):
    cluster.delete_claim(cluster.claim_and_wait_until_ready(), "DeletedByHand")
    for _ in range(60):
        cluster.run(5)
        assert cluster.node() is None or cluster.node().spec.unschedulable
        assert not requesting_claims(cluster)
    assert (job_commands(cluster), cluster.power()) == (["on", "off"], "off")


@pytest.mark.exhaustive
@pytest.mark.parametrize("lease_renew", [17, 35])
def test_late_heartbeats_of_a_machine_that_is_shutting_down_are_no_wake(lease_renew):
    with VirtualCluster(timings=Timings(kubelet=KubeletTimings(lease_renew=lease_renew))) as cluster:
        cluster.apply_group(manualPowerOn={"keepFor": "8m"})
        cluster.add_machine(stop_seconds=70, announce_shutdown=False)
        cluster.start()
        assert_shutdown_is_not_mistaken_for_a_wake(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("sleep", ["keepNode", "restart"])
def test_suspend_of_a_machine_whose_clock_is_ahead_is_no_wake(pool, sleep):
    slot = redfish_slot_spec("m", sleep=sleep)
    pool.add_machine(slot=slot, suspends=True, restarts_kubelet=sleep == "restart", clock_skew=3600)
    assert_shutdown_is_not_mistaken_for_a_wake(pool)


@pytest.mark.exhaustive
@pytest.mark.parametrize("stop_seconds", [5, 70])
def test_graceful_shutdown_is_no_wake_although_the_script_looks_like_a_suspend(cluster, stop_seconds):
    script = cluster.slot_body("m")["spec"]["shutdownPodSpec"]
    script["args"] = [*script.get("args", ()), "--no-suspend"]
    cluster.add_machine(slot={"shutdownPodSpec": script}, stop_seconds=stop_seconds, announce_shutdown=True)
    assert_shutdown_is_not_mistaken_for_a_wake(cluster)


@pytest.mark.exhaustive
def test_node_that_turns_not_ready_just_before_its_suspend_is_no_wake(cluster):
    slot = redfish_slot_spec("m", sleep="keepNode") | {"killIfCommands": ["game"]}
    cluster.add_machine(slot=slot, suspends=True, stop_seconds=25)
    cluster.claim_and_wait_until_ready()
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    agent = cluster.simulated_machine("m").kubelet.agent
    cluster.until("the command", lambda: "off" in job_commands(cluster), step=0.1)
    cluster.call_in_loop(lambda: agent.set_ready(ready=False, message="container runtime is down"))
    cluster.run(200)
    assert (cluster.get(NodeReclaim, "m"), cluster.power()) == (None, "off")


def test_power_button_during_mode_off_keeps_the_machine_on_until_off_is_set_again(pool):
    pool.add_machine(boot_seconds=3)
    user = Actor(pool.client, pool.clock)
    modes.set_off(user, pool.slot(), None)
    power_on(pool)
    pool.run(200)
    assert (pool.power(), [claim.spec.request.call for claim in pool.claims()]) == ("up", ["ManualPowerOn"])
    modes.set_off(user, pool.slot(), None)
    wait_until_off(pool, within=30)


@pytest.mark.slow
def test_reboot_restarts_the_time_after_a_manual_boot_but_a_network_outage_does_not_change_it(pool):
    pool.add_machine(boot_seconds=3)
    power_on(pool)
    pool.call_in_loop(pool.simulated_machine("m").reboot)  # The new boot is seen at 09:00:30.
    pool.run(60)
    pool.set_behaviour("m", kubelet_hung=True)
    pool.run(180)
    pool.set_behaviour("m", kubelet_hung=False)
    pool.advance_to("09:08")
    pool.run(25)
    assert job_commands(pool) == []
    wait_until_off(pool, within=30)


@pytest.mark.slow
def test_lost_boot_record_opens_no_node_that_is_about_to_power_off(cluster):
    cluster.add_machine(boot_seconds=3, stop_seconds=200, announce_shutdown=False)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("the command", lambda: Boot.read(cluster.slot()).command.succeeded)
    cluster.annotate(cluster.slot(), {Boot.annotation: None})
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    while cluster.power() == "stopping":
        assert cluster.node().spec.unschedulable
        cluster.run(10)
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in requesting_claims(cluster)), step=10)
    assert job_commands(cluster) == ["on", "off", "on"]


def test_new_slot_in_a_frozen_pool_gets_no_claim(pool):
    pool.apply_group(adoptRunningMachines=True)
    pool.annotate(pool.get(Group, "pool"), Freeze().to_annotation())
    pool.add_machine(on=True, boot_seconds=3)
    pool.run(120)
    assert (pool.claims(), job_commands(pool)) == ([], [])
