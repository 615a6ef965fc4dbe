"""A machine starts after its hosts, and a host is never powered off under a guest."""

from concurrent.futures import Future
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.operator import pause_watch_events
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.people import hang
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.depends_on import HostRecord
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.faults

BOTH_KINDS = pytest.mark.parametrize("kind", ["standalone", "node"])
ON_DEMAND = {"pods": "All", "idleTimeout": "2m"}
TARGET = {"host": "host.lan", "port": 22}
WITH_READINESS = {"probe": {"tcpSocket": TARGET, "readiness": {"httpGet": TARGET}}}


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group("hosts")
        yield cluster


def add_host(cluster, kind="standalone", name="host", slot=None, **machine):
    add = cluster.add_machine if kind == "node" else cluster.add_standalone_machine
    add(name, slot={"activityCheck": ACTIVITY_CHECK, **(slot or {})}, group="hosts", **machine)


def add_guest(cluster, *hosts, name="m", **slot):
    cluster.add_machine(name, slot={"dependsOn": list(hosts or ["host"]), **slot})


def wait(cluster, predicate, within=1500):
    """Wait for the predicate, and check on the way that no guest runs without its host."""

    def holds():
        assert cluster.power() == "off" or cluster.power("host") == "up"
        return predicate()

    cluster.until("the expected state", holds, within)


def wait_until_off(cluster, within=1500):
    wait(cluster, lambda: cluster.power("host") == "off" and not any(c.active for c in cluster.claims()), within)


def start_guest(cluster):
    claim = cluster.create_claim(call=Call.MANUAL)
    wait(cluster, lambda: cluster.phase(claim) == "ready", 1800)
    return claim


def host_claim(cluster):
    return next((claim for claim in cluster.claims() if claim.slot_name == "host" and claim.wants_machine), None)


def reason(cluster, slot="m"):
    return (waiting := cluster.condition(cluster.slot(slot), "Waiting")) and waiting.reason


def patch_slot(cluster, name, **spec):
    cluster.client.patch(Node, name, NAMESPACE, MergePatch({"spec": spec}))


