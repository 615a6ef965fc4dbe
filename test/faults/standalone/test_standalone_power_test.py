"""`power test` passes only if a standalone machine was off, and came up after a power-on command."""

import re

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.power_cycle import run_power_test

from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_test import has_passed_test
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

NO_CHECK = {"activityCheck": None}
NO_SHUTDOWN = {"activityCheck": None, "shutdownPodSpec": None}


def add_like_init(cluster, slot=None):
    cluster.apply_group(adoptRunningMachines=True, wakeOnDemand={"idleTimeout": "2m"})
    cluster.add_standalone_machine(slot=slot, on=True, boot_seconds=0)
    annotations = StoredRequests(untested=True).to_annotation()
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"annotations": annotations}}))
    cluster.run(200)
    assert StoredRequests.read(cluster.slot()).untested


@pytest.mark.parametrize(("slot", "afterwards"), [({}, "off"), (NO_CHECK, "up")])
def test_new_machine_is_cycled_and_then_follows_its_pool(cluster, capsys, slot, afterwards):
    add_like_init(cluster, slot)
    run_power_test(cluster)
    assert cluster.commands() == ["off", "on"]
    assert not re.search(r"(?im)^(?!\d\d:).*(node|drain|kubelet)", capsys.readouterr().out)  # Logs start with a time.
    cluster.run(400)
    assert cluster.power() == afterwards


@pytest.mark.parametrize(("slot", "commands"), [({}, ["on", "off"]), (NO_CHECK, ["on", "off"]), (NO_SHUTDOWN, ["on"])])
def test_machine_that_is_off_is_powered_on_first(cluster, slot, commands):
    cluster.add_standalone_machine(slot=slot)
    run_power_test(cluster)
    cluster.run(30)
    assert (cluster.commands(), cluster.claims(), has_passed_test(cluster.slot())) == (commands, [], True)


def test_running_machine_without_shutdown_does_not_pass_after_a_short_outage(cluster):
    cluster.add_standalone_machine(slot=NO_SHUTDOWN, on=True)
    cluster.run(700)  # The idle timeout after its first boot.
    with pytest.raises(CommandError, match="Suspend the machine"):
        run_power_test(cluster)
    cluster.prober.silent.add("m")
    cluster.run(30)
    cluster.prober.silent.clear()
    with pytest.raises(CommandError, match="responds again"):
        run_power_test(cluster)
    assert not has_passed_test(cluster.slot())


@pytest.mark.parametrize("begins_after_command", [False, True])
def test_short_outage_does_not_pass_as_a_power_cycle(cluster, begins_after_command):
    add_like_init(cluster)
    cluster.set_power_script("off", "m", commands_sent=0)
    outage = iter(range(40))

    def interrupt_probe():
        if not begins_after_command or cluster.slot().status.last_shutdown_time:
            cluster.prober.silent = {"m"} if next(outage, None) is not None else set()

    with pytest.raises(CommandError, match=r"responds again|no power-off command"):
        run_power_test(cluster, interrupt_probe)
    cluster.prober.silent.clear()
    cluster.run(600)
    assert not has_passed_test(cluster.slot())
    assert StoredRequests.read(cluster.slot()).untested
    assert any(claim.wants_machine for claim in cluster.claims())


@pytest.mark.parametrize("fails_before_the_test", [False, True])
def test_machine_whose_share_does_not_start_fails_the_test_and_stays_on(cluster, fails_before_the_test):
    handler = {"tcpSocket": {"host": "m.lan", "port": 443}}
    add_like_init(cluster, {"probe": handler | {"readiness": {"tcpSocket": {"host": "m.lan", "port": 2049}}}})

    def stop_share():
        if fails_before_the_test or cluster.commands():
            cluster.prober.not_ready.add("m")

    stop_share()
    cluster.run(60)
    with pytest.raises(CommandError, match="readiness probe fails"):
        run_power_test(cluster, stop_share)
    cluster.run(700)
    assert not has_passed_test(cluster.slot())
    assert (cluster.commands(), cluster.power()) == (["off", "on"], "up")


def test_machine_in_use_is_not_tested(cluster):
    add_like_init(cluster)
    cluster.scripts.use["m"].program = "smbd"
    with pytest.raises(CommandError, match="in use"):
        run_power_test(cluster)
    assert cluster.commands() == []


@pytest.mark.parametrize("is_on", [False, True])
@pytest.mark.parametrize("add", [VirtualCluster.add_machine, VirtualCluster.add_standalone_machine])
def test_dependent_is_tested_with_its_host(cluster, add, is_on):
    cluster.add_standalone_machine("host")
    add(cluster, slot={"dependsOn": ["host"]})
    if is_on:
        cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    run_power_test(cluster)
    assert cluster.commands() == ["on", "off", "on"][: 2 + is_on]
    cluster.until("the host follows", lambda: cluster.power("host") == cluster.power(), within=900)


def test_host_is_tested_only_with_a_check_and_without_a_running_dependent(cluster):
    add_like_init(cluster)
    cluster.add_standalone_machine("vm", slot={"dependsOn": ["m"]})
    run_power_test(cluster)
    cluster.claim_and_wait_until_ready("vm", call=Call.MANUAL)
    with pytest.raises(CommandError, match="vm depends on it"):
        run_power_test(cluster)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": NO_CHECK}))
    with pytest.raises(CommandError, match="activityCheck"):
        run_power_test(cluster)
    assert cluster.commands() == ["off", "on"]
