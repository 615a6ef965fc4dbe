"""Timeouts, messages and power commands for each startup step, from the Job to the readiness gate."""

import json
from typing import Any, NamedTuple

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.denials import RBAC_DENIAL, DenialResponse, RequestDenier, RequestPattern
from virtual.drivers import redfish_slot_spec
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings

pytestmark = pytest.mark.faults

SHORT_TIMEOUTS = Settings(
    job_timeout=20, monitor_poll=7, registration_wait=9, gate_timeout=24, uncordon_retry_max=7, lock_timeout=30
)
"""These settings allow 127 seconds for a whole startup."""
NOT_READY_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
MACHINE_IDS = ("aaaaaaaa-1111-2222-3333-444444444444", "a" * 31 + "1")


@pytest.fixture
def cluster():
    with VirtualCluster(settings=SHORT_TIMEOUTS) as running:
        running.start()
        yield running


class PhaseReached(NamedTuple):
    """A claim's status, and the seconds from the claim's creation until it reached the phase."""

    status: Any
    elapsed: float


def wait_for_phase(cluster, claim, phase):
    cluster.until(phase, lambda: cluster.phase(claim) == phase, within=200)
    status = cluster.refetch(claim).status
    reached_at = status.finished_at or status.ready_at
    return PhaseReached(status, (reached_at - claim.metadata.creation_timestamp).total_seconds())


def event_messages(cluster, reason):
    return [event.message for event in cluster.reported if event.reason == reason]


def is_locked(cluster):
    return names.ANNOTATION_LOCK in cluster.slot().metadata.annotations


def delete_jobs(cluster):
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, NAMESPACE, propagation="Background")


def creates_job(method, target, _body):
    return method == "POST" and target.endswith("/jobs")


def sets_phase_booting(_method, target, body):
    return "/nodeclaims/" in target and b'"booting"' in body


def unsuspends_job(method, target, body):
    return method == "PATCH" and "/jobs/" in target and b"suspend" in body


def deny_requests(cluster, method, path, response=RBAC_DENIAL):
    denier = RequestDenier([(RequestPattern(method, path), response)])
    cluster.intercept_requests(denier.respond)
    return denier


def test_timed_out_job_with_stuck_pod_fails_claim_after_grace_period(cluster):
    cluster.settings = SHORT_TIMEOUTS.model_copy(update={"job_failure_target_grace": 4})
    cluster.restart()
    cluster.add_machine()
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.run(3)
    (job,) = cluster.jobs()
    target = {"type": "FailureTarget", "status": "True", "reason": "DeadlineExceeded", "message": "too late"}
    conditions = [{**target, "lastTransitionTime": cluster.clock.now().isoformat()}]
    cluster.client.patch(
        Job, job.name, NAMESPACE, MergePatch({"status": {"conditions": conditions}}), subresource="status"
    )
    cluster.operator.sync_caches()
    # Hide the Failed condition from the operator, as happens when a pod does not stop.
    cluster.operator.paused_kinds.add(Job)
    status, elapsed = wait_for_phase(cluster, claim, "failed")
    assert status.reason == "StartupJobTimeout"
    assert elapsed == 7
    assert "too late" in status.message


def test_startup_job_missing_from_cache_is_not_reported_as_lost(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.operator.paused_kinds.add(Job)
    wait_for_phase(cluster, cluster.create_claim(), "ready")
    assert cluster.commands() == ["on"]
    assert event_messages(cluster, "JobDeleted") == []


def test_startup_waits_while_unrelated_job_has_its_job_name(cluster):
    cluster.add_machine(boot_seconds=2)
    claim = cluster.create_claim()

    def create_conflicting_job(method, target, body):
        if method == "POST" and "/jobs" in target and not cluster.jobs():
            pod = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "other"}]}
            metadata = {"name": json.loads(body)["metadata"]["name"]}
            cluster.client.create_json(
                Job, {"metadata": metadata, "spec": {"suspend": True, "template": {"spec": pod}}}, NAMESPACE
            )

    cluster.operator.client.transport.before = create_conflicting_job
    cluster.run(12)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "JobNameTaken"
    assert cluster.phase(claim) == "pending"
    assert cluster.commands() == []
    assert not is_locked(cluster)
    cluster.operator.client.transport.before = lambda *_: None
    delete_jobs(cluster)
    assert cluster.until("powered on", cluster.commands) <= 4


