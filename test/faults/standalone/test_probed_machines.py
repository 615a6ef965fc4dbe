"""A machine that is not a node is observed with a probe. A failed probe never causes a power-off."""

from concurrent.futures import Future
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.drivers import power_request_of
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Node, NodeReclaim
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = [pytest.mark.faults, pytest.mark.slow]

TARGET = {"host": "m.lan", "port": 22}
WITH_READINESS = {"probe": {"tcpSocket": TARGET, "readiness": {"httpGet": TARGET}}}
PLUG = {"kind": "tasmota", "address": "http://plug.lan", "idleBelowWatts": 5}
WITH_PLUG = {"startupPodSpec": None, "power": {"startup": {"plug": PLUG}}}
NO_CHECK = {"activityCheck": None}
NO_SHUTDOWN = {"activityCheck": None, "shutdownPodSpec": None}


def claim_for(cluster, minutes):
    return cluster.create_claim(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(minutes=minutes))


def wait_for_status(cluster, status, within=900):
    cluster.until(status, lambda: cluster.slot().status.display_status == status, within)


def wait_until_ready(cluster, within=900):
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within)


def test_claim_powers_machine_on_and_off_without_touching_pending_pods(cluster):
    cluster.add_standalone_machine()
    cluster.create_pod("pending", node="")
    for _ in range(2):
        claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
        assert (cluster.power(), cluster.slot().status.phase) == ("up", "ready")
        cluster.delete_claim(claim)
        wait_for_status(cluster, "Off")
    assert cluster.commands() == ["on", "off"] * 2
    assert not cluster.claims()
    assert "pending" in {pod.name for pod in cluster.pods()}
    assert not [event for event in cluster.reported if "node " in event.message or "kubelet" in event.message]


def test_idle_slots_cause_no_writes_even_after_restart(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})  # For this long after a boot, the load is sampled.
    cluster.add_standalone_machine()
    cluster.add_standalone_machine("off")
    cluster.apply_schedule()
    cluster.advance_to("09:12")
    cluster.restart()
    cluster.prober.attempts.clear()
    versions = [obj.metadata.resource_version for obj in (cluster.slot(), cluster.slot("off"), *cluster.claims())]
    cluster.run(300)
    assert versions == [
        obj.metadata.resource_version for obj in (cluster.slot(), cluster.slot("off"), *cluster.claims())
    ]
    assert cluster.prober.attempts.count("off") <= 6


def test_stored_result_is_not_trusted_after_restart(cluster):
    cluster.add_standalone_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    cluster.delete_claim(claim)
    cluster.assembly = replace(cluster.assembly, prober=lambda *_, **__: Future())
    cluster.start()
    cluster.run(60)
    assert (cluster.commands(), cluster.phase(claim)) == (["on"], "ready")


def test_machine_in_use_stays_on(cluster):
    cluster.add_standalone_machine()
    cluster.scripts.use["m"].program = "smbd"
    claim_for(cluster, 3)
    cluster.run(900)
    assert cluster.commands() == ["on"]
    cluster.scripts.use["m"].program = ""
    wait_for_status(cluster, "Off")


