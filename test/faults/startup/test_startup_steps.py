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
from homelab_api.v2alpha1 import Call, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings
from kube_sandbox.apiserver import Fault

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


def startup_spec(**fields):
    return {"startupPodSpec": {"image": "power", "command": ["on", "m"], **fields}}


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


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("script", "reason", "seconds", "detail"),
    [
        ({"code": 1, "seconds": 2}, "StartupJobFailed", 3, "backoff limit"),
        ({"seconds": 100}, "StartupJobTimeout", 27, "timed out after 20s"),
    ],
    ids=["script fails", "Job controller does not end the Job"],
)
def test_failed_startup_job_fails_claim_and_powers_off(cluster, script, reason, seconds, detail):
    cluster.add_machine(slot=startup_spec(timeoutSeconds=300), never_boots=True)
    cluster.set_power_script("on", "m", **script)
    claim = cluster.create_claim()
    status, elapsed = wait_for_phase(cluster, claim, "failed")
    assert status.reason == reason
    assert elapsed == pytest.approx(seconds, abs=1)
    assert detail in status.message
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    assert cluster.commands() == ["on", "off"]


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


@pytest.mark.exhaustive
def test_startup_job_removed_after_ttl_is_not_reported_as_lost(cluster):
    cluster.settings = Settings(registration_wait=900)
    cluster.add_machine(never_boots=True)
    claim = cluster.create_claim()
    cluster.run(2)
    cluster.kill_operator()
    cluster.run(603)  # The TTL of a finished Job is 600 seconds.
    cluster.start()
    cluster.run(2)
    assert cluster.phase(claim) == "booting"
    assert cluster.jobs() == []
    assert event_messages(cluster, "JobDeleted") == []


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
        if creates_job(method, target, body) and not cluster.jobs():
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
    ("response", "commands"),
    [(RBAC_DENIAL, []), (DenialResponse(504, "Timeout", "no reply"), ["off"])],
    ids=["rejected", "unknown"],
)
def test_deleted_claim_skips_shutdown_only_if_job_was_certainly_not_created(cluster, response, commands):
    cluster.add_machine()
    denier = deny_requests(cluster, "POST", ".*/jobs", response)
    claim = cluster.create_claim()
    cluster.run(3)
    cluster.delete_claim(claim)
    denier.rules.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=200)
    assert cluster.commands() == commands


@pytest.mark.exhaustive
def test_claim_deleted_while_image_is_missing_needs_no_shutdown(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", image_missing=True)
    claim = cluster.create_claim()
    cluster.run(10)
    cluster.delete_claim(claim)
    assert cluster.until("gone", lambda: cluster.phase(claim) == "gone") <= 3
    assert cluster.commands() == []
    assert cluster.jobs() == []
    assert not is_locked(cluster)


@pytest.mark.slow
def test_startup_is_retried_with_new_job_when_pod_is_rejected(cluster):
    cluster.settings = SHORT_TIMEOUTS.model_copy(update={"job_pod_wait": 4, "idle_resync": 10})
    cluster.restart()
    cluster.add_machine(boot_seconds=2)
    cluster.plane.server.faults.add(Fault(kind="error", code=403, verb="create", resource="/pods", message="quota"))
    claim = cluster.create_claim()
    assert cluster.until("deferred", lambda: event_messages(cluster, "ScaleUpDeferred")) == 4
    assert cluster.jobs() == []
    assert cluster.refetch(claim).status.power_requested_at is None
    assert not is_locked(cluster)
    cluster.plane.server.faults.clear()
    status, _ = wait_for_phase(cluster, claim, "ready")
    assert status.reason == "MachineReady"
    assert status.attempt == 1
    assert cluster.commands() == ["on"]


def reclaim(cluster, _claim):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


@pytest.mark.parametrize(
    ("is_trigger", "change", "expected_message", "commands"),
    [
        (sets_phase_booting, VirtualCluster.delete_claim, "was not started: the operation is no longer needed", []),
        (unsuspends_job, VirtualCluster.delete_claim, "was stopped: the operation is no longer needed", ["off"]),
        (unsuspends_job, reclaim, "was stopped: the machine is reclaimed by its owner", []),
    ],
    ids=["claim deleted before", "claim deleted after", "reclaimed after"],
)
@pytest.mark.matrix
def test_startup_job_is_deleted_if_claim_ends_during_unsuspend(cluster, is_trigger, change, expected_message, commands):
    cluster.add_machine()
    claim = cluster.create_claim()
    RequestHook(cluster, is_trigger, action=lambda: change(cluster, claim))
    cluster.run(10)
    assert [text.split(" ", 2)[2] for text in event_messages(cluster, "ScaleUpDeferred")] == [expected_message]
    assert cluster.commands() == commands
    assert not is_locked(cluster)


def test_shutdown_job_is_deleted_if_claim_arrives_during_unsuspend(cluster):
    cluster.add_machine(boot_seconds=2)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    hook = RequestHook(cluster, unsuspends_job, action=lambda: cluster.create_manual_claim("new"))
    cluster.run(10)
    assert hook.triggered
    assert cluster.commands() == ["on"]


def test_startup_job_is_recreated_if_slot_changes_before_unsuspend(cluster):
    cluster.add_machine()
    cluster.add_machine("other", create_slot=False)
    edit = MergePatch({"spec": {"startupPodSpec": {"command": ["on", "other"]}}})
    RequestHook(cluster, creates_job, action=lambda: cluster.client.patch(Node, "m", NAMESPACE, edit))
    claim = cluster.create_claim()
    cluster.run(3)
    assert cluster.commands() == []
    assert cluster.commands("other") == ["on"]
    assert cluster.refetch(claim).status.job_name == cluster.jobs()[0].name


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
def test_claim_fails_if_node_keeps_readiness_taint(cluster):
    """The limit is the gate timeout of 24 seconds, plus 6 because the pool allows 133 seconds instead of 127."""
    cluster.apply_group(maxNodeProvisionTime="133s")
    cluster.add_machine(boot_seconds=5, taints=(NOT_READY_TAINT,))
    claim = cluster.create_claim()
    cluster.until("registered", cluster.node)
    registered = cluster.node().metadata.creation_timestamp
    status, _ = wait_for_phase(cluster, claim, "failed")
    assert status.reason == "ReadinessGateTimeout"
    assert (status.finished_at - registered).total_seconds() == 30
    assert NOT_READY_TAINT["key"] in status.message
    assert "cannot accept pods 30s after it registered: " in status.message
    assert event_messages(cluster, "UncordonDenied") == []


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


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("machine", "script", "reason"),
    [
        ({"never_boots": True}, {"hangs": True}, "StartupJobTimeout"),
        ({"never_boots": True}, {}, "ReadinessGateTimeout"),
        ({"boot_seconds": 2, "taints": (NOT_READY_TAINT,)}, {}, "ReadinessGateTimeout"),
    ],
    ids=["Job", "registration", "readiness"],
)
def test_timeout_that_passed_during_operator_downtime_applies_on_restart(cluster, machine, script, reason):
    cluster.add_machine(**machine)
    cluster.set_power_script("on", "m", **script)
    claim = cluster.create_claim()
    cluster.run(2)
    cluster.kill_operator()
    cluster.run(38)
    cluster.start()
    status, elapsed = wait_for_phase(cluster, claim, "failed")
    assert status.reason == reason
    assert elapsed == 40


