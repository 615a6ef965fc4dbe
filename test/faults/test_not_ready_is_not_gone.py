"""A kubelet that says "not Ready" is alive: its machine is on, however long it says so. On virtual time.

Only silence is a machine that may be gone. A living one that nobody wants any more is emptied like any other.
"""

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import CoreNode, Lease
from homelab_api.v2alpha1 import Group, GroupCondition, Node
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.controllers.node_lifecycle import NodeLifecycleController

pytestmark = pytest.mark.faults

WHY = "container runtime network not ready: cni plugin not initialized"


def says(cluster, ready, machine="m", message=WHY):
    """The kubelet's word from now on, and posted now."""
    agent = cluster.at(machine).kubelet.agent
    if ready:
        cluster.call_in_loop(lambda: agent.set_ready(ready=True))
    else:
        cluster.call_in_loop(lambda: agent.set_ready(ready=False, reason="KubeletNotReady", message=message))
    wanted = "True" if ready else "False"
    cluster.until("posted", lambda: cluster.node(machine).condition("Ready").status == wanted, step=0.5)


def said(obj, kind):
    return next((entry for entry in obj.status.conditions if entry.type == kind), None)


def texts(cluster, claim, machine="m"):
    objects = [cluster.slot(machine), cluster.refetch(claim)]
    return [f"{e.type} {e.status} {e.reason}: {e.message}" for o in objects for e in o.status.conditions]


@pytest.fixture
def nobody_marks_nodes(monkeypatch):
    """The control plane's own controller is away: what the kubelet said last stays on the node."""

    async def as_it_is(_self, node, **_):
        return node

    monkeypatch.setattr(NodeLifecycleController, "_mark_unknown", as_it_is)


@pytest.mark.slow
@pytest.mark.requirement("STATE-98", "FIELD-51")
def test_a_wanted_machine_that_is_not_ready_for_an_hour_stays_on_and_says_why_at_once(cluster):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.run(0.1)
    for obj in (cluster.slot(), cluster.refetch(claim)):
        assert said(obj, "KubeletAlive").message == f"on, not usable: KubeletNotReady: {WHY}"
        assert said(obj, "KubeletAlive").reason == "OnNotReady"
    assert said(cluster.slot(), "Usable").message == f"on, not usable: KubeletNotReady: {WHY}"
    for _ in range(60):
        cluster.run(60)
        assert cluster.phase(claim) == "ready"
        assert not [text for text in texts(cluster, claim) if "silent" in text or " off" in text], texts(cluster, claim)
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None
    assert cluster.commands() == ["on"]
    says(cluster, ready=True)
    cluster.run(1)
    assert cluster.condition(cluster.slot(), "KubeletAlive") is None
    assert cluster.condition(cluster.refetch(claim), "KubeletAlive") is None
    assert cluster.slot().status.phase == "ready"


