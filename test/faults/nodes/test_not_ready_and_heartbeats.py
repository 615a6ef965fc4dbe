"""A kubelet that reports NotReady is alive, so its machine counts as on.

Only a missing heartbeat suggests that the machine is gone. A NotReady machine without a claim is drained like any
other.
"""

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import CoreNode, Lease
from homelab_api.v2alpha1 import Group, GroupCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.controllers.node_lifecycle import NodeLifecycleController

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

NOT_READY_MESSAGE = "container runtime network not ready: cni plugin not initialized"


def set_kubelet_ready(cluster, ready, machine="m", message=NOT_READY_MESSAGE):
    """Set the kubelet's Ready status and wait until the Node shows it."""
    agent = cluster.simulated_machine(machine).kubelet.agent
    if ready:
        cluster.call_in_loop(lambda: agent.set_ready(ready=True))
    else:
        cluster.call_in_loop(lambda: agent.set_ready(ready=False, reason="KubeletNotReady", message=message))
    expected_status = "True" if ready else "False"
    cluster.until(
        "status updated", lambda: cluster.node(machine).condition("Ready").status == expected_status, step=0.5
    )


def find_condition(obj, condition_type):
    return next((entry for entry in obj.status.conditions if entry.type == condition_type), None)


def condition_texts(cluster, claim, machine="m"):
    objects = [cluster.slot(machine), cluster.refetch(claim)]
    return [f"{e.type} {e.status} {e.reason}: {e.message}" for o in objects for e in o.status.conditions]


@pytest.fixture
def no_node_lifecycle_controller(monkeypatch):
    """Stop the node lifecycle controller from setting Ready to Unknown, so the last status stays."""

    async def leave_unchanged(_self, node, **_):
        return node

    monkeypatch.setattr(NodeLifecycleController, "_mark_unknown", leave_unchanged)


def test_claimed_not_ready_machine_stays_on_and_reports_reason_immediately(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False)
    cluster.run(0.1)
    assert find_condition(cluster.slot(), "Observed").reason == "OnNotReady"
    assert NOT_READY_MESSAGE in find_condition(cluster.slot(), "Usable").message
    for _ in range(32):
        cluster.run(60)
        assert cluster.phase(claim) == "ready"
        assert not [text for text in condition_texts(cluster, claim) if "no heartbeat" in text or " off" in text], (
            condition_texts(cluster, claim)
        )
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None
    assert cluster.commands() == ["on"]
    set_kubelet_ready(cluster, ready=True)
    cluster.run(1)
    assert cluster.slot().status.phase == "ready"


def test_not_ready_machine_is_drained_before_power_off(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False)
    cluster.run(1200)
    cluster.create_pod("app")
    before = len(cluster.writes())
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    requests = [str(write) for write in cluster.writes()[before:]]
    evicted = next(at for at, line in enumerate(requests) if "eviction" in line and "app" in line)
    commanded = next(at for at, line in enumerate(requests) if "shutdown" in line and "jobs" in line)
    assert evicted < commanded, requests
    assert job_commands(cluster) == ["on", "off"]