@pytest.mark.matrix
@pytest.mark.parametrize("fault", ["silent", "not_ready"])
@pytest.mark.parametrize("minutes", [None, 120])
def test_boot_timeout_causes_no_power_off(cluster, fault, minutes):
    cluster.add_standalone_machine(slot=WITH_READINESS)
    getattr(cluster.prober, fault).add("m")
    claim = claim_for(cluster, minutes) if minutes else cluster.create_claim(call=Call.MANUAL)
    cluster.run(1500)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    assert "off" not in cluster.commands()
    assert ("BootFailed" if fault == "silent" else "ProbeFailed") in {
        entry.reason for entry in cluster.slot().status.conditions
    }
    getattr(cluster.prober, fault).clear()
    wait_until_ready(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize("minutes", [None, 120])
def test_claimed_machine_outlasts_network_outage(cluster, minutes):
    cluster.add_standalone_machine()
    claim_for(cluster, minutes) if minutes else cluster.create_claim(call=Call.MANUAL)
    wait_until_ready(cluster)
    cluster.prober.silent.add("m")
    cluster.run(1500)
    cluster.prober.silent.clear()
    cluster.run(900)
    assert "off" not in cluster.commands()
    assert cluster.slot().status.display_status == "On"


def test_machine_that_falls_asleep_is_woken_until_its_claim_expires(cluster):
    cluster.add_standalone_machine()
    claim = claim_for(cluster, 30)
    wait_until_ready(cluster)
    cluster.press_power_button()
    cluster.until("woken", lambda: cluster.commands() == ["on", "off", "on"], within=30)
    assert [entry.until for entry in cluster.slot().status.requests] == [claim.spec.expires_at]
    cluster.advance_to("09:30")
    cluster.press_power_button()
    cluster.run(1800)
    assert (cluster.commands().count("on"), cluster.power()) == (2, "off")


@pytest.mark.exhaustive
def test_failed_claim_is_followed_by_no_other_after_its_request_has_expired(cluster):
    cluster.add_standalone_machine(never_boots=True)
    claim_for(cluster, 20)
    cluster.run(1200)
    commands = cluster.commands()
    cluster.run(2400)
    assert (cluster.commands(), set(commands)) == (commands, {"on"})
    assert not StoredRequests.read(cluster.slot()).without_ended(cluster.time.now()).has_requests


def test_few_failed_attempts_change_nothing(cluster):
    cluster.add_standalone_machine()
    cluster.claim_and_wait_until_ready()
    cluster.run(5)
    before = cluster.slot().status.probe
    cluster.prober.silent.add("m")
    cluster.prober.attempts.clear()
    cluster.until("three failures", lambda: len(cluster.prober.attempts) == 3)
    cluster.prober.silent.clear()
    cluster.run(20)
    assert cluster.slot().status.probe == before


@pytest.mark.matrix
@pytest.mark.parametrize(("pool", "minutes"), [({}, 10), ({"manualPowerOn": {"keepFor": "20m"}}, 20)])
def test_person_has_time_to_use_machine_after_pressing_its_button(cluster, pool, minutes):
    cluster.apply_group(**pool)
    cluster.add_standalone_machine()
    claim_for(cluster, 2)
    cluster.run(800)
    cluster.press_power_button()
    cluster.run(minutes * 60)
    assert cluster.power() == "up"
    wait_for_status(cluster, "Off", within=300)


@pytest.mark.parametrize("slot", [NO_CHECK, NO_SHUTDOWN])
def test_machine_without_check_or_shutdown_stays_on_and_blocks_no_deletion(cluster, slot):
    cluster.add_standalone_machine(slot=slot)
    claim_for(cluster, 2)
    cluster.run(900)
    assert (cluster.claims(), cluster.condition(cluster.slot(), "Waiting").reason) == ([], "LeftOn")
    assert cluster.condition(cluster.slot(), "Ready")
    claim_for(cluster, 60)
    wait_until_ready(cluster, within=5)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("slot gone", lambda: cluster.slot() is None, within=60)
    assert cluster.commands() == ["on"]


def test_only_mode_off_powers_off_machine_without_check(cluster):
    cluster.add_standalone_machine(slot=NO_CHECK)
    cluster.delete_claim(cluster.claim_and_wait_until_ready(call=Call.MANUAL))
    cluster.run(900)
    assert (cluster.commands(), cluster.claims()) == (["on"], [])
    cluster.annotate(cluster.slot(), StoredRequests(off=Off()).to_annotation())
    wait_for_status(cluster, "Off")


@pytest.mark.parametrize(("slot", "commands"), [(NO_CHECK, ["on", "off", "on"]), (NO_SHUTDOWN, ["on"])])
def test_claim_is_shed_and_restored_in_power_cut(cluster, slot, commands):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_standalone_machine(slot=slot)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.ups.report(LOW_BATTERY)
    cluster.run(200)
    cluster.ups.report(MAINS)
    wait_until_ready(cluster)
    assert cluster.commands() == commands


def test_startup_waits_for_slow_shutdown(cluster):
    cluster.add_standalone_machine(stop_seconds=100)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    wait_for_status(cluster, "Off")
    assert cluster.power() == "stopping"
    cluster.claim_and_wait_until_ready()
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.exhaustive
def test_magic_packets_end_when_the_probe_succeeds():
    with VirtualCluster() as cluster, network_card(cluster, "m") as card:
        card.drops_probes, cluster.prober.addresses["m"] = True, "127.0.0.9"
        cluster.start()
        cluster.add_standalone_machine(slot=wake_on_lan_slot_spec())
        cluster.delete_claim(cluster.claim_and_wait_until_ready(), "DeletedByHand")
        cluster.run(200)
        claim = cluster.create_claim()
        cluster.until("up", lambda: cluster.power() == "up")
        wait_until_ready(cluster, within=3)
        assert not cluster.condition(cluster.refetch(claim), "JobLost")


def keeps_relay_on(cluster):
    claim = cluster.create_claim()
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    job = cluster.raw("batch", "jobs", cluster.refetch(claim).status.job_name)
    cluster.run(100)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=730, step=20)
    cluster.run(120)
    return power_request_of(job["spec"]["template"]).keep_relay_on


