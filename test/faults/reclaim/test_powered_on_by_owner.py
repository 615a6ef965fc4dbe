"""A machine that has an owner is reclaimed once after an outside boot. Without a check, it stays on."""

from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import NodeClaim, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.faults

OWNED = {"killIfCommands": ["steam"]}


def is_left_to_owner(cluster):
    reclaim = cluster.get(NodeReclaim, "m")
    return reclaim is not None and reclaim.spec.source == "PowerButton" and reclaim.status.phase == "Held"


def is_left_on(cluster):
    waiting = cluster.condition(cluster.slot(), "Waiting")
    is_drained = cluster.node().spec.unschedulable and not any(claim.active for claim in cluster.claims())
    return waiting is not None and waiting.reason == "LeftOn" and is_drained


def set_off(cluster):
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)


def wait_for_ready_claim(cluster):
    def ready():
        return [claim for claim in cluster.claims() if claim.phase == "ready" and not claim.deleting]

    cluster.until("a claim is ready", ready, step=5)
    return ready()[0]


def open_window_on_owners_machine(cluster, boot_seconds=3, to="09:30"):
    """The owner powers on, and then a window takes the machine. Only the schedule has `killIfCommands`."""
    cluster.add_machine(boot_seconds=boot_seconds)
    opens = "09:01" if boot_seconds < 30 else "09:07"
    cluster.apply_schedule(schedule={"windows": [{"from": opens, "to": to}]}, gracefulShutdownTimeout="1s", **OWNED)
    cluster.run(2)
    cluster.press_power_button()
    cluster.until("reclaimed", lambda: is_left_to_owner(cluster), step=5)
    return wait_for_ready_claim(cluster)


def remove_finalizers(cluster, claim):
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))


def close_window(cluster, _claim):
    cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})


def delete_schedule(cluster, _claim):
    cluster.client.delete(ScheduledMachine, "hours", NAMESPACE)


def scale_down(cluster, claim):
    cluster.delete_claim(claim, "NodeDeleted")


def supersede_and_expire(cluster, _claim):
    expires_at = (cluster.time.now() + timedelta(minutes=2)).isoformat()
    cluster.create_manual_claim("short", expiresAt=expires_at)
    cluster.run(5)
    cluster.apply_schedule(mode="OnDemand")


def reboot_and_close_window(cluster, claim):
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(310)
    close_window(cluster, claim)


def corrupt_record_and_close_window(cluster, claim):
    cluster.annotate(cluster.slot(), {Boot.annotation: '{"state": ["no"]}'})
    close_window(cluster, claim)
    cluster.run(30)
    cluster.annotate(cluster.slot(), {Boot.annotation: None})  # The fix that the frozen machine's status names.


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("end_claim", "boot_seconds"),
    [
        (delete_schedule, 3),
        (close_window, 300),
        (supersede_and_expire, 3),
        (reboot_and_close_window, 3),
        (corrupt_record_and_close_window, 3),
    ],
)
def test_owners_machine_is_drained_and_left_on_when_its_claim_ends(cluster, end_claim, boot_seconds):
    claim = open_window_on_owners_machine(cluster, boot_seconds)
    cluster.create_pod("work")
    cluster.run(2)
    end_claim(cluster, claim)
    is_boot_known = end_claim is not corrupt_record_and_close_window  # Otherwise it is a new outside boot.
    has_ended = is_left_on if is_boot_known else is_left_to_owner
    cluster.until("left on", lambda: has_ended(cluster), within=900, step=5)
    cluster.run(150)
    assert "eviction" in [write.subresource for write in cluster.writes() if write.name == "work"]
    assert not [claim for claim in cluster.claims() if claim.active]
    assert job_commands(cluster) == []
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations


def kill_switch(cluster, _claim):
    cluster.apply_schedule(killSwitch=True)