def claim_running_machine(cluster, **spec):
    cluster.kill_operator()
    cluster.add_machine(on=True, boot_seconds=2)
    cluster.run(5)
    claim = cluster.create_manual_claim("mine", **spec)
    cluster.start()
    return claim


@pytest.mark.exhaustive
@pytest.mark.parametrize(("call", "seconds"), [(Call.MANUAL, 30), (Call.ADOPT, 0)])
def test_running_machine_is_adopted_after_lock_timeout_or_immediately_on_request(cluster, call, seconds):
    claim = claim_running_machine(cluster, call=call)
    status, elapsed = wait_for_phase(cluster, claim, "ready")
    assert status.reason == "MachineAdopted"
    assert elapsed == pytest.approx(seconds, abs=1)
    assert status.power_requested_at is None
    assert cluster.condition(cluster.refetch(claim), "MachineCommitted").message == "machine m was already on"
    assert cluster.commands() == []
    assert cluster.refetch(claim).committed


@pytest.mark.slow
def test_running_machine_with_unreadable_lease_is_adopted_one_minute_later(cluster):
    claim = claim_running_machine(cluster)
    deny_requests(cluster, "GET", ".*/leases/node-m")
    assert 90 <= wait_for_phase(cluster, claim, "ready").elapsed <= 97


def leave_stale_node(cluster):
    """Stop the operator and return the stale Node object of a machine that lost power."""
    cluster.kill_operator()
    cluster.add_machine(on=True, boot_seconds=2)
    cluster.run(5)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(60)
    return cluster.node()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("delete", "allowed", "reported"),
    [(True, True, {"StaleNodeDeleted"}), (False, True, set()), (True, False, {"NodeDeletionDenied"})],
)
def test_startup_deletes_stale_node_if_pool_and_rbac_allow_it(cluster, delete, allowed, reported):
    cluster.apply_group(nodeObjects="Auto" if delete else "Keep")
    old = leave_stale_node(cluster)
    if not allowed:
        deny_requests(cluster, "DELETE", "/api/v1/nodes/node-m")
    claim = cluster.create_claim()
    cluster.start()
    wait_for_phase(cluster, claim, "ready")
    assert (cluster.node().uid != old.uid) is (delete and allowed)
    assert {"StaleNodeDeleted", "NodeDeletionDenied", "NodeBeingDeleted"} & set(cluster.reasons()) == reported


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
