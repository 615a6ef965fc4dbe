"""`auto` leaves a machine on for whatever still needs it, and names that."""

from dataclasses import replace

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults

NEEDS = {"pod": "pod lab/backup", "schedule": "a schedule", "minSize": "minSize"}


def add_machine(cluster, *, on=False, boot_seconds=3, **pool):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"}, **pool)
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=boot_seconds, stop_seconds=1, on=on)
    cluster.run(2)


def add_need(cluster, need):
    if need == "pod":
        create_pending_pod(cluster.client, "backup")
    elif need == "schedule":
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    else:
        cluster.apply_group(wakeOnDemand={}, minSize=1)
    cluster.run(20)


def assert_undisturbed(cluster, need, commands=("on",)):
    cluster.run(90)
    (claim,) = (entry for entry in cluster.claims() if entry.active)
    assert {entry.source for entry in claim.status.requests} == {"Schedule" if need == "schedule" else "WakeOnDemand"}
    assert (claim.phase, claim.deleting, cluster.commands()) == ("ready", False, list(commands))
    assert not cluster.node().spec.unschedulable
    if need == "pod":
        assert cluster.get(Pod, "backup").status.phase == "Running"


@pytest.mark.slow
def test_backup_survives_on_and_auto_and_the_machine_powers_off_after_it(cluster, cli):
    add_machine(cluster)
    add_need(cluster, "pod")
    cli("on", "m", "--wait")
    output = cli("auto", "m", "--wait")
    assert "m is requested by pod lab/backup" in output
    assert output.endswith("m is still requested by pod lab/backup")
    assert_undisturbed(cluster, "pod")
    cluster.client.delete(Pod, "backup", NAMESPACE)
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=180)


@pytest.mark.exhaustive
@pytest.mark.parametrize("need", NEEDS)
@pytest.mark.parametrize("held_for", [None, 0, 20], ids="claimed for {}".format)
@pytest.mark.parametrize("boot_seconds", [3, 60])
def test_needed_machine_stays_on_however_often_it_is_set_to_auto(cluster, cli, need, held_for, boot_seconds):
    add_machine(cluster, boot_seconds=boot_seconds)
    add_need(cluster, need)
    if held_for is not None:
        cli("on", "m")
        if held_for:
            cluster.run(held_for)
    for _ in range(2):
        assert NEEDS[need] in cli("auto", "m", "--wait")
    assert_undisturbed(cluster, need)


@pytest.mark.exhaustive
@pytest.mark.parametrize("need", NEEDS)
def test_force_powers_off_a_needed_machine(cluster, cli, need):
    add_machine(cluster)
    add_need(cluster, need)
    assert cli("off", "m", "--force", "--wait").endswith("m is off")
    cluster.run(120)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("need", NEEDS)
def test_on_and_auto_while_the_operator_is_down_leave_a_needed_machine_on(cluster, cli, need):
    add_machine(cluster)
    add_need(cluster, need)
    cluster.kill_operator()
    cli("on", "m")
    cli("auto", "m")
    cluster.run(10)
    cluster.start()
    assert_undisturbed(cluster, need)


def test_wait_does_not_end_for_the_power_test_that_auto_has_cleared(cluster, cli):
    add_machine(cluster, on=True)
    cluster.annotate(cluster.slot(), StoredRequests(untested=True).to_annotation())
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On")
    assert cli("auto", "m", "--wait").endswith("m is off")


def test_command_that_off_has_overruled_counts_again(cluster, cli):
    add_machine(cluster)
    ScriptRequest(Actor(cluster.client, cluster.clock), cluster.slot()).renew()
    cli("off", "m")
    cluster.run(2)
    assert "m is requested by a command" in cli("auto", "m")


def test_no_power_off_is_announced_for_a_reclaimed_machine(cluster, cli):
    add_machine(cluster, on=True)
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.slot())
    cli("off", "m")
    cluster.run(5)
    assert cli("auto", "m").endswith("it stays as it is until it is returned")


def restart_with_provider(cluster):
    cluster.assembly = replace(cluster.assembly, autoscaler_calls=AutoscalerCallTracker(cluster.clock))
    cluster.restart()


def add_autoscaled_machine(cluster, call=Call.MANUAL):
    restart_with_provider(cluster)
    cluster.assembly.autoscaler_calls.record_call()
    cluster.apply_group(maxSize=1, adoptRunningMachines=call is Call.ADOPT)
    cluster.add_machine(boot_seconds=3, stop_seconds=1, on=call is Call.ADOPT)
    if call is not Call.ADOPT:
        cluster.create_claim(call=call)
    cluster.until("ready", lambda: any(entry.phase == "ready" for entry in cluster.claims()))


def assert_left_to_autoscaler(cluster):
    cluster.run(90)
    (claim,) = (entry for entry in cluster.claims() if entry.active)
    assert [entry.source for entry in claim.status.requests] == [Call.INCREASE_SIZE]
    assert not cluster.node().spec.unschedulable
    assert not cluster.get(Pod, "backup").deleting


@pytest.mark.exhaustive
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("call", [Call.MANUAL, Call.INCREASE_SIZE, Call.ADOPT])
def test_auto_leaves_a_machine_with_pods_to_cluster_autoscaler(cluster, cli, call, restarts):
    add_autoscaled_machine(cluster, call)
    cluster.create_pod("backup")
    if restarts:
        restart_with_provider(cluster)
    assert "still requested by Cluster Autoscaler" in cli("auto", "m", "--wait")
    assert_left_to_autoscaler(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", ["on", "off"])
def test_expiry_leaves_a_machine_with_pods_to_cluster_autoscaler(cluster, cli, command):
    add_autoscaled_machine(cluster, Call.MANUAL if command == "on" else Call.INCREASE_SIZE)
    cluster.create_pod("backup")
    cluster.create_pdb("backup", {"app": "backup"})
    cli(command, "m", "--for", "1m")
    assert_left_to_autoscaler(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_forced", [False, True])
def test_cluster_autoscaler_gets_no_machine_that_is_empty_or_forced_off(cluster, cli, is_forced):
    add_autoscaled_machine(cluster)
    if is_forced:
        cluster.create_pod("backup")
    assert "m is off" in cli(*(["off", "--force"] if is_forced else ["auto"]), "m", "--wait")


@pytest.mark.exhaustive
def test_auto_keeps_the_pods_of_a_machine_that_was_claimed_beyond_max_size(cluster, cli):
    add_autoscaled_machine(cluster)
    cluster.apply_group(maxSize=0)
    cluster.create_pod("backup")
    assert "keeps it on if it runs pods" in cli("auto", "m")
    assert_left_to_autoscaler(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("recovers", [True, False])
def test_auto_waits_for_an_unusable_node_until_it_recovers_or_its_pods_end(cluster, cli, recovers):
    add_autoscaled_machine(cluster)
    cluster.create_pod("backup")
    cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False)
    cluster.run(15)
    assert "keeps it on if it runs pods" in cli("auto", "m")
    cluster.run(60)
    assert not cluster.get(Pod, "backup").deleting
    if recovers:
        cluster.simulated_machine("m").kubelet.agent.set_ready(ready=True)
        assert_left_to_autoscaler(cluster)
    else:
        cluster.client.delete(Pod, "backup", NAMESPACE, grace_period=0)
        cluster.until("off", lambda: cluster.power() == "off", within=60)
