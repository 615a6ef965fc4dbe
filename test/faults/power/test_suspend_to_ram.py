"""Machines that suspend to RAM instead of powering off.

The Node object, kubelet and boot ID survive the sleep. The Node keeps its old status meanwhile, so that status must not
count as evidence that the machine is awake.
"""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.node.patches import drain_taint_time
from homelab_autoscaler.runtime import InvalidError

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


@pytest.fixture
def suspend_cluster(cluster):
    """A cluster that keeps Node objects, with one machine that suspends when it is shut down."""
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(boot_seconds=5, stop_seconds=3, suspends=True)
    return cluster


def is_asleep(cluster):
    return cluster.power() == "off"


def is_idle(cluster):
    slot = cluster.slot()
    return (
        is_asleep(cluster)
        and slot.status.phase == "off"
        and names.ANNOTATION_LOCK not in slot.metadata.annotations
        and not [claim for claim in cluster.claims() if claim.active or claim.committed]
    )


def wait_ready_and_assert_awake(cluster, claim, within=1800):
    """Wait until the claim is ready and assert that its machine is awake at that moment."""
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=within, step=0.5)
    assert cluster.power() == "up"


@pytest.mark.parametrize(("delay", "manual_claim"), [(0, False), (0, True), (38, True)])
def test_claim_created_during_suspend_is_ready_only_after_resume(suspend_cluster, delay, manual_claim):
    cluster = suspend_cluster
    first = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(first)
    cluster.until("suspend command sent", lambda: job_commands(cluster) == ["on", "off"], step=0.2)
    cluster.run(delay)
    if manual_claim:
        second = cluster.create_manual_claim("again")
    else:
        cluster.until("its slot is offered", cluster.increase_size, step=5)
        second = max(cluster.claims(), key=lambda claim: claim.metadata.creation_timestamp)
    wait_ready_and_assert_awake(cluster, second)
    assert job_commands(cluster) == ["on", "off", "on"]
    assert cluster.refetch(second).status.attempt == 1
    cluster.run(900)
    assert cluster.phase(second) == "ready"
    assert cluster.power() == "up"


@pytest.mark.parametrize("stop_seconds", [0, 65])
def test_slow_suspend_does_not_trigger_second_shutdown_job(suspend_cluster, stop_seconds):
    cluster = suspend_cluster
    cluster.set_behaviour("m", stop_seconds=stop_seconds)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("idle", lambda: is_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]
    wait_ready_and_assert_awake(cluster, cluster.create_claim())


def test_manually_suspended_machine_keeps_claim_if_it_resumes_within_grace_period(suspend_cluster):
    cluster = suspend_cluster
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "hand"))
    cluster.until("heartbeat missing", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    cluster.run(500)
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within=60)
    cluster.run(700)
    assert cluster.phase(claim) == "ready"
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None
    assert job_commands(cluster) == ["on"]


def test_claim_for_manually_suspended_machine_ignores_stale_node_status(suspend_cluster):
    cluster = suspend_cluster
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "hand"))
    cluster.until("gone", lambda: cluster.reason(claim) == "MachineGone")
    cluster.until("idle", lambda: is_idle(cluster))
    wait_ready_and_assert_awake(cluster, cluster.create_claim())
    assert job_commands(cluster) == ["on", "on"]


@pytest.mark.parametrize("seconds_left", [14, 25, 39])
def test_running_machine_that_suspends_before_claim_is_ready_is_woken(suspend_cluster, seconds_left):
    """A claim for a running machine waits one lock timeout. The machine suspends just before that ends."""
    cluster = suspend_cluster
    cluster.kill_operator()
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("on", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True")
    claim = cluster.create_manual_claim("mine")
    cluster.start()
    cluster.run(cluster.settings.lock_timeout - seconds_left)
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "hand"))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=1800, step=0.5)
    assert cluster.power() == "up"
    assert job_commands(cluster) == ["on"]