@pytest.mark.parametrize(
    "response", [RBAC_DENIAL, DenialResponse(504, "Timeout", "no reply")], ids=["rejected", "unknown"]
)
def test_deleted_claim_ends_without_a_command_if_its_job_was_not_created(cluster, response):
    cluster.add_machine()
    denier = RequestDenier([(RequestPattern("POST", ".*/jobs", dry_run=response is RBAC_DENIAL), response)])
    cluster.intercept_requests(denier.respond)
    claim = cluster.create_claim()
    cluster.run(3)
    cluster.delete_claim(claim)
    denier.rules.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=200)
    assert cluster.commands() == []


def reclaim(cluster, _claim):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


@pytest.mark.parametrize(
    ("is_trigger", "change", "expected_message", "is_awaited"),
    [
        (sets_phase_booting, VirtualCluster.delete_claim, "was not started: the operation is no longer needed", False),
        (unsuspends_job, VirtualCluster.delete_claim, "was stopped: the operation is no longer needed", True),
        (unsuspends_job, reclaim, "was stopped: the machine is reclaimed by its owner", False),
    ],
    ids=["claim deleted before", "claim deleted after", "reclaimed after"],
)
@pytest.mark.matrix
def test_startup_job_is_deleted_if_claim_ends_during_unsuspend(
    cluster, is_trigger, change, expected_message, is_awaited
):
    cluster.add_machine()
    claim = cluster.create_claim()
    RequestHook(cluster, is_trigger, action=lambda: change(cluster, claim))
    cluster.run(10)
    assert [text.split(" ", 2)[2] for text in event_messages(cluster, "ScaleUpDeferred")] == [expected_message]
    assert (cluster.commands(), cluster.phase(claim) == "booting") == ([], is_awaited)
    if is_awaited:
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=150, step=30)
    assert not is_locked(cluster)


@pytest.mark.exhaustive
def test_startup_job_waits_three_seconds_after_last_job_on_same_bmc(cluster):
    for name in ("m", "n"):
        cluster.add_machine(name, slot=redfish_slot_spec(name))
    cluster.create_claim("m")
    cluster.until("finished", lambda: any(job.finished for job in cluster.jobs()))
    claim = cluster.create_claim("n")
    cluster.run(1)
    assert cluster.refetch(claim).status.power_requested_at is None
    cluster.run(5)
    first, second = cluster.jobs()
    assert (second.status.start_time - first.status.completion_time).total_seconds() == 3
    assert event_messages(cluster, "ScaleUpDeferred") == []


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("pool", "slot", "seconds", "message"),
    [
        (
            {"maxNodeProvisionTime": "133s"},
            {},
            35,
            (
                "node node-m did not register within 35s. Check that the machine boots and that its kubelet joins the "
                "cluster under that name"
            ),
        ),
        ({}, redfish_slot_spec("m", sleep="restart"), 29, "must restart its kubelet when it wakes"),
    ],
    ids=["slow pool", "machine that sleeps"],
)
def test_claim_fails_if_node_does_not_register_in_time(cluster, pool, slot, seconds, message):
    """The limit is 29 seconds (Job timeout plus registration wait), plus 6 if the pool allows 133 instead of 127."""
    cluster.apply_group(**pool)
    cluster.add_machine(slot=slot, never_boots=True)
    cluster.set_power_script("on", "m", seconds=5)
    status, elapsed = wait_for_phase(cluster, cluster.create_claim(), "failed")
    assert status.reason == "ReadinessGateTimeout"
    assert elapsed == seconds
    assert status.message.endswith(message)


@pytest.mark.exhaustive
def test_gate_timeout_starts_at_job_end_if_node_registers_first(cluster):
    cluster.add_machine(boot_seconds=2, taints=(NOT_READY_TAINT,))
    cluster.set_power_script("on", "m", seconds=10)
    assert wait_for_phase(cluster, cluster.create_claim(), "failed").elapsed == 10 + SHORT_TIMEOUTS.gate_timeout


