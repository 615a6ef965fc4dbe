"""Startup and shutdown of a slot: the lock, Jobs, the readiness gate, retries and claim cleanup."""

import json
import re
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from virtual.queries import (
    annotation_value,
    field_history,
    is_off_and_idle,
    job_commands,
    operator_writes_to,
    value_at,
)
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Call, ClaimCondition, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

CILIUM_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}


def lock_annotations(cluster):
    """Return the slot's lock annotations, keyed by name without the domain prefix."""
    slot_annotations = cluster.slot().metadata.annotations
    return {
        key.partition("/")[2]: value
        for key, value in slot_annotations.items()
        if key.startswith("homelab-autoscaler.dev/")
    }


def wait_for_phase(cluster, claim, *phases):
    cluster.until("ended", lambda: cluster.phase(claim) in phases)


@pytest.mark.exhaustive
def test_running_operation_renews_lock_annotations_before_they_expire(cluster):
    """The lock stays valid during a startup of seven minutes, which is longer than the lock timeout."""
    cluster.add_machine(startup_taints=(CILIUM_TAINT,), startup_taints_clear=380.0)
    cluster.set_power_script("on", "m", seconds=250)
    claim = cluster.create_claim()
    cluster.until("locked", lambda: lock_annotations(cluster), step=0.1)
    assert lock_annotations(cluster) | {"lock-timestamp": ""} == {
        "operation-lock": "scale-up",
        "lock-owner": "manager-1/1",
        "lock-timestamp": "",
        "lock-timeout": "300",
    }
    lock_timestamps = set()
    while cluster.phase(claim) != "ready":
        since = datetime.fromisoformat(lock_annotations(cluster)["lock-timestamp"])
        assert cluster.clock.now() < since + timedelta(seconds=300)
        lock_timestamps.add(since)
        cluster.run(5)
    assert max(lock_timestamps) - min(lock_timestamps) >= timedelta(seconds=300)
    assert lock_annotations(cluster) == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("operation", ["scale-up", "scale-down"])
def test_new_leader_acquires_and_renews_lock_of_running_operation(cluster, operation):
    """The new leader renews the lock, which would otherwise expire before the 800-second Job ends."""
    cluster.apply_group(maxNodeProvisionTime="30m")
    pod = {"image": "power", "timeoutSeconds": 900}
    cluster.add_machine(
        slot={"startupPodSpec": {**pod, "command": ["on", "m"]}, "shutdownPodSpec": {**pod, "command": ["off", "m"]}}
    )
    claim = cluster.claim_and_wait_until_ready() if operation == "scale-down" else cluster.create_claim()
    cluster.set_power_script("on" if operation == "scale-up" else "off", "m", seconds=800)
    if operation == "scale-down":
        cluster.set_behaviour("m", power_off="lie")
        cluster.delete_claim(claim)
    cluster.until("running", lambda: any(job.status.start_time and not job.finished for job in cluster.jobs()))
    cluster.run(100)
    cluster.restart()
    cluster.run(1)
    for _ in range(60):
        current_lock = lock_annotations(cluster)
        assert current_lock["operation-lock"] == operation
        assert current_lock["lock-owner"] == "manager-2/2"
        assert cluster.clock.now() < datetime.fromisoformat(current_lock["lock-timestamp"]) + timedelta(seconds=300)
        cluster.run(10)
    if operation == "scale-up":
        wait_for_phase(cluster, claim, "ready")
        assert lock_annotations(cluster) == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("operation", ["scale-up", "scale-down"])
