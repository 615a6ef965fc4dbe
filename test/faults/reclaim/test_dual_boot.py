"""A machine that has an owner is not powered off while its kubelet is missing. It may run another operating system."""

from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, NodeClaim, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.power.request import PowerRequest
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

OWNED = {"killIfCommands": ["steam"]}
ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}


def status(cluster):
    return cluster.slot().status.display_status


def reboot(cluster, *, with_kubelet):
    cluster.set_behaviour("m", dead=not with_kubelet)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("power", [{}, redfish_slot_spec("m")], ids=["script", "redfish"])
def test_window_never_powers_off_other_system_and_reports_it_only_while_it_is_requested(cluster, power):
    cluster.add_machine(slot=OWNED | power, boot_seconds=3, on=True, never_boots=True)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:10"}]})
    cluster.until("reported", lambda: status(cluster) == "Problem", within=600, step=10)
    assert cluster.slot().status.last_claim.phase == "failed"
    cluster.restart()
    cluster.run(900)
    assert status(cluster) == ("On" if power else "Off")
    assert not any(claim.holds_machine for claim in cluster.claims())

    reboot(cluster, with_kubelet=True)
    cluster.run(30)
    assert cluster.get(NodeReclaim, "m").spec.source == "PowerButton"
    assert "off" not in cluster.commands()


def wait(_cluster, _claim):
    pass


def close_window(cluster, _claim):
    cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})


def unclaim(cluster, claim):
    cluster.client.delete(NodeClaim, claim.name, NAMESPACE)


def force_delete(cluster, obj):
    cluster.client.patch(type(obj), obj.name, NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(type(obj), obj.name, NAMESPACE)


def kill_switch(cluster, _claim):
    cluster.apply_schedule(killSwitch=True)


def shed(cluster, _claim):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.ups.report(LOW_BATTERY)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("end_claim", "kubelet"),
    [
        (close_window, "stops"),
        (wait, "stops"),
        (wait, "never starts"),
        (unclaim, "never starts"),
        (kill_switch, "stops"),
        (shed, "stops and its Node is deleted"),
    ],
)
def test_claim_ends_without_power_off_while_kubelet_is_missing(cluster, end_claim, kubelet):
    cluster.add_machine(boot_seconds=3, never_boots=kubelet == "never starts")
    cluster.apply_schedule(schedule=ALL_DAY, gracefulShutdownTimeout="1s", **OWNED)
    cluster.run(40)
    (claim,) = cluster.claims()
    reboot(cluster, with_kubelet=False)
    cluster.run(60)
    if kubelet.endswith("deleted"):
        cluster.client.delete(CoreNode, "node-m")
    end_claim(cluster, claim)

    def has_ended():
        return claim.uid not in [other.uid for other in cluster.claims() if other.holds_machine]

    cluster.until("the claim has ended", has_ended, within=900, step=10)
    cluster.run(30)
    assert "off" not in cluster.commands()


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("delete_node", [False, True])
@pytest.mark.parametrize("delay", ["drain", "image pull"])
def test_shutdown_is_aborted_if_owner_starts_other_system_before_its_command(cluster, delay, delete_node):
    cluster.add_machine(slot=OWNED, boot_seconds=3)
    cluster.claim_and_wait_until_ready()
    if delay == "drain":
        cluster.create_pod("db")
        cluster.create_pdb("db", {"app": "db"})
        cluster.run(5)
    else:
        cluster.set_power_script("off", "m", image_missing=True)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("drain", lambda: cluster.node().spec.unschedulable, within=10)
    cluster.run(5)
    reboot(cluster, with_kubelet=False)
    if delete_node:
        cluster.client.delete(CoreNode, "node-m")
    cluster.run(70)
    cluster.set_power_script("off", "m")
    cluster.run(150)
    assert job_commands(cluster) == ["on"]
    assert status(cluster) == ("Off" if delay == "drain" else "Problem")  # The missing image is still reported.
    assert cluster.claims() == []
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("end_claim", [unclaim, force_delete])
def test_machine_that_is_released_during_its_boot_is_powered_off_once_it_joins(cluster, end_claim):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    cluster.add_machine(slot=OWNED | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=100)
    claim = cluster.create_claim()
    cluster.run(20)
    end_claim(cluster, claim)
    cluster.run(60)
    assert job_commands(cluster) == ["on"]
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400, step=10)
    assert "PowerUnknown" not in cluster.reasons()


@pytest.mark.exhaustive
def test_machine_is_woken_after_owner_has_shut_down_other_system(cluster):
    cluster.add_machine(slot=OWNED | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=3, on=True, never_boots=True)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=10)
    cluster.press_power_button()
    cluster.make_bootable("m")
    cluster.run(20)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(minutes=1))
    assert status(cluster) == "On"
    cluster.run(780)
    assert (cluster.power(), status(cluster)) == ("off", "Off")


@pytest.mark.slow
def test_auto_reports_that_power_off_needs_the_kubelet(cluster):
    cluster.add_machine(slot=OWNED | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=3)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    reboot(cluster, with_kubelet=False)
    cluster.run(60)
    messages = modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot()).messages
    assert "not powered off yet: the machine does not respond" in " ".join(messages)


@pytest.mark.exhaustive
def test_failed_boots_are_no_longer_reported_once_the_machine_is_ready(cluster):
    cluster.add_machine(slot=OWNED, boot_seconds=3, on=True, never_boots=True)
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.until("exhausted", lambda: cluster.condition(cluster.slot(), "Exhausted"), step=30)
    reboot(cluster, with_kubelet=True)
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On", within=300, step=10)
    assert not cluster.condition(cluster.slot(), "Exhausted")


PLUG = {"plug": {"kind": "tasmota", "address": "http://plug", "idleBelowWatts": 10}}
SSH = {"ssh": {"host": "desk", "user": "power", "secretName": "desk", "hostKey": "ssh-ed25519 " + "A" * 68}}


@pytest.mark.parametrize(
    ("owner", "shutdown", "keeps_relay_on"),
    [(OWNED, {"sequence": [SSH, PLUG]}, True), (OWNED, SSH, False), ({}, {"sequence": [SSH, PLUG]}, False)],
)
def test_startup_may_not_cycle_a_relay_that_the_owner_has_left_on(cluster, owner, shutdown, keeps_relay_on):
    power = {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"startup": PLUG, "shutdown": shutdown}}
    cluster.add_machine(slot=owner | power)
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))  # No Job can run.
    cluster.create_claim()
    cluster.run(2)
    (job,) = cluster.jobs()
    annotations = cluster.raw("batch", "jobs", job.name)["spec"]["template"]["metadata"]["annotations"]
    assert not job.suspended
    assert PowerRequest.from_json(annotations[names.ANNOTATION_POWER_REQUEST]).keep_relay_on is keeps_relay_on


def test_denied_startup_job_is_not_blamed_on_another_operating_system(cluster):
    cluster.add_machine(slot=OWNED)
    cluster.plane.server.faults.add(Fault(kind="error", code=403, verb="create", resource="batch/jobs", subresource=""))
    claim = cluster.create_claim()
    cluster.run(60)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.delete_claim(claim)
    cluster.run(200)
    assert cluster.claims() == []
    assert not any("operating system" in entry.message for entry in cluster.slot().status.conditions)
    assert cluster.slot().status.display_status == "Off"