def start_blocked_drain(cluster, claim):
    cluster.create_pod("work")
    cluster.create_pdb("never", {"app": "work"})
    close_window(cluster, claim)
    cluster.until("released", lambda: cluster.refetch(claim).deleting)


def kill_switch_during_drain(cluster, claim):
    start_blocked_drain(cluster, claim)
    kill_switch(cluster, claim)


def force_during_drain(cluster, claim):
    cluster.apply_schedule(nodeDrainTimeout="5s")
    start_blocked_drain(cluster, claim)
    cluster.annotate(cluster.slot(), StoredRequests(off=Off(forced_at=cluster.clock.now())).to_annotation())


@pytest.mark.exhaustive
@pytest.mark.parametrize("end_claim", [kill_switch, kill_switch_during_drain, force_during_drain])
def test_explicit_request_powers_off_owners_machine_only_once(cluster, end_claim):
    end_claim(cluster, open_window_on_owners_machine(cluster))
    cluster.until("off", lambda: cluster.power() == "off", within=120)
    cluster.run(10)
    cluster.press_power_button()
    cluster.run(200)
    assert job_commands(cluster) == ["off"]
    assert is_left_to_owner(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("interruption", ["reboot", "reclaim"])
def test_machine_that_operator_powered_on_is_powered_off_after_interruption(cluster, interruption):
    cluster.add_machine(slot=OWNED | {"activityCheck": ACTIVITY_CHECK}, boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    if interruption == "reboot":
        cluster.call_in_loop(cluster.simulated_machine("m").reboot)
        cluster.run(30)
    else:
        reclaim = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
        cluster.client.create_json(NodeReclaim, reclaim, NAMESPACE)
        cluster.run(10)
        cluster.client.delete(NodeReclaim, "m", NAMESPACE)
        cluster.run(30)  # The next claim comes well after the return.
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:03"}]})
        claim = wait_for_ready_claim(cluster)
    if interruption == "reboot":
        scale_down(cluster, claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=10)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("by_user", [True, False], ids=["return", "schedule-enabled"])
def test_only_users_return_lets_an_earlier_off_apply_to_the_owners_boot(cluster, by_user):
    cluster.add_machine(slot=OWNED, boot_seconds=3)
    cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})
    cluster.run(2)
    set_off(cluster)
    cluster.run(2)
    cluster.press_power_button()
    cluster.until("reclaimed", lambda: is_left_to_owner(cluster), step=5)
    cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REQUESTED: "true"})
    cluster.run(10)
    assert cluster.get(NodeReclaim, "m").spec.source == "Agent"
    if by_user:
        cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    else:
        cluster.apply_schedule(schedule={"enabled": True})
    cluster.run(cluster.settings.return_grace + 30)
    assert job_commands(cluster) == (["off"] if by_user else [])
    assert by_user or is_left_on(cluster)


def power_on_and_off(cluster):
    cluster.claim_and_wait_until_ready()
    set_off(cluster)
    cluster.until("off", lambda: cluster.power() == "off")
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())