def test_pdb_blocks_drain_of_not_ready_machine_until_timeout(cluster):
    cluster.apply_group(drain={"timeout": "60s"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("never", {"app": "app"})
    set_kubelet_ready(cluster, ready=False)
    released_at = cluster.seconds
    cluster.delete_claim(claim)
    cluster.until("shutdown command sent", lambda: job_commands(cluster) == ["on", "off"])
    assert cluster.seconds - released_at >= 60


def test_grace_period_starts_when_heartbeat_stops_not_when_node_turns_not_ready(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False)
    cluster.run(1200)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    power_lost_at = cluster.seconds
    cluster.until("heartbeat missing", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    detected_at = cluster.seconds
    assert 35 <= detected_at - power_lost_at <= 60
    assert "no heartbeat" in find_condition(cluster.refetch(claim), "MachineObservedOff").message
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "MachineGone"
    assert cluster.seconds - detected_at >= cluster.settings.boot_window()
    assert cluster.seconds - detected_at <= cluster.settings.boot_window() + 60
    assert "off, hung or disconnected" in cluster.refetch(claim).status.message


def test_each_heartbeat_of_flapping_kubelet_resets_grace_period(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    for round_ in range(2):
        cluster.set_behaviour("m", kubelet_hung=True)
        cluster.until("heartbeat missing", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
        cluster.run(600)
        cluster.call_in_loop(
            lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False, reason="KubeletNotReady")
        )
        cluster.set_behaviour("m", kubelet_hung=False)
        cluster.until(
            "heartbeat resumes", lambda: not cluster.condition(cluster.refetch(claim), "MachineObservedOff"), within=90
        )
        assert find_condition(cluster.refetch(claim), "MachineObservedOff").reason == "HeartbeatResumed"
        if round_ % 2:
            set_kubelet_ready(cluster, ready=True)
    cluster.run(1200)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


@pytest.mark.usefixtures("no_node_lifecycle_controller")
def test_stopped_lease_counts_as_missing_heartbeat_while_node_is_not_ready(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False)
    cluster.run(60)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until(
        "heartbeat missing", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"), within=120
    )
    detected_at = cluster.seconds
    cluster.run(600)
    cluster.restart()
    cluster.run(1)
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff"), (
        "a single Lease read does not clear the condition"
    )
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.settings.boot_window() <= cluster.seconds - detected_at <= cluster.settings.boot_window() + 31
    assert cluster.node().condition("Ready").status == "False"


def test_renewed_lease_counts_as_alive_without_node_status_updates(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    node = cluster.node()
    cluster.call_in_loop(lambda: _stop_status_updates(cluster))
    unknown = {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown", "message": "stopped posting"}
    cluster.client.patch(
        CoreNode, node.name, None, MergePatch({"status": {"conditions": [unknown]}}), subresource="status"
    )
    cluster.until("alive", lambda: find_condition(cluster.slot(), "Observed").reason == "OnNotReady", within=90)
    cluster.run(1200)
    assert cluster.phase(claim) == "ready"
    assert "does not update the node status" in find_condition(cluster.slot(), "Observed").message
    cluster.create_pod("app")
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert any("eviction" in str(write) for write in cluster.writes())
    assert job_commands(cluster) == ["on", "off"]


def _stop_status_updates(cluster):
    async def nothing():
        return None

    cluster.simulated_machine("m").kubelet.agent.post_status = nothing


@pytest.mark.usefixtures("no_node_lifecycle_controller")
def test_node_without_ready_condition_is_unknown_until_lease_is_renewed(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(lambda: _stop_status_updates(cluster))
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"status": {"conditions": None}}), subresource="status")
    cluster.run(0.1)
    assert find_condition(cluster.slot(), "Observed").reason == "Unknown"
    cluster.until("alive", lambda: find_condition(cluster.slot(), "Observed").reason == "OnNotReady", within=90)
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


def test_pool_wide_cni_failure_is_not_mass_failure_and_keeps_claims(cluster):
    names = ["m0", "m1", "m2", "m3"]
    for name in names:
        cluster.add_machine(name, boot_seconds=10)
    claims = [cluster.create_claim(name) for name in names]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    for name in names:
        set_kubelet_ready(cluster, ready=False, machine=name)
    cluster.run(900)
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.MASS_FAILURE) is None
    assert all(cluster.phase(claim) == "ready" for claim in claims)
    assert [cluster.commands(name) for name in names] == [["on"]] * 4


def test_kubelet_message_with_changing_duration_is_not_rewritten(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False, message="PLEG is not healthy: pleg was last seen active 3m1s ago")
    cluster.run(20)
    before = len(cluster.writes())
    for second in range(2, 8):
        set_kubelet_ready(
            cluster, ready=False, message=f"PLEG is not healthy: pleg was last seen active 3m{second}.5s ago"
        )
        cluster.run(20)
    operator_writes = [str(w) for w in cluster.writes()[before:] if w.group == "infra.homecluster.dev"]
    assert operator_writes == []
    assert "3m1s" in find_condition(cluster.slot(), "Observed").message


def test_deleted_lease_is_not_missing_heartbeat_if_kubelet_recreates_it(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_kubelet_ready(cluster, ready=False)
    for _ in range(5):
        cluster.client.delete(Lease, "node-m", "kube-node-lease")
        cluster.run(120)
    assert cluster.phase(claim) == "ready"
    assert cluster.condition(cluster.refetch(claim), "MachineObservedOff") is None


def test_new_claim_during_graceful_node_shutdown_waits_until_machine_is_off(cluster):
    cluster.add_machine(stop_seconds=40, announce_shutdown=True)
    first = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(first)
    cluster.until("shutdown command sent", lambda: job_commands(cluster) == ["on", "off"], step=0.2)
    cluster.run(3)
    second = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(second) == "ready")
    entries = [entry.result for entry in cluster.room.ledger.entries("m")]
    assert entries == ["accepted"] * 3
    assert cluster.refetch(second).status.attempt == 1
