"""Machines that suspend to RAM instead of powering off.

The Node object, kubelet and boot ID survive the sleep. The Node keeps its old status meanwhile, so that status must not
count as evidence that the machine is awake.
"""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.phase.usable import drain_taint_time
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
    cluster.claim_and_wait_until_ready()
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.run(600)
    cluster.press_power_button()
    cluster.run(100)
    assert (cluster.commands(), cluster.power()) == (["on", "off", "on"], "up")
