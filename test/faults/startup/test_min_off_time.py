"""No startup reaches a machine before it has been off for its `spec.minOffTime`."""

from datetime import datetime, timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.power_cycle import run_power_test
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import ApiError, MergePatch
from homelab_autoscaler.slot.power_test import has_passed_test

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

MINIMUM = {"minOffTime": "30s"}
NAS = wake_on_lan_slot_spec() | MINIMUM
MACHINES = {
    "standalone with Wake-on-LAN": lambda cluster: cluster.add_standalone_machine(slot=NAS, stop_seconds=2),
    "standalone with a script": lambda cluster: cluster.add_standalone_machine(slot={"minOffTime": "3m"}),
    "node with Wake-on-LAN": lambda cluster: cluster.add_machine(slot=NAS, stop_seconds=90),
    "node with a BMC": lambda cluster: cluster.add_machine(slot=redfish_slot_spec("m") | MINIMUM),
}


@pytest.fixture(autouse=True)
def card(cluster):
    with network_card(cluster, "m") as connected:
        cluster.restart()
        yield connected


def set_on(cluster):
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None)


def wait_until_ready(cluster, within=800):
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within=within)


def shut_down(cluster):
    """Boot the machine, and return when its shutdown Job has succeeded."""
    set_on(cluster)
    wait_until_ready(cluster)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("the Job", lambda: any("shutdown" in job.name and job.succeeded for job in cluster.jobs()))


def wait_for_startup(cluster, within):
    cluster.until("the startup", lambda: cluster.commands() == ["on", "off", "on"], within=within)


def last_off_time(cluster):
    """Return for how long the machine was off before the last power-on command."""
    sent_at = datetime.fromisoformat(cluster.room.ledger.entries("m", "on")[-1].time)
    changed_at, power = max(entry for entry in cluster.simulated_machine("m").history if entry[0] < sent_at)
    assert power == "off"
    return sent_at - changed_at


def waiting_reason(cluster):
    waiting = cluster.condition(cluster.slot(), "Waiting")
    return waiting.reason if waiting else None


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("machine", MACHINES)
def test_request_just_after_shutdown_waits(cluster, card, machine, restarts):
    MACHINES[machine](cluster)
    shut_down(cluster)
    card.packets.clear()
    set_on(cluster)
    cluster.until("the wait", lambda: waiting_reason(cluster) == "MinOffTime", within=200)
    if restarts:
        cluster.restart()
    wait_for_startup(cluster, within=300)
    assert last_off_time(cluster) >= cluster.slot().spec.min_off_time
    assert all(at >= cluster.seconds - 1 for at in card.packets), "a packet was sent during the shutdown"
    wait_until_ready(cluster)
    assert waiting_reason(cluster) is None


def test_wait_is_shown_and_leaves_whole_boot_window(cluster):
    cluster.add_standalone_machine(slot=NAS | {"minOffTime": "5m"}, stop_seconds=2)
    shut_down(cluster)
    cluster.until("no claim", lambda: not cluster.claims())
    set_on(cluster)
    cluster.run(20)
    assert "off for 5m0s (spec.minOffTime)" in find_condition(cluster.slot().status.conditions, "Ready").message
    wait_for_startup(cluster, within=300)
    (claim,) = cluster.claims()
    assert claim.spec.deadline_at >= cluster.time.now() + timedelta(seconds=cluster.settings.boot_window() - 5)


@pytest.mark.parametrize("machine", ["standalone with Wake-on-LAN", "node with Wake-on-LAN"])
def test_wake_job_waits_after_claimed_machine_has_gone_off(cluster, machine):
    MACHINES[machine](cluster)
    cluster.set_behaviour("m", stop_seconds=1)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.press_power_button()
    cluster.until("the wait", lambda: waiting_reason(cluster) == "MinOffTime", within=90)
    wait_for_startup(cluster, within=40)
    assert last_off_time(cluster) >= timedelta(seconds=30)


def test_machine_that_has_been_off_for_long_starts_at_once(cluster):
    cluster.add_standalone_machine(slot=NAS)
    shut_down(cluster)
    cluster.run(200)
    set_on(cluster)
    wait_for_startup(cluster, within=5)


@pytest.mark.parametrize("machine", ["standalone with Wake-on-LAN", "node with Wake-on-LAN"])
def test_machine_that_ignores_its_shutdown_becomes_ready_again(cluster, machine):
    MACHINES[machine](cluster)
    cluster.set_power_script("off", "m", commands_sent=0, code=0)
    shut_down(cluster)
    set_on(cluster)
    cluster.run(800)
    assert (cluster.slot().status.phase, cluster.commands(), waiting_reason(cluster)) == ("ready", ["on"], None)


def test_power_test_waits_and_stays_passed_when_the_time_changes(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_standalone_machine(slot=NAS | {"minOffTime": "5m"}, on=True, stop_seconds=2, boot_seconds=0)
    cluster.run(90)
    run_power_test(cluster)
    assert last_off_time(cluster) >= timedelta(minutes=5)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": MINIMUM}))
    assert has_passed_test(cluster.slot())


@pytest.mark.parametrize("value", ["6m", "soon", 30])
def test_invalid_time_is_rejected_with_its_value(cluster, value):
    with pytest.raises(ApiError, match=f'spec.minOffTime.*"{value}" is not a duration of at most 5m'):
        cluster.add_standalone_machine(slot={"minOffTime": value})