@pytest.mark.parametrize(
    "response", [RBAC_DENIAL, DenialResponse(503, "ServiceUnavailable", "try later")], ids=["403", "503"]
)
@pytest.mark.matrix
def test_claim_fails_with_api_error_if_node_cannot_be_labelled(cluster, response):
    cluster.add_machine(boot_seconds=2)
    deny_requests(cluster, "PATCH", "/api/v1/nodes/node-m", response)
    status, elapsed = wait_for_phase(cluster, cluster.create_claim(), "failed")
    assert status.reason == "ReadinessGateTimeout"
    assert response.message in status.message
    assert elapsed >= 27


@pytest.mark.exhaustive
def test_gate_stays_closed_if_node_is_usable_only_in_cache(cluster):
    cluster.add_machine(boot_seconds=2)
    cluster.set_power_script("on", "m", seconds=8)
    claim = cluster.create_claim()
    cluster.run(7)
    hook = RequestHook(
        cluster,
        lambda method, target, _: method == "GET" and target.endswith("/nodes/node-m"),
        before=True,
        action=lambda: cluster.set_taints(NOT_READY_TAINT),
    )
    cluster.run(8)
    assert hook.triggered
    assert cluster.phase(claim) == "booting"
    cluster.set_taints()
    cluster.run(1)
    assert cluster.phase(claim) == "ready"


@pytest.mark.slow
def test_gate_stays_closed_for_deleted_claim_when_cache_is_stale(cluster):
    cluster.add_machine(boot_seconds=4)
    claim = cluster.create_claim()
    cluster.run(2)
    cluster.operator.paused_kinds.add(NodeClaim)
    cluster.delete_claim(claim)
    cluster.run(16)
    assert cluster.power() == "up"
    assert cluster.phase(claim) == "booting"


def test_node_with_ids_of_another_running_machine_waits_one_minute_at_gate(cluster):
    cluster.apply_group(maxNodeProvisionTime="4m")
    for name in ("a", "m"):
        cluster.add_machine(name, boot_seconds=2, hardware_ids=MACHINE_IDS)
    cluster.claim_and_wait_until_ready("a")
    status, _ = wait_for_phase(cluster, cluster.create_claim(), "ready")
    assert (status.ready_at - cluster.node().metadata.creation_timestamp).total_seconds() == 60


def test_machine_of_another_slot_fails_gate_and_is_not_labelled(cluster):
    cluster.add_machine(never_boots=True)
    cluster.add_machine("b", boot_seconds=2, hardware_ids=MACHINE_IDS)
    cluster.claim_and_wait_until_ready("b")
    cluster.call_in_loop(cluster.simulated_machine("b").cut_power)
    cluster.client.delete(CoreNode, "node-b", None)
    cluster.rename_node("b", "node-m")
    claim = cluster.create_claim()
    cluster.call_in_loop(cluster.simulated_machine("b").press_button)
    status, _ = wait_for_phase(cluster, claim, "failed")
    assert status.reason == "ReadinessGateTimeout"
    assert "slot lab/b" in status.message
    assert names.LABEL_NODE not in cluster.node().metadata.labels


def claim_running_machine(cluster, **spec):
    cluster.kill_operator()
    cluster.add_machine(on=True, boot_seconds=2)
    cluster.run(5)
    claim = cluster.create_manual_claim("mine", **spec)
    cluster.start()
    return claim


def leave_stale_node(cluster):
    """Stop the operator and return the stale Node object of a machine that lost power."""
    cluster.kill_operator()
    cluster.add_machine(on=True, boot_seconds=2)
    cluster.run(5)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(60)
    return cluster.node()


@pytest.mark.exhaustive
def test_startup_reuses_the_node_of_a_machine_that_went_down_without_a_shutdown(cluster):
    """The machine may only be suspended, and its kubelet would not register a deleted Node again."""
    cluster.apply_group(nodeObjects="Delete")
    old = leave_stale_node(cluster)
    claim = cluster.create_claim()
    cluster.start()
    wait_for_phase(cluster, claim, "ready")
    assert cluster.node().uid == old.uid


@pytest.mark.exhaustive
def test_deleted_claim_powers_nothing_on_when_cache_is_stale(cluster):
    cluster.add_machine()
    cluster.run(1)
    claim = cluster.create_claim()
    cluster.operator.sync_caches()
    cluster.operator.paused_kinds.add(NodeClaim)
    cluster.delete_claim(claim)
    cluster.create_manual_claim(claim.name)
    cluster.run(3)
    assert cluster.jobs() == []
    assert not is_locked(cluster)
    assert not cluster.claims()[0].committed