def test_claim_fails_despite_stale_node_status_if_machine_does_not_resume(suspend_cluster):
    cluster = suspend_cluster
    first = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(first)
    cluster.until("idle", lambda: is_idle(cluster))
    cluster.set_behaviour("m", power_on="lie")
    second = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed", within=900)
    cluster.until("idle", lambda: is_idle(cluster))
    cluster.set_behaviour("m", power_on="obey")
    third = cluster.create_claim()
    wait_ready_and_assert_awake(cluster, third)
    assert cluster.refetch(third).status.attempt == 2


def test_drain_timeout_ignores_start_time_left_by_previous_drain(suspend_cluster):
    cluster = suspend_cluster
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("idle", lambda: is_idle(cluster))
    previous_drain_start = drain_taint_time(cluster.node())
    assert previous_drain_start is not None
    cluster.run(600)
    cluster.kill_operator()
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("awake", lambda: cluster.power() == "up")
    cluster.create_pod("app")
    cluster.until("running", lambda: any(pod.status.phase == "Running" and pod.name == "app" for pod in cluster.pods()))
    cluster.apply_group(drain={"onTimeout": "Force"})
    cluster.create_pdb("never", {"app": "app"})
    cluster.start()
    woken = cluster.seconds
    cluster.until("asleep again", lambda: is_asleep(cluster), within=900)
    assert cluster.seconds - woken >= 300, "the full default drain timeout"


def test_machine_whose_node_was_deleted_during_sleep_fails_claim_and_is_suspended(suspend_cluster):
    """A resumed kubelet does not register again, so the claim fails. The machine must not stay on."""
    cluster = suspend_cluster
    claim = cluster.claim_and_wait_until_ready()
    cluster.apply_group(nodeObjects="Delete")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.get(CoreNode, "node-m", None) is None)
    second = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed")
    cluster.until("asleep", lambda: is_asleep(cluster) and cluster.phase(second) == "failed")
    cluster.run(120)
    assert is_asleep(cluster)
    assert cluster.get(Node, "m").status.phase == "off"


def suspended_status(cluster):
    found = cluster.node().condition("Suspended") if cluster.node() else None
    return found.status if found else None


@pytest.fixture(params=[("restart", "Auto"), ("restart", "Delete"), ("keepNode", "Delete")], ids=str)
def sleep_mode_cluster(cluster, request):
    """A cluster with one Redfish machine whose slot sets `power.sleep`."""
    sleep, node_objects = request.param
    cluster.apply_group(nodeObjects=node_objects)
    cluster.add_machine(
        slot=redfish_slot_spec("m", sleep=sleep),
        boot_seconds=5,
        stop_seconds=3,
        suspends=True,
        restarts_kubelet=sleep == "restart",
    )
    cluster.keeps_node = request.param != ("restart", "Delete")
    return cluster


def is_suspended(cluster):
    if not is_idle(cluster):
        return False
    return suspended_status(cluster) == "True" if cluster.keeps_node else cluster.node() is None


def test_sleep_mode_decides_whether_node_object_is_kept(sleep_mode_cluster):
    cluster = sleep_mode_cluster
    nodes = set()
    for _ in range(2):
        claim = cluster.create_claim()
        wait_ready_and_assert_awake(cluster, claim)
        cluster.until("Suspended is cleared", lambda: suspended_status(cluster) != "True", within=30)
        nodes.add(cluster.node().uid)
        cluster.delete_claim(claim)
        cluster.until("asleep", lambda: is_suspended(cluster))
    assert len(nodes) == (1 if cluster.keeps_node else 2)
    assert job_commands(cluster) == ["on", "off"] * 2