def test_deferred_operation_has_no_side_effects_and_retries_when_lock_expires(cluster, operation):
    cluster.add_machine()
    cluster.run(1)
    claim = cluster.claim_and_wait_until_ready() if operation == "scale-down" else None
    add_foreign_lock(cluster, operation, 240)
    since, reconciles = cluster.plane.server.store.revision, cluster.operator.reconcile_counts["slot"]
    if claim is None:
        claim = cluster.create_claim()
    else:
        cluster.delete_claim(claim)
    cluster.run(235)
    assert not [write for write in cluster.writes(since) if write.resource in {"jobs", "pods"}]
    assert operator_writes_to(cluster, CoreNode, "node-m", since) == []
    assert field_history(cluster, NodeClaim, claim.name, "status.phase", since) == []
    assert field_history(cluster, NodeClaim, claim.name, "metadata.finalizers", since) == []
    assert field_history(cluster, NodeClaim, claim.name, "status.shutdownAttempts", since) == []
    assert [write for write in operator_writes_to(cluster, Node, "m", since) if write.subresource == ""] == []
    assert all(write.subresource for write in operator_writes_to(cluster, NodeClaim, claim.name, since))
    assert cluster.slot().status.phase == ("pending" if operation == "scale-up" else "draining"), (
        "the status is still updated"
    )
    deferred = [entry for entry in cluster.reported if entry.reason in {"ScaleUpDeferred", "ScaleDownDeferred"}]
    assert {(entry.name, entry.type, entry.reason) for entry in deferred} == {
        ("m", "Normal", "ScaleUpDeferred" if operation == "scale-up" else "ScaleDownDeferred")
    }
    assert "somebody/99" in deferred[0].message
    assert cluster.operator.reconcile_counts["slot"] - reconciles <= 20, (
        "the controller must wait for the lock to expire without polling"
    )
    elapsed = cluster.until(
        "running", lambda: len(job_commands(cluster)) == (1 if operation == "scale-up" else 2), step=0.5
    )
    assert elapsed <= 10
    if operation == "scale-up":
        wait_for_phase(cluster, claim, "ready")
    else:
        cluster.until("off", lambda: is_off_and_idle(cluster))


def test_claim_for_running_machine_waits_for_lock_and_emits_event(cluster):
    cluster.add_machine(on=True, boot_seconds=10)
    cluster.until("on", lambda: cluster.slot().status.power_state == "on")
    add_foreign_lock(cluster, "scale-down", 300)
    claim = cluster.create_claim()
    cluster.run(290)
    assert cluster.phase(claim) == "pending"
    assert ("m", "Normal", "ScaleUpDeferred") in {(entry.name, entry.type, entry.reason) for entry in cluster.reported}
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert job_commands(cluster) == []


def test_orphaned_lock_is_removed_when_it_expires(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 120)
    cluster.run(118)
    assert lock_annotations(cluster)["lock-owner"] == "somebody/99"
    cluster.run(4)
    assert lock_annotations(cluster) == {}
    assert job_commands(cluster) == []


def job_names_with_labels(cluster, **labels):
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    return [job.name for job in cluster.client.list(Job, "lab", label_selector=selector).items]


def owner_references(cluster, job):
    references = cluster.raw("batch", "jobs", job)["metadata"]["ownerReferences"]
    return [(entry["kind"], entry["name"], entry.get("controller", False)) for entry in references]


@pytest.mark.slow
def test_claim_is_ready_only_after_readiness_taints_are_removed(cluster):
    cluster.apply_group(nodeTaints=[{"key": "example.org/pool", "value": "lab", "effect": "NoSchedule"}])
    cluster.add_machine(startup_taints=(CILIUM_TAINT,), startup_taints_clear=150.0)
    claim = cluster.create_claim()
    cluster.until("the node is Ready", lambda: cluster.slot().status.power_state == "on")
    cluster.run(120)
    assert cluster.phase(claim) == "booting"
    assert cluster.slot().status.phase == "booting"
    assert cluster.target_size() == 1
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert cluster.slot().status.phase == "ready"
    assert [(taint.key, taint.value) for taint in cluster.node().spec.taints] == [("example.org/pool", "lab")]
    assert not cluster.node().spec.unschedulable


@pytest.mark.exhaustive
def test_readiness_gate_timeout_removes_operator_cordon(cluster):
    """The cordon is removed, because Cluster Autoscaler ignores a cordoned node and the machine could stay on."""
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(startup_taints=(CILIUM_TAINT,), startup_taints_clear=None)
    cluster.add_machine("spare")
    claim = cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    drain_cordon = {
        "metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}},
        "spec": {"unschedulable": True},
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(drain_cordon))
    since = cluster.plane.server.store.revision
    wait_for_phase(cluster, claim, "failed")
    cordons = [
        value_at(write.after, "spec.unschedulable") for write in operator_writes_to(cluster, CoreNode, "node-m", since)
    ]
    assert cordons[0] in {None, False}
    assert (
        annotation_value(operator_writes_to(cluster, CoreNode, "node-m", since)[0].after, names.ANNOTATION_CORDONED_BY)
        is None
    )