def shut_down_workstation(cluster, method, **behaviour):
    power = redfish_slot_spec("m", sleep="keepNode" if behaviour.get("suspends") else None)
    cluster.add_machine(slot=OWNED | (power if method == "redfish" else {}), **behaviour)
    power_on_and_off(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("suspends", "method", "pause", "boot_seconds"),
    [
        (True, "redfish", 15, 3),
        (True, "script", 70, 3),
        (True, "redfish", 70, 3),
        (False, "script", 15, 20),
        (False, "script", 70, 300),
        (False, "redfish", 15, 3),
    ],
)
def test_power_on_soon_after_shutdown_is_reclaimed_at_once(cluster, suspends, method, pause, boot_seconds):
    if suspends:
        cluster.apply_group(nodeObjects="Keep")
    shut_down_workstation(cluster, method, boot_seconds=boot_seconds, suspends=suspends)
    cluster.run(pause)
    writes_before = len(cluster.writes())
    cluster.press_power_button()
    cluster.until("up", lambda: cluster.power() == "up")
    may_still_be_stopping = suspends and method == "script"  # A network outage would look the same.
    cluster.until("reclaimed", lambda: is_left_to_owner(cluster), within=60 if may_still_be_stopping else 20)
    cluster.run(150)
    assert job_commands(cluster) == ["on", "off"]
    nodes = [
        write.after for write in cluster.writes(writes_before) if write.name == "node-m" and write.resource == "nodes"
    ]
    for node in filter(None, nodes):
        is_ready = any((entry["type"], entry["status"]) == ("Ready", "True") for entry in node["status"]["conditions"])
        assert node["spec"].get("unschedulable") or not is_ready, "the node could accept pods"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("method", "suspends", "pause"), [("redfish", True, 5), ("script", False, 5), ("script", True, 200)]
)
def test_power_on_while_operator_is_down_is_reclaimed(cluster, method, suspends, pause):
    cluster.apply_group(nodeObjects="Keep")
    shut_down_workstation(cluster, method, boot_seconds=3, suspends=suspends)
    cluster.run(5)
    cluster.kill_operator()
    cluster.run(pause)
    cluster.press_power_button()
    cluster.run(150)
    cluster.start()
    cluster.run(30)
    assert is_left_to_owner(cluster)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_shutdown_is_retried_if_workstation_ignores_it(cluster):
    cluster.add_machine(slot=OWNED, boot_seconds=3)
    cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", commands_sent=0)
    set_off(cluster)
    cluster.run(60)
    cluster.set_power_script("off", "m")
    cluster.until("off", lambda: cluster.power() == "off", within=120, step=5)
    assert "PoweredOnByOwner" not in cluster.reasons()


@pytest.mark.exhaustive
def test_power_on_after_shutdown_job_that_reported_failure_is_reclaimed(cluster):
    """An SSH script often fails because the machine closes the connection."""
    cluster.set_power_script("off", "m", code=255)
    shut_down_workstation(cluster, "script", boot_seconds=3)
    cluster.until("the Job has failed", lambda: any(job.failed for job in cluster.jobs()))
    cluster.until("off", lambda: cluster.power() == "off")
    commands = job_commands(cluster)
    cluster.press_power_button()
    cluster.run(150)
    assert is_left_to_owner(cluster)
    assert job_commands(cluster) == commands


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["scale-down", "MachineGone"])
def test_power_on_while_shutdown_of_dead_machine_is_delayed_is_reclaimed(cluster, end):
    cluster.add_machine(slot=OWNED, boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(70)
    add_foreign_lock(cluster, "scale-down", 1000)
    if end == "scale-down":
        scale_down(cluster, claim)
    else:
        cluster.client.delete(CoreNode, "node-m")  # Without a Node, nothing confirms that the machine is off.
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=30)
    cluster.run(5)
    cluster.press_power_button()
    cluster.until("reclaimed", lambda: is_left_to_owner(cluster), within=1200, step=30)
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_claim_that_disappears_during_the_drain_for_an_owner_leaves_no_lost_job(cluster):
    claim = open_window_on_owners_machine(cluster)
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})
    scale_down(cluster, claim)
    close_window(cluster, claim)
    cluster.run(10)
    remove_finalizers(cluster, claim)
    cluster.run(10)
    assert "JobDeleted" not in cluster.reasons()
    assert job_commands(cluster) == []


@pytest.mark.slow
def test_restart_with_the_same_boot_id_after_a_confirmed_power_off_is_reclaimed(cluster):
    """A node in a container has the boot ID of its host, and is back before Kubernetes notices the power-off."""
    cluster.add_machine(slot=OWNED | redfish_slot_spec("m"), boot_seconds=3, suspends=True)
    power_on_and_off(cluster)
    cluster.run(15)
    cluster.press_power_button()
    cluster.run(300)
    assert is_left_to_owner(cluster)
    assert job_commands(cluster) == ["on", "off"]