@pytest.mark.parametrize("place", ["both", "no graceful shutdown", "startup", "shutdown", "sequence"])
def test_sleep_mode_with_forced_power_off_is_rejected(cluster, place):
    device = redfish_slot_spec("m")["power"]
    forced_off = {"redfish": {**device["redfish"], "hardAfterSeconds": 60}}
    plug = {"plug": {"kind": "shelly", "address": "http://plug", "cutRunning": True}}
    power_specs = {
        "both": forced_off,
        "no graceful shutdown": {"redfish": {**device["redfish"], "hardIfNoSoft": True}},
        "startup": {"startup": plug, "shutdown": device},
        "shutdown": {"startup": device, "shutdown": plug},
        "sequence": {"startup": device, "shutdown": {"sequence": [device, plug]}},
    }
    slot = {**redfish_slot_spec("m"), "power": {**power_specs[place], "sleep": "restart"}}
    with pytest.raises(InvalidError, match="loses its memory if power is removed"):
        cluster.add_machine(slot=slot)
    del slot["power"]["sleep"]
    cluster.add_machine("n", slot=slot)


def test_claim_fails_with_hint_if_kubelet_does_not_restart_on_resume(cluster):
    cluster.apply_group(nodeObjects="Delete")
    cluster.add_machine(slot=redfish_slot_spec("m", sleep="restart"), boot_seconds=5, suspends=True)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("asleep", lambda: is_idle(cluster) and cluster.node() is None)
    second = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(second) == "failed", within=900)
    assert "must restart its kubelet when it wakes" in cluster.refetch(second).status.message


@pytest.mark.parametrize(
    ("shutdown", "is_kept"),
    [
        ({"ssh": {"command": "sudo -n systemctl hibernate"}}, True),
        ({"sequence": [{"ssh": {"command": "qm suspend 100 --todisk", "otherHost": True}}]}, True),
        ({"http": {"powerOff": {"path": "/sleep"}}}, True),
        ({"ssh": {"command": "/bin/sleep 5; poweroff", "host": "suspend"}}, False),
        ("ssh m systemctl suspend", True),
        ("ssh m poweroff; sleep 30", False),
    ],
)
def test_node_is_kept_if_the_command_suspends_although_sleep_is_not_set(shutdown, is_kept):
    script = {"shutdownPodSpec": {"image": "i", "args": [shutdown]}}
    spec = script if isinstance(shutdown, str) else {"power": {"shutdown": shutdown}}
    slot = Node.from_json({"metadata": {"name": "m"}, "spec": {"kubernetesNodeName": "m", **spec}})
    assert slot.keeps_node(None) == is_kept


@pytest.mark.exhaustive
@pytest.mark.parametrize("node_objects", ["Auto", "Delete"])
def test_owner_keeps_a_machine_whose_kubelet_restarts_on_resume(cluster, node_objects):
    cluster.apply_group(nodeObjects=node_objects)
    slot = redfish_slot_spec("m", sleep="restart") | {"killIfCommands": ["game"]}
    cluster.add_machine(slot=slot, boot_seconds=5, suspends=True, restarts_kubelet=True)
    cluster.delete_claim(cluster.claim_and_wait_until_ready(), "DeletedByHand")
    cluster.run(600)
    cluster.press_power_button()
    cluster.run(100)
    assert (cluster.commands(), cluster.power()) == (["on", "off", "on"], "up")


@pytest.mark.exhaustive
def test_resume_is_detected_after_a_suspend_that_began_before_the_node_was_ready(cluster):
    cluster.apply_group()
    cluster.add_machine(slot=redfish_slot_spec("m", sleep="restart"), suspends=True, restarts_kubelet=True)
    cluster.delete_claim(cluster.claim_and_wait_until_ready(), "DeletedByHand")
    cluster.run(200)
    cluster.press_power_button()
    cluster.run(900)
    cluster.apply_group(manualPowerOn={"keepFor": "1h"})
    cluster.kill_operator()
    cluster.press_power_button()
    cluster.run(90)
    cluster.start()
    cluster.run(120)
    assert cluster.commands() == ["on", "off", "on", "off", "on"]