@pytest.mark.exhaustive
def test_three_failed_shutdowns_pause_retries_for_thirty_minutes(cluster):
    """Attempts are counted per Job, not per reconcile. The pause ends on time without polling."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.delete_claim(claim)
    cluster.until("attempt limit reached", lambda: cluster.refetch(claim).condition(ClaimCondition.NEEDS_HUMAN))
    last = cluster.refetch(claim).status
    assert last.shutdown_attempts == 3
    assert last.attempt == 1
    assert field_history(cluster, NodeClaim, claim.name, "status.shutdownAttempts") == [1, 2, 3]
    warnings = [entry for entry in cluster.reported if entry.reason == "ShutdownAttemptLimitReached"]
    assert {(entry.name, entry.type) for entry in warnings} == {(claim.name, "Warning")}
    assert cluster.slot().status.phase == "draining"
    assert cluster.refetch(claim).committed
    assert cluster.condition(cluster.slot(), "NeedsHuman")
    assert shutdown_job_count(cluster) == 3
    since, reconciles = cluster.plane.server.store.revision, cluster.operator.reconcile_counts["slot"]
    pause_end = last.last_shutdown_attempt_at + timedelta(seconds=1800)
    cluster.run((pause_end - cluster.clock.now()).total_seconds() - 5)
    assert shutdown_job_count(cluster) == 3
    assert [write for write in operator_writes_to(cluster, NodeClaim, claim.name, since) if write.subresource] == []
    assert cluster.operator.reconcile_counts["slot"] - reconciles <= 25, (
        "only resyncs and Job deletions trigger reconciles"
    )
    cluster.run(10)
    assert shutdown_job_count(cluster) == 4
    assert cluster.refetch(claim).status.shutdown_attempts == 1
    assert cluster.refetch(claim).condition(ClaimCondition.NEEDS_HUMAN).reason == "ShutdownResumed"
    assert not cluster.condition(cluster.slot(), "NeedsHuman")
    cluster.scripts.scripts.clear()
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert cluster.slot().status.last_claim.reason == "DeletedByHand"
    assert job_commands(cluster) == ["on", "off"]
    again = cluster.create_claim()
    cluster.until("attempt number set", lambda: cluster.refetch(again).status.attempt)
    assert cluster.refetch(again).status.attempt == 1, "shutdown attempts do not count as startup attempts"


@pytest.mark.exhaustive
def test_shutdown_attempts_without_claim_reset_when_machine_is_off(cluster):
    cluster.add_machine(on=True)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.until("attempt limit reached", lambda: cluster.condition(cluster.slot(), "NeedsHuman"))
    reconciles = cluster.operator.reconcile_counts["slot"]
    cluster.run(900)
    assert shutdown_job_count(cluster) == 3
    assert cluster.reasons("m").count("NeedsHuman") == 1
    assert cluster.operator.reconcile_counts["slot"] - reconciles <= 20, "the pause must not be a busy loop"
    assert {entry.name for entry in cluster.reported if entry.reason == "ShutdownAttemptLimitReached"} == {"m"}
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("off", lambda: cluster.slot().status.phase == "off")
    cluster.scripts.scripts.clear()
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("off again", lambda: job_commands(cluster) == ["off"], within=300)
    assert shutdown_job_count(cluster) == 4


def shutdown_job_count(cluster):
    """Return how many shutdown Jobs were ever created."""
    created = [write.name for write in cluster.writes() if (write.verb, write.resource) == ("create", "jobs")]
    return len([name for name in created if "-shutdown-" in name])


def documented_reset_patch():
    """Return the status patch that the documentation gives for ShutdownAttemptLimitReached."""
    page = Path(__file__).parents[3] / "docs" / "reference" / "reasons.md"
    match = re.search(r"--subresource=status --type=merge -p\s+'([^']*)'", page.read_text(encoding="utf-8"))
    assert match, "the page must document the patch that retries immediately"
    return json.loads(match.group(1))


@pytest.mark.exhaustive
def test_resetting_shutdown_attempts_manually_ends_pause(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.delete_claim(claim)
    cluster.until("attempt limit reached", lambda: cluster.refetch(claim).condition(ClaimCondition.NEEDS_HUMAN))
    cluster.scripts.scripts.clear()
    assert len(job_names_with_labels(cluster, type="shutdown")) == 3, "the failed Jobs still exist"
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch(documented_reset_patch()), subresource="status")
    cluster.until("off", lambda: is_off_and_idle(cluster), within=60)
    assert shutdown_job_count(cluster) == 4


@pytest.mark.slow
def test_slot_is_reconciled_every_five_minutes_and_on_every_change(cluster):
    cluster.add_machine()
    cluster.run(600)
    before = cluster.operator.reconcile_counts["slot"]
    cluster.run(1500)
    assert 5 <= cluster.operator.reconcile_counts["slot"] - before <= 6
    before = cluster.operator.reconcile_counts["slot"]
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": {"example.org/look": "please"}}}))
    cluster.run(1)
    assert cluster.operator.reconcile_counts["slot"] == before + 1


@pytest.mark.exhaustive
def test_recovered_machine_gets_full_grace_period_on_next_outage(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    for downtime in (600, 640):
        cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
        cluster.until("observed", lambda: off_since(cluster, claim))
        since = off_since(cluster, claim)
        cluster.run(downtime)
        assert cluster.phase(claim) == "ready"
        assert off_since(cluster, claim) == since
        assert cluster.slot().status.phase == "booting"
        cluster.call_in_loop(cluster.simulated_machine("m").press_button)
        cluster.until("back", lambda: cluster.slot().status.phase == "ready")
        assert off_since(cluster, claim) is None
    assert job_commands(cluster) == ["on"]
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("observed", lambda: off_since(cluster, claim))
    since = off_since(cluster, claim)
    wait_for_phase(cluster, claim, "failed")
    status = cluster.refetch(claim).status
    assert status.reason == "MachineGone"
    # The grace period is one boot window, which is 730 seconds by default.
    assert timedelta(seconds=730) <= status.finished_at - since <= timedelta(seconds=732)
    cluster.until("off and idle", lambda: cluster.slot().status.phase == "off")
    assert cluster.increase_size()


def off_since(cluster, claim):
    """Return the time since which the claim reports its machine as off, or None."""
    observed_off = cluster.condition(cluster.refetch(claim), ClaimCondition.MACHINE_OBSERVED_OFF)
    return observed_off and observed_off.last_transition_time


@pytest.mark.exhaustive
def test_drain_of_never_claimed_slot_does_not_busy_loop(cluster):
    cluster.add_machine(on=True)
    cluster.until("on", lambda: cluster.node() is not None)
    cluster.create_pod("stays")
    cluster.create_pdb("never", {"app": "stays"})
    cluster.until("draining", lambda: cluster.node().spec.unschedulable)
    reconciles = cluster.operator.reconcile_counts["slot"]
    cluster.run(60)
    assert cluster.operator.reconcile_counts["slot"] - reconciles <= 65, "a drain reconciles about once per second"


def test_deleting_slot_deletes_its_pending_claim(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 3600)
    claim = cluster.create_claim()
    cluster.run(5)
    assert claim.metadata.owner_references[0].kind == "Node"
    cluster.client.delete(Node, "m", "lab")
    cluster.until("gone", lambda: cluster.slot() is None, within=60)
    cluster.until("the claim is gone", lambda: cluster.phase(claim) == "gone", within=60)
    assert cluster.commands() == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("newest", ["pending", "ready"])
def test_newest_active_claim_owns_slot_and_supersedes_others(cluster, newest):
    """This API server has no validating webhook, so it accepts duplicate claims."""
    cluster.add_machine()
    first = cluster.claim_and_wait_until_ready() if newest == "ready" else None
    cluster.kill_operator()
    claims = [first] if first else []
    for name in ("one", "two", "three"):
        cluster.run(2)
        claims.append(cluster.create_manual_claim(name))
    cluster.start()
    cluster.until("ready", lambda: cluster.phase(claims[-1]) == "ready")
    assert [cluster.reason(claim) for claim in claims[:-1]] == ["Superseded"] * (len(claims) - 1)
    assert all(cluster.reasons(claim.name).count("ClaimSuperseded") == 1 for claim in claims[:-1])
    cluster.run(900)
    assert cluster.phase(claims[-1]) == "ready"
    assert job_commands(cluster) == ["on"], "one machine, one power-on"