def reclaim(cluster, name):
    body = {"metadata": {"name": name}, "spec": {"slotRef": {"name": name}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


def wait_for_pod(cluster, node):
    wait(cluster, lambda: cluster.get(Pod, "p").spec.node_name == node, within=1500)


@pytest.mark.exhaustive
@BOTH_KINDS
def test_host_boots_first_and_stops_last_on_the_same_circuit(cluster, kind):
    circuit = {"circuit": {"name": "rack", "maxBooting": 1}}
    add_host(cluster, kind, slot=circuit)
    add_guest(cluster, **circuit)
    claim = start_guest(cluster)
    assert (host_claim(cluster).spec.request.call, host_claim(cluster).spec.requested_by) == (Call.DEPENDENCY, "m")
    cluster.delete_claim(claim)
    wait_until_off(cluster, within=600)
    assert cluster.commands() == cluster.commands("host") == ["on", "off"]


@pytest.mark.exhaustive
@BOTH_KINDS
def test_waiting_for_host_spends_no_deadline_and_no_attempt(cluster, kind):
    cluster.apply_group(maxNodeProvisionTime="3m")
    cluster.apply_group("hosts", maxNodeProvisionTime="30m")
    add_host(cluster, kind, boot_seconds=900)
    add_guest(cluster)
    claim = cluster.create_claim()
    cluster.run(450)
    cluster.restart()
    cluster.run(5)
    assert (reason(cluster), cluster.commands()) == ("WaitingForHost", [])
    wait(cluster, lambda: cluster.phase(claim) == "ready")


@pytest.mark.exhaustive
def test_guest_waits_for_readiness_probe_of_its_host(cluster):
    cluster.prober.not_ready.add("host")
    add_host(cluster, slot=WITH_READINESS)
    add_guest(cluster)
    claim = cluster.create_claim(call=Call.MANUAL)
    cluster.run(3600)
    assert (cluster.commands(), cluster.commands("host"), reason(cluster)) == ([], ["on"], "HostUnavailable")
    cluster.prober.not_ready.clear()
    wait(cluster, lambda: cluster.phase(claim) == "ready", within=120)


@pytest.mark.exhaustive
def test_guest_starts_once_its_host_responds_despite_the_attempt_limit(cluster):
    cluster.apply_group(wakeOnDemand=ON_DEMAND)
    cluster.prober.silent.add("host")
    add_host(cluster)
    add_guest(cluster, nodeCapacity=CAPACITY)
    create_pending_pod(cluster.client, "p")
    cluster.until("exhausted", lambda: cluster.condition(cluster.slot("host"), "Exhausted"), within=3600, step=20)
    cluster.prober.silent.clear()
    wait(cluster, lambda: cluster.get(Pod, "p").spec.node_name, within=240)


OBSTACLES = {
    "dead": lambda cluster: cluster.make_unbootable("host"),
    "kept off": lambda cluster: cluster.annotate(cluster.slot("host"), StoredRequests(off=Off()).to_annotation()),
    "frozen": lambda cluster: cluster.annotate(
        cluster.get(Group, "hosts"), Freeze(cluster.time.now() + timedelta(hours=3)).to_annotation()
    ),
    "reclaimed": lambda cluster: reclaim(cluster, "host"),
    "closed": lambda cluster: cluster.apply_schedule(
        slot="host", mode="Always", schedule={"windows": [{"from": "20:00", "to": "21:00"}]}
    ),
    "missing": lambda cluster: patch_slot(cluster, "m", dependsOn=["host", "nothing"]),
    "cycle": lambda cluster: patch_slot(cluster, "host", dependsOn=["m"]),
    "without pool": lambda cluster: cluster.client.delete(Group, "hosts", NAMESPACE),
}


@pytest.mark.exhaustive
@BOTH_KINDS
@pytest.mark.parametrize("is_early", [True, False])
@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_pod_gets_another_machine_if_host_cannot_start(cluster, kind, obstacle, is_early):
    cluster.apply_group(wakeOnDemand=ON_DEMAND)
    add_host(cluster, kind)
    add_guest(cluster, nodeCapacity=CAPACITY, watts={"idle": 5})
    cluster.add_machine("other", slot={"nodeCapacity": CAPACITY, "watts": {"idle": 500}})
    cluster.run(2)
    OBSTACLES[obstacle](cluster)
    cluster.run(2 if is_early else 0)
    create_pending_pod(cluster.client, "p")
    wait(cluster, lambda: reason(cluster) == "HostUnavailable")
    wait(cluster, lambda: cluster.commands("other"), within=10)
    wait_for_pod(cluster, "node-other")
    assert cluster.commands() == []
    assert cluster.commands("host") == [] or obstacle == "dead"
    assert not (last := cluster.slot().status.last_claim) or last.last_failure_at is None


def override(cluster, how):
    if how == "force":
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot("host"), None, force=True)
    elif how == "kill switch":
        cluster.apply_schedule(slot="host", killSwitch=True)
    elif how == "keep-off":
        OBSTACLES["kept off"](cluster)
    else:
        cluster.apply_group("hosts", ups=UPS_SPEC)
        cluster.ups.report(LOW_BATTERY)


OVERRIDES = pytest.mark.parametrize("how", ["force", "kill switch", "keep-off", "power cut"])


@pytest.mark.exhaustive
@BOTH_KINDS
@OVERRIDES
def test_no_override_powers_host_off_under_its_dependent(cluster, kind, how):
    add_host(cluster, kind)
    add_guest(cluster)
    claim = start_guest(cluster)
    override(cluster, how)
    cluster.run(900)
    assert (cluster.commands("host"), cluster.phase(claim)) == (["on"], "ready")
    cluster.delete_claim(claim)
    wait_until_off(cluster, within=720)


@pytest.mark.exhaustive
@BOTH_KINDS
@OVERRIDES
@pytest.mark.parametrize("answer", ["guest: guest 100 is running", "unknown: the check failed"])
def test_no_override_skips_the_check_of_a_host(cluster, kind, how, answer):
    add_host(cluster, kind)
    add_guest(cluster)
    cluster.claim_and_wait_until_ready("host", call=Call.MANUAL)
    cluster.scripts.use["host"].output = answer
    override(cluster, how)
    cluster.run(900)
    assert cluster.commands("host") == ["on"]
    cluster.scripts.use["host"].output = ""
    wait(cluster, lambda: "off" in cluster.commands("host"), within=60 if how == "power cut" else 700)


@pytest.mark.exhaustive
@BOTH_KINDS
@OVERRIDES
def test_host_without_check_is_never_powered_off(cluster, kind, how):
    add_host(cluster, kind, slot={"activityCheck": None})
    add_guest(cluster)
    cluster.delete_claim(start_guest(cluster))
    cluster.run(600)
    assert "LeftOn" in {entry.reason for entry in cluster.slot("host").status.power_off_delays}
    cluster.claim_and_wait_until_ready("host", call=Call.MANUAL)
    override(cluster, how)
    cluster.run(600)
    assert cluster.commands("host") == ["on"]


@pytest.mark.exhaustive
@BOTH_KINDS
@pytest.mark.parametrize("deleted", [["m"], ["host"], ["host", "m"]], ids=" ".join)
def test_deleting_slots_leaves_guest_and_host_on(cluster, kind, deleted):
    add_host(cluster, kind)
    add_guest(cluster)
    start_guest(cluster)
    cluster.scripts.use["host"].output = "guest: guest 100 is running"
    for name in deleted:
        cluster.client.delete(Node, name, NAMESPACE)
    cluster.run(900)
    override(cluster, "power cut")
    cluster.run(300)
    assert (cluster.commands(), cluster.commands("host")) == (["on"], ["on"])


@pytest.mark.slow
@pytest.mark.matrix
@BOTH_KINDS
@pytest.mark.parametrize("end", ["the slot returns", "the record is removed"])
def test_idle_host_stays_on_for_a_running_dependent_whose_slot_was_deleted(cluster, kind, end):
    add_host(cluster, kind)
    add_guest(cluster)
    start_guest(cluster)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(900)
    assert (cluster.commands("host"), reason(cluster, "host")) == (["on"], "DependentRunning")
    if end == "the slot returns":
        cluster.client.create_json(Node, cluster.slot_body("m", dependsOn=["host"]), NAMESPACE)
        cluster.run(10)
        (restored,) = (claim for claim in cluster.claims() if claim.slot_name == "m")
        cluster.delete_claim(restored)
        wait_until_off(cluster)
    else:
        cluster.annotate(cluster.slot("host"), {HostRecord.annotation: None})
    cluster.until("the host is off", lambda: cluster.power("host") == "off", step=5)


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize(("booting", "commands"), [("host", ["on", "off"]), ("m", ["on"])])
def test_deleted_dependent_keeps_its_host_on_only_if_its_boot_has_begun(cluster, booting, commands):
    cluster.apply_group(nodeObjects="Keep")
    add_host(cluster)
    add_guest(cluster)
    cluster.delete_claim(start_guest(cluster))
    wait_until_off(cluster)
    cluster.create_claim(call=Call.MANUAL)
    wait(cluster, lambda: cluster.commands(booting)[-1] == "on")
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(1500)
    assert cluster.commands("host")[2:] == commands


@pytest.mark.exhaustive
def test_host_powers_off_if_its_dependent_was_off_when_that_slot_was_deleted(cluster):
    add_host(cluster)
    add_guest(cluster)
    claim = cluster.create_claim("host", call=Call.MANUAL)
    cluster.delete_claim(start_guest(cluster))
    cluster.run(300)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.delete_claim(claim)
    wait_until_off(cluster)


@pytest.mark.slow
@pytest.mark.matrix
@BOTH_KINDS
def test_power_cut_stops_host_last_and_starts_it_first(cluster, kind):
    for pool in ("pool", "hosts"):
        cluster.apply_group(pool, ups=UPS_SPEC)
    add_host(cluster, kind)
    add_guest(cluster)
    start_guest(cluster)
    cluster.ups.report(LOW_BATTERY)
    wait_until_off(cluster, within=200)
    cluster.ups.report(MAINS)
    wait(cluster, lambda: cluster.slot().status.display_status == "On")
    assert cluster.commands() == cluster.commands("host") == ["on", "off", "on"]


@pytest.mark.exhaustive
@BOTH_KINDS
@pytest.mark.parametrize("delay", [0, 40, 50, 55, 60, 70, 90, 150])
def test_guest_that_is_requested_again_starts_safely(cluster, kind, delay):
    add_host(cluster, kind, stop_seconds=30)
    add_guest(cluster)
    add_guest(cluster, name="second")
    cluster.delete_claim(start_guest(cluster))
    cluster.run(delay)
    claim = cluster.create_claim("second", call=Call.MANUAL)
    cluster.until("started", lambda: cluster.commands("second"), within=420)
    assert cluster.power("host") == "up"
    commands = cluster.commands("host")
    cluster.run(300)
    assert (cluster.phase(claim), cluster.commands("host")) == ("ready", commands)


@pytest.mark.exhaustive
@BOTH_KINDS
def test_stale_cache_starts_no_guest_on_a_released_host(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    cluster.claim_and_wait_until_ready("host", call=Call.MANUAL)
    with pause_watch_events(cluster.operator, Node):
        OBSTACLES["kept off"](cluster)
        cluster.create_claim(call=Call.MANUAL)
        cluster.run(20)
    wait(cluster, lambda: cluster.power("host") == "off")
    assert cluster.commands() == []


@pytest.mark.exhaustive
def test_operator_restart_does_not_stop_the_startup_of_a_guest(cluster):
    add_host(cluster)
    add_guest(cluster)
    cluster.set_power_script("on", "m", seconds=30)
    claim = cluster.create_claim()
    wait(cluster, cluster.commands)
    cluster.assembly = replace(cluster.assembly, prober=lambda *_, **__: Future())
    cluster.restart()
    cluster.run(35)
    assert [job.succeeded for job in cluster.jobs() if job.name == cluster.refetch(claim).status.job_name] == [True]


def lose_power(cluster, *machines):
    for name in machines:
        cluster.call_in_loop(cluster.simulated_machine(name).cut_power)


@pytest.mark.exhaustive
@BOTH_KINDS
def test_host_that_crashes_is_started_again_for_a_requested_guest(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    start_guest(cluster)
    lose_power(cluster, "m", "host")
    cluster.run(120)
    wait(cluster, lambda: cluster.slot().status.display_status == "On", within=1800)


@pytest.mark.exhaustive
def test_hung_dependent_with_a_bmc_is_not_shown_off_while_its_host_is_down(cluster):
    add_host(cluster)
    add_guest(cluster, **redfish_slot_spec("m"))
    claim = start_guest(cluster)
    hang(cluster)
    cluster.run(120)
    cluster.delete_claim(claim)
    lose_power(cluster, "host")
    cluster.run(1200)
    assert (cluster.slot().status.display_status, cluster.commands("host")) == ("Problem", ["on"])


@pytest.mark.exhaustive
@BOTH_KINDS
@pytest.mark.parametrize("delay", [0, 120])
def test_guest_that_may_still_be_on_does_not_wake_its_host(cluster, kind, delay):
    add_host(cluster, kind)
    add_guest(cluster)
    claim = start_guest(cluster)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    lose_power(cluster, "m", "host")
    cluster.run(delay)
    power_ons = cluster.commands("host").count("on")
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.run(3600)
    assert cluster.commands("host").count("on") == power_ons
    assert not any(claim.active for claim in cluster.claims())


@pytest.mark.exhaustive
@BOTH_KINDS
def test_check_decides_if_the_shutdown_of_a_guest_is_unconfirmed(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    claim = start_guest(cluster)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    lose_power(cluster, "m")
    cluster.delete_claim(claim)
    wait_until_off(cluster, within=1800)


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_released", [False, True])
def test_failed_probe_of_host_powers_nothing_off(cluster, is_released):
    add_host(cluster)
    add_guest(cluster)
    claim = start_guest(cluster)
    cluster.prober.silent.add("host")
    if is_released:
        cluster.delete_claim(claim)
    cluster.run(3600)
    assert "off" not in cluster.commands("host")
    assert cluster.phase(claim) == ("gone" if is_released else "ready")
    cluster.prober.silent.clear()
    if not is_released:
        cluster.run(900)
        cluster.delete_claim(claim)
    wait_until_off(cluster, within=1200)


@pytest.mark.exhaustive
def test_manual_power_on_of_host_outlasts_failed_probe_while_its_guest_runs(cluster):
    cluster.apply_group("hosts", manualPowerOn={"keepFor": "2h"})
    add_host(cluster)
    add_guest(cluster)
    cluster.run(10)
    cluster.press_power_button("host")
    cluster.run(180)
    start_guest(cluster)
    cluster.prober.silent.add("host")
    cluster.run(180)
    assert host_claim(cluster).spec.request.call is Call.MANUAL_POWER_ON


@pytest.mark.exhaustive
@BOTH_KINDS
def test_reclaimed_guest_keeps_host_on_until_it_is_off(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    start_guest(cluster)
    reclaim(cluster, "m")
    cluster.run(1200)
    assert cluster.commands("host") == ["on"]
    cluster.press_power_button()
    wait_until_off(cluster)


def test_chain_starts_from_its_root_and_stops_in_reverse(cluster):
    cluster.apply_group(wakeOnDemand=ON_DEMAND)
    add_host(cluster, name="nas")
    add_host(cluster, slot={"dependsOn": ["nas"]})
    add_guest(cluster, nodeCapacity=CAPACITY)
    create_pending_pod(cluster.client, "p")
    wait_for_pod(cluster, "node-m")
    cluster.client.delete(Pod, "p", NAMESPACE)
    wait(cluster, lambda: cluster.power("nas") == "off")
    ledger = [f"{entry.machine} {entry.command}" for entry in cluster.room.ledger.entries()]
    assert ledger == ["nas on", "host on", "m on", "m off", "host off", "nas off"]


@pytest.mark.exhaustive
@BOTH_KINDS
def test_host_stops_again_if_the_pod_is_deleted_during_its_boot(cluster, kind):
    cluster.apply_group(wakeOnDemand=ON_DEMAND)
    add_host(cluster, kind)
    add_guest(cluster, nodeCapacity=CAPACITY)
    create_pending_pod(cluster.client, "p")
    wait(cluster, lambda: cluster.commands("host"))
    cluster.client.delete(Pod, "p", NAMESPACE)
    wait_until_off(cluster, within=1200)
    assert (cluster.commands(), cluster.commands("host")) == ([], ["on", "off"])


@pytest.mark.exhaustive
@BOTH_KINDS
def test_host_stays_on_for_guest_when_its_own_claim_expires(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    cluster.create_claim("host", call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(minutes=5))
    start_guest(cluster)
    cluster.run(600)
    sources = [request.source for request in host_claim(cluster).status.requests]
    assert (sources, cluster.commands("host")) == ([Call.DEPENDENCY], ["on"])


@pytest.mark.slow
@pytest.mark.matrix
@BOTH_KINDS
def test_guest_that_starts_with_its_host_is_used_without_delay(cluster, kind):
    add_host(cluster, kind)
    add_guest(cluster)
    modes.set_on(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    OBSTACLES["frozen"](cluster)
    cluster.press_power_button("host")
    cluster.run(62)
    cluster.press_power_button()
    wait(cluster, lambda: cluster.slot().status.phase == "ready", within=90)


@pytest.mark.exhaustive
@pytest.mark.parametrize("dependent", ["wake-only", "reclaimed"])
def test_power_cut_leaves_host_on_for_a_dependent_that_it_cannot_stop(cluster, dependent):
    for pool in ("pool", "hosts"):
        cluster.apply_group(pool, ups=UPS_SPEC)
    add_host(cluster)
    if dependent == "wake-only":
        cluster.add_standalone_machine(slot={"dependsOn": ["host"], "shutdownPodSpec": None})
    else:
        add_guest(cluster)
    start_guest(cluster)
    if dependent == "reclaimed":
        reclaim(cluster, "m")
    cluster.ups.report(LOW_BATTERY)
    cluster.run(600)
    assert (cluster.commands("host"), reason(cluster, "host")) == (["on"], "DependentRunning")


@pytest.mark.exhaustive
def test_host_waits_for_slow_shutdown_of_a_standalone_dependent(cluster):
    add_host(cluster)
    cluster.add_standalone_machine(slot={"dependsOn": ["host"]}, stop_seconds=100)
    cluster.delete_claim(start_guest(cluster))
    wait_until_off(cluster, within=600)


@pytest.mark.slow
def test_host_waits_for_a_dependent_that_is_still_stopping_after_its_kubelet_has_stopped(cluster):
    add_host(cluster)
    add_guest(cluster)
    claim = start_guest(cluster)
    cluster.set_behaviour("m", stop_seconds=400, announce_shutdown=True)
    cluster.delete_claim(claim)
    wait_until_off(cluster)
    assert cluster.commands("host") == ["on", "off"]