@pytest.mark.slow
@pytest.mark.requirement("STATE-100", "FIELD-51")
@pytest.mark.parametrize("waited", [0, 1, 100, 1200])
def test_a_machine_that_is_withdrawn_while_it_is_not_ready_is_cordoned_and_drained_before_it_goes_off(cluster, waited):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.run(waited)
    cluster.pod("app")
    before = len(cluster.writes())
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    made = [str(write) for write in cluster.writes()[before:]]
    evicted = next(at for at, line in enumerate(made) if "eviction" in line and "app" in line)
    commanded = next(at for at, line in enumerate(made) if "shutdown" in line and "jobs" in line)
    assert evicted < commanded, made
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-100")
def test_a_budget_keeps_the_pods_of_a_withdrawn_machine_that_is_not_ready_until_the_drain_limit(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("never", {"app": "app"})
    says(cluster, ready=False)
    withdrawn = cluster.seconds
    cluster.delete_claim(claim)
    cluster.until("told to stop", lambda: job_commands(cluster) == ["on", "off"])
    assert cluster.seconds - withdrawn >= 300


@pytest.mark.slow
@pytest.mark.requirement("STATE-98")
def test_a_kubelet_that_falls_silent_after_an_hour_of_not_ready_has_a_whole_grace_from_then_on(cluster):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.run(3600)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cut = cluster.seconds
    cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    seen = cluster.seconds
    assert 35 <= seen - cut <= 60
    assert "silent" in said(cluster.refetch(claim), "MachineObservedOff").message
    cluster.until("gone", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "MachineGone"
    assert cluster.seconds - seen >= cluster.settings.boot_window()
    assert cluster.seconds - seen <= cluster.settings.boot_window() + 60
    assert "off, hung or cut off" in cluster.refetch(claim).status.message


@pytest.mark.slow
@pytest.mark.requirement("STATE-98")
def test_each_sign_of_life_of_a_flapping_kubelet_ends_the_grace(cluster):
    cluster.machine()
    claim = cluster.ready()
    for round_ in range(4):
        cluster.set_behaviour("m", kubelet_hung=True)
        cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
        cluster.run(600)
        cluster.call_in_loop(lambda: cluster.at("m").kubelet.agent.set_ready(ready=False, reason="KubeletNotReady"))
        cluster.set_behaviour("m", kubelet_hung=False)
        cluster.until(
            "it speaks", lambda: not cluster.condition(cluster.refetch(claim), "MachineObservedOff"), within=90
        )
        assert said(cluster.refetch(claim), "MachineObservedOff").reason == "KubeletSpeaks"
        if round_ % 2:
            says(cluster, ready=True)
    cluster.run(1200)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-101")
@pytest.mark.parametrize("restarts", [0, 1, 5])
def test_a_restart_of_the_manager_neither_resets_nor_shortens_nor_lengthens_the_grace_of_a_silent_machine(
    cluster, restarts
):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    seen = cluster.seconds
    for _ in range(restarts):
        cluster.run(100)
        cluster.restart()
    cluster.until("gone", lambda: cluster.phase(claim) == "failed")
    assert cluster.settings.boot_window() <= cluster.seconds - seen <= cluster.settings.boot_window() + 31


@pytest.mark.slow
@pytest.mark.requirement("STATE-99")
@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.usefixtures("nobody_marks_nodes")
def test_a_lease_that_stopped_is_silence_though_the_node_still_says_not_ready(cluster, restarted):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.run(60)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"), within=120)
    seen = cluster.seconds
    cluster.run(600)
    if restarted:
        cluster.restart()
        cluster.run(1)
        assert cluster.condition(cluster.refetch(claim), "MachineObservedOff"), "one look proves nothing"
    cluster.until("gone", lambda: cluster.phase(claim) == "failed")
    assert cluster.settings.boot_window() <= cluster.seconds - seen <= cluster.settings.boot_window() + 31
    assert cluster.node().condition("Ready").status == "False"


@pytest.mark.slow
@pytest.mark.requirement("STATE-99")
def test_a_lease_that_goes_on_is_a_kubelet_that_lives_though_its_status_does_not_arrive(cluster):
    cluster.machine()
    claim = cluster.ready()
    node = cluster.node()
    cluster.call_in_loop(lambda: _mute(cluster))
    unknown = {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown", "message": "stopped posting"}
    cluster.client.patch(
        CoreNode, node.name, None, MergePatch({"status": {"conditions": [unknown]}}), subresource="status"
    )
    cluster.until("it is alive", lambda: cluster.condition(cluster.slot(), "KubeletAlive"), within=90)
    cluster.run(3600)
    assert cluster.phase(claim) == "ready"
    assert "no status of it arrives" in said(cluster.refetch(claim), "KubeletAlive").message
    cluster.pod("app")
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert any("eviction" in str(write) for write in cluster.writes())
    assert job_commands(cluster) == ["on", "off"]


def _mute(cluster):
    async def nothing():
        return None

    cluster.at("m").kubelet.agent.post_status = nothing


@pytest.mark.usefixtures("nobody_marks_nodes")
def test_a_node_without_any_ready_condition_is_neither_silent_nor_alive_until_its_lease_says_so(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.call_in_loop(lambda: _mute(cluster))
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"status": {"conditions": None}}), subresource="status")
    cluster.run(0.1)
    assert said(cluster.slot(), "Observed").reason == "Unknown"
    cluster.until("it is alive", lambda: cluster.condition(cluster.slot(), "KubeletAlive"), within=90)
    cluster.run(1800)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_a_node_object_that_was_deleted_under_its_machine_ends_the_claim_and_switches_the_machine_off(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.client.delete(CoreNode, "node-m", None)
    cluster.run(1)
    assert said(cluster.slot(), "Observed").reason == "NoNode"
    assert said(cluster.refetch(claim), "MachineObservedOff").message == "no node node-m is registered"
    cluster.until("gone", lambda: cluster.phase(claim) != "ready")
    assert cluster.reason(claim) == "MachineGone"
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
def test_a_machine_that_is_cut_off_from_the_network_is_silent_and_is_itself_again_when_the_cable_is_back(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("silent", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    assert said(cluster.slot(), "Usable").message == (
        "node node-m is silent (NodeStatusUnknown): its machine is off, hung or cut off"
    )
    cluster.run(600)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.until("back", lambda: cluster.slot().status.phase == "ready", within=60)
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None
    assert cluster.phase(claim) == "ready"


@pytest.mark.slow
def test_a_pool_whose_network_plugin_broke_everywhere_is_not_suspect_and_loses_no_claim(cluster):
    names = ["m0", "m1", "m2", "m3"]
    for name in names:
        cluster.machine(name, boot_seconds=10)
    claims = [cluster.claim(name) for name in names]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    for name in names:
        says(cluster, ready=False, machine=name)
    cluster.run(3600)
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.POOL_SUSPECT) is None
    assert all(cluster.phase(claim) == "ready" for claim in claims)
    assert [cluster.commands(name) for name in names] == [["on"]] * 4


def test_a_message_that_counts_seconds_is_not_written_each_time(cluster):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False, message="PLEG is not healthy: pleg was last seen active 3m1s ago")
    cluster.run(20)
    before = len(cluster.writes())
    for second in range(2, 8):
        says(cluster, ready=False, message=f"PLEG is not healthy: pleg was last seen active 3m{second}.5s ago")
        cluster.run(20)
    ours = [
        str(w) for w in cluster.writes()[before:] if w.resource.endswith(("nodeclaims", "infra.homecluster.dev/nodes"))
    ]
    assert ours == []
    assert "3m1s" in said(cluster.refetch(claim), "KubeletAlive").message


@pytest.mark.slow
def test_a_machine_at_rest_is_asked_nothing(cluster):
    """No Lease is read of a Ready node, nor of one that is off and nobody's."""
    cluster.group(deleteNodeObjects=False)
    cluster.machine("serves")
    cluster.machine("rests")
    cluster.ready("serves")
    gone = cluster.ready("rests")
    cluster.delete_claim(gone)
    cluster.until("gone", lambda: cluster.phase(gone) == "gone")
    cluster.run(1000)
    asked = []
    cluster.operator.client.transport.before = lambda method, target, _: "/leases/" in target and asked.append(target)
    cluster.run(3600)
    assert asked == []


@pytest.mark.slow
@pytest.mark.requirement("STATE-99")
def test_a_lease_somebody_deleted_is_silence_only_when_it_stays_away(cluster):
    cluster.machine()
    claim = cluster.ready()
    says(cluster, ready=False)
    for _ in range(5):
        cluster.client.delete(Lease, "node-m", "kube-node-lease")
        cluster.run(120)
    assert cluster.phase(claim) == "ready"
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None


@pytest.mark.slow
def test_the_slot_of_a_withdrawn_machine_that_is_not_ready_reports_draining_and_never_off_before_it_is(cluster):
    cluster.machine(stop_seconds=30, announce_shutdown=True)
    claim = cluster.ready()
    says(cluster, ready=False)
    cluster.delete_claim(claim)
    while cluster.power() != "off":
        cluster.run(1)
        assert cluster.slot().status.phase == "draining"
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-54")
def test_a_slot_that_is_claimed_again_while_its_machine_announces_its_end_waits_until_it_is_off(cluster):
    cluster.machine(stop_seconds=40, announce_shutdown=True)
    first = cluster.ready()
    cluster.delete_claim(first)
    cluster.until("told to stop", lambda: job_commands(cluster) == ["on", "off"], step=0.2)
    cluster.run(3)
    second = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(second) == "ready")
    entries = [entry.result for entry in cluster.room.ledger.entries("m")]
    assert entries == ["accepted"] * 3
    assert cluster.refetch(second).status.attempt == 1


@pytest.mark.slow
def test_an_unwanted_machine_that_only_ever_said_not_ready_is_emptied_and_switched_off(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.call_in_loop(cluster.at("m").press_button)
    cluster.until("it joined", lambda: cluster.node() is not None, step=0.2)
    cluster.call_in_loop(lambda: cluster.at("m").kubelet.agent.set_ready(ready=False, reason="KubeletNotReady"))
    cluster.until("off again", lambda: is_off_and_idle(cluster), within=900)
    assert job_commands(cluster) == ["on", "off", "off"]
    assert cluster.get(Node, "m").status.phase == "off"
