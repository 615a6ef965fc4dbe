"""A claim that finds its machine running waits, without a timeout, while the node is Ready but cannot accept pods."""

from datetime import timedelta

import pytest
from virtual.third_parties import add_foreign_lock

from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.lock import read_lock

STARTUP_TAINT = {"key": "example.com/starting", "effect": "NoSchedule"}
PAST_ALL_TIMEOUTS = 1500
"""Seconds after which the readiness gate, the claim's deadline and the stuck transition timer would have expired."""


def set_cordon(cluster, *, cordoned):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": cordoned}}))


def start_machine_without_slot(cluster, *, cordoned=True, **machine):
    cluster.add_machine(on=True, create_slot=False, boot_seconds=5.0, **machine)
    cluster.until("Ready", lambda: cluster.node() and cluster.node().condition("Ready").status == "True")
    cluster.create_pod("work")
    set_cordon(cluster, cordoned=cordoned)
    cluster.run(5)


def create_slot_and_claim(cluster, call=Call.ADOPT):
    maintenance = {"maintenance": {}} if call is Call.MAINTENANCE else {}
    cluster.apply_group(adoptRunningMachines=call is Call.ADOPT, nodeReadinessTaints=[STARTUP_TAINT], **maintenance)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    if call is Call.SCHEDULE:
        cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "11:00"}]})
    elif call is not Call.ADOPT:
        cluster.create_claim(call=call)
    cluster.until("claimed", cluster.claims)
    (claim,) = cluster.claims()
    assert claim.spec.request.call is call
    return claim


def waiting_claim(cluster, call=Call.ADOPT):
    start_machine_without_slot(cluster)
    claim = create_slot_and_claim(cluster, call)
    cluster.run(PAST_ALL_TIMEOUTS)
    assert_waits(cluster, claim)
    return claim


def assert_left_running(cluster, claim, phase="pending"):
    assert (cluster.phase(claim), cluster.commands(), cluster.jobs()) == (phase, [], []), cluster.describe()
    assert [(pod.name, pod.deleting) for pod in cluster.pods()] == [("work", False)]
    assert read_lock(cluster.slot()) is None


def assert_waits(cluster, claim, fix="kubectl uncordon node-m"):
    assert_left_running(cluster, claim)
    current = cluster.refetch(claim)
    assert current.spec.deadline_at is None
    assert cluster.condition(cluster.slot(), "Ready")
    for obj in (current, cluster.slot()):
        waiting = cluster.condition(obj, "Waiting")
        assert waiting.reason == "NodeUnusable"
        assert fix in waiting.message


def uncordon_and_expect_ready(cluster, claim):
    set_cordon(cluster, cordoned=False)
    cluster.run(15)
    assert_left_running(cluster, claim, "ready")
    current = cluster.refetch(claim)
    assert current.status.reason == "MachineAdopted"
    assert cluster.condition(current, "Waiting") is None
    assert cluster.condition(cluster.slot(), "Waiting") is None


@pytest.mark.exhaustive
@pytest.mark.parametrize("call", [Call.INCREASE_SIZE, Call.ADOPT])
def test_claim_waits_without_writes_until_node_is_uncordoned(cluster, call):
    claim = waiting_claim(cluster, call)
    writes = cluster.operator.client.transport.writes
    before = len(writes)
    cluster.run(700)
    assert writes[before:] == []
    uncordon_and_expect_ready(cluster, claim)


@pytest.mark.exhaustive
def test_adopted_machine_stays_on_while_node_patches_are_denied(cluster):
    start_machine_without_slot(cluster, cordoned=False)
    denial = (403, b'{"kind":"Status","status":"Failure","reason":"Forbidden","message":"denied","code":403}')
    cluster.intercept_requests(lambda method, target: denial if method == "PATCH" and "/node-m" in target else None)
    claim = create_slot_and_claim(cluster)
    cluster.run(PAST_ALL_TIMEOUTS)
    assert_left_running(cluster, claim)
    assert cluster.condition(cluster.slot(), "RequestDenied")
    cluster.intercept_requests(lambda *_: None)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)


@pytest.mark.exhaustive
def test_adoption_does_not_time_out_when_operator_is_down_past_its_deadline(cluster):
    start_machine_without_slot(cluster, cordoned=False)
    cluster.kill_operator()
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    claim = cluster.create_claim(call=Call.ADOPT)
    cluster.run(PAST_ALL_TIMEOUTS)
    cluster.start()
    cluster.run(60)
    assert_left_running(cluster, claim, "ready")


def set_pause(cluster, pause, *, paused):
    end = format_time(cluster.time.now() + timedelta(hours=2)) if pause == "freeze" else "no end"
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: end if paused else None})