def test_relay_is_cycled_only_after_the_operators_own_shutdown(cluster):
    cluster.add_standalone_machine(slot=WITH_PLUG)
    cluster.set_power_script("on", "m")
    assert keeps_relay_on(cluster)
    cluster.prober.silent.add("m")
    assert not keeps_relay_on(cluster)
    assert keeps_relay_on(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize("first_attempt", ["expires", "fails"])
def test_relay_is_still_cycled_after_an_attempt_that_started_nothing(cluster, first_attempt):
    cluster.add_standalone_machine(slot=WITH_PLUG)
    cluster.set_power_script("on", "m")
    cluster.delete_claim(cluster.claim_and_wait_until_ready(), "DeletedByHand")
    wait_for_status(cluster, "Off")
    cluster.set_power_script("on", "m", commands_sent=0, code=ExitCode.SETTING, result=PowerResult())
    claim_for(cluster, 0.5) if first_attempt == "expires" else cluster.create_claim()
    cluster.run(600)
    cluster.set_power_script("on", "m")
    assert not keeps_relay_on(cluster)


def test_address_of_a_node_blocks_power_off(cluster):
    cluster.prober.addresses["m"] = "192.0.2.7"
    cluster.add_standalone_machine()
    claim = cluster.claim_and_wait_until_ready()
    node = cluster.client.create_json(CoreNode, {"metadata": {"name": "late"}}, None)
    cluster.client.patch_status(node, {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]})
    cluster.delete_claim(claim)
    cluster.run(60)
    assert cluster.commands() == ["on"]
    assert "node late" in cluster.condition(cluster.slot(), "Protected").message
    cluster.client.delete(CoreNode, "late", None)
    wait_for_status(cluster, "Off")


def test_machine_that_may_not_be_probed_is_not_started(cluster):
    cluster.assembly = replace(cluster.assembly, prober=None)
    cluster.restart()
    cluster.add_standalone_machine()
    claim = cluster.create_claim()
    cluster.run(10)
    assert (cluster.commands(), cluster.reason(claim)) == ([], "InvalidSlot")
    assert "probes.allowed" in cluster.condition(cluster.slot(), "InvalidSlot").message


def test_reclaim_blocks_power_off_and_deletes_no_pod(cluster):
    cluster.add_standalone_machine()
    cluster.create_pod("pending", node="")
    cluster.claim_and_wait_until_ready()
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(900)
    assert (cluster.commands(), cluster.get(NodeReclaim, "m").status.phase) == (["on"], "Held")
    assert "pending" in {pod.name for pod in cluster.pods()}
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    wait_for_status(cluster, "Off")


def test_slot_becomes_a_node(cluster):
    cluster.add_standalone_machine()
    cluster.run(5)
    cluster.set_behaviour("m", join_refused=False)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"probe": None, "kubernetesNodeName": "node-m"}}))
    cluster.claim_and_wait_until_ready()
    assert cluster.slot().status.probe is None