@pytest.mark.exhaustive
def test_machine_that_loses_power_while_claim_waits_gets_a_startup_with_a_new_deadline(cluster):
    claim = waiting_claim(cluster, Call.MANUAL)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(cluster.settings.boot_window())
    assert (cluster.phase(claim), cluster.jobs()) == ("pending", []), "the machine may be rebooting"
    cluster.until("booting", lambda: cluster.phase(claim) == "booting", within=120)
    cluster.run(1)
    assert cluster.refetch(claim).spec.deadline_at > cluster.time.now() + timedelta(minutes=12)
    if cluster.node() is not None:
        set_cordon(cluster, cordoned=False)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
    assert cluster.commands()[-1:] == ["on"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("call", "boot_seconds", "restarts"),
    [(Call.ADOPT, 300, True), (Call.ADOPT, 3, False)],
)
def test_claim_keeps_waiting_while_machine_reboots(cluster, call, boot_seconds, restarts):
    start_machine_without_slot(cluster)
    claim = create_slot_and_claim(cluster, call)
    cluster.run(30)
    cluster.set_behaviour("m", boot_seconds=boot_seconds)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(boot_seconds / 2)
    if restarts:
        cluster.restart()
    cluster.run(900)
    assert (cluster.phase(claim), cluster.commands(), cluster.jobs()) == ("pending", [], [])
    assert cluster.node().spec.unschedulable
    set_cordon(cluster, cordoned=False)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=90)


def test_waiting_machine_keeps_its_node_and_cordon_during_a_long_network_partition(cluster):
    start_machine_without_slot(cluster)
    claim = create_slot_and_claim(cluster, Call.MANUAL)
    cluster.run(30)
    node_uid = cluster.node().uid
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("a startup was tried", cluster.commands, step=30)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(30)
    node = cluster.node()
    assert node is not None
    assert (node.uid, node.spec.unschedulable) == (node_uid, True)
    set_cordon(cluster, cordoned=False)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=90)


@pytest.mark.exhaustive
@pytest.mark.parametrize("not_ready_first", [True, False])
def test_claim_waits_while_kubelet_runs_but_node_is_not_ready(cluster, not_ready_first):
    start_machine_without_slot(cluster)
    agent = cluster.simulated_machine("m").kubelet.agent
    cluster.call_in_loop(lambda: agent.set_ready(ready=not not_ready_first))
    cluster.run(5)
    claim = create_slot_and_claim(cluster, Call.MANUAL)
    cluster.run(30)
    cluster.call_in_loop(lambda: agent.set_ready(ready=False))
    cluster.run(PAST_ALL_TIMEOUTS)
    assert cluster.node().condition("Ready").status == "False"
    assert (cluster.phase(claim), cluster.commands(), cluster.jobs()) == ("pending", [], [])
    assert cluster.condition(cluster.refetch(claim), "Waiting").reason == "NodeNotReady"


@pytest.mark.matrix
@pytest.mark.parametrize("obstacle", ["foreign lock", "invalid slot"])
def test_claim_for_running_machine_outlasts_obstacle(cluster, obstacle):
    start_machine_without_slot(cluster, cordoned=False)
    cluster.apply_group(nodeReadinessTaints=[STARTUP_TAINT])
    cluster.kill_operator()
    taints = [STARTUP_TAINT] if obstacle == "invalid slot" else []
    cluster.client.create_json(Node, cluster.slot_body("m", nodeTaints=taints), "lab")
    if obstacle == "foreign lock":
        add_foreign_lock(cluster, "firmware-update", 900)
    claim = cluster.create_claim(call=Call.ADOPT)
    cluster.start()
    cluster.run(850)
    assert cluster.phase(claim) == "pending"
    cluster.apply_group(nodeReadinessTaints=[])
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    assert cluster.commands() == []


def test_claim_keeps_waiting_when_boot_record_is_removed(cluster):
    start_machine_without_slot(cluster)
    claim = create_slot_and_claim(cluster)
    cluster.run(30)
    cluster.annotate(cluster.slot(), {Boot.annotation: None})
    cluster.run(30)
    assert_waits(cluster, claim)


def test_new_slot_waits_for_the_power_off_that_a_deleted_slot_may_have_sent(cluster):
    cluster.add_machine(boot_seconds=5, power_off="lie")
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("sent", lambda: Boot.read(cluster.slot()).command.succeeded)
    cluster.client.delete(Node, "m", "lab")
    cluster.until("deleted", lambda: cluster.slot() is None)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    claim = cluster.create_claim()
    cluster.run(500)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "EarlierShutdownPossible"
    assert cluster.node().spec.unschedulable
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120, step=5)
    assert not cluster.node().spec.unschedulable
